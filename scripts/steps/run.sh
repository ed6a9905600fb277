# shellcheck shell=bash
# shellcheck disable=SC2154 # scripts/test sets only
# Runs the steps of scripts/test, alone or in lanes side by side, and summarizes them.

poll_seconds=1

# open_steps FOLDER [keep] prepares the folder for the steps. It is deleted at the end, unless keep is given.
open_steps() {
  scratch=$1 keep=${2:-} shown=0
  # testreport keeps the result of each Go test in this file.
  results=$scratch/results
  # The steps that have begun and ended. A step's output is in NAME.out, and its line of the summary in NAME.line.
  : >"$scratch/begun"
  : >"$scratch/ended"
  : >"$scratch/skipped"
  trap cleanup EXIT
  trap 'exit 130' INT
  trap 'exit 143' TERM
}

cleanup() {
  local group
  for group in $(jobs -pr); do kill -- "-$group" 2>/dev/null; done
  wait
  [ -n "$keep" ] || rm -rf "$scratch"
}

# step NAME COMMAND...: runs it, goes on after a failure, and notes how it went. In a lane its output is kept for show.
# A step that has already passed in this folder is not repeated.
step() {
  local name=$1 verdict=passed TIMEFORMAT='%0R %0U %0S' real user system
  shift
  [ ${#only[@]} = 0 ] || [[ " ${only[*]} " == *" $name "* ]] || return 0
  echo "$name" >>"$scratch/begun"
  if grep -qs ' passed ' "$scratch/$name.line"; then
    echo "== $name has already passed"
    return
  fi
  rm -f "$scratch/$name.line"
  if [ -n "${in_lane:-}" ]; then
    { time "$@" </dev/null >"$scratch/$name.out" 2>&1; } 2>"$scratch/$name.time" || verdict=FAILED
  else
    echo "== $name"
    { time "$@" </dev/null 2>&1 | tee "$scratch/$name.out"; } 2>"$scratch/$name.time" || verdict=FAILED
  fi
  [ "$verdict" = passed ] || echo "$name" >>"$scratch/failures"
  read -r real user system < <(tail -n 1 "$scratch/$name.time")
  printf '%-12s %-7s %5d s %9d s\n' "$name" "$verdict" "$real" $((user + system)) >"$scratch/$name.line"
  [ -z "${in_lane:-}" ] || echo "$name" >>"$scratch/ended"
}

# needs WHAT TOOL...: succeeds if the tools are installed. Otherwise the summary says that WHAT was skipped.
needs() {
  local tool missing=()
  for tool in "${@:2}"; do command -v "$tool" >/dev/null || missing+=("$tool"); done
  [ ${#missing[@]} != 0 ] || return 0
  echo "$1: install ${missing[*]}" >>"$scratch/skipped"
  return 1
}

# lane NICENESS COMMAND...: runs it in the background, in a process group of its own, whose id it leaves in $!.
lane() {
  set -m
  (
    in_lane=1
    [ "$1" = 0 ] || renice -n "$1" -p "$BASHPID" >/dev/null
    "${@:2}"
  ) &
  set +m
}

# show LANE... waits for lanes, and meanwhile prints the output of each step that ends in any lane.
show() {
  local name running
  while :; do
    running=$(jobs -pr | grep -cxF "$(printf '%s\n' "$@")")
    while read -r name; do
      echo "== $name"
      cat "$scratch/$name.out"
      shown=$((shown + 1))
    done < <(tail -n "+$((shown + 1))" "$scratch/ended")
    [ "$running" != 0 ] || return 0
    sleep "$poll_seconds"
  done
}

# summarize prints what failed, a line for each step, and what was skipped. Its status is 0 if all steps have passed.
summarize() {
  local name status=0
  echo
  while read -r name; do
    [ -f "$scratch/$name.line" ] || printf '%-12s FAILED, it did not end\n' "$name" >"$scratch/$name.line"
    grep -q FAILED "$scratch/$name.line" || continue
    status=1
    tell "$scratch/$name.out" | sed "s/^/$name: /"
    echo
  done <"$scratch/begun"
  printf '%-20s %7s %11s\n' step time processor
  while read -r name; do cat "$scratch/$name.line"; done <"$scratch/begun"
  printf '%-20s %5d s\n' all "$SECONDS"
  # A test that has run under the race detector does not count as skipped.
  cat "$results" "$scratch/raced" >"$scratch/all-results" 2>/dev/null
  "$scratch/testreport" skipped "$scratch/all-results" >>"$scratch/skipped" || status=1
  if [ -s "$scratch/skipped" ]; then
    printf '\nSkipped:\n'
    sed 's/^/  /' "$scratch/skipped"
  fi
  return "$status"
}

# tell FILE prints what failed of a step's output: failed tests, cells and programs, each with what follows it, else its end.
tell() {
  grep -aE -A 3 '^[[:space:]]*--- FAIL|^panic:|WARNING: DATA RACE|FAILED' "$1" | grep -av '^--$' | cut -c 1-300 | sed -n 1,80p | grep . || tail -n 20 "$1"
}
