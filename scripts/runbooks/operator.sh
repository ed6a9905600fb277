# The hurried operator of scripts/test-runbooks. All commands and their output go to operator.log.
# shellcheck shell=bash disable=SC2154 # that script sets the variables

# manual PAGE HEADING N prints a section's Nth block of code, with the paths and the store of this test. Blocks of
# the language "text" show output, and are not counted.
manual() {
  awk -v heading="$2" -v wanted="$3" '
    /^#+ / { title = $0; sub(/^#+ /, "", title); inside = title == heading }
    /^ *```text$/ { output = 1; next }
    output { if (/^ *```/) output = 0; next }
    inside && /^ *```/ { fences++; next }
    inside && fences == 2 * wanted - 1 { sub(/^ +/, ""); if (sub(/\\$/, "")) printf "%s", $0; else print }
  ' "$root/docs/$1" |
    sed -e "s,/etc/raftmq/bucket.yml,$HOME/admin.yaml,; s,/etc/raftmq/,,; s,/var/lib/raftmq,data," \
      -e "s,/backup/raftmq,$HOME/folder,; s,https://s3[^ ]*,$secure_endpoint,; s,--timeout 1h,--timeout ${patience}s," |
    grep . || die "docs/$1 has no block $3 under \"$2\""
}

try() { # COMMAND LINE: its output is in said.log afterwards
  local status=0
  eval "$1" >"$HOME/said.log" 2>&1 </dev/null || status=$?
  { echo "$(date +%T) \$ $1" && cat "$HOME/said.log" && echo "status $status"; } >>"$HOME/operator.log"
  return "$status"
}

must() { try "$1" || die "$1 has failed: $(cat "$HOME/said.log")"; }

said() { grep -E -- "$1" "$HOME/said.log" >/dev/null; }

# may COMMAND LINE: the command succeeds, or its refusal names a flag or a command.
may() {
  try "$1" || said ' --[a-z]|raftmq [a-z]+' || die "$1 does not say what to do: $(cat "$HOME/said.log")"
}

# interrupt COMMAND LINE kills the command later and later, until it ends by itself.
interrupt() {
  local millis status
  for ((millis = 10; millis < 20000; millis = millis * 3 / 2)); do
    status=0
    try "${1/raftmq /timeout -s KILL ${millis}e-3 raftmq }" || status=$?
    [ "$status" = 137 ] || break
  done
}

# without_each_flag COMMAND LINE prints the command once for each flag, without that flag and its value.
without_each_flag() {
  local flag
  grep -oE -- ' --[a-z-]+( [^- ][^ ]*)?' <<<"$1" | while IFS= read -r flag; do echo "${1/"$flag"/}"; done || true
}

# hurry COMMAND LINES follows a block of the manual.
hurry() {
  local line variant
  [ -n "$1" ] || die "the manual lacks a block"
  while read -r line; do
    if [[ $line =~ (^|[0-9]\ )raftmq\  ]]; then
      interrupt "$line"
      while read -r variant; do may "$variant"; done < <(without_each_flag "$line")
    fi
    must "$line"
    must "$line"
  done <<<"$1"
}

status_says() { # PATTERN FLAG...
  try "raftmq cluster status ${*:2}" || true
  cat "$HOME/said.log"
  said "$1"
}
