# SeaweedFS as the store of a test. The script that sources this has namespaces of its own for network, mounts and
# processes, an empty /run, the functions await and say, and its work folder as the current one.
# shellcheck shell=bash disable=SC2034 # that script uses the variables

endpoint=http://127.0.0.1:8333
store=(--bucket-endpoint "$endpoint" --bucket-keys "$PWD/admin.yaml")
https_flags=()

use_https() { # before start_store: raftmq then reaches the store over HTTPS, with a private certificate authority
  openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=store -addext subjectAltName=IP:127.0.0.1 \
    -keyout store.key -out store.pem 2>/dev/null
  export SSL_CERT_FILE=$PWD/store.pem
  secure_endpoint=https://127.0.0.1:8443
  store=(--bucket-endpoint "$secure_endpoint" --bucket-keys "$PWD/admin.yaml")
  https_flags=(-s3.port.https 8443 -s3.key.file store.key -s3.cert.file store.pem)
}

s3() { # ARGUMENTS OF CURL: a client that shares no code with raftmq
  curl -sSf --aws-sigv4 aws:amz:us-east-1:s3 --user admin:admin-secret -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$@"
}

objects() { s3 "$endpoint/$1?list-type=2" | grep -o '<Key>[^<]*' | cut -c 6-; }

start_store() {
  local user program
  jq -n '{admin: ["Admin", "Read", "Write", "List"], reader: ["Read", "List"], blind: ["Read", "Write"]} | {identities:
    [to_entries[] | {name: .key, actions: .value, credentials: [{accessKey: .key, secretKey: (.key + "-secret")}]}]}' >users.json
  for user in admin reader blind stranger; do
    (umask 077 && printf 'accessKey: %s\nsecretKey: %s-secret\n' "$user" "$user" >"$user.yaml")
  done
  mkdir weed
  # SeaweedFS makes sockets with fixed names in /tmp, so it gets one of its own.
  program=$(command -v weed)
  mkdir /run/here && touch /run/weed
  mount --bind "$PWD" /run/here && mount --bind "$program" /run/weed
  run_store /run/here/weed
  say "SeaweedFS $(weed version 2>&1 | awk 'NR == 1 { print $3 }')"
}

run_store() { # FOLDER for its objects: /run/here/weed is on the disk, and /tmp in memory. It replaces a store that runs.
  [ -z "${weed:-}" ] || { kill -KILL "$weed" && wait "$weed"; } 2>/dev/null || true
  rm -rf weed/*
  # shellcheck disable=SC2016 # $0 is the inner shell's
  unshare --mount sh -c 'mount -t tmpfs tmpfs /tmp && cd /run/here && exec /run/weed server -ip 127.0.0.1 -dir "$0" \
    -master.telemetry=false -master.volumeSizeLimitMB 1000 -volume.max 100 -s3 -s3.config users.json "$@"' \
    "$1" "${https_flags[@]}" >weed.log 2>&1 &
  weed=$!
  await 300 "the store" s3 "$endpoint/"
  s3 -X PUT "$endpoint/backups" >/dev/null
  await 300 "a first upload" s3 -T users.json "$endpoint/backups/first"
}

has_point_after() { # PLACE TIME
  raftmq cluster restore "$1" "${store[@]}" --list --json | jq -e --arg time "$2" '.points[-1].time[:19] > $time[:19]'
}

await_backup() { # PLACE: until the continuous backup has all that the cluster has now
  local now
  now=$(date -u +%FT%TZ)
  sleep 2
  raftmq topic create "after-$RANDOM" >/dev/null # A cluster in which nothing changes writes no point.
  await 120 "a point in $1" has_point_after "$1" "$now"
}
