package messaging_test

import (
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/raftnode"
	"raftmq/scripts/testkit"
)

// inRun returns a node of a level at which the consumer a has locked the queues 10 to 19 one after another. Its clock
// stands still, and its commands wait.
func inRun(t *testing.T, level command.Level) *node {
	n := lockingNode(t)
	is(t, n.raft.Tables.RaiseLevel(command.Raise{Level: level}), nil)
	began := time.Now()
	n.Service = n.raft.Service(func(cfg *messaging.Config) {
		cfg.Now = func() time.Time { return began.Add(time.Duration(n.raft.Clock.Load())) }
	})
	for id := int32(10); id < 20; id++ {
		expectLocked(t, "the run begins", n.lock("a", id), id)
	}
	expectLocked(t, "all is applied", n.lock("a", 10), 10)
	n.raft.Paused.Store(true)
	return n
}

// grantedAtOnce reports whether a queue is granted before any command is applied.
func (n *node) grantedAtOnce(client string, id int32) bool {
	answers := make(chan int, 1)
	n.Locks.Lock("g", client, n.queues([]int32{id}), func(got []command.QueueName, _ error) { answers <- len(got) })
	return len(answers) > 0 && <-answers == 1
}

func TestARunOfLocksWaitsForNoCommit(t *testing.T) {
	n := inRun(t, 6)
	for id := int32(20); id < 256; id++ {
		if !n.grantedAtOnce("a", id) {
			t.Fatalf("queue %d waits for its command", id)
		}
	}
	expectLocked(t, "another consumer", n.lock("b", 255))
	n.raft.Paused.Store(false)
	n.raft.Clock.Add(int64(3 * time.Second))
	testkit.Eventually(t, "the tables have only the locks of consumers", func() bool {
		n.Locks.Expire()
		locks, _ := n.raft.Tables.QueueLocks()
		return len(locks) == 2 && len(locks[0].Queues) == 246
	})
	n.raft.Follow(2, "n2")
	n.raft.Lead(3)
	expectLocked(t, "under the next leader", n.lock("b", 255, 256), 256)
}

func TestAGrantThatIsLostWithItsLeaderGoesToNobodyElse(t *testing.T) {
	n := inRun(t, 6)
	if !n.grantedAtOnce("a", 20) {
		t.Fatal("the queue waits for its command")
	}
	n.raft.Clock.Add(int64(3 * time.Second))
	n.Locks.Expire()
	if waiting := n.raft.Waiting(); waiting != 1 {
		t.Errorf("%d commands wait: the mark must not be removed before the grant is applied", waiting)
	}
	n.raft.Lose.Store(new(raftnode.ErrLeadershipLost))
	n.raft.Paused.Store(false)
	testkit.Eventually(t, "the command is lost", func() bool { return n.raft.Lose.Load() == nil })
	n.raft.Follow(2, "n2")
	n.raft.Lead(3)
	expectLocked(t, "in doubt", n.lock("b", 20))
	expectLocked(t, "recorded queues are renewed", n.lock("a", 19), 19)
	n.raft.Clock.Add(int64(messaging.LockQuiet))
	expectLocked(t, "after the quiet time", n.lock("b", 20), 20)
}

func TestALockWaitsForItsCommandWhereAnEarlyGrantIsNotSafe(t *testing.T) {
	for name, prepare := range map[string]func(n *node){
		"another node may lead":  func(n *node) { n.raft.Stale.Store(true) },
		"a release is under way": func(n *node) { n.Locks.Unlock("g", "a", n.queues([]int32{10}), func(error) {}) },
		"the run is over":        func(n *node) { n.raft.Clock.Add(int64(3 * time.Second)) },
		"an earlier level":       nil,
	} {
		level := command.Level(6)
		if prepare == nil {
			level, prepare = 5, func(*node) {}
		}
		n := inRun(t, level)
		if prepare(n); n.grantedAtOnce("b", 20) {
			t.Errorf("%s: the queue was granted at once", name)
		}
	}
}
