package processtest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftmq/scripts/testkit"
)

const (
	tieredPage         = "operations/tiered-storage.md"
	tieredRecoveryPage = "operations/tiered-storage-recovery.md"
)

// These shell functions take the place of the operator's rclone. Their arguments are prefixes and names in the bucket.
const (
	folderTools = `list() { (cd backups; find "$1" -type f ! -name '*.tmp' | sort); }
get() { cat "backups/$1"; }
put() { mkdir -p "$(dirname "backups/$2")"; mv "$1" "backups/$2"; }
remove() { rm "backups/$1"; }
`
	storeTools = `s3() {
  curl -sSf --cacert "$SSL_CERT_FILE" --aws-sigv4 aws:amz:us-east-1:s3 --user admin:admin-secret \
    -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$TEST_STORE_ENDPOINT/backups$1" "${@:2}"
}
list() { s3 "?list-type=2&prefix=${1//\//%2F}%2F" | grep -o '<Key>[^<]*' | cut -c 6-; }
get() { s3 "/$1"; }
put() { s3 "/$2" -T "$1"; }
remove() { s3 "/$1" -X DELETE; }
`
	// The running backup may delete an object between the list and its download.
	copyPrefix = `for name in $(list mq); do if get "$name" >object; then put object "moved/${name#mq/}"; fi; done`
)

// manualBucket has the nodes' settings for a bucket, the commands that begin and end its outage, and its tools.
type manualBucket struct{ settings, fail, recover, tools string }

// bucket returns the SeaweedFS of scripts/test-backups with the page's settings, or else a folder.
func (m *manual) bucket(settings string) manualBucket {
	endpoint := os.Getenv("TEST_STORE_ENDPOINT")
	if endpoint == "" {
		m.run("mkdir -p backups/mq backups/moved; export RAFTMQ_NAME_SERVERS=10.0.0.1:9876")
		return manualBucket{"yaml\nbucket: " + filepath.Join(m.dir, "backups/mq") + "\n",
			"mv backups/mq/tier away", "mkdir -p backups/mq/tier; mv away/* backups/mq/tier", folderTools}
	}
	settings = strings.NewReplacer("https://s3.eu-west-1.amazonaws.com", endpoint, "eu-west-1", "us-east-1",
		"/etc/raftmq/bucket.yml", os.Getenv("TEST_STORE_KEYS")).Replace(settings)
	if !strings.Contains(settings, "bucket-endpoint: "+endpoint+"\n") {
		m.t.Fatalf("the test cannot replace the page's endpoint:\n%s", settings)
	}
	return manualBucket{settings, `kill -STOP "$TEST_STORE_PID"`, `kill -CONT "$TEST_STORE_PID"`, storeTools}
}

// shows waits until the output of some commands has all patterns.
func (m *manual) shows(commands string, patterns ...string) {
	m.t.Helper()
	eventually(m.t, func() string {
		out, _ := m.try(commands) // The status fails while it names a problem.
		return out
	}, patterns...)
}

// TestManualOfTieredStorage follows the page from the setup through an outage until tiered storage is off.
func TestManualOfTieredStorage(t *testing.T) {
	m := newManual(t)
	setUp := m.blocks(tieredPage, "Set it up")
	bucket := m.bucket(setUp[0])
	m.follow(bucket.settings, `yaml
mapped-file-size-commit-log: 1MiB
max-message-size: 256KiB
file-reserved-time: 2s
clean-resource-interval: 1s
backup-interval: 1s
`)
	m.run(`for n in 1 2 3; do ssh root@10.0.0.$n systemctl start raftmq; done
export RAFTMQ_NAME_SERVERS=10.0.0.1:9876; raftmq cluster wait`)
	m.follow(setUp[1:]...)
	m.run(`seq 80 | raftmq produce --topic audit
seq 8 | raftmq produce --topic orders
raftmq consume --topic orders --group billing --from first --max 8
seq 80 | raftmq produce --topic orders`)
	m.shows(m.blocks(tieredPage, "See what is tiered")[0],
		`tiered storage: .* local, .* in the bucket .* the disks would last`,
		`tiered storage: consumer group billing holds .* of orders \(80 held, 80 of them tiered\)`,
		`local: 0 messages, about 0 B; tiered: 80 messages, about [\d.]+ KiB consumer group billing holds`)
	m.shows("curl -s http://10.0.0.1:9879/v1/topics/orders", `"tiered": ?{ ?"messages": ?80,`, `"keepUnread": ?true`)
	m.run("raftmq topic create %DLQ%auditors; raftmq group set auditors")
	m.run("raftmq group reset auditors --topic audit --to first --yes")
	m.shows("raftmq topic describe %DLQ%auditors", `retention 365d \(from the topics of its consumer group\)`)
	const metrics = "for n in 1 2 3; do curl -s http://10.0.0.$n:9879/metrics | grep tier; done"
	m.shows(metrics, `raftmq_topic_tiered_messages{\S*topic="audit"} 80`,
		`raftmq_consumer_held_tiered_messages{\S*consumer_group="billing"} 80`)

	m.run(bucket.fail)
	m.shows("raftmq consume --topic audit --group replay --from first --timeout 1s || true; raftmq cluster status",
		"tiered messages cannot be read")
	m.shows(metrics, `raftmq_tier_failing_reads [1-9]`)
	m.run(bucket.recover)
	verify := strings.TrimPrefix(m.blocks(tieredRecoveryPage, "Verifying")[0], "sh")
	m.shows(verify, "all tiered messages can be read")
	if testkit.Exhaustive() {
		m.moveBucket(bucket, verify)
		m.loseObject(bucket, verify)
	}

	m.fails("raftmq config unset tiered-storage", "--yes turns tiered storage off")
	m.fails("raftmq config set tiered-storage false", "dead letters: audit, orders.")
	m.fails("raftmq config set tiered-storage false", "raftmq transaction list shows the open transactions")
	m.follow(m.blocks(tieredPage, "Turn it off")...)
	m.shows("raftmq cluster status", "offloading is turned off", "keep-unread of audit, orders")
	for topic, group := range map[string]string{"audit": "replay", "orders": "billing"} {
		m.run(fmt.Sprintf("raftmq consume --topic %s --group %s --from first --max 80 | sort -n | diff - <(seq 80)",
			topic, group))
	}
	m.shows("raftmq topic describe orders", "tiered: 0 messages, about 0 B")
	m.shows("raftmq topic set audit --retention off 2>&1", "can lose its 80 tiered messages")
}

// produceTiered sends ten numbers to the topic archive, and waits until they are in a tiered segment of their own.
func (m *manual) produceTiered(last int) {
	m.run(fmt.Sprintf("seq %d %d | raftmq produce --topic archive", last-9, last))
	m.shows("raftmq topic describe archive", fmt.Sprintf("tiered: %d messages", last))
}

// moveBucket offloads a segment between the two copies, and another segment after them.
func (m *manual) moveBucket(bucket manualBucket, verify string) {
	m.run("raftmq topic create archive --queues 1 --retention 365d")
	m.run(bucket.tools + copyPrefix)
	m.produceTiered(10)
	m.run(`sed -i 's|backups/mq$|backups/moved|' machines/*/etc/raftmq/raftmq.yaml
for n in 1 2 3; do ssh root@10.0.0.$n systemctl restart raftmq; raftmq cluster wait; done`)
	m.fails(verify, "is missing")
	m.run(bucket.tools + copyPrefix)
	m.shows(verify, "all tiered messages can be read")
	m.run(bucket.tools + `for name in $(list mq); do remove "$name"; done`)
	m.produceTiered(20)
}

// loseObject removes the data object with the messages 11 to 20. It puts the object back once, and then gives it up.
func (m *manual) loseObject(bucket manualBucket, verify string) {
	name := strings.TrimSpace(m.run(bucket.tools + "list moved/tier | tail -n 1"))
	m.produceTiered(30)
	m.run(bucket.tools + fmt.Sprintf("get %s >older-version; remove %[1]s", name))
	m.fails(verify, "is missing")
	m.run(bucket.tools + "put older-version " + name)
	m.run(verify)

	m.run(bucket.tools + "remove " + name)
	const consume = "raftmq consume --topic archive --group readers --max 10"
	m.run(consume + " | diff - <(seq 10)")
	m.run(consume + " --timeout 1s | diff - /dev/null")
	m.shows(strings.TrimPrefix(m.blocks(tieredRecoveryPage, "A lost object")[0], "sh"),
		"topic archive has lost 10 messages")
	m.run(verify)
	m.run(consume + " | diff - <(seq 21 30)")
	m.run("raftmq topic delete archive --yes")
}
