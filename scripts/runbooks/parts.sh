# The parts of scripts/test-runbooks, whose help describes them.
# shellcheck shell=bash disable=SC2154,SC2034 # the files of that script share their variables

begin() {
  start_production
  start_clients
  deliver early 40
  await_backups
}

part_drill() {
  local port
  begin
  hurry "ssh root@10.0.0.1 $(manual operations/restore.md 'Restore a cluster' 1)"
  restore_drill
  stop_application restarted
  send live 200

  # With production's join list, broker group b asks production to take it in.
  on start 9
  await "$patience" "a refusal of the drill's broker group b" grep -E 'cannot join its cluster|another id' m9/log
  on kill 9
  start_drill
  for port in 9876 9886; do
    may "raftmq consume --topic orders --group push-restarted --max 200 --timeout 5s -n 10.0.0.8:$port"
    ! said live- || die "a consumer of the drill has got $(grep -c live- said.log) messages of production"
  done
  name_servers=10.0.0.8:9886 start_application drill 5.3.3 push-drill
  consumers=push-drill expect_consumed early
  must "raftmq topic delete orders -n 10.0.0.8:9876"
  status_says 'leader-address .* leads to another cluster' -n 10.0.0.8:9876 >/dev/null ||
    die "the drill's status does not name the setting: $(cat said.log)"
  stop_application drill
  ! grep -q 'push-drill live-' messages.log || die "a Java consumer of the drill has got messages of production"

  start_restarted
  expect_consumed live
  deliver late 40
  await_backups
  expect_restorable live late
}

expect_once() { # TOPIC LABEL COUNT
  local stored
  must "raftmq consume --topic $1 --group counter --from first --timeout 10s | cut -c 1-20 || true"
  stored=$(grep -c "^$2-" said.log) || true
  [ "$stored" = "$3" ] || die "$1 has $stored messages \"$2\", want $3"
}

has_lag() { raftmq group describe "$1" --json | jq -e --argjson lag "$2" '.lag >= $lag'; }

part_topic() {
  begin
  stop_application restarted
  send backlog 400 65536 # Only the last 5 MiB of each broker group are recent.
  must "raftmq topic delete orders"
  hurry "$(manual operations/restore-topic.md 'Restore all messages' 1)"
  hurry "$(manual operations/restore-topic.md 'Restore a time range' 1)"
  must "raftmq topic restore orders $place ${store[*]}"
  await "$patience" "the lag of the stopped consumer group" has_lag push-restarted 400
  start_restarted
  expect_consumed backlog
  deliver late 40
  expect_once orders backlog 400
  expect_once orders-replay backlog 400
}

part_weekly() {
  local weeks point name lost
  begin
  for weeks in 5 4 3 2 1; do
    send "week$weeks" 20
    must "$(manual operations/backups.md 'On-demand backup' 1) --backup-keep 2160h"
    # A restore point has its time in its name.
    for point in folder/points folder/groups/b/points; do
      name=$(find "$point" -type f -printf '%f\n' | sort | tail -n 1)
      mv "$point/$name" "$point/$(date -u -d "$weeks weeks ago" +%Y%m%d)T${name#*T}"
    done
  done
  find folder -path '*/points/*' | sort >weekly.txt
  must "raftmq topic delete orders"
  hurry "$(manual operations/restore-topic.md 'Restore all messages' 1)"
  lost=$(find folder -path '*/points/*' | sort | comm -13 - weekly.txt | wc -l)
  [ "$lost" = 0 ] || die "the runbook has deleted $lost of $(wc -l <weekly.txt) weekly restore points"
  deliver late 40
}

part_restore() {
  local point n variant
  begin
  point=$(now)
  deliver lost 200
  freeze_consumers
  lose "${production[@]}"
  for n in 1 7; do
    while read -r variant; do
      may "$variant"
      lose "$n"
    done < <(without_each_flag "$(restore_command "$n" "$point")")
    restore_hurriedly "$n" "$(restore_command "$n" "$point")"
  done
  on start "${production[@]}"
  await_production
  send beyond 400 # The queues grow past the offsets of the consumers.
  thaw_consumers
  expect_consumed beyond

  # This time the consumers run all the time, and are ahead of their queues.
  await_backups
  point=$(now)
  deliver lost2 200
  lose 7
  restore_hurriedly 7 "$(restore_command 7 "$point")"
  on start 7
  deliver few 40

  # Without --replace and --at, the result is a new cluster at the old addresses.
  await_backups
  lose "${production[@]}"
  for n in 1 7; do must "$(restore_command "$n" TIME | sed 's/ --at TIME --replace//')"; done
  on start "${production[@]}"
  await_production
  deliver late 40
  await "$patience" "a word about the backup" status_says 'the backup fails'
}

part_site() {
  local n
  begin
  configure 4 a "$(manual operations/disaster-recovery.md 'A member in another site' 1)"
  hurry "$(manual operations/disaster-recovery.md 'A member in another site' 2)"
  on kill 4 # The line is cut before the site is lost.
  deliver lost 200
  freeze_consumers
  on kill 1 2 3
  on start 4
  await "$patience" "the advice to recover" status_says 'raftmq cluster recover' -n 10.0.0.4:9876
  may "$(manual operations/disaster-recovery.md 'The site is lost' 1)"
  hurry "$(manual operations/disaster-recovery.md 'The site is lost' 2)"
  send beyond 400
  thaw_consumers
  for n in 5 6; do configure "$n" a "$(manual operations/disaster-recovery.md 'The site is lost' 3)"; done
  hurry "$(manual operations/disaster-recovery.md 'The site is lost' 4)"
  expect_consumed beyond

  on start 1 2 3
  for n in 1 2 3; do await "$patience" "the end of the former member n$n" has_ended "$n"; done
  ! try "$(manual operations/disaster-recovery.md 'The old site comes back' 1)" || die "the comparison finds no lost messages"
  said 'by id ' || die "the comparison does not list the lost messages: $(cat said.log)"
  configure 1 a "$(manual operations/disaster-recovery.md 'The old site comes back' 2)"
  hurry "$(manual operations/disaster-recovery.md 'The old site comes back' 3)"
  deliver late 40
  await_backups
  expect_restorable early beyond late
}

# roll_back LABEL takes snapshots, delivers messages, and puts the snapshots back. It sets abandoned to a time at which
# the backup had these messages. The nodes are stopped afterwards, and the consumers frozen.
roll_back() {
  local n
  on kill "${production[@]}"
  for n in "${production[@]}"; do cp -a "m$n/data" "m$n/snapshot"; done
  on start "${production[@]}"
  await_production
  deliver "$1" 200
  await_backups
  abandoned=$(now)
  freeze_consumers
  lose "${production[@]}"
  for n in "${production[@]}"; do mv "m$n/snapshot" "m$n/data"; done
}

continue_backup() { # WHAT THE STATUS SAYS
  await "$patience" "a status that says \"$1\"" status_says "$1"
  hurry "$(manual operations/backup-conflicts.md 'Begin a new generation' 1)"
  await_backups
}

part_rollback() {
  local abandoned n
  begin
  roll_back abandoned
  on start "${production[@]}"
  await_production
  send few 40
  await "$patience" "a status that reports the rollback" status_says 'not in the history'
  thaw_consumers
  continue_backup 'not in the history'
  expect_consumed few
  hurry "raftmq topic restore orders $place ${store[*]} --at $abandoned"

  roll_back abandoned2
  lose 2 3
  for n in 1 7; do hurry "ssh root@10.0.0.$n $(manual operations/backup-conflicts.md 'After a rollback to volume snapshots' 1)"; done
  on start "${production[@]}"
  await_production
  send beyond 400
  thaw_consumers
  expect_consumed beyond
  must "raftmq topic restore orders $place ${store[*]} --at $abandoned"
  await_backups
  expect_restorable early abandoned few abandoned2 beyond
}

part_rehearsal() {
  local object
  begin
  # The rehearsal reaches the bucket but not production, whose nodes would end as --replace demands.
  sed /^join:/d m1/raftmq.yaml | sed /^bootstrap-expect:/d >m8/raftmq.yaml
  ip rule add priority 10 lookup local
  ip rule delete priority 0
  ip rule add priority 1 to 10.0.0.7 ipproto tcp dport 9878 prohibit
  restore_hurriedly 8 "$(restore_command 8 "$(now)")"
  on start 8
  await "$patience" "a status that reports the rehearsal" status_says 'has replaced this one'
  deliver meanwhile 200
  lose 8
  ip rule delete priority 1
  continue_backup 'has replaced this one'
  expect_restorable early meanwhile
  stop_application drill
  lose 8 9

  while objects backups | grep '^mq/' >objects.txt; do
    while read -r object; do s3 -X DELETE "$endpoint/backups/$object"; done <objects.txt
  done
  on start "${production[@]}"
  await_production
  continue_backup 'is empty now'
  deliver late 40
  await_backups
  expect_restorable late
}
