package lite_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/mappedfile"
	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/lite"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/messagingtest"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"
	"raftmq/fsm/settings"
)

const (
	parent      = "sessions"
	group       = "agents"
	segmentSize = 64 << 10
	invisible   = 30 * time.Second
)

var agents = inflight.Subscription{Topic: parent, Group: group}

// node is a leader with the parent topic and a consumer group that is bound to it. Its time is simulated.
type node struct {
	*messaging.Service
	t       *testing.T
	raft    *messagingtest.Raft
	changes []func(*messaging.Config)
}

func run(t *testing.T, g command.LiteGroup, test func(*node), changes ...func(*messaging.Config)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cluster := messagingtest.Settings()
		cluster.SegmentSize = segmentSize
		n := &node{t: t, changes: changes}
		n.raft = messagingtest.Open(t, cluster, store.Config{SegmentSize: segmentSize})
		n.Service = n.raft.Service(changes...)
		n.raft.Lead(1)
		n.commit(command.Raise{Level: command.LevelLite})
		n.putParent(0)
		n.bind(g)
		test(n)
		n.want("overlooked streams", n.Lite.Stats().Overlooked, 0)
	})
}

func (n *node) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) want(what string, got, want any) {
	n.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		n.t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func (n *node) commit(changes ...command.Change) {
	n.t.Helper()
	n.check(n.Commit(context.Background(), changes...))
}

func (n *node) putParent(expiration time.Duration) { n.putTopic(parent, expiration) }

func (n *node) putTopic(name string, expiration time.Duration) {
	topic := metadata.Topic{Topic: settings.NewTopic(name)}
	topic.MessageType, topic.LiteExpiration = settings.Lite, expiration
	n.commit(n.raft.Tables.TopicChanges(topic, 1)...)
}

func (n *node) bind(settings command.LiteGroup) {
	g := metadata.Group{GroupConfig: command.DefaultGroup(group)}
	g.LiteGroup = settings
	g.LiteParent = parent
	changes, err := n.raft.Tables.GroupChanges(g, 1)
	n.check(err)
	n.commit(changes...)
}

// restart replaces all that is in memory beside the tables. between runs while the index is stopped.
func (n *node) restart(between func()) {
	n.Close()
	between()
	n.Service = n.raft.Service(n.changes...)
	synctest.Wait()
}

// settle waits until the replicated state has forgotten all rows.
func (n *node) settle() {
	n.t.Helper()
	time.Sleep(5 * time.Second)
	n.want("rows of an idle state", n.Lite.Stats().Rows, 0)
}

func (n *node) trySend(name, body string) error {
	return n.sendWith(record.AppendProperty(nil, record.PropertyLiteTopic, name), []byte(body), false)
}

func (n *node) sendWith(props, body []byte, batch bool) error {
	return n.sendTo(parent, props, body, batch)
}

func (n *node) sendTo(topic string, props, body []byte, batch bool) error {
	done := make(chan error, 1)
	m := &messaging.Send{Done: func(err error) { done <- err }, Options: messaging.SendOptions{Batch: batch}}
	m.Message = record.Message{Topic: []byte(topic), QueueID: -1, Body: body, Properties: props}
	m.Message.BornHost = netip.MustParseAddrPort("127.0.0.1:1")
	if err := n.Send(m); err != nil {
		return err
	}
	return <-done
}

// send sends each body to the lite topic that its first letter names.
func (n *node) send(bodies ...string) {
	n.t.Helper()
	for _, body := range bodies {
		n.check(n.trySend(body[:1], body))
	}
}

func member(client string) lite.Member {
	return lite.Member{Subscription: agents, LiteMember: command.LiteMember{Client: client}}
}

func (n *node) tryChange(client string, action command.LiteAction, names ...string) error {
	return n.Pop.SubscribeLite(context.Background(), lite.Change{Member: member(client), Action: action, Names: names})
}

func (n *node) subscribe(client string, names ...string) {
	n.t.Helper()
	n.check(n.tryChange(client, command.LiteAdd, names...))
}

// delivery describes a batch. A message is shown as its body, @ and its offset, with # and any attempt but the first.
type delivery struct {
	shown   []string
	handles []pop.Handle
}

func (d delivery) String() string { return strings.Join(d.shown, " ") }

func (n *node) receive(client string, changes ...func(*pop.Request)) (d delivery) {
	n.t.Helper()
	req := pop.Request{Group: group, Topic: parent, Client: client, Max: pop.MaxMessages, Invisible: invisible}
	req.Wait, req.Deliveries = 200*time.Millisecond, 3
	for _, change := range changes {
		change(&req)
	}
	b, err := n.Pop.ReceiveLite(context.Background(), req, "")
	if err != nil {
		return delivery{shown: []string{err.Error()}}
	}
	defer b.Release()
	for _, m := range b.Messages {
		shown := fmt.Sprintf("%s@%d", strings.TrimSpace(string(m.Record.Body())), m.Handle.Offset)
		if m.Attempt > 1 {
			shown += fmt.Sprint("#", m.Attempt)
		}
		h, err := pop.ParseHandle(m.Handle.Text("broker"))
		n.check(err)
		d.shown, d.handles = append(d.shown, shown), append(d.handles, h)
	}
	return d
}

// expect receives when all events have arrived, and compares the batch.
func (n *node) expect(client, want string, changes ...func(*pop.Request)) []pop.Handle {
	n.t.Helper()
	synctest.Wait()
	d := n.receive(client, changes...)
	n.want("the batch of "+client, d, want)
	return d.handles
}

func (n *node) ack(handles ...pop.Handle) (stale []bool) {
	n.t.Helper()
	stale, err := n.Pop.Ack(context.Background(), group, parent, handles)
	n.check(err)
	return stale
}

func (n *node) backlog() lite.Backlog {
	n.t.Helper()
	b, err := n.Lite.Backlog(context.Background(), agents)
	n.check(err)
	return b
}

func (n *node) fails(what string, err, want error) {
	n.t.Helper()
	if !errors.Is(err, want) {
		n.t.Fatalf("%s: got %v, want %v", what, err, want)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func request(client string, wait time.Duration) pop.Request {
	req := pop.Request{Group: group, Topic: parent, Client: client, Max: 1, Invisible: invisible, Wait: wait}
	req.Check = func() error { return nil }
	return req
}

func numbered(count int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprint("n", i))
	}
	return names
}

// sendToEach sends one message to each name, in batches.
func (n *node) sendToEach(names []string) {
	n.t.Helper()
	for some := range slices.Chunk(names, 250) {
		var body []byte
		for _, name := range some {
			props := record.AppendProperty(nil, record.PropertyLiteTopic, name)
			body = record.AppendBatchEntry(body, record.BatchEntry{Body: []byte("m"), Properties: props})
		}
		n.check(n.sendWith(nil, body, true))
	}
}

// sendLater is send after a second. It returns the store time.
func (n *node) sendLater(bodies ...string) (millis int64) {
	n.t.Helper()
	time.Sleep(time.Second)
	millis = time.Now().UnixMilli()
	n.send(bodies...)
	return millis
}

// sendAndHide sends two lists of bodies, and then hides all messages before the second list, as a retention does.
func (n *node) sendAndHide(hidden, kept string) {
	n.t.Helper()
	n.send(strings.Fields(hidden)...)
	floor := n.raft.Store.PublishedEnd()
	n.send(strings.Fields(kept)...)
	synctest.Wait()
	n.raft.Tables.Lite.RaiseFloor(parent, floor)
}

// sendUnindexed sends messages that the index does not read until resume is called. A message to z precedes them.
func (n *node) sendUnindexed(bodies ...string) (resume func()) {
	n.t.Helper()
	synctest.Wait()
	held, resume := n.raft.HoldDispatch()
	n.t.Cleanup(resume)
	n.send("z")
	<-held
	n.send(bodies...)
	return resume
}

// fallBehind puts the horizon beyond the index until the test ends.
func (n *node) fallBehind() {
	n.t.Helper()
	n.sendUnindexed("z")
	n.commit(command.LiteSave{Horizon: n.raft.Store.PublishedEnd()})
}

var errDisk = errors.New("the disk fails")

// disk is a store in which a test can fail or delay the index's reads.
type disk struct {
	lite.Store
	checkpoint string
	beforeRead atomic.Pointer[func() error]
}

func (d *disk) LiteIndexPath() string { return d.checkpoint }

func (d *disk) ViewLog(off int64, size int) (mappedfile.View, error) {
	if f := d.beforeRead.Load(); f != nil {
		if err := (*f)(); err != nil {
			return mappedfile.View{}, err
		}
	}
	return d.Store.ViewLog(off, size)
}

func (d *disk) onRead(f func() error) { d.beforeRead.Store(&f) }

func (d *disk) failWith(err error) { d.onRead(func() error { return err }) }

// onDisk returns a further service with an index of its own, which has read the node's log. It serves no receive.
func (n *node) onDisk() (*lite.Service, *disk) {
	d := &disk{Store: n.raft.Store, checkpoint: filepath.Join(n.t.TempDir(), "checkpoint")}
	s := lite.New(lite.Config{
		Store:    d,
		Queues:   n.Queues,
		Tables:   n.raft.Tables,
		Proposer: n.Service,
		Commit:   n.Commit,
		Now:      n.Now,
		Logger:   n.Logger,
	})
	var wg sync.WaitGroup
	wg.Go(func() { s.Follow(n.t.Context()) })
	n.t.Cleanup(wg.Wait)
	synctest.Wait()
	return s, d
}

// beforeNextRead calls a function once, at the next read of an index.
func (d *disk) beforeNextRead(f func()) {
	d.onRead(func() error {
		d.failWith(nil)
		f()
		return nil
	})
}

// source is a store in which a test can watch or change the reads through the parent's queues.
type source struct {
	queues.Source
	afterGet    atomic.Pointer[func(*store.GetRequest, *store.GetResult)]
	searchFails atomic.Bool
}

func (s *source) Get(req *store.GetRequest, res *store.GetResult) {
	s.Source.Get(req, res)
	if f := s.afterGet.Load(); f != nil {
		(*f)(req, res)
	}
}

func (s *source) OffsetByTime(topic string, queueID int32, millis int64) (int64, error) {
	if s.searchFails.Load() {
		return 0, errDisk
	}
	return s.Source.OffsetByTime(topic, queueID, millis)
}

func (s *source) onGet(f func(*store.GetRequest, *store.GetResult)) { s.afterGet.Store(&f) }

// countReads returns the counter of the messages that are read from now on.
func (s *source) countReads() *atomic.Int64 {
	messages := new(atomic.Int64)
	s.onGet(func(_ *store.GetRequest, res *store.GetResult) { messages.Add(int64(res.Count)) })
	return messages
}

// withhold replaces the messages of a result with a status.
func withhold(req *store.GetRequest, res *store.GetResult, status store.GetStatus) {
	first, end := res.MinOffset, res.MaxOffset
	res.Release()
	res.Status, res.MinOffset, res.NextBeginOffset, res.MaxOffset = status, first, req.Offset, end
}

// restartOnSource restarts the node with a source.
func (n *node) restartOnSource() *source {
	s := &source{Source: n.raft.Store}
	n.restart(func() { n.changes = append(n.changes, func(cfg *messaging.Config) { cfg.Source = s }) })
	return s
}
