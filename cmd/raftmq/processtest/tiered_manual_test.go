package processtest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const tieredPage = "operations/tiered-storage.md"

// manualBucket has the nodes' settings for a bucket, and the commands that begin and end its outage.
type manualBucket struct{ settings, fail, recover string }

// bucket returns the SeaweedFS of scripts/test-backups with the page's settings, or else a folder.
func (m *manual) bucket(settings string) manualBucket {
	endpoint := os.Getenv("TEST_STORE_ENDPOINT")
	if endpoint == "" {
		m.run("mkdir bucket; export RAFTMQ_NAME_SERVERS=10.0.0.1:9876")
		return manualBucket{"yaml\nbucket: " + filepath.Join(m.dir, "bucket") + "\n",
			"mv bucket/tier away", "mkdir -p bucket/tier; mv away/* bucket/tier"}
	}
	settings = strings.NewReplacer("https://s3.eu-west-1.amazonaws.com", endpoint, "eu-west-1", "us-east-1",
		"/etc/raftmq/bucket.yml", os.Getenv("TEST_STORE_KEYS")).Replace(settings)
	if !strings.Contains(settings, "bucket-endpoint: "+endpoint+"\n") {
		m.t.Fatalf("the test cannot replace the page's endpoint:\n%s", settings)
	}
	return manualBucket{settings, `kill -STOP "$TEST_STORE_PID"`, `kill -CONT "$TEST_STORE_PID"`}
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
	verify := m.blocks("operations/tiered-storage-recovery.md", "Verifying")[0]
	m.shows(strings.TrimPrefix(verify, "sh"), "all tiered messages can be read")

	m.fails("raftmq config unset tiered-storage", "--yes turns tiered storage off")
	m.fails("raftmq config set tiered-storage false", "dead letters: audit, orders.")
	m.follow(m.blocks(tieredPage, "Turn it off")...)
	m.shows("raftmq cluster status", "offloading is turned off", "keep-unread of audit, orders")
	for topic, group := range map[string]string{"audit": "replay", "orders": "billing"} {
		m.run(fmt.Sprintf("raftmq consume --topic %s --group %s --from first --max 80 | sort -n | diff - <(seq 80)",
			topic, group))
	}
	m.shows("raftmq topic describe orders", "tiered: 0 messages, about 0 B")
	m.shows("raftmq topic set audit --retention off 2>&1", "can lose its 80 tiered messages")
}
