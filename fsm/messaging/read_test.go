package messaging_test

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/scripts/testkit"
)

// fill stores a message for each tag, with that tag as its body, and waits until they can be read.
func (n *node) fill(tags ...string) {
	n.t.Helper()
	for _, tag := range tags {
		n.stored("T", 0, n.put("T", "TAGS="+tag+",tag="+tag, tag).QueueOffset)
	}
}

func (n *node) filter(kind, expression string) func(*messaging.Read) {
	f, err := n.Compile([]byte(kind), []byte(expression))
	is(n.t, err, nil)
	return func(r *messaging.Read) { r.Filter = f }
}

func TestReadOutcomes(t *testing.T) {
	n := newNode(t)
	n.read(0, 0).ends(messaging.NothingNew, 0)
	n.fill("a", "b", "a")
	n.read(1, 0).ends(messaging.Found, 3, "b", "a")
	n.read(0, 0, n.filter("TAG", "a")).ends(messaging.Found, 3, "a", "a")
	n.read(0, 0, n.filter("SQL92", "tag = 'b'")).ends(messaging.Found, 3, "b")
	n.read(0, 0, n.filter("", "c")).ends(messaging.ReadAgain, 3)
	n.read(3, time.Millisecond).ends(messaging.NothingNew, 3)
	n.read(9, 0).ends(messaging.OffsetMoved, 3)

	notB := func(r *messaging.Read) {
		r.May = func(v record.View) error { return map[string]error{"b": errors.New("no")}[string(v.Body())] }
	}
	n.read(0, 0, notB).ends(messaging.Found, 1, "a")
	is(t, <-n.read(1, 0, notB).done, messaging.ErrForbidden)
	_, err := n.Compile([]byte("SQL92"), []byte("a ="))
	is(t, err, messaging.ErrFilter)
	_, err = n.Compile([]byte("REGEX"), []byte("a"))
	is(t, err, messaging.ErrFilterType)
}

// TestLeaderThatAppliesLate: a follower may apply a message first, and its consumer then asks the leader for what
// follows. If the leader rejects that offset, a stock consumer pauses for half a minute.
func TestLeaderThatAppliesLate(t *testing.T) {
	var published, committed atomic.Uint64
	n := newNode(t, func(c *messaging.Config) { c.Published, c.Committed = published.Load, committed.Load })
	committed.Store(1)
	n.read(1, 0).ends(messaging.ReadAgain, 1)
	n.fill("a")
	n.read(2, 0).ends(messaging.ReadAgain, 2)
	published.Store(1)
	n.read(2, 0).ends(messaging.OffsetMoved, 1)
}

// TestOnlyTheLeaderDenies: another node never says that a topic or an offset does not exist, or that nothing is new.
func TestOnlyTheLeaderDenies(t *testing.T) {
	n := newNode(t)
	n.fill("a")
	missing := func(r *messaging.Read) { r.Topic = []byte("Missing") }
	is(t, <-n.read(0, 0, missing).done, messaging.ErrNoTopic)
	n.raft.Follow(2, "n2")
	err := <-n.read(0, 0, missing).done
	if !errors.Is(err, messaging.ErrBehind) || errors.Is(err, messaging.ErrNoTopic) {
		t.Errorf("a follower says %v", err)
	}
	n.read(0, 0).ends(messaging.Found, 1, "a")
	n.read(9, 0).ends(messaging.ReadAgain, 9)
	for reached, outcome := range map[bool]messaging.Outcome{true: messaging.NothingNew, false: messaging.ReadAgain} {
		r := n.read(1, 0)
		r.ends(messaging.Unconfirmed, 1)
		n.ContinueRead(&r.Read, 1, reached)
		r.ends(outcome, 1)
	}
}

func TestParkedReads(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t, func(c *messaging.Config) { c.MaxParkedReads = 4 })
		var counted atomic.Int32
		gone := make(chan struct{})
		leaving := func(r *messaging.Read) {
			r.Gone, r.Unpark = gone, func() { counted.Add(-1) }
			r.Park = func() error { counted.Add(1); return nil }
		}
		first, onlyB := n.read(0, time.Hour, leaving), n.read(0, time.Hour, n.filter("TAG", "b"))
		second, never := n.read(0, time.Hour, leaving), n.read(0, time.Hour, n.filter("TAG", "c"))
		is(t, <-n.read(0, time.Hour).done, messaging.ErrTooManyReads)
		close(gone)
		n.DropReads(gone)
		first.ends(messaging.Dropped, 0)
		second.ends(messaging.Dropped, 0)
		n.read(0, time.Hour, leaving).ends(messaging.Dropped, 0)
		if counted.Load() != 0 {
			t.Errorf("%d reads still count as parked", counted.Load())
		}
		n.fill("b")
		onlyB.ends(messaging.Found, 1, "b")
		n.Sweep()
		never.ends(messaging.ReadAgain, 1)

		denied := n.read(1, time.Hour)
		topic := messaging.NewTopic("T", 4)
		topic.Perm = 2
		n.change(command.TopicPut{Topic: topic})
		n.fill("a")
		is(t, <-denied.done, messaging.ErrTopicNotReadable)
	})
}

func TestParkedReadsAreReleased(t *testing.T) {
	n := newNode(t)
	r := n.read(0, time.Hour)
	n.raft.Follow(2, "n2")
	r.ends(messaging.Released, 0)
	r = n.read(0, time.Hour)
	n.Close()
	r.ends(messaging.Released, 0)
	n.read(0, time.Hour).ends(messaging.Released, 0)
}

// TestDeadlineOfAReusedRead is for the race detector: the search for the next deadline looks at parked reads only.
func TestDeadlineOfAReusedRead(t *testing.T) {
	n := newNode(t)
	var stop atomic.Bool
	var wg sync.WaitGroup
	wg.Go(func() {
		for !stop.Load() {
			n.Expire()
		}
	})
	for range 300 {
		r := n.read(0, time.Hour)
		n.ReleaseReads()
		r.ends(messaging.Released, 0)
		r.Reset()
	}
	stop.Store(true)
	wg.Wait()
}

func (n *node) commit(queue int32, offset int64) error {
	return await(func(done func(error)) { n.Offsets.Commit([]byte("g"), []byte("T"), queue, offset, done) })
}

func TestCommitsGather(t *testing.T) {
	n := newNode(t, func(c *messaging.Config) { c.OffsetGather = time.Hour })
	for offset := range int64(10) {
		n.Offsets.Commit([]byte("g"), []byte("T"), int32(offset%2), offset, nil)
	}
	is(t, await(func(done func(error)) { n.Offsets.AfterCommits("g", "T", 0, done) }), nil)
	is(t, n.commit(1, 9), nil) // it needs no command, so it does not wait for an hour
	got, _ := n.raft.Tables.ConsumerOffset("g", "T", 0)
	if commands := n.raft.Kinds[command.KindOffsetsCommit].Load(); got != 8 || commands != 1 {
		t.Errorf("the offset is %d after %d commands", got, commands)
	}
	is(t, await(func(done func(error)) {
		n.Offsets.Commit([]byte("g"), []byte("T"), 0, 20, done)
		n.raft.Follow(2, "")
	}), messaging.ErrNotLeader)
	n.Close()
	is(t, n.commit(0, 21), messaging.ErrStopping)
	if got, _ := n.raft.Tables.ConsumerOffset("g", "T", 0); got != 8 {
		t.Errorf("a refused offset was stored: %d", got)
	}
}

func TestIdleQueuesAreForgotten(t *testing.T) {
	n := newNode(t)
	for i := range int32(messaging.GatherKept + 10) {
		n.Offsets.Commit([]byte("g"), []byte("T"), i, 1, nil)
	}
	eventually(t, "all are committed and forgotten", func() bool {
		last, _ := n.raft.Tables.ConsumerOffset("g", "T", messaging.GatherKept+9)
		return last == 1 && n.GatheredQueues() < messaging.GatherKept
	})
}

func TestKnownQueuesAndFiltersCostNoAllocation(t *testing.T) {
	n := newNode(t)
	group, topic := []byte("a-group-whose-name-is-longer-than-32-bytes"), []byte("T")
	kind, expression := []byte("SQL92"), []byte("region = 'an expression of more than 32 bytes'")
	is(t, await(func(done func(error)) { n.Offsets.Commit(group, topic, 0, 1, done) }), nil)
	if allocs := testing.AllocsPerRun(1000, func() {
		n.Offsets.Commit(group, topic, 0, 1, nil)
		_, err := n.Compile(kind, expression)
		is(t, err, nil)
	}); allocs > 0 {
		t.Errorf("%v allocations", allocs)
	}
}

func TestAnArrivalEndsAParkedReadAtOnce(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t)
		r := n.read(0, time.Minute)
		synctest.Wait()
		began := time.Now()
		n.put("T", "", "a")
		r.ends(messaging.Found, 1, "a")
		if waited := time.Since(began); waited >= time.Second {
			t.Errorf("the read has got the message after %v", waited)
		}
	})
}

func TestAReusedReadWaitsForTheBucketAndCreatesItsGroupAgain(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := popNode(t)
		b := n.useBucket()
		n.put("T", "", "a")
		b.away.Store(true)
		r := n.read(0, 0)
		r.ends(messaging.ReadAgain, 0)

		r.Reset()
		r.Query = messaging.Query{Group: []byte("h"), Topic: []byte("T"), Max: 1}
		is(t, n.CheckRead(&r.Read), nil)
		n.Read(&r.Read)
		synctest.Wait()
		equal(t, "the parked reads", n.Stats().ParkedPulls, 1)
		_, created := n.raft.Tables.Group("h")
		equal(t, "the group is created", created, true)
		r.ends(messaging.ReadAgain, 0)
	})
}
