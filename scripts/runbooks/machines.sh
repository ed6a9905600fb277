# The machines of scripts/test-runbooks. Machine N is a folder and the address 10.0.0.N on the loopback interface.
# Production has broker group a on 1 to 3, and b on 7. The other site has 4 to 6, and drills use 8 and 9.
# shellcheck shell=bash disable=SC2154,SC2034 # the files of that script share their variables

place=s3://backups/mq
production=(1 2 3 7)

prepare_machines() {
  local n
  ip link set lo up
  mount -t tmpfs tmpfs /run
  for n in {1..9}; do
    ip address add "10.0.0.$n/32" dev lo
    mkdir "m$n"
  done
  use_https
  start_store
  export RAFTMQ_NAME_SERVERS='10.0.0.1:9876;10.0.0.7:9876'
}

# ssh stands in for the manual's ssh. The variables are what differs between machines that have the same settings file.
ssh() (
  local host=${1#root@}
  shift
  cd "$HOME/m${host##*.}" || exit
  unset RAFTMQ_NAME_SERVERS
  export RAFTMQ_CLIENT_ADDRESS=$host:9876 RAFTMQ_RAFT_ADDRESS=$host:9877 RAFTMQ_GOSSIP_ADDRESS=$host:9878
  export RAFTMQ_HTTP_ADDRESS=$host:9879 RAFTMQ_EXTERNAL_ADDRESS=$host:9886
  "$@"
)

# systemctl stands in for systemd. A node holds the lock of its log for as long as it runs.
systemctl() {
  if flock -n log true; then
    [ "$1" = start ] || return 0
    exec 9>>log
    flock 9
    raftmq server --config raftmq.yaml >&9 2>&9 </dev/null &
    echo $! >pid
  elif [ "$1" != start ]; then
    kill "-$([ "$1" = stop ] && echo TERM || echo KILL)" "$(cat pid)"
    flock log true
  fi
}

on() { # start, stop or kill, and machines
  local n
  # shellcheck disable=SC2033 # ssh is the function above
  for n in "${@:2}"; do ssh "root@10.0.0.$n" systemctl "$1" raftmq; done
}

lose() { # MACHINE...
  local n
  on kill "$@"
  for n; do rm -rf "m$n/data"; done
}

has_ended() { flock -n "m$1/log" true; }

configure() { # MACHINE BROKER-GROUP LINE...
  {
    manual operations/backups.md 'Continuous backup' 1
    cat <<SETTINGS
node-id: n$1
broker-name: $2
data-dir: data
external-advertise: 10.0.0.$1:9886
backup-interval: 1s
memory-limit: 512MiB
access-message-in-memory-max-ratio: 1
mapped-file-size-commit-log: 8MiB
max-hash-slot-num: 1000
max-index-num: 20000
clean-file-forcibly-enable: false
raft-heartbeat-timeout: 3s
raft-election-timeout: 3s
disk-stall-timeout: 5m
SETTINGS
    printf '%s\n' "${@:3}"
  } >"m$1/raftmq.yaml"
}

await_nodes() { await "$patience" "the nodes $1" raftmq cluster wait --timeout 10s --nodes "$@"; }

await_production() {
  await_nodes n1,n2,n3 -n 10.0.0.1:9876
  await_nodes n7 -n 10.0.0.7:9876
}

start_production() {
  local n join='join: [10.0.0.1:9878, 10.0.0.2:9878, 10.0.0.3:9878, 10.0.0.7:9878]'
  for n in 1 2 3; do configure "$n" a 'bootstrap-expect: 3' "$join"; done
  configure 7 b 'home-group: a' 'bootstrap-expect: 1' "$join" 'leader-address: 10.0.0.7:9876'
  on start "${production[@]}"
  await_production
  await "$patience" "the topic" raftmq topic create orders --queues 2 --on a,b
}

# is_backed_up: the leaders of both broker groups report a backup that lacks nothing.
is_backed_up() {
  local n
  for n in {1..7}; do curl -sf "http://10.0.0.$n:9879/v1/status" || true; done |
    jq -se 'map(select(.ready).backup) | debug | map(select(.ageMillis == 0 and .error == null)) | length == 2'
}

await_backups() { await "$patience" "complete backups" is_backed_up; }

now() { date -u +%FT%T.%3NZ; }

# restore_command MACHINE TIME prints the manual's command.
restore_command() {
  echo "ssh root@10.0.0.$1 $(manual operations/restore.md 'Restore a cluster' 2 | sed -n "s/--at [^ ]*/--at $2/p")"
}

# restore_hurriedly MACHINE COMMAND LINE: the second run must refuse to overwrite the folder.
restore_hurriedly() {
  interrupt "$2"
  [ -f "m$1/data/node.json" ] || die "an interrupted restore cannot be repeated: $(cat said.log)"
  may "$2"
  said "it is a node's folder" || die "a second restore was not refused: $(cat said.log)"
}

# restore_drill restores the newest restore points on 8 and 9, which get production's settings files.
restore_drill() {
  local n
  lose 8 9
  cp m1/raftmq.yaml m8
  cp m7/raftmq.yaml m9
  for n in 8 9; do restore_hurriedly "$n" "$(restore_command "$n" "$(now)" | sed 's/ --replace//')"; done
}

drill_has_both_shares() { raftmq topic describe orders -n 10.0.0.8:9876 --json | grep '"b"'; }

start_drill() {
  sed -i 's/^join:.*/join: [10.0.0.8:9878]/' m9/raftmq.yaml
  on start 8 9
  await "$patience" "both broker groups of the drill" drill_has_both_shares
}

# expect_restorable LABEL...: a drill has these messages. Production is stopped, so it cannot be their source.
expect_restorable() {
  on kill {1..7}
  restore_drill
  start_drill
  must "raftmq group set push-drill -n 10.0.0.8:9876"
  must "raftmq group reset push-drill --topic orders --to first -n 10.0.0.8:9876"
  name_servers=10.0.0.8:9876 start_application drill 5.3.3 push-drill
  consumers=push-drill expect_consumed "$@"
}
