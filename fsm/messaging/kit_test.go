package messaging_test

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/messagingtest"
	"raftmq/scripts/testkit"

	"github.com/hashicorp/go-hclog"
)

var eventually = testkit.Eventually

// node is a leader with the topic T of four queues.
type node struct {
	*messaging.Service
	t    testing.TB
	raft *messagingtest.Raft
}

func newNode(t testing.TB, change ...func(*messaging.Config)) *node {
	return newNodeOn(t, store.Config{}, change...)
}

func newNodeOn(t testing.TB, cfg store.Config, change ...func(*messaging.Config)) *node {
	cluster := messagingtest.Settings()
	cluster.SegmentSize = cmp.Or(cfg.SegmentSize, cluster.SegmentSize)
	raft := messagingtest.Open(t, cluster, cfg)
	n := &node{raft.Service(change...), t, raft}
	raft.Lead(1)
	n.change(command.TopicPut{Topic: messaging.NewTopic("T", 4)})
	return n
}

// newSmallNode has the further topic U, and segments that fill quickly.
func newSmallNode(t *testing.T) *node {
	cfg := store.Config{SegmentSize: 64 << 10, MessageIndexEnable: true, MaxHashSlotNum: 100, MaxIndexNum: 400}
	n := nodeAt(t, command.Newest, cfg)
	n.change(command.TopicPut{Topic: messaging.NewTopic("U", 4)})
	return n
}

func (n *node) change(c command.Change) {
	n.t.Helper()
	is(n.t, n.Commit(n.t.Context(), c), nil)
}

// is fails the test unless err is want, which may be nil.
func is(t testing.TB, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("the error is %v, want %v", err, want)
	}
}

// await makes a call and waits until it is done.
func await(call func(done func(error))) error {
	done := make(chan error, 1)
	call(func(err error) { done <- err })
	return <-done
}

// message returns a send to queue 0. Its properties are written as "a=1,b=2".
func message(topic, props, body string) *messaging.Send {
	return &messaging.Send{Message: record.Message{
		Topic:      []byte(topic),
		BornHost:   netip.MustParseAddrPort("10.0.0.7:4000"),
		Properties: []byte(strings.NewReplacer("=", "\x01", ",", "\x02").Replace(props)),
		Body:       []byte(body),
	}}
}

func (n *node) send(m *messaging.Send) error {
	return await(func(done func(error)) {
		m.Done = done
		if err := n.Send(m); err != nil {
			done(err)
		}
	})
}

// put stores a message.
func (n *node) put(topic, props, body string) *messaging.Send {
	n.t.Helper()
	m := message(topic, props, body)
	is(n.t, n.send(m), nil)
	return m
}

// stored returns a copy of the message at an offset of a queue, once it can be read.
func (n *node) stored(topic string, queue int32, offset int64) (m record.Message) {
	n.t.Helper()
	var res store.GetResult
	defer res.Release()
	eventually(n.t, fmt.Sprintf("%s/%d has offset %d", topic, queue, offset), func() bool {
		_ = n.Queues.Get(&store.GetRequest{Topic: []byte(topic), QueueID: queue, Offset: offset, MaxMsgs: 1}, &res)
		return res.Status == store.Found
	})
	_, err := record.Decode([]byte(string(res.Buffers[0])), &m)
	is(n.t, err, nil)
	return m
}

func property(m record.Message, name string) string {
	value, _ := record.Property(m.Properties, name)
	return string(value)
}

// reading is a read of queue 0 of T by the group g.
type reading struct {
	messaging.Read
	n    *node
	done chan error
}

func (n *node) read(offset int64, wait time.Duration, change ...func(*messaging.Read)) *reading {
	r := &reading{n: n, done: make(chan error, 1)}
	r.Query = messaging.Query{Group: []byte("g"), Topic: []byte("T"), Offset: offset, Max: 32}
	r.Done = func(err error) { r.done <- err }
	if wait > 0 {
		r.Deadline = time.Now().Add(wait)
	}
	for _, f := range change {
		f(&r.Read)
	}
	if err := n.CheckRead(&r.Read); err != nil {
		r.Done(err)
	} else {
		n.Read(&r.Read)
	}
	return r
}

// ends waits for the end of the read, and compares its outcome, its next offset and the bodies of its messages.
func (r *reading) ends(outcome messaging.Outcome, next int64, bodies ...string) {
	r.n.t.Helper()
	is(r.n.t, <-r.done, nil)
	var got []string
	for v := range r.Result.Records {
		got = append(got, string(v.Body()))
	}
	r.Result.Release()
	if r.Outcome != outcome || r.Next != next || fmt.Sprint(got) != fmt.Sprint(bodies) {
		r.n.t.Fatalf("outcome %d, next %d, %q; want %d, %d, %q", r.Outcome, r.Next, got, outcome, next, bodies)
	}
}

// logLines keeps a log.
type logLines struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logLines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logLines) use(c *messaging.Config) { c.Logger = hclog.New(&hclog.LoggerOptions{Output: l}) }

func (l *logLines) want(t *testing.T, text string, count int) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if got := strings.Count(l.text.String(), text); got != count {
		t.Errorf("%d lines with %q, want %d", got, text, count)
	}
}

func (n *node) restart(change ...func(*messaging.Config)) {
	n.Close()
	n.Service = n.raft.Service(change...)
}

// setOffset stores an offset of the group g in queue 0.
func (n *node) setOffset(topic string, offset int64) {
	n.t.Helper()
	n.change(command.OffsetsCommit{Offsets: []command.ConsumerOffset{{Group: "g", Topic: topic, Offset: offset}}})
}

func equal[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %+v, want %+v", what, got, want)
	}
}

func says(t testing.TB, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("the error is %v, want one with %q", err, text)
	}
}

// putMany stores equal messages without waiting for each, and returns when they can be read.
func (n *node) putMany(count int, topic, props string) {
	n.t.Helper()
	done := make(chan error, count)
	for range count {
		m := message(topic, props, "x")
		m.Done = func(err error) { done <- err }
		is(n.t, n.Send(m), nil)
	}
	for range count {
		is(n.t, <-done, nil)
	}
	n.raft.AwaitDispatch()
}

// expire hides the messages below an offset of queue 0.
func (n *node) expire(topic string, first int64) {
	n.t.Helper()
	n.change(command.TopicsCut{Cuts: map[string]command.Cut{topic: {Version: 1, Firsts: []int64{first}}}})
}
