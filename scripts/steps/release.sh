# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # long.sh and run.sh share these variables
# The suites of "scripts/test --long". The minutes are a plan for the short form on two idle cores.

ci_minutes=18

# The lanes of a stage must not share ports or network interfaces. Suites whose nodes have short timeouts, or that fill
# both cores, have a stage of their own.
release() {
  export TEST_LAYER=long
  stage download_suites
  stage stutter_suites package_suites
  stage gap_suites
  stage polling_suites
  stage backup_suites
  stage capacity_suites
  meanwhile fuzz_suites
  meanwhile model_suites
  stage end_to_end_suites chaos_suites
  stage storm_suites
  stage java_suites sdk_suites
  stage name_conflict_suites
  stage framework_suites
  stage moving_suites delivery_suites operator_suites application_suites
}

in_layer() { TEST_LAYER=$1 "${@:2}"; }

download_large_modules() { go -C scripts/peers mod download && go -C scripts/packaging mod download; }

vet_large_modules() { go -C scripts/peers vet ./... && go -C scripts/packaging vet ./...; }

test_peers() { (cd scripts/peers && go_test ./...); }

# The steps of CI have checked the types for each system, and have run the portable file operations.
portable_builds() {
  if [ "$form" = full ]; then scripts/test-portable others run-all; else roomy scripts/test-portable link; fi
}

planted_bugs() { # [PATTERN]: of the patches' names
  local patch
  for patch in fsm/modeltest/testdata/bugs/${1:-*}.patch; do
    scripts/programs --broker-groups 2 --seed 1 --programs 2000 --bug "$patch" || return
  done
}

# cells NAME COMMAND... keeps the results of a matrix with those of the steps, so that it continues at its next cell.
cells() { "${@:2}" --again --results "$scratch/$1.jsonl" --dir "$scratch/$1-failed"; }

untidy_chaos() {
  local list=pop:old-copy,grpc:kill,queue:drill,queue:clone,transaction:clock-step,timer:old-copy,delay:pause
  list+=,batch:kill,dedup:isolate,states:kill,retention:clock-step,spread:home-outage
  cells untidy scripts/chaos matrix --untidy --client raw --time 30s --rate 200 \
    --cells "$(pick pop:old-copy,transaction:clock-step "$list")"
}

gateway_chaos() {
  local list=pipeline:kill,pipeline:isolate,pipeline:transfer,queue:kill-gateway+pause,batch:kill,ordered:pause
  list+=,transaction:kill,retry:transfer,pop:pause,timer:kill,offsets:transfer,sizes:kill,grpc:pause,queue:home-down
  cells gateways scripts/chaos matrix --gateways --time 20s --rate 100 \
    --cells "$(pick pipeline:kill,queue:kill-gateway+pause,grpc:pause "$list")"
}

process_test() { go_test ./cmd/raftmq/processtest -run "^$1\$" "${@:2}"; }

# The package tests of both modules, while each test process is stopped for half a second at random moments.
stuttering_tests() {
  local flags=(-exec "'$PWD/bin/stutter'" -count "$(pick 1 3)" -timeout 90m) status=0
  go build -o bin/stutter ./scripts/stutter || return
  go_test "${flags[@]}" ./... || status=1
  jepsen_test "${flags[@]}" -skip '^TestPatchesCompile$' ./... || status=1
  return "$status"
}

# The steps that need these modules have a low priority, at which a download can time out.
download_suites() {
  suite 1 downloads download_large_modules
}

stutter_suites() {
  suite 10 stutter in_layer quick stuttering_tests
}

package_suites() {
  # In the short form, the step stutter runs the same tests without the race detector.
  [ "$form" != full ] || suite 2 plain in_layer long go_test ./...
  suite 4 race+ in_layer "$(pick quick long)" "$(pick test_rest_raced test_all_raced)" --in-short -short
}

fuzz_suites() {
  suite 14 fuzz scripts/fuzz --time "$(pick 3s 20s)"
  suite 1 programs-tiered scripts/programs --tiered --programs "$(pick 1000 20000)"
}

model_suites() {
  suite 2 modules roomy vet_large_modules
  suite 1 peers test_peers
  suite 2 patches+ jepsen_test -run '^TestPatchesCompile$' ./bugs
  suite 3 portable+ portable_builds
  suite 2 programs+ scripts/programs --programs "$(pick 4000 100000)"
  suite 1 programs-2 scripts/programs --broker-groups 2 --programs "$(pick 1000 20000)"
  suite 2 programs-bugs planted_bugs --in-short 'trust-s*'
  suite 2 simulation+ scripts/simulate --leader-changes "$(pick 10000 200000)"
}

end_to_end_suites() {
  suite 16 e2e jepsen_test -timeout 90m -run . -skip '^TestTieredConsumers$' ./e2e # These include all upgrades.
  suite 2 e2e+ scripts/e2e --extended --in-short '^TestRollingRestart$'
}

# These have a light load and a fixed duration.
chaos_suites() {
  suite 3 prove scripts/chaos prove --in-short --bug change-body,lose-commit
  suite 2 untidy untidy_chaos
  suite 3 night cells night scripts/chaos-night --limit 2h --in-short --draw 3
  suite 2 night-2 cells night-2 scripts/chaos-night --limit 1h --two-groups --in-short --draw 2
  suite 2 gateway-chaos gateway_chaos
  suite 6 age scripts/chaos age --time "$(pick 5m 90m)"
}

storm_suites() {
  local storm=(scripts/chaos storm --features --leader-changes)
  suite 2 storm "${storm[@]}" "$(pick 250 10000)"
  # Four clusters with two broker groups have 28 nodes, which starve the process that serves their faulty disks.
  suite 2 storm-2 "${storm[@]}" "$(pick 200 10000)" --two-groups --clusters 2
  # Four secure clusters starve that process too. They run two at a time, and each cluster has another guest. On slow
  # cores, they keep losing their leaders at the usual 100 ms.
  suite 3 storm-secure "${storm[@]}" "$(pick 200 5000)" --secure --gateways --raft-timeout 300ms --clusters 2 \
    --rounds "$(pick 50 450)"
  suite 1 gateway-storm "${storm[@]}" "$(pick 100 2000)" --gateways
  suite 2 gateway-failover scripts/bench gateway failover --in-short --changes 12
}

# These use the machine's network, one after the other.
java_suites() {
  local old=(--version 4.9.4 --routes plain) new=(--version 5.3.3 --routes plain)
  suite 4 java+ scripts/test-java --in-short "${new[@]}" --part calm --part mqadmin --part examples
  suite 2 java-further scripts/test-java --topics further --in-short "${old[@]}" --part moves
  suite 2 java-spread scripts/test-java --topics spread --in-short "${new[@]}" --part calm
  suite 3 java-tls scripts/test-java --tls --part calm --part moves --in-short "${old[@]}"
  suite 2 gateway-java scripts/test-java --gateway --in-short --version 4.9.4 --part moves
  suite 2 gateway-java-spread scripts/test-java --gateway --tls --topics spread --version 5.3.3 --in-short --part calm
  installation_suites
}

# The SDKs have a network namespace, and the other suites have ports of their own.
sdk_suites() {
  suite 6 sdks scripts/test-sdks
  suite 2 sdks-spread scripts/test-sdks --groups 2 --in-short --sdk java
  suite 2 sdks-other scripts/test-sdks --groups 2 --on raftmq-a --in-short --sdk go
  suite 2 gateway-sdks scripts/test-sdks --gateway --in-short --sdk java
  suite 2 compare scripts/compare-rocketmq
  suite 1 open scripts/open-with-rocketmq
  suite 4 resharing process_test TestManualOfBrokerGroups -real-routes
  suite 1 moving-fakes scripts/test-moving fakes # It also fetches the jars that the later stages share.
}

capacity_suites() {
  suite 2 memory process_test TestLargeSendsUnderMemoryCap -every-round
  suite 1 site process_test TestDistantSite -site-round-trip 50ms --in-short -site-rounds 1
}

installation_suites() {
  suite 2 helm scripts/test-helm --in-short values security
  suite 3 release scripts/test-release --in-short source deb
}

# On an overloaded machine, a Java client can overlook the reset of its connection; see docs/applications/failover.md.
gap_suites() {
  suite 2 java-gaps scripts/test-java --part gaps --in-short --version 5.3.3 --only plain/kill
}

# The polling clients have so many busy threads that a client of another suite misses its invisible time.
polling_suites() {
  suite 3 java-polling scripts/test-java --polling --part calm --part moves --in-short --version 5.3.3 --routes standby
}

# The part losses fills both cores with five clusters, and checks how many seconds of messages a restore lacks.
backup_suites() {
  suite 6 backups scripts/test-backups --in-short --runs 5 check restore quiet losses
}

# The part names starts many JVMs. Beside the last stage, RocketMQ's mqadmin does not get its response within 5 s.
name_conflict_suites() {
  [ "$form" = full ] || suite 4 moving-names scripts/test-moving names # In the full form, the step moving runs it.
}

# The frameworks keep a core busy. Beside the last stage, Java with the tracing agent can need two minutes to start.
framework_suites() {
  suite 2 frameworks process_test TestFrameworks -frameworks -timeout 20m
}

# The following suites mostly wait for clocks. They have network namespaces or ports of their own.
moving_suites() {
  suite 13 moving scripts/test-moving --in-short guide
  suite 2 tiered scripts/test-backups tiered
  suite 2 tiered-consumers jepsen_test -run '^TestTieredConsumers$' ./e2e
}

delivery_suites() {
  local without_resets='[^r]|r[^e]|resend' resets='reset-(single|full-cache|java5-broadcast)'
  suite 20 delivery scripts/compare-delivery --in-short --random 4 --only "^($without_resets|$resets)"
}

operator_suites() {
  suite 8 runbooks scripts/test-runbooks --in-short topic restore
  suite 6 drill scripts/drill --in-short no-leader dead-letters disk-full backup-fails
  suite 3 sdks-lite scripts/test-sdks --part lite --part lite-failover --in-short --sdk go
  suite 2 sdks-lite-spread scripts/test-sdks --part lite --groups 2 --in-short --sdk go
}

application_suites() {
  suite 4 systemd scripts/test-systemd
  suite 1 autoscaling process_test TestAutoscalingByPrometheus -frameworks
  suite 4 gateway-pairs scripts/bench gateway pairs
  suite 1 programs-lite scripts/programs --lite --programs "$(pick 500 10000)"
}
