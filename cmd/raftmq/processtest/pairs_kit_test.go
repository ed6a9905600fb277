package processtest

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

// pairs is a cluster for the tests of jepsen/PAIRS.md. Its remoting clients use the broker group on.
type pairs struct {
	*sharesCluster
	on string
}

// newPairs returns a cluster without nodes.
func newPairs(t *testing.T) *pairs {
	t.Parallel()
	c := &sharesCluster{groupsCluster: &groupsCluster{t: t}, clock: filepath.Join(t.TempDir(), "clock")}
	c.pass(0)
	c.flags = []string{"--test-clock-offset-file", c.clock, "--max-hash-slot-num=1000", "--max-index-num=10000",
		"--mapped-file-size-commit-log=1MiB", "--clean-resource-interval=200ms", "--transaction-timeout=12h"}
	return &pairs{c, "a"}
}

// startPairs starts a node for each broker group. The clients use the last one.
func startPairs(t *testing.T, groups ...string) *pairs {
	c := newPairs(t)
	for _, c.on = range groups {
		c.launch(c.on, 1)
	}
	for _, name := range groups {
		c.awaitGroup(name)
	}
	return c
}

// offer sends a message. Properties are written as a=1;b=2.
func (c *pairs) offer(topic string, queue int, body, properties string) *remoting.Command {
	properties = strings.NewReplacer("=", "\x01", ";", "\x02", "priority", record.PropertyPriority,
		"key", record.PropertyShardingKey).Replace(properties)
	return c.leader(c.on).ask(remoting.RequestSendMessage, []byte(body), wire.SendFields(topic, queue, properties)...)
}

// put is offer for a message that must be stored.
func (c *pairs) put(topic string, queue int, body, properties string) *remoting.Command {
	c.t.Helper()
	return wire.Want(c.t, c.offer(topic, queue, body, properties), codeOK)
}

// refusesSend wants the refusal of 1,000 bytes.
func (c *pairs) refusesSend(topic, properties string, code int32, pattern string) {
	c.t.Helper()
	answer := wire.Want(c.t, c.offer(topic, 0, strings.Repeat("x", 1000), properties), code)
	c.check("send", answer.Remark, []string{pattern})
}

// prepare sends a half message, and returns its id.
func (c *pairs) prepare(topic string, queue int, body string) string {
	c.t.Helper()
	return c.put(topic, queue, body, "TRAN_MSG=true;PGROUP=pg;UNIQ_KEY="+body).GetString("msgId")
}

// pops waits for as many messages as are wanted, which then stay in flight. It compares their first words.
func (c *pairs) pops(group, topic, want string) {
	c.t.Helper()
	c.does("group set " + group) // A real consumer's heartbeat would create it.
	var got []string
	c.await(func() string {
		answer := c.leader(c.on).ask(remoting.RequestPopMessage, nil, "consumerGroup", group, "topic", topic, "queueId",
			"-1", "maxMsgNums", "1", "invisibleTime", fmt.Sprint((12 * time.Hour).Milliseconds()), "pollTime", "100",
			"initMode", "0", "bornTime", fmt.Sprint(time.Now().Add(c.ahead).UnixMilli()))
		for _, m := range wire.Records(c.t, answer.Body) {
			got = append(got, strings.Fields(string(m.Body))[0])
		}
		if len(got) < len(strings.Fields(want)) {
			return fmt.Sprintf("%s pops only %q of %s, want %q: %d %s", group, got, topic, want,
				answer.Code, answer.Remark)
		}
		return ""
	})
	if strings.Join(got, " ") != want {
		c.t.Fatalf("%s pops %q of %s, want %q", group, got, topic, want)
	}
}

// receives waits for the next message that a client gets over gRPC at the home group.
func (c *pairs) receives(clientID, group, topic, want string) *pb.Message {
	c.t.Helper()
	m, code := dialGRPC(c.t, c.group("a")[0], clientID, client.Credentials{}).receive(group, topic)
	if string(m.GetBody()) != want {
		c.t.Fatalf("%s receives %q of %s (%s), want %q", group, m.GetBody(), topic, code, want)
	}
	return m
}

// unfinished returns the list of group in-flight, which must have so many messages.
func (c *pairs) unfinished(group string, want int) []api.InFlightMessage {
	c.t.Helper()
	var list adminclient.InFlightPage
	said := c.does("group in-flight --json " + group)
	if err := json.Unmarshal([]byte(said), &list); err != nil || len(list.Messages) != want {
		c.t.Fatalf("want %d unfinished messages (%v):\n%s", want, err, said)
	}
	return list.Messages
}

// stored returns the bytes of a quota when they are exact.
func (c *pairs) stored(name string) (bytes int64) {
	c.t.Helper()
	c.await(func() string {
		var list []api.QuotaUse
		said := c.does("quota list --json")
		_ = json.Unmarshal([]byte(said), &list)
		i := slices.IndexFunc(list, func(q api.QuotaUse) bool { return q.Name == name && !q.Counting })
		if i < 0 {
			return "there is no exact figure of " + name + ": " + said
		}
		bytes = list[i].Stored
		return ""
	})
	return bytes
}

// refusesFile applies a file that must be refused before anything is changed.
func (c *pairs) refusesFile(file, flags string, patterns ...string) {
	c.t.Helper()
	said, err := c.try(file, "apply - "+flags)
	if err == nil {
		c.t.Errorf("apply takes\n%s\n%s", file, said)
	}
	c.check("apply", said, append(patterns, "nothing was changed"))
}

// work is what applications have begun in a cluster.
type work struct {
	*pairs
	file       string // has made the topics
	high, half string // ids of messages
	bytes      int64  // of the quota
}

const workFile = `topics:
  jobs: {queues: 3, on: [HERE], message-type: PRIORITY, dedup-window: 1h, retention: 1d}
  keyed: {queues: 1, on: [HERE], message-type: FIFO}
  later: {queues: 2, on: [HERE]}
  logs: {queues: 1, on: [HERE], retention: 30m}
groups:
  w: {retry-max-times: 3, modes: {jobs: pop}}
  g: {}
quotas:
  later: {max-stored: 2000}
`

// urgent are the properties of the message high.
const urgent = "priority=2;UNIQ_KEY=high;KEYS=high"

// beginWork leaves something unfinished of each feature, for finish.
func (c *pairs) beginWork() *work {
	c.t.Helper()
	w := &work{pairs: c, file: strings.ReplaceAll(workFile, "HERE", c.on)}
	c.reads(w.file, "apply -", "7 created")
	c.does("group mode w --topic jobs", "by pop")

	c.put("jobs", 2, "low", "priority=0")
	w.high = c.put("jobs", 0, "high", urgent).GetString("msgId")
	c.put("jobs", 0, "middle", "priority=1")
	c.put("jobs", 0, "timed", "priority=2;UNIQ_KEY=timed;TIMER_DELAY_SEC=3000")
	c.pops("w", "jobs", "high")

	c.does("group reset g --topic keyed --to first")
	for _, body := range []string{"k1", "k2", "k3"} {
		c.put("keyed", 0, body, "key=k")
	}
	c.receives("stuck", "g", "keyed", "k1")

	c.put("logs", 0, "popped", "")
	c.put("logs", 0, "unread", "")
	c.pops("w", "logs", "popped")
	c.does("topic purge logs", "purged of 2 messages")
	c.put("logs", 0, "kept", "")

	c.put("later", 1, "timer", "TIMER_DELAY_SEC=3000;UNIQ_KEY=timer")
	w.half = c.prepare("later", 1, "committed")
	c.put("later", 0, "large "+strings.Repeat("x", 1000), "")
	w.bytes = c.stored("later")
	return w
}

// finish checks that all is as beginWork has left it, and uses each feature again.
func (w *work) finish() {
	w.t.Helper()
	w.reads(w.file, "apply - --prune", "^0 created, 0 changed, 0 deleted, 7 unchanged")
	if got := w.stored("later"); got != w.bytes || got < 1300 {
		w.t.Errorf("the quota has %d bytes, and had %d", got, w.bytes)
	}
	w.refusesSend("later", "", codeForbidden, "quota later is used up")
	w.does("group describe w --json", `"lost": 2`)
	w.pops("new", "logs", "kept")

	w.does("quota set * --max-stored 1")
	w.refusesSend("jobs", "priority=2", codeForbidden, `quota \* is used up`)
	w.refusesSend("keyed", "key=k", codeForbidden, `quota \* is used up`)
	w.freeStuckMessages()
	w.deliverWaitingMessages()
	w.does("quota delete *")
	w.purgeHeldMessages()
}

// freeStuckMessages runs under a quota that is used up.
func (w *work) freeStuckMessages() {
	job, held := w.unfinished("w", 1)[0], w.unfinished("g", 1)[0]
	if job.ID != w.high || held.Client != "stuck" || held.MessageGroup != "k" || held.Behind != 2 {
		w.t.Errorf("in flight are %+v and %+v", job, held)
	}
	w.does("group release w --id "+w.high, "1 message released")
	w.pops("w", "jobs", "high middle low")
	w.deadLettersAndResends("w", w.high, "jobs", "high")
	w.comesTo("message find --json --topic jobs --key high", `"body": "high"`) // A new node builds its key index.
	if id := w.put("jobs", 1, "high", urgent).GetString("msgId"); id != w.high {
		w.t.Errorf("the producer's retry of %s is stored as %s", w.high, id)
	}

	w.does("group release g --client stuck", "1 message released")
	if m := w.receives("other", "g", "keyed", "k1"); m.SystemProperties.GetDeliveryAttempt() != 1 {
		w.t.Errorf("the release has used an attempt: %v", m)
	}
	w.does("group dead-letter g --id " + held.ID)
	w.receives("other", "g", "keyed", "k2")
	w.comesTo("dlq show g --json", `"body": "k1"`)
}

// deadLettersAndResends makes a popped message the only dead letter that waits, and pops it again after a resend.
func (c *pairs) deadLettersAndResends(group, id, topic, body string) {
	c.t.Helper()
	c.does("group dead-letter " + group + " --id " + id)
	c.comesTo("dlq show --json "+group, `"body": "`+body)
	c.does("dlq resend " + group)
	c.pops(group, topic, body)
}

// deliverWaitingMessages runs under a quota that is used up.
func (w *work) deliverWaitingMessages() {
	w.does("topic purge later", "purged of 1 message")
	w.does("transaction commit --topic later " + w.half)
	w.pops("x", "later", "committed")
	w.does("group release x --id "+w.unfinished("x", 1)[0].ID, "1 message released")
	w.pops("x", "later", "committed")
	w.comesTo("topic describe %RETRY%x_later", "\n1 message") // The copy for the retry was stored.
	w.deadLettersAndResends("x", w.unfinished("x", 1)[0].ID, "later", "committed")
	w.does("transaction list --json --topic later", `"items": \[\]`)

	w.pass(55 * time.Minute)
	w.pops("x", "later", "timer")
	w.deadLettersAndResends("x", w.unfinished("x", 2)[1].ID, "later", "timer")
	w.comesTo("topic describe jobs", "\n4 messages")
	w.pops("y", "jobs", "high middle low timed") // A timer message has no priority.

	w.does("topic describe logs", "\n1 message") // A step of the clock makes no message older.
	w.does("topic set logs --retention 1s")
	w.comesTo("topic describe logs", "\n0 messages")
	w.does("topic set logs --retention 30m")
}

// purgeHeldMessages purges what consumers hold. It then blocks no message group, and is no first copy of a retry.
func (w *work) purgeHeldMessages() {
	w.does("topic purge keyed", "Group g has lost 2 ")
	w.does("topic purge jobs", "Group y has lost 4 ")
	w.unfinished("g", 0)
	w.unfinished("y", 0)
	w.put("keyed", 0, "k4", "key=k")
	w.receives("other", "g", "keyed", "k4")
	w.put("jobs", 0, "new", "priority=0")
	w.put("jobs", 0, "high", urgent)
	w.comesTo("topic describe jobs", "\n2 messages")
	w.pops("y", "jobs", "high new")
}
