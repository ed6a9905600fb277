package resets

import (
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

// instant is the least time by which a test passes a limit.
const instant = time.Nanosecond

var (
	first  = metadata.GroupQueue{Group: "g", Topic: "T", QueueID: 1}
	second = metadata.GroupQueue{Group: "g", Topic: "T", QueueID: 2}
)

// node is a leader with real tables, and with a clock that only the test moves.
type node struct {
	*Gate
	t      *testing.T
	stored *metadata.Tables
	clock  time.Time
}

func newNode(t *testing.T) *node {
	n := &node{t: t, stored: metadata.New(), clock: time.Unix(1_800_000_000, 0)}
	n.replaceLeader()
	return n
}

// replaceLeader continues with a node that knows only the tables.
func (n *node) replaceLeader() { n.Gate = New(n.stored, func() time.Time { return n.clock }) }

func (n *node) pass(d time.Duration) { n.clock = n.clock.Add(d) }

func want[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func offsetIn(q metadata.GroupQueue, offset int64) command.ConsumerOffset {
	return command.ConsumerOffset{Group: q.Group, Topic: q.Topic, QueueID: q.QueueID, Offset: offset}
}

// reset stores a reset, and lets the node see it.
func (n *node) reset(q metadata.GroupQueue, offset int64, consumers metadata.Consumers) {
	n.t.Helper()
	changes, done := n.Begin([]command.ConsumerOffset{offsetIn(q, offset)}, consumers)
	if consumers != metadata.Broadcasting {
		n.stored.SetOffset(offsetIn(q, offset))
	}
	want(n.t, "the number of changes", len(changes), 1)
	want(n.t, "the error", n.stored.PutKV(changes[0].(command.KVPut)), nil)
	done()
	n.sweep()
}

func (n *node) sweep() {
	n.Sweep(func(end command.Change) { want(n.t, "the error", n.stored.DeleteKV(end.(command.KVDelete)), nil) })
}

// wantPending checks whether the reset of the first queue outlasts a sweep.
func (n *node) wantPending(pending bool) {
	n.t.Helper()
	n.sweep()
	_, got := n.stored.PendingResets()[first]
	want(n.t, "the reset is pending", got, pending)
}

func (n *node) wantIgnored(q metadata.GroupQueue, ignored bool) {
	n.t.Helper()
	want(n.t, "a commit is ignored", n.IgnoresCommit([]byte(q.Group), []byte(q.Topic), q.QueueID), ignored)
}

// at is the pull of a push consumer with an empty cache.
func at(offset int64) Pull {
	return Pull{Position: Position{Consumed: offset}, Offset: offset, AtLeader: true}
}

// broadcasterAt is the pull of a broadcasting push consumer on a new connection.
func broadcasterAt(conn uint64, offset int64) Pull {
	return Pull{Offset: offset, Broadcaster: conn, Member: Member{IsPush: true}}
}

// wantVerdict judges a pull of the first queue.
func (n *node) wantVerdict(pull Pull, verdict Verdict) {
	n.t.Helper()
	reset, pending := n.stored.PendingResets()[first]
	want(n.t, "the reset is pending", pending, true)
	pull.Queue = first
	want(n.t, "the verdict", n.Judge(pull, reset), verdict)
}
