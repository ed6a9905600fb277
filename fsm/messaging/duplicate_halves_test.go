package messaging_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/raftnode"
	"raftmq/scripts/testkit"
)

const sharedHalf = "UNIQ_KEY=k,TRAN_MSG=true,PGROUP=p"

func newSharingNode(t testing.TB) *node {
	n := newDedupNode(t, true)
	n.change(command.Raise{Level: command.LevelHalfDuplicates})
	return n
}

// share sends a half message and its duplicates.
func (n *node) share(key string, duplicates int) *messaging.Send {
	properties := "TRAN_MSG=true,PGROUP=p,UNIQ_KEY=" + key
	first := n.put("T", properties, "body")
	for range duplicates {
		n.sendsAs(retry("T", properties, "body"), first)
	}
	return first
}

func (n *node) fillSegment(topic string) {
	for at := int64(0); at < n.raft.Store.SegmentSize(); {
		at = n.put(topic, "", strings.Repeat("x", int(n.raft.Store.SegmentSize()/8))).PhyOffset
	}
}

// replaceLeader starts a new term with a service that has nothing of the former leader's memory.
func (n *node) replaceLeader() {
	n.Service = n.raft.Service()
	n.raft.Lead(n.raft.State().Term + 1)
}

func TestARollbackLeavesTheCommitOfADuplicate(t *testing.T) {
	for name, meanwhile := range map[string]func(*node, *messaging.Send){
		"a new leader": func(n *node, _ *messaging.Send) { n.replaceLeader() },
		"given up":     func(n *node, half *messaging.Send) { n.giveUp(half) },
		"given up, and a new leader": func(n *node, half *messaging.Send) {
			n.giveUp(half)
			n.replaceLeader()
		},
		"deleted, and a new leader": func(n *node, half *messaging.Send) {
			n.fillSegment("U")
			n.giveUp(half)
			n.change(command.LogTrim{MinOffset: n.raft.Store.SegmentSize()})
			eventually(n.t, "the trim", func() bool { return n.Span(record.HalfTopic, 0).First > half.QueueOffset })
			n.replaceLeader()
		},
		"a check has rolled back": func(n *node, half *messaging.Send) { is(n.t, n.rollBackForCheck(half), nil) },
		"two checks have rolled back": func(n *node, half *messaging.Send) {
			is(n.t, n.rollBackForCheck(half), nil)
			is(n.t, n.rollBackForCheck(half), nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				n := newSharingNode(t)
				first, second := n.put("T", sharedHalf, "body"), retry("T", sharedHalf, "body")
				n.sendsAs(second, first)
				meanwhile(n, first)
				for range 3 { // A gateway repeats the rollback.
					time.Sleep(time.Minute) // The leader forgets the duplicates of ended transactions meanwhile.
					is(t, n.end(first, "p", false), nil)
				}
				if count := n.Span("T", 0).End; count != 0 {
					t.Fatalf("the rollback has stored %d messages", count)
				}
				is(t, n.end(second, "p", true), nil)
				if body := n.stored("T", 0, 0).Body; string(body) != "body" {
					t.Errorf("the commit has stored %q", body)
				}
			})
		})
	}
}

func TestRollbacksThatEndAHalfMessageAfterALeaderChange(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newSharingNode(t)
		alone, byAll, byOperator := n.share("alone", 0), n.share("all", 2), n.share("operator", 1)
		n.replaceLeader()
		is(t, n.end(alone, "p", false), nil)
		for range 3 {
			if n.raft.Tables.HalfEnded(byAll.QueueOffset) {
				t.Fatal("the half message has ended before all of its transactions")
			}
			is(t, n.end(byAll, "p", false), nil)
		}
		if !n.raft.Tables.HalfEnded(byAll.QueueOffset) {
			t.Error("the half message is still checked after the rollbacks of all its transactions")
		}
		is(t, n.Transactions.Decide(byOperator.PhyOffset, false, nil), nil)
		for _, half := range []*messaging.Send{alone, byOperator} {
			is(t, n.end(half, "p", true), messaging.ErrRolledBack)
		}
	})
}

func TestDuplicatesAreRecordedWhileTheyMatter(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newSharingNode(t)
		recorded := func(want string) {
			t.Helper()
			time.Sleep(time.Minute)
			if got := fmt.Sprint(n.raft.Tables.KVNamespace("RAFTMQ_HALF_DUPLICATES")); got != want {
				t.Fatalf("the tables have %s, want %s", got, want)
			}
		}
		presumed, givenUp, committed, decided := n.share("a", 1), n.share("b", 2), n.share("c", 1), n.share("d", 1)
		recorded("map[0:1 1:2 2:1 3:1]")
		is(t, n.rollBackForCheck(presumed), nil)
		if n.raft.Tables.HalfEnded(presumed.QueueOffset) {
			t.Error("the first rollback has ended the checks")
		}
		is(t, n.rollBackForCheck(presumed), nil)
		n.giveUp(givenUp)
		is(t, n.end(committed, "p", true), nil)
		is(t, n.Transactions.Decide(decided.PhyOffset, false, nil), nil)
		recorded("map[0:1 1:2]")
		n.fillSegment("U")
		n.change(command.LogTrim{MinOffset: n.raft.Store.SegmentSize()})
		recorded("map[]")
	})
}

func TestADuplicateHalfMessageWaitsForItsRecord(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newSharingNode(t)
		n.put("T", sharedHalf, "body")
		n.raft.Paused.Store(true)
		done := make(chan error, 1)
		go func() { done <- n.send(retry("T", sharedHalf, "body")) }()
		time.Sleep(time.Second)
		if len(done) > 0 {
			t.Error("the duplicate has a response before the next leader could know of it")
		}
		n.raft.Paused.Store(false)
		is(t, <-done, nil)
	})
}

func TestDuplicatesAreNotRecordedBelowTheirLevel(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newOutcomeNode(t)
		n.share("a", 1)
		if halves := n.raft.Tables.HalvesWithDuplicates(); len(halves) > 0 {
			t.Errorf("the tables have duplicates of %v", halves)
		}
	})
}

func TestADuplicateHalfMessageFailsWithItsRecord(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newSharingNode(t)
		first := n.put("T", sharedHalf, "body")
		n.raft.Refuse.Store(&raftnode.ErrBusy)
		is(t, n.send(retry("T", sharedHalf, "body")), messaging.ErrBusy)
		n.raft.Refuse.Store(nil)
		n.raft.Lose.Store(&raftnode.ErrLeadershipLost)
		is(t, n.send(retry("T", sharedHalf, "body")), messaging.ErrOutcomeUnknown)
		n.sendsAs(retry("T", sharedHalf, "body"), first)
	})
}

func TestALeaderForgetsHalfMessagesThatItNoLongerNeeds(t *testing.T) {
	for level, whilePresumed := range map[command.Level]int{command.LevelOutcomes: 1, command.LevelHalfDuplicates: 0} {
		testkit.Bubble(t, func(t *testing.T) {
			n := newDedupNode(t, true)
			n.change(command.Raise{Level: level})
			remembers := func(want int) {
				t.Helper()
				time.Sleep(11 * time.Second)
				equal(t, fmt.Sprint("the half messages in memory at level ", level), n.RememberedHalves(), want)
			}
			committed, presumed := n.share("a", 1), n.share("b", 1)
			remembers(2)
			is(t, n.end(committed, "p", true), nil)
			remembers(1)
			for range 2 {
				is(t, n.end(presumed, "p", false), nil)
			}
			remembers(whilePresumed)
		})
	}
}

func TestADuplicateThatSharesNoTransactionNeedsNoCommand(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newSharingNode(t)
		ordinary := n.put("T", "UNIQ_KEY=ordinary", "body")
		half, again := tries("T", sharedHalf, messaging.RepeatToQueue)
		n.sendsAs(half, nil)
		n.raft.Refuse.Store(&raftnode.ErrBusy)
		n.sendsAs(retry("T", "UNIQ_KEY=ordinary", "body"), ordinary)
		n.sendsAs(again, half)
	})
}
