package messaging_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/raftnode"
	"raftmq/scripts/testkit"
)

func expectLocked(t *testing.T, what string, got []int32, wanted ...int32) {
	t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(wanted) {
		t.Errorf("%s: %v, want %v", what, got, wanted)
	}
}

func (n *node) tryLock(client string, ids ...int32) (owned []int32, err error) {
	err = await(func(done func(error)) {
		n.Locks.Lock("g", client, n.queues(ids), func(queues []command.QueueName, err error) {
			for _, q := range queues {
				owned = append(owned, q.QueueID)
			}
			done(err)
		})
	})
	return owned, err
}

func (n *node) lock(client string, ids ...int32) []int32 {
	n.t.Helper()
	owned, err := n.tryLock(client, ids...)
	is(n.t, err, nil)
	return owned
}

func (n *node) unlock(client string, ids ...int32) error {
	return await(func(done func(error)) { n.Locks.Unlock("g", client, n.queues(ids), done) })
}

func (n *node) queues(ids []int32) (queues []command.QueueName) {
	for _, id := range ids {
		queues = append(queues, command.QueueName{Topic: "T", Broker: n.BrokerName, QueueID: id})
	}
	return queues
}

// TestLocks: of a cluster whose level does not allow to replicate them.
func TestLocks(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t)
		expectLocked(t, "first", n.lock("a", 0, 1), 0, 1)
		expectLocked(t, "second", n.lock("b", 0, 2), 2)
		expectLocked(t, "renewed", n.lock("a", 0), 0)
		is(t, n.unlock("b", 0), nil) // not its own
		expectLocked(t, "still held", n.lock("b", 0))
		is(t, n.unlock("a", 0), nil)
		expectLocked(t, "after unlock", n.lock("b", 0), 0)
		n.raft.Clock.Store(int64(messaging.LockLease - time.Second))
		expectLocked(t, "lease runs", n.lock("b", 1))
		n.raft.Clock.Store(int64(messaging.LockLease + time.Second))
		expectLocked(t, "lease is over", n.lock("b", 1), 1)

		// A new leader knows no locks, and grants none while clients may still count on the old ones.
		n.put("T", "", "x")
		n.raft.Follow(2, "n2")
		n.raft.Lead(3)
		expectLocked(t, "quiet", n.lock("c", 1))
		expectLocked(t, "quiet for the former owner too", n.lock("b", 1))
		n.raft.Clock.Add(int64(messaging.LockQuiet))
		expectLocked(t, "after the quiet time", n.lock("c", 1), 1)

		if n.raft.Kinds[command.KindQueueLock].Load() != 0 {
			t.Error("locks were replicated")
		}
	})
}

// lockingNode is a node whose cluster replicates locks; its topic T has a message.
func lockingNode(t *testing.T) *node {
	n := newNode(t)
	is(t, n.raft.Tables.RaiseLevel(command.Raise{Level: messaging.ReplicatedLocks}), nil)
	expectLocked(t, "at first", n.lock("x", 9), 9) // all is known: there is no message
	n.put("T", "", "x")
	return n
}

// TestLocksAcrossLeaders: owners keep their queues under a new leader, free queues are locked at once, and
// an owner that does not renew loses its queues after a whole lease.
func TestLocksAcrossLeaders(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := lockingNode(t)
		expectLocked(t, "a", n.lock("a", 0, 1, 2), 0, 1, 2)
		expectLocked(t, "b", n.lock("b", 2, 3), 3)
		is(t, n.unlock("a", 2, 3), nil)
		n.raft.Clock.Add(int64(messaging.LockLease - time.Second))
		n.raft.Follow(2, "n2")
		n.raft.Lead(3)
		expectLocked(t, "b under the new leader", n.lock("b", 0, 1, 2, 3), 2, 3)
		expectLocked(t, "a under the new leader", n.lock("a", 0, 1, 2, 3), 0, 1)
		n.raft.Clock.Add(int64(messaging.LockLease - time.Second))
		expectLocked(t, "a renews one", n.lock("a", 0), 0)
		expectLocked(t, "within the lease", n.lock("b", 1))
		n.raft.Clock.Add(int64(2 * time.Second))
		expectLocked(t, "a was silent about one", n.lock("b", 0, 1), 1)
		expectLocked(t, "a does not get it back", n.lock("a", 0, 1), 0)

		// The owners are in the tables, without those that did not renew.
		n.raft.Clock.Add(int64(messaging.LockLease))
		n.Locks.Expire()
		eventually(t, "no queue is owned", func() bool {
			locks, all := n.raft.Tables.QueueLocks()
			return len(locks) == 0 && all
		})
	})
}

// TestLockRenewalIsACommand: a leader that was replaced without knowing cannot renew a lock, and
// one whose command was not applied counts on nothing.
func TestLockRenewalIsACommand(t *testing.T) {
	n := lockingNode(t)
	expectLocked(t, "a", n.lock("a", 0), 0)
	for _, err := range []error{raftnode.ErrLeadershipLost,
		fmt.Errorf("%w: it is being handed over", raftnode.ErrNotLeader)} {
		n.raft.Lose.Store(&err)
		_, got := n.tryLock("a", 0, 1)
		is(t, got, err)
		expectLocked(t, "b", n.lock("b", 0)) // a still owns it
		if owner := n.raft.Tables.QueueLockOwner("g", command.QueueName{Topic: "T", QueueID: 1}); owner != "" {
			t.Errorf("queue 1 belongs to %q", owner)
		}
	}
	expectLocked(t, "b gets what a failed to get", n.lock("b", 1), 1)
	busy := raftnode.ErrBusy
	n.raft.Refuse.Store(&busy)
	_, err := n.tryLock("a", 0, 1)
	is(t, err, messaging.ErrBusy)
	is(t, n.unlock("a", 0, 1), messaging.ErrBusy)
	n.raft.Refuse.Store(nil)
	expectLocked(t, "a still owns its queue", n.lock("a", 0, 1), 0)
	before := n.raft.Kinds[command.KindQueueLock].Load()
	expectLocked(t, "a renews", n.lock("a", 0, 1), 0)
	if got := n.raft.Kinds[command.KindQueueLock].Load(); got != before+1 {
		t.Errorf("a renewal was %d commands", got-before)
	}
}

// TestLocksOfALowerLevel: locks of before the cluster's level was raised count under the next leader too.
func TestLocksOfALowerLevel(t *testing.T) {
	n := newNode(t)
	n.put("T", "", "x")
	expectLocked(t, "a", n.lock("a", 0), 0)
	expectLocked(t, "b", n.lock("b", 1), 1)
	is(t, n.raft.Tables.RaiseLevel(command.Raise{Level: messaging.ReplicatedLocks}), nil)
	expectLocked(t, "c", n.lock("c", 0, 2), 2)
	eventually(t, "the tables have all", n.raft.Tables.AllQueueLocks)
	expectLocked(t, "a renews", n.lock("a", 0), 0)
	n.raft.Follow(2, "n2")
	n.raft.Lead(3)
	expectLocked(t, "c after a new leader", n.lock("c", 0, 1, 2, 3), 2, 3)
	expectLocked(t, "b", n.lock("b", 0, 1, 2, 3), 1)

	// A leader that begins when not all are in the tables waits.
	second := newNode(t)
	second.put("T", "", "x")
	expectLocked(t, "a", second.lock("a", 0), 0)
	second.raft.Follow(2, "n2")
	is(t, second.raft.Tables.RaiseLevel(command.Raise{Level: messaging.ReplicatedLocks}), nil)
	second.raft.Lead(3)
	expectLocked(t, "quiet", second.lock("b", 0))
	second.raft.Clock.Add(int64(messaging.LockQuiet))
	expectLocked(t, "after it", second.lock("b", 0), 0)
	eventually(t, "the tables have all", second.raft.Tables.AllQueueLocks)
}

func TestTheFirstLockEverDoesNotWaitAfterALeaderChange(t *testing.T) {
	n := newNode(t)
	is(t, n.raft.Tables.RaiseLevel(command.Raise{Level: messaging.ReplicatedLocks}), nil)
	n.Locks.Adopt(t.Context()) // It returns when the tables have all locks.
	n.put("T", "", "x")
	n.raft.Follow(2, "n2")
	n.raft.Lead(3)
	expectLocked(t, "the first consumer", n.lock("a", 0), 0)
}

// TestOneOwnerAcrossLeaders: clients lock, renew and unlock while leadership comes and goes and
// leases expire; no client gets a queue that another one got or renewed less than 30 s ago, the
// time for which clients believe in a lock.
func TestOneOwnerAcrossLeaders(t *testing.T) {
	n := lockingNode(t)
	const consumers, queues = 6, 4
	const maxLive = 30 * time.Second // RocketMQ ProcessQueue.REBALANCE_LOCK_MAX_LIVE_TIME
	now := func() time.Duration { return time.Duration(n.raft.Clock.Load()) }
	type belief struct { // a client's, that it owns a queue
		id        string
		from, end time.Duration
	}
	var mu sync.Mutex
	var beliefs [queues][]belief
	believe := func(q int32, now belief) {
		for _, b := range beliefs[q] {
			if b.id != now.id && b.from < now.end && now.from < b.end {
				t.Errorf("%s owns queue %d from %v to %v, and %s from %v to %v", now.id, q, now.from, now.end, b.id,
					b.from, b.end)
			}
		}
		beliefs[q] = append(beliefs[q], now)
	}
	giveUp := func(id string, at time.Duration) {
		for q := range beliefs {
			for i := range beliefs[q] {
				if b := &beliefs[q][i]; b.id == id {
					b.end = min(b.end, at)
				}
			}
		}
	}
	var wg sync.WaitGroup
	stop := make(chan struct{})
	for i := range consumers {
		id := fmt.Sprint("client-", i)
		wg.Go(func() {
			for turn := 0; ; turn++ {
				select {
				case <-stop:
					return
				default:
				}
				time.Sleep(100 * time.Microsecond) // keeps the list of beliefs short
				if turn%7 == 6 {
					mu.Lock()
					giveUp(id, now())
					mu.Unlock()
					_ = n.unlock(id, 0, 1, 2, 3) // it may fail, as a client's request may
					continue
				}
				asked := now()
				owned, err := n.tryLock(id, 0, 1, 2, 3)
				answered := now()
				if err != nil || answered-asked > time.Second {
					continue // the client has given the request up
				}
				mu.Lock()
				for _, q := range owned {
					believe(q, belief{id, answered, answered + maxLive})
				}
				mu.Unlock()
			}
		})
	}
	term := uint64(1)
	for i := range 60 {
		time.Sleep(2 * time.Millisecond)
		switch i % 6 {
		case 1, 4:
			n.raft.Follow(term+1, "n2")
			term += 2
			n.raft.Lead(term)
		case 3:
			err := raftnode.ErrLeadershipLost
			n.raft.Lose.Store(&err)
		case 5:
			n.raft.Clock.Add(int64(messaging.LockLease + time.Second))
			n.Locks.Expire()
		}
	}
	close(stop)
	wg.Wait()
}

func TestLocksAreAdoptedOnlyAfterTheQuietTime(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t)
		n.put("T", "", "x")
		n.change(command.Raise{Level: messaging.ReplicatedLocks})
		n.raft.Lead(2)
		go n.Locks.Adopt(t.Context())
		time.Sleep(messaging.LockQuiet - time.Second)
		equal(t, "the tables claim to have all locks too early", n.raft.Tables.AllQueueLocks(), false)
		time.Sleep(3 * time.Second)
		equal(t, "the tables have all locks", n.raft.Tables.AllQueueLocks(), true)
	})
}
