# shellcheck shell=bash
# The checks that the bash suites share. A suite sources this file before it changes its folder.

suite_path=$(cd "$(dirname "$0")" && pwd)/${0##*/}

# die TEXT... ends the suite with an error.
die() {
  echo "scripts/${suite_path##*/scripts/}: $*" >&2
  exit 1
}

# await SECONDS WHAT COMMAND... repeats the command until it succeeds. Its last output stays in ./awaited.log.
await() {
  local end=$((SECONDS + $1)) what=$2
  shift 2
  until "$@" >awaited.log 2>&1; do
    [ "$SECONDS" -lt "$end" ] || die "waited in vain for $what: $(tail -n 20 awaited.log)"
    sleep 1
  done
}

# refused PATTERN COMMAND... wants the command to fail with an output that matches an extended regular expression. The
# output stays in ./refused.log, and ./refusals.log collects all such outputs.
refused() {
  local pattern=$1
  shift
  ! "$@" >refused.log 2>&1 || die "this was not refused: $*"
  cat refused.log >>refusals.log
  grep -qE -- "$pattern" refused.log || die "$* does not say \"$pattern\": $(cat refused.log)"
}
