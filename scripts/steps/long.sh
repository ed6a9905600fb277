# shellcheck shell=bash
# shellcheck disable=SC2154 # scripts/test sets form and only
# Runs the functions ci and release as "scripts/test --long": it keeps passed steps, and writes the table of results.

results_page=jepsen/RESULTS.md

# pick SHORT FULL prints the value for the form of this run.
pick() { if [ "$form" = full ]; then echo "$2"; else echo "$1"; fi; }

# suite MINUTES NAME COMMAND... [--in-short ARGUMENT...] is a step whose short form is planned to take MINUTES. The full
# form leaves out the arguments after --in-short.
suite() {
  local word words=()
  for word in "${@:3}"; do
    if [ "$word" != --in-short ]; then
      words+=("$word")
    elif [ "$form" = full ]; then
      break
    fi
  done
  if [ -n "${listing:-}" ]; then echo "$listing $1 $2 ${words[*]}"; else step "$2" "${words[@]}"; fi
}

# stage FUNCTION... runs each function in a lane, and waits for all. The full form has heavier loads, so its lanes run
# one after the other.
stage() {
  local suites lanes=()
  for suites; do
    if [ -n "${listing:-}" ]; then
      listing="$1 $suites" "$suites"
      continue
    fi
    lane 0 "$suites"
    lanes+=($!)
    [ "$form" != full ] || show $!
  done
  [ ${#lanes[@]} = 0 ] || show "${lanes[@]}"
}

# meanwhile FUNCTION runs suites that only compute, with the processor time that the following stages leave. In the full
# form they are a stage.
meanwhile() {
  if [ "$form" = full ]; then
    stage "$1"
  elif [ -n "${listing:-}" ]; then
    listing="the_following_stages $1" "$1"
  else
    lane 15 "$1"
    idle_lanes+=($!)
  fi
}

# list_suites prints the stage, the lane, the minutes, the name and the command of each suite.
list_suites() (listing=1 release)

suite_names() { list_suites | cut -d ' ' -f 4; }

print_plan() {
  list_suites | awk -v total="$ci_minutes" -v form="$form" '
    function minutes(n) { return form == "full" ? "" : sprintf("%3d min", n) }
    BEGIN { printf "%-21s %s\n", "the steps of CI", minutes(total) }
    !($2 in lane) { print $2 ($1 == $2 || form == "full" ? "" : ", beside " $1) }
    { lane[$2] += $3; if (lane[$2] > stage[$1]) stage[$1] = lane[$2] }
    { printf "  %-19s %s  %s\n", $4, minutes($3), substr($0, length($1 $2 $3 $4) + 5) }
    END { delete stage["the_following_stages"] }
    END { for (name in stage) total += stage[name]; if (form != "full") print "planned minutes: " total }'
}

# source_name prints the commit, and a hash of the uncommitted changes if there are any. The results do not count.
source_name() {
  local commit changes
  commit=$(git rev-parse --short=12 HEAD) || return
  changes=$(
    git diff --binary HEAD -- . ":!$results_page"
    git ls-files --others --exclude-standard | git hash-object --stdin-paths
  )
  [ -z "$changes" ] || commit+=+$(git hash-object --stdin <<<"$changes" | cut -c 1-8)
  echo "$commit"
}

# open_kept_steps is open_steps with the folder that belongs to this source and this form.
open_kept_steps() {
  tested=$(source_name) || return
  mkdir -p "bin/long/$tested-$form" || return
  exec 9>bin/long/lock
  if ! flock -w 30 9; then
    echo "scripts/test: another run with --long, or a process that it has left, holds bin/long/lock: stop it first" >&2
    return 1
  fi
  open_steps "$PWD/bin/long/$tested-$form" keep
  rm -f "$scratch/build.line" # The binaries may have been built from another commit since.
  echo "The output of each step is in $scratch. Delete that folder to repeat passed steps."
}

results_row() { # NAME
  local verdict='not run' seconds='' failures=0
  [ ! -f "$scratch/$1.line" ] || read -r _ verdict seconds _ <"$scratch/$1.line"
  [ ! -f "$scratch/failures" ] || failures=$(grep -cxF -e "$1" "$scratch/failures")
  echo "| \`$1\` | ${verdict/FAILED/**failed**} | $failures | $seconds |"
}

results_table() {
  local name
  echo "\`scripts/test --long$(pick '' ' --full')\` wrote this table on $(date -u +%F), for \`$tested\`," \
    "on $(getconf _NPROCESSORS_ONLN) cores."
  echo "Some steps run side by side. A step that has failed is run again when the command is repeated."
  printf '\n| step | result | failed runs | seconds |\n|---|---|---:|---:|\n'
  for name in $(cat "$scratch/ci-steps") $(suite_names); do results_row "$name"; done
  if [ -s "$scratch/skipped" ]; then
    printf '\nThe run skipped the following:\n\n'
    while read -r name; do
      fold -s -w 118 <<<"$name" | sed 's/ $//; 1s/^/- /; 2,$s/^/  /'
    done <"$scratch/skipped"
  fi
}

# write_results replaces the lines between the two marks of the page.
write_results() {
  local begin='<!-- scripts/test writes from here -->' end='<!-- scripts/test writes up to here -->'
  if [ "$(grep -cxF -e "$begin" -e "$end" "$results_page")" != 2 ]; then
    echo "scripts/test: $results_page needs the lines $begin and $end" >&2
    return 1
  fi
  {
    sed "\\|^$begin\$|q" "$results_page"
    printf '\n%s\n\n' "$(results_table)"
    sed -n "\\|^$end\$|,\$p" "$results_page"
  } >"$scratch/page" && cp "$scratch/page" "$results_page"
}

# warn_of_little_space warns if the data of a whole run would fill the disk so far that nodes delete segments early. It
# does not refuse the run, because a repeated command may need much less space.
warn_of_little_space() {
  local needed_gib=25 limit_percent=75 folder=${TMPDIR:-/tmp} used free missing
  read -r used free < <(df -k --output=used,avail "$folder" | tail -n 1)
  [[ $used$free =~ ^[0-9]+$ ]] || return 0
  missing=$((used + (needed_gib << 20) - (used + free) * limit_percent / 100))
  [ "$missing" -gt 0 ] || return 0
  echo "scripts/test: warning: a whole run stores about $needed_gib GiB in $folder, and steps can fail if that disk" \
    "is more than $limit_percent % full. Free $((((missing - 1) >> 20) + 1)) GiB, or set TMPDIR to a larger disk." >&2
}

run_long() {
  local name status=0 idle_lanes=()
  for name in "${only[@]}"; do rm -f "$scratch/$name.line"; done
  if [ ${#only[@]} = 0 ]; then
    warn_of_little_space
    ci
    sort "$scratch/begun" >"$scratch/ci-steps"
  fi
  release
  [ ${#idle_lanes[@]} = 0 ] || show "${idle_lanes[@]}"
  summarize || status=1
  [ ${#only[@]} != 0 ] || write_results || status=1
  return "$status"
}
