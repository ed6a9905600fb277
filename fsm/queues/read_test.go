package queues_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/messagingtest"
	"raftmq/fsm/queues"
	"raftmq/scripts/testkit"
)

const segment = 1 << 20

// node is a leader with the topic T of one queue.
type node struct {
	*messagingtest.Raft
	*messaging.Service
	t *testing.T
}

func newNode(t *testing.T) *node {
	settings := messagingtest.Settings()
	settings.SegmentSize = segment
	noCopies := func(context.Context) []store.Copy { return nil }
	raft := messagingtest.Open(t, settings, store.Config{SegmentSize: segment, Copies: noCopies})
	n := &node{raft, raft.Service(), t}
	n.Lead(1)
	n.must(n.Commit(t.Context(), command.Raise{Level: command.Newest}))
	n.must(n.Commit(t.Context(), command.TopicPut{Topic: messaging.NewTopic("T", 1)}))
	return n
}

func (n *node) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

// send stores a message that needs a segment of its own.
func (n *node) send() *messaging.Send {
	done := make(chan error, 1)
	m := &messaging.Send{Done: func(err error) { done <- err }}
	m.Message = record.Message{Topic: []byte("T"), Body: make([]byte, segment/2)}
	m.Message.BornHost = netip.MustParseAddrPort("127.0.0.1:4000")
	n.must(n.Send(m))
	n.must(<-done)
	return m
}

// overwrite changes bytes of the message at the start of a segment.
func (n *node) overwrite(phyOffset, position int64) {
	path := filepath.Join(n.Store.Space().CommitLog.Path, fmt.Sprintf("%020d", phyOffset))
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	n.must(err)
	_, err = file.WriteAt([]byte("damage"), position)
	n.must(errors.Join(err, file.Close()))
}

// damage changes the body of the message at the start of a segment, and lets the store know.
func (n *node) damage(phyOffset int64) {
	n.overwrite(phyOffset, 1000)
	if n.Store.DamageAt(phyOffset) == nil {
		n.t.Fatal("the store does not see the damage")
	}
}

func (n *node) recordAt(phyOffset int64) error {
	_, release, err := n.Queues.RecordAt(phyOffset)
	if err == nil {
		release()
	}
	return err
}

func TestEveryReadTellsGoneFromNotYet(t *testing.T) {
	n := newNode(t)
	trimmed, purged, damaged := n.send(), n.send(), n.send()
	held, release := n.HoldDispatch()
	defer release()
	n.AwaitDispatch()
	n.must(n.Commit(t.Context(), command.LogTrim{MinOffset: segment}))
	testkit.Eventually(t, "the trim", func() bool { return n.Span("T", 0).First == 1 })
	cuts := map[string]command.Cut{"T": {Version: 1, Firsts: []int64{2}}}
	n.must(n.Commit(t.Context(), command.TopicsCut{Cuts: cuts}))
	readable := n.send()
	<-held
	undispatched := n.send()
	n.damage(damaged.PhyOffset)

	for name, c := range map[string]struct {
		m                 *messaging.Send
		inQueue, byOffset error
	}{
		"trimmed":      {trimmed, queues.ErrGone, queues.ErrGone},
		"purged":       {purged, queues.ErrGone, queues.ErrExpired},
		"damaged":      {damaged, queues.ErrNotYet, queues.ErrNotYet},
		"readable":     {readable, nil, nil},
		"undispatched": {undispatched, queues.ErrNotYet, nil},
	} {
		var got store.GetResult
		errs := map[string]error{
			"Get":       n.Queues.Get(&store.GetRequest{Topic: []byte("T"), Offset: c.m.QueueOffset}, &got),
			"MessageAt": n.Queues.MessageAt("T", 0, c.m.QueueOffset, func(record.View) error { return nil }),
		}
		_, errs["StoreTime"] = n.Queues.StoreTime("T", 0, c.m.QueueOffset)
		for read, err := range errs {
			if !errors.Is(err, c.inQueue) {
				t.Errorf("%s of the %s message: %v, want %v", read, name, err, c.inQueue)
			}
		}
		if c.inQueue == queues.ErrNotYet && got.NextBeginOffset != c.m.QueueOffset {
			t.Errorf("a reader of the %s message is moved to offset %d", name, got.NextBeginOffset)
		}
		got.Release()
		if err := n.recordAt(c.m.PhyOffset); !errors.Is(err, c.byOffset) {
			t.Errorf("RecordAt of the %s message: %v, want %v", name, err, c.byOffset)
		}
	}
	if _, err := n.Queues.OffsetByTime("T", 0, 0); !errors.Is(err, queues.ErrNotYet) {
		t.Errorf("a search through the damaged message: %v", err)
	}
	for _, phyOffset := range []int64{-1, readable.PhyOffset + 1, 100 * segment} {
		if err := n.recordAt(phyOffset); !errors.Is(err, queues.ErrNoRecord) {
			t.Errorf("RecordAt(%d): %v", phyOffset, err)
		}
	}
}

func TestAMessageWithADamagedHeaderIsNotCalledMissing(t *testing.T) {
	const magicCode = 4
	n := newNode(t)
	damaged := n.send()
	n.send()
	n.AwaitDispatch()
	n.overwrite(damaged.PhyOffset, magicCode)
	if err := n.recordAt(damaged.PhyOffset); !errors.Is(err, queues.ErrNotYet) {
		t.Errorf("the first read after the damage: %v, want %v", err, queues.ErrNotYet)
	}
}

// fixedResult gives all reads of a queue the same result.
type fixedResult struct {
	queues.Source
	status store.GetStatus
	next   int64
	found  [][]byte
}

func (fixedResult) MinOffset(string, int32) int64 { return 5 }

func (s fixedResult) Get(_ *store.GetRequest, res *store.GetResult) {
	res.Status, res.NextBeginOffset, res.Buffers, res.Count = s.status, s.next, s.found, len(s.found)
}

func TestMessageAtGivesOnlyTheMessageAtItsOffset(t *testing.T) {
	n, host := newNode(t), netip.MustParseAddrPort("127.0.0.1:4000")
	sixth := record.Append(nil, &record.Message{Topic: []byte("T"), QueueOffset: 6, BornHost: host, StoreHost: host})
	for name, c := range map[string]struct {
		offset int64
		result fixedResult
		want   error
	}{
		"of a deleted topic": {4, fixedResult{status: store.NoMessageInQueue}, queues.ErrGone},
		"of its successor":   {5, fixedResult{status: store.NoMessageInQueue}, queues.ErrNotDispatched},
		"in a hole":          {5, fixedResult{status: store.NoMatchedMessage, next: 6}, queues.ErrGone},
		"that is not passed": {5, fixedResult{status: store.NoMatchedMessage, next: 5}, queues.ErrNotDispatched},
		"in the bucket":      {5, fixedResult{status: store.Fetching, next: 5}, queues.ErrFetching},
		"that is trimmed":    {5, fixedResult{status: store.Found, next: 7, found: [][]byte{sixth}}, queues.ErrGone},
		"that is there":      {6, fixedResult{status: store.Found, next: 7, found: [][]byte{sixth}}, nil},
	} {
		c.result.Source = n.Store
		reader, used := queues.New(queues.Config{Source: c.result, Tables: n.Raft.Tables}), false
		err := reader.MessageAt("T", 0, c.offset, func(record.View) error {
			used = true
			return nil
		})
		if !errors.Is(err, c.want) || used != (c.want == nil) {
			t.Errorf("a message %s has the error %v, want %v; a record was used: %t", name, err, c.want, used)
		}
	}
}

// replacedLog is the log of a node that is restoring a snapshot.
type replacedLog struct{ queues.Source }

func (replacedLog) Replacing() bool { return true }

func TestNoLookupCountsWhileTheLogIsReplaced(t *testing.T) {
	n := newNode(t)
	reader, errs := queues.New(queues.Config{Source: replacedLog{n.Store}, Tables: n.Raft.Tables}), map[string]error{}
	_, errs["OffsetByTime"] = reader.OffsetByTime("T", 0, 0)
	_, errs["LastOffsetByTime"] = reader.LastOffsetByTime("T", 0, 0)
	_, errs["OffsetAtPosition"] = reader.OffsetAtPosition("T", 0, 0)
	_, errs["EarliestStoreTime"] = reader.EarliestStoreTime()
	_, _, errs["RecordAt"] = reader.RecordAt(segment)
	for lookup, err := range errs {
		if !errors.Is(err, queues.ErrNotYet) {
			t.Errorf("%s has the error %v", lookup, err)
		}
	}
}

func TestBytesBehindIsZeroForAnUnknownMessage(t *testing.T) {
	n := newNode(t)
	n.send()
	n.AwaitDispatch()
	_, end := n.Store.LogRange()
	for offset, want := range []int64{end, 0} {
		if got := n.Queues.BytesBehind([]byte("T"), 0, int64(offset)); got != want {
			t.Errorf("offset %d is %d bytes behind, want %d", offset, got, want)
		}
	}
}
