package pop

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/commitlog/store/storetest"
	"raftmq/fsm"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/queues"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

var errFault = errors.New("injected")

// fault is what happens to a proposal.
type fault int

const (
	none       fault = iota
	dropped          // it is never applied
	unanswered       // it is applied, and the proposer learns nothing
)

// cluster applies each command to two replicas. Either can lead.
type cluster struct {
	t        testing.TB
	clock    atomic.Int64
	replicas [2]*replica
	*replica // the leader

	mu    sync.Mutex
	index uint64
	fault func() fault
	// With hold, proposals wait in held until flush.
	hold bool
	held []func()
}

type replica struct {
	store  *store.Store
	tables *metadata.Tables
	fsm    *fsm.FSM
	engine *Engine
}

var host = netip.MustParseAddrPort("127.0.0.1:1")

func newCluster(t testing.TB) *cluster { return newClusterAt(t, command.Newest) }

func newClusterAt(t testing.TB, level command.Level) *cluster {
	c := &cluster{t: t}
	c.clock.Store(1_800_000_000_000)
	for i := range c.replicas {
		r := &replica{tables: metadata.New()}
		onFatal := func(err error) { t.Errorf("fatal: %v", err) }
		var err error
		files := storetest.Complete(store.Config{Dir: t.TempDir(), SegmentSize: 1 << 20, OnFatal: onFatal})
		r.store, err = store.Open(files)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = r.store.Close() })
		if r.fsm, err = fsm.New(fsm.Config{Store: r.store, Tables: r.tables, OnFatal: onFatal}); err != nil {
			t.Fatal(err)
		}
		now := func() time.Time { return time.UnixMilli(c.clock.Load()) }
		r.engine = New(Config{
			Queues:      queues.New(queues.Config{Source: r.store, Tables: r.tables, Now: now}),
			Store:       r.store,
			Tables:      r.tables,
			Proposer:    c,
			EnsureTopic: func(name string) error { c.topic(name, 1); return nil },
			StoreHost:   host,
			Now:         now,
			Logger:      hclog.NewNullLogger(),
		})
		c.replicas[i] = r
	}
	c.replica = c.replicas[0]
	c.change(command.KindSettings, command.Settings{ClusterName: "c", BrokerName: "b", SegmentSize: 1 << 20})
	c.change(command.KindLevel, command.Raise{Level: level})
	return c
}

// applyLocked applies a command everywhere, and waits until what it has stored can be read.
func (c *cluster) applyLocked(encoded []byte) (result command.Result) {
	c.index++
	for i, r := range c.replicas {
		entry := append(command.AppendEntryHead(nil), encoded...)
		got := r.fsm.Apply(&raft.Log{Index: c.index, Term: 1, Type: raft.LogCommand, Data: entry}).(command.Results)[0]
		if i > 0 && fmt.Sprint(got) != fmt.Sprint(result) {
			c.t.Errorf("entry %d has the results %v and %v", c.index, result, got)
		}
		result = got
		_, end := r.store.LogRange()
		dispatched := make(chan struct{})
		r.store.WaitDispatched(end, func() { close(dispatched) })
		<-dispatched
	}
	return result
}

func (c *cluster) apply(encoded []byte) command.Result {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.applyLocked(encoded)
}

func (c *cluster) ProposeRecords(p *command.Proposal) error { return c.Propose(p) }

func (c *cluster) Propose(p *command.Proposal) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	encoded, f := p.Encode(nil, c.clock.Load()), none
	if c.fault != nil {
		f = c.fault()
	}
	finish := func() {
		r := command.Result{Err: errFault}
		if f == none {
			r = c.applyLocked(encoded)
		} else if f == unanswered {
			c.applyLocked(encoded)
		}
		p.Applied(r, r.Err)
	}
	if c.hold {
		c.held = append(c.held, finish)
	} else {
		finish()
	}
	return nil
}

func (c *cluster) holdProposals() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hold = true
}

func (c *cluster) awaitHeld(n int) {
	c.t.Helper()
	eventually(c.t, fmt.Sprint(n, " proposals"), func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return len(c.held) == n
	})
}

func (c *cluster) flush() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, finish := range c.held {
		finish()
	}
	c.hold, c.held = false, nil
}

func eventually(t testing.TB, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !ok(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("waited in vain for %s", what)
		}
	}
}

func (c *cluster) change(kind command.Kind, payload any) {
	encoded, err := command.AppendJSON(nil, kind, payload)
	if err == nil {
		err = c.apply(encoded).Err
	}
	if err != nil {
		c.t.Errorf("kind %d: %v", kind, err)
	}
}

func (c *cluster) topic(name string, queues int32) {
	c.change(command.KindTopicPut, command.TopicPut{
		Topic:        command.TopicConfig{TopicName: name, ReadQueueNums: queues, WriteQueueNums: queues, Perm: 6},
		OnlyIfAbsent: true,
	})
}

func (c *cluster) commit(group, topic string, queueID int32, offset int64) {
	c.change(command.KindOffsetsCommit, command.OffsetsCommit{
		Offsets: []command.ConsumerOffset{{Topic: topic, Group: group, QueueID: queueID, Offset: offset}},
	})
}

// send stores a message; props are names and values.
func (c *cluster) send(topic string, queueID int32, body string, props ...string) {
	m := record.Message{Topic: []byte(topic), QueueID: queueID, Body: []byte(body), BornHost: host, StoreHost: host}
	for i := 0; i < len(props); i += 2 {
		m.Properties = record.AppendProperty(m.Properties, props[i], props[i+1])
	}
	encoded, start := command.BeginAppend(nil)
	if err := c.apply(command.EndAppend(record.Append(encoded, &m), start, 1)).Err; err != nil {
		c.t.Error(err)
	}
}

// sendFIFO stores messages in queue 0 of T. The first letter of a body is its message group.
func (c *cluster) sendFIFO(bodies string) {
	for body := range strings.FieldsSeq(bodies) {
		c.send("T", 0, body, record.PropertyShardingKey, body[:1])
	}
}

// pass moves the clock, and does what the leader's loop does then.
func (c *cluster) pass(d time.Duration) {
	c.clock.Add(d.Milliseconds())
	for moved := true; moved; {
		moved, _ = c.engine.expireDue(context.Background(), c.clock.Load())
	}
}

type sink struct {
	raft.SnapshotSink
	bytes.Buffer
}

func (s *sink) Write(b []byte) (int, error) { return s.Buffer.Write(b) }
func (s *sink) Close() error                { return nil }

// failOver lets the other replica lead, with the state that it restores from this one's snapshot.
func (c *cluster) failOver() {
	c.t.Helper()
	c.compare()
	snapshot, err := c.fsm.Snapshot()
	var saved sink
	if err == nil {
		err = snapshot.Persist(&saved)
	}
	if c.replica == c.replicas[0] {
		c.replica = c.replicas[1]
	} else {
		c.replica = c.replicas[0]
	}
	if err = errors.Join(err, c.fsm.Restore(io.NopCloser(&saved.Buffer))); err != nil {
		c.t.Fatal(err)
	}
	c.compare()
}

func (c *cluster) compare() {
	c.t.Helper()
	a, _ := c.replicas[0].tables.Export()
	b, _ := c.replicas[1].tables.Export()
	if !bytes.Equal(a, b) {
		c.t.Fatalf("the replicas differ:\n%q\n%q", a, b)
	}
}

// delivery is a message that outlives its batch.
type delivery struct {
	Handle
	body    string
	attempt int32
	props   []byte
}

type deliveries []delivery

// String lists the bodies, each with its attempt unless that is the first: "a b#2".
func (ds deliveries) String() string {
	var out []string
	for _, d := range ds {
		if out = append(out, d.body); d.attempt > 1 {
			out[len(out)-1] += fmt.Sprint("#", d.attempt)
		}
	}
	return strings.Join(out, " ")
}

const invisible = 10 * time.Second

func request(change ...func(*Request)) Request {
	req := Request{Group: "g", Topic: "T", QueueID: AllQueues, Max: MaxMessages, Invisible: invisible, FromFirst: true}
	req.Client = "worker-3.example.org@4711@0@h2k9x1m4q7"
	for _, f := range change {
		f(&req)
	}
	return req
}

func ordered(r *Request)            { r.Ordered = true }
func waiting(r *Request)            { r.Wait = time.Hour }
func atMost(n int) func(*Request)   { return func(r *Request) { r.Max = n } }
func limit(n int32) func(*Request)  { return func(r *Request) { r.Deliveries = n } }
func as(id string) func(*Request)   { return func(r *Request) { r.AttemptID = id } }
func of(g, t string) func(*Request) { return func(r *Request) { r.Group, r.Topic = g, t } }

func (c *cluster) receive(ctx context.Context, change ...func(*Request)) (got deliveries, err error) {
	b, err := c.engine.Receive(ctx, request(change...))
	if err != nil {
		return nil, err
	}
	defer b.Release()
	for _, m := range b.Messages {
		got = append(got, delivery{m.Handle, string(m.Record.Body()), m.Attempt, bytes.Clone(m.Record.Properties())})
	}
	return got, nil
}

// expect receives once.
func (c *cluster) expect(want string, change ...func(*Request)) deliveries {
	c.t.Helper()
	got, err := c.receive(context.Background(), change...)
	if err != nil || got.String() != want {
		c.t.Fatalf("received %q (error %v), want %q", got, err, want)
	}
	return got
}

// later receives on another goroutine. The text is the messages or the error.
func (c *cluster) later(ctx context.Context, change ...func(*Request)) <-chan string {
	out := make(chan string, 1)
	go func() {
		if got, err := c.receive(ctx, change...); err != nil {
			out <- err.Error()
		} else {
			out <- got.String()
		}
	}()
	return out
}

func (c *cluster) tryAck(h Handle) (stale bool, err error) {
	got, err := Await(context.Background(), func(done func([]bool, error)) {
		c.engine.Ack("g", "T", []Handle{h}, done)
	})
	return err == nil && got[0], err
}

func (c *cluster) ack(wantStale bool, ds ...delivery) {
	c.t.Helper()
	for _, d := range ds {
		if stale, err := c.tryAck(d.Handle); err != nil || stale != wantStale {
			c.t.Fatalf("ack of %s: stale %v, error %v", d.body, stale, err)
		}
	}
}

func (c *cluster) changeInvisible(h Handle, d time.Duration) (Handle, error) {
	return Await(context.Background(), func(done func(Handle, error)) {
		c.engine.Change("g", "T", h, Change{Invisible: d}, done)
	})
}

func (c *cluster) extend(h Handle, d time.Duration) (stale bool, err error) {
	got, err := Await(context.Background(), func(done func([]bool, error)) {
		c.engine.Extend("g", "T", []Handle{h}, d, done)
	})
	return err == nil && got[0], err
}

// stored returns the messages of a topic's queue 0.
func (c *cluster) stored(topic string) (all deliveries) {
	var got store.GetResult
	defer got.Release()
	c.store.Get(&store.GetRequest{Topic: []byte(topic), MaxMsgs: 800, MaxBytes: anyBytes}, &got)
	for v := range got.Records {
		all = append(all, delivery{body: string(v.Body()), props: bytes.Clone(v.Properties())})
	}
	return all
}

// expire hides the messages below an offset of queue 0 of T.
func (c *cluster) expire(first int64) {
	cuts := map[string]command.Cut{"T": {Version: 1, Firsts: []int64{first}}}
	c.change(command.KindTopicsCut, command.TopicsCut{Cuts: cuts})
}
