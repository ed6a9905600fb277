# The Java clients of scripts/test-runbooks. They write what was acknowledged and consumed to messages.log.
# shellcheck shell=bash disable=SC2154 # that script sets the variables

name_servers='10.0.0.1:9876;10.0.0.7:9876'
consumers='' # the consumer groups that must get every message
declare -A applications

start_application() { # NAME VERSION ARGUMENT...
  local class=Application
  [ "$2" != grpc ] || class=GrpcApplication
  [ -p "$1.in" ] || mkfifo "$1.in"
  java -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData "-Duser.home=$HOME/$1" \
    -cp "$work/java/$2:$work/java/$2/lib/*" "$class" "$name_servers" "${@:3}" <>"$1.in" >>messages.log 2>>"$1.log" &
  applications[$1]=$!
}

signal() { # SIGNAL NAME...
  local name
  for name in "${@:2}"; do kill "-$1" "${applications[$name]}"; done
}

stop_application() { # NAME: it shuts its consumers down, also if it is frozen
  signal TERM "$1"
  signal CONT "$1"
  wait "${applications[$1]}" || true
}

# The application "restarted" is the one that parts stop and start again.
start_restarted() { start_application restarted 5.3.3 push-restarted lite-restarted broadcasting-restarted; }

start_clients() {
  local end=$((SECONDS + patience)) round=0
  must "raftmq group set pop5"
  must "raftmq group mode pop5 pop --topic orders"
  start_application producer 5.3.3 producer
  start_application java5 5.3.3 {push,orderly,lite,broadcasting,pop}5
  start_application java4 4.9.4 {push,orderly,lite,broadcasting}4
  start_application grpc grpc grpc
  start_restarted
  consumers=$(echo {push,orderly,lite,broadcasting}{4,5} pop5 grpc {push,lite,broadcasting}-restarted)
  # A new consumer may begin at the end, so only messages after its first ones count.
  until has_consumed "hello$round" >awaited.log; do
    [ "$SECONDS" -lt "$end" ] || die "the consumers do not start: $(cat awaited.log)"
    round=$((round + 1))
    send "hello$round" 4
    sleep 2
  done
}

send() { # LABEL COUNT [BYTES]: the messages go to all queues in turn
  echo "$1 $2 ${3:-100}" >producer.in
  await "$patience" "the sends of $1" grep -x "acknowledged $1-$2" messages.log
}

has_consumed() { # LABEL
  awk -v label="$1-" -v consumers="$consumers" '
    index($2, label) == 1 { if ($1 == "acknowledged") sent[++count] = $2; else got[$1, $2] = 1 }
    END {
      for (i = split(consumers, group); i > 0; i--) {
        missing = 0
        for (n in sent) missing += !((group[i], sent[n]) in got)
        if (missing) { print group[i] " lacks " missing " of " count; failed = 1 }
      }
      exit failed || !count
    }' messages.log
}

expect_consumed() { # LABEL...
  local label
  for label; do await "$patience" "the consumers to get the messages \"$label\"" has_consumed "$label"; done
  say "consumed: $*"
}

deliver() { # LABEL COUNT
  send "$@"
  expect_consumed "$1"
}

freeze_consumers() { signal STOP java4 java5 grpc restarted; }

# thaw_consumers lets them go on with their old offsets. One application commits these as it shuts down.
thaw_consumers() {
  signal CONT java4 java5 grpc
  stop_application restarted
  start_restarted
}
