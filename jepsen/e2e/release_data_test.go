package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/transport/client"
	"raftmq/transport/remoting"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

// keepsake is some data in a cluster. check looks at it and changes nothing. finish, if there is one, takes it to its
// consumer.
type keepsake struct {
	check, finish func()
	needsKeys     bool // of the security folder
}

// dataKinds make one kind of data each, in a topic of one queue and for a group that both have the given name.
var dataKinds = []struct {
	name  string
	level int
	store func(r *released, name string) keepsake
}{
	{"plain", 2, (*released).storeMessages},
	{"retried", 2, (*released).storeFailures},
	{"delayed", 2, (*released).storeDelayed},
	{"half", 2, (*released).storeTransactions},
	{"tables", 2, (*released).storeTables},
	{"user", 4, (*released).storeUser},
	{"timer", 5, (*released).storeTimers},
	{"popped", 5, (*released).storePopped},
	{"fifo", 5, (*released).storeFIFO},
	{"dedup", 5, (*released).storeDedup},
	{"settings", 5, (*released).storeSettings},
}

// store adds each kind of data that the release has, under names that end with the stage. The nodes take a snapshot
// halfway, at another kind each time, so that a start finds some in the snapshot and some in Raft's log.
func (r *released) store(stage string) {
	r.t.Helper()
	for i, kind := range dataKinds {
		if kind.level > r.level {
			continue
		}
		name := kind.name + "-" + stage
		r.tool("topic", "create", name, "--queues", "1")
		r.kept = append(r.kept, kind.store(r, name))
		if i == len(stage)-2 {
			r.tool("cluster", "snapshot")
		}
	}
	r.check()
}

func (r *released) check() {
	r.t.Helper()
	for _, k := range r.kept {
		k.check()
	}
}

func (r *released) finish() {
	r.t.Helper()
	for _, k := range r.kept {
		if k.finish != nil {
			k.finish()
		}
	}
}

// line is a command line of raftmq, without quotes, for this cluster's administrator.
func (r *released) line(bin, line string) *exec.Cmd {
	cmd := exec.CommandContext(r.t.Context(), bin, strings.Fields(line)...)
	cmd.Env = []string{patientCommands, "RAFTMQ_NAME_SERVERS=" + strings.Join(r.addrs(), ","),
		"RAFTMQ_CONTEXTS_FILE=" + filepath.Join(r.dir, "contexts.yaml")}
	if _, err := os.Stat(r.security("tools.yml")); err == nil {
		cmd.Env = append(cmd.Env, "RAFTMQ_CREDENTIALS="+r.security("tools.yml"))
	}
	return cmd
}

// administer runs a line, which must print the texts, whatever the spaces between its words.
func (r *released) administer(bin, line string, texts ...string) string {
	r.t.Helper()
	out, err := r.line(bin, line).CombinedOutput()
	if err != nil {
		r.t.Fatalf("%s: %v\n%s", line, err, out)
	}
	for _, text := range texts {
		if !strings.Contains(strings.Join(strings.Fields(string(out)), " ")+" ", text) {
			r.t.Errorf("%s does not print %q:\n%s", line, text, out)
		}
	}
	return string(out)
}

// ask sends a request to the leader, which must take it.
func (r *released) ask(cmd *remoting.Command) *remoting.Command {
	r.t.Helper()
	resp := r.invoke(cmd)
	if resp.Code != remoting.ResponseSuccess {
		r.t.Fatalf("request %d about %q: %d %s", cmd.Code, cmd.GetString("topic"), resp.Code, resp.Remark)
	}
	return resp
}

// send stores a message with properties, which are names and values in turn.
func (r *released) send(topic, body string, properties ...string) *remoting.Command {
	r.t.Helper()
	return r.ask(sendRequest(topic, 0, body, propertyText(properties...)))
}

func propertyText(pairs ...string) (text string) {
	for pair := range slices.Chunk(pairs, 2) {
		text += pair[0] + "\x01" + pair[1] + "\x02"
	}
	return text
}

func (r *released) decode(b []byte) (messages []record.Message) {
	r.t.Helper()
	for len(b) > 0 {
		var m record.Message
		size, err := record.Decode(b, &m)
		if err != nil {
			r.t.Fatal(err)
		}
		messages, b = append(messages, m), b[size:]
	}
	return messages
}

// queued are the bodies in a topic's first queue.
func (r *released) queued(topic string) []string {
	r.t.Helper()
	resp := r.invoke(pullRequest(topic, 0, 0, 0))
	return bodies([][]record.Message{r.decode(resp.Body)})[0]
}

// holds waits until a topic has exactly these bodies.
func (r *released) holds(topic string, want ...string) {
	r.t.Helper()
	eventually(r.t, 2*time.Minute, fmt.Sprintf("%.20q in %s", want, topic), func() bool {
		return len(r.queued(topic)) >= len(want)
	})
	if got := r.queued(topic); !slices.Equal(got, want) {
		r.t.Errorf("%s has %.20q, want %.20q", topic, got, want)
	}
}

// delivers wants a stock push consumer of the topic's group to get exactly these bodies.
func (r *released) delivers(name string, want ...string) {
	r.t.Helper()
	var box inbox
	_, stop := startPush(r.t, primitive.NewPassthroughResolver(r.addrs()), name, pushInstance(name), name,
		consumer.MessageSelector{}, box.add)
	defer stop()
	box.await(r.t, want)
}

func (r *released) commit(name string, offset int) {
	r.t.Helper()
	r.ask(request(remoting.RequestUpdateConsumerOffset, nil, "consumerGroup", name, "topic", name, "queueId", "0",
		"commitOffset", strconv.Itoa(offset)))
}

// storeMessages stores a message with a key and a tag, a large one, a batch, and an offset behind the first.
func (r *released) storeMessages(name string) keepsake {
	large := strings.Repeat("large", 4000) // From level 6 on its entry would be compressed.
	r.send(name, "tagged", "KEYS", "k1 k2", "TAGS", "red")
	r.send(name, large)
	p, err := rocketmq.NewProducer(producer.WithNameServer(r.addrs()), producer.WithInstanceName(pushInstance(name)),
		producer.WithGroupName(name), patientSends)
	if err == nil {
		err = p.Start()
	}
	if err == nil {
		_, err = p.SendSync(r.t.Context(), primitive.NewMessage(name, []byte("b1")),
			primitive.NewMessage(name, []byte("b2")))
		_ = p.Shutdown()
	}
	if err != nil {
		r.t.Fatal(err)
	}
	r.commit(name, 1)
	return keepsake{check: func() {
		r.holds(name, "tagged", large, "b1", "b2")
		byTag := pullRequest(name, 0, 0, 0)
		byTag.Set("subscription", "red")
		byKey := request(remoting.RequestQueryMessage, nil, "topic", name, "key", "k2", "maxNum", "8",
			"beginTimestamp", "0", "endTimestamp", strconv.FormatInt(time.Now().Add(time.Hour).UnixMilli(), 10))
		for _, cmd := range []*remoting.Command{byTag, byKey} {
			if got := r.decode(r.ask(cmd).Body); len(got) != 1 || string(got[0].Body) != "tagged" {
				r.t.Errorf("request %d finds %d messages in %s", cmd.Code, len(got), name)
			}
		}
		offset := request(remoting.RequestQueryConsumerOffset, nil, "consumerGroup", name, "topic", name,
			"queueId", "0")
		if got := number(r.t, r.ask(offset), "offset"); got != 1 {
			r.t.Errorf("%s is at offset %d", name, got)
		}
	}, finish: func() { r.delivers(name, large, "b1", "b2") }}
}

// storeFailures stores a retry and dead letters, of which 0.3 discards one.
func (r *released) storeFailures(name string) keepsake {
	fail := func(body, delayLevel string) {
		r.ask(request(remoting.RequestConsumerSendMsgBack, nil, "group", name, "delayLevel", delayLevel,
			"offset", offsetOf(r.t, r.send(name, body).GetString("msgId")), "originMsgId", body, "originTopic", name,
			"unitMode", "false"))
	}
	fail("retry", "1")
	fail("dead", "-1")
	dead := []string{"dead"}
	if r.level >= releaseLevels[thirdRelease] {
		fail("discarded", "-1")
		dead = append(dead, "discarded")
		r.holds("%DLQ%"+name, dead...)
		r.tool("dlq", "discard", name, "--offset", "1")
	}
	r.commit(name, 1+len(dead))
	r.holds("%RETRY%"+name, "retry")
	return keepsake{check: func() {
		r.holds("%RETRY%"+name, "retry")
		r.holds("%DLQ%"+name, dead...)
	}, finish: func() {
		r.tool("dlq", "resend", name)
		r.delivers(name, "retry", "dead")
	}}
}

// storeDelayed stores messages that fall due during later stages, and one that waits for two hours.
func (r *released) storeDelayed(name string) keepsake {
	levels := []string{"1", "3", "4", "5"}
	for _, level := range append(levels, "18") {
		r.send(name, level, "DELAY", level)
	}
	return keepsake{check: func() {
		got := r.queued(name)
		if r.fromBackup { // Several levels are overdue, and come in any order.
			eventually(r.t, 2*time.Minute, "all due messages in "+name, func() bool {
				got = slices.Sorted(slices.Values(r.queued(name)))
				return len(got) >= len(levels)
			})
		}
		if len(got) > len(levels) || !slices.Equal(got, levels[:len(got)]) {
			r.t.Errorf("%s has %q", name, got)
		}
	}, finish: func() { r.holds(name, levels...) }}
}

// storeTransactions stores transactions that are committed, rolled back and open.
func (r *released) storeTransactions(name string) keepsake {
	begin := func(body string) (end func(outcome string)) {
		half := sendRequest(name, 0, body, propertyText("TRAN_MSG", "true", "PGROUP", "e2e", "UNIQ_KEY", name+body))
		half.Set("sysFlag", "4")
		sent := r.ask(half)
		return func(outcome string) {
			r.ask(request(remoting.RequestEndTransaction, nil, "producerGroup", "e2e", "commitOrRollback", outcome,
				"tranStateTableOffset", sent.GetString("queueOffset"), "fromTransactionCheck", "false",
				"commitLogOffset", offsetOf(r.t, sent.GetString("msgId")), "msgId", name+body))
		}
	}
	const commit, rollback = "8", "12"
	endOpen, endCommitted := begin("open"), begin("committed")
	endCommitted(commit)
	begin("rolled back")(rollback)
	return keepsake{check: func() { r.holds(name, "committed") }, finish: func() {
		r.administer(r.bin, "transaction list --state open --topic "+name, " open "+name)
		endCommitted(commit)
		endOpen(commit)
		r.holds(name, "committed", "open")
	}}
}

// storeTables stores a value of the name server, the settings of a group, and a topic that was deleted and is read-only
// in its second life.
func (r *released) storeTables(name string) keepsake {
	r.ask(request(remoting.RequestPutKVConfig, nil, "namespace", "kept", "key", name, "value", "v-"+name))
	r.ask(request(remoting.RequestUpdateAndCreateSubscriptionGroup,
		fmt.Appendf(nil, `{"groupName":%q,"consumeEnable":true,"retryQueueNums":1,"retryMaxTimes":7}`, name)))
	r.send(name, "deleted")
	r.tool("topic", "delete", name)
	r.tool("topic", "create", name, "--queues", "3", "--perm", "r")
	return keepsake{check: func() {
		r.holds(name)
		value := r.ask(request(remoting.RequestGetKVConfig, nil, "namespace", "kept", "key", name)).GetString("value")
		var groups struct {
			SubscriptionGroupTable map[string]struct{ RetryMaxTimes int }
		}
		r.unmarshal(r.ask(request(remoting.RequestGetAllSubscriptionGroupConfig, nil)).Body, &groups)
		if group := groups.SubscriptionGroupTable[name]; value != "v-"+name || group.RetryMaxTimes != 7 {
			r.t.Errorf("%s has the value %q and the settings %+v", name, value, group)
		}
		r.administer(r.bin, "topic list", name+" raftmq-a 3 3 r ")
	}}
}

// storeUser stores a user who may send to one topic only.
func (r *released) storeUser(name string) keepsake {
	_, secret, _ := strings.Cut(r.administer(r.bin, "user create "+name), "secretKey: ")
	r.administer(r.bin, "acl set "+name+" --allow pub --topic "+name)
	user := client.Options{Credentials: client.Credentials{AccessKey: name, SecretKey: strings.TrimSpace(secret)}}
	return keepsake{needsKeys: true, check: func() {
		r.administer(r.bin, "acl list "+name, name+" Topic:"+name+" allow Pub")
	}, finish: func() {
		leader := r.leaderNode() // The script asks without keys.
		r.administer(r.bin, "security mode --access-control enforcing --quiet-for 0s")
		defer r.administer(r.bin, "security mode --access-control permissive")
		c, err := client.Dial(client.With(context.Background(), user), leader.Addrs.Client)
		if err != nil {
			r.t.Fatal(err)
		}
		defer c.Close()
		own, other := invoke(r.t, c, sendRequest(name, 0, "m", "")), invoke(r.t, c, sendRequest("load", 0, "m", ""))
		if own.Code != remoting.ResponseSuccess || other.Code != remoting.ResponseNoPermission {
			r.t.Errorf("%s is answered %q in its topic, and %q in another", name, own.Remark, other.Remark)
		}
	}}
}

// storeTimers stores timer messages: some fall due during later stages, one is recalled, and one waits for a day.
func (r *released) storeTimers(name string) keepsake {
	recall := func() {
		r.tool("timer", "recall", "--topic", name, r.timers("--topic", name).Messages[0].RecallHandle)
	}
	r.send(name, "recalled", "TIMER_DELAY_SEC", "50", "UNIQ_KEY", "A1")
	recall()
	seconds := []string{"1", "20", "60"}
	for _, delay := range append(seconds, "86400") {
		r.send(name, delay, "TIMER_DELAY_SEC", delay, "UNIQ_KEY", "B"+delay)
	}
	return keepsake{check: func() {
		if got := r.queued(name); len(got) > len(seconds) || !slices.Equal(got, seconds[:len(got)]) {
			r.t.Errorf("%s has %q", name, got)
		}
		if len(r.timers("--topic", name).Messages) == 0 {
			r.t.Errorf("no message of %s waits", name)
		}
	}, finish: func() {
		r.holds(name, seconds...)
		recall()
		if left := r.timers("--topic", name).Messages; len(left) > 0 {
			r.t.Errorf("%+v wait", left)
		}
	}}
}

// pop takes a message of the topic's group for an hour, and returns what acknowledges it or makes it visible.
func (r *released) pop(name string, order bool, want string) (answer func(code int32)) {
	r.t.Helper()
	var resp *remoting.Command
	eventually(r.t, time.Minute, want+" in "+name, func() bool {
		resp = r.tryPop(name, order)
		return len(resp.Body) > 0
	})
	var h remoting.PopResponseHeader
	m := r.decode(resp.Body)[0]
	if err := h.Decode(resp); err != nil || string(m.Body) != want {
		r.t.Fatalf("%s has popped %q instead of %q: %v", name, m.Body, want, err)
	}
	handle := fmt.Sprintf("%d %d %d %d 0 raftmq-a 0 %[1]d", m.QueueOffset, h.PopTime, h.InvisibleTime, h.ReviveQueueID)
	return func(code int32) {
		r.ask(request(code, nil, "consumerGroup", name, "topic", name, "queueId", "0", "extraInfo", handle,
			"offset", strconv.FormatInt(m.QueueOffset, 10), "invisibleTime", "0"))
	}
}

func (r *released) tryPop(name string, order bool) *remoting.Command {
	r.t.Helper()
	cmd := &remoting.Command{Code: remoting.RequestPopMessage}
	(&remoting.PopHeader{ConsumerGroup: name, Topic: name, QueueID: -1, MaxMsgNums: 1, FromFirst: true, Order: order,
		InvisibleTime: time.Hour.Milliseconds()}).Encode(cmd)
	return r.invoke(cmd)
}

func (r *released) popsNothing(name string, order bool) {
	r.t.Helper()
	if got := r.decode(r.tryPop(name, order).Body); len(got) > 0 {
		r.t.Errorf("%s has popped %q", name, got[0].Body)
	}
}

// storePopped stores an acknowledged message between two that are in flight.
func (r *released) storePopped(name string) keepsake {
	r.tool("group", "mode", name, "pop", "--topic", name)
	var answers []func(int32)
	for _, body := range []string{"done later", "done", "failing"} {
		r.send(name, body)
		answers = append(answers, r.pop(name, false, body))
	}
	answers[1](remoting.RequestAckMessage)
	return keepsake{check: func() {
		r.popsNothing(name, false)
		r.administer(r.bin, "group describe --json "+name, `"inFlight": 2`)
		r.administer(r.bin, "group mode "+name+" --topic "+name, "by pop")
	}, finish: func() {
		answers[0](remoting.RequestAckMessage)
		answers[2](remoting.RequestChangeMessageInvisibleTime)
		r.pop(name, false, "failing")
		r.popsNothing(name, false)
	}}
}

// storeFIFO stores a message that waits behind one of its message group.
func (r *released) storeFIFO(name string) keepsake {
	r.tool("topic", "set", name, "--message-type", "fifo")
	r.tool("group", "set", name, "--orderly")
	r.send(name, "first", "__SHARDINGKEY", "order")
	r.send(name, "second", "__SHARDINGKEY", "order")
	answer := r.pop(name, true, "first")
	return keepsake{check: func() {
		r.popsNothing(name, true)
		config := r.ask(request(remoting.RequestGetTopicConfig, nil, "topic", name)).Body
		if !strings.Contains(string(config), `"FIFO"`) {
			r.t.Errorf("%s has the settings %s", name, config)
		}
	}, finish: func() {
		answer(remoting.RequestAckMessage)
		r.pop(name, true, "second")
	}}
}

// storeDedup stores a message in a topic with a dedup window. Each check sends it again.
func (r *released) storeDedup(name string) keepsake {
	r.tool("topic", "set", name, "--dedup-window", "1h")
	return keepsake{check: func() {
		r.send(name, "once", "UNIQ_KEY", "C1")
		r.holds(name, "once")
	}}
}

// storeSettings stores a setting of the cluster, and an offset that an operator has reset.
func (r *released) storeSettings(name string) keepsake {
	r.administer(r.bin, "config set file-reserved-time 100h")
	r.tool("group", "set", name, "--retry-max-times", "5")
	r.send(name, "skipped")
	r.commit(name, 0)
	r.holds(name, "skipped")
	r.tool("group", "reset", name, "--topic", name, "--to", "last")
	r.send(name, "next")
	return keepsake{
		check:  func() { r.administer(r.bin, "config get file-reserved-time", "100h") },
		finish: func() { r.delivers(name, "next") },
	}
}

func (r *released) unmarshal(text []byte, into any) {
	r.t.Helper()
	if err := json.Unmarshal(text, into); err != nil {
		r.t.Fatalf("%v: %.500s", err, text)
	}
}
