package messaging_test

import (
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/raftnode"
	"raftmq/scripts/testkit"
)

// reopen gives a transaction up and resumes it. It returns the new half message.
func (n *node) reopen(half *messaging.Send) *messaging.Send {
	n.t.Helper()
	is(n.t, n.resume(n.giveUp(half)), nil)
	n.awaitIndex()
	again := n.stored(record.HalfTopic, 0, n.Span(record.HalfTopic, 0).End-1)
	return &messaging.Send{PhyOffset: again.PhyOffset, QueueOffset: again.QueueOffset}
}

func TestACommitFollowsItsTransactionToTheNewID(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newOutcomeNode(t)
		open, presumed, twice := n.open("open"), n.open("presumed"), n.open("twice")
		givenUp, rolledBack := n.open("given-up"), n.open("rolled-back")
		reopened := n.reopen(open)
		is(t, n.rollBackForCheck(n.reopen(presumed)), nil)
		n.reopen(n.reopen(twice))
		n.giveUp(n.reopen(givenUp))
		is(t, n.Transactions.Decide(n.reopen(rolledBack).PhyOffset, false, nil), nil)

		is(t, n.end(open, "other", true), messaging.ErrWrongProducerGroup)
		n.delivers(1)
		for range 2 {
			for _, half := range []*messaging.Send{open, presumed, twice, givenUp, reopened} {
				is(t, n.end(half, "p", true), nil)
			}
			is(t, n.end(rolledBack, "p", true), messaging.ErrRolledBack)
		}
		n.delivers(0, "open", "presumed", "twice", "given-up")
	})
}

func TestACommitOfADeletedPresumedRollbackCountsAsLost(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newOutcomeNode(t)
		presumed, committed, rolledBack := n.open("presumed"), n.open("committed"), n.open("rolled-back")
		is(t, n.rollBackForCheck(presumed), nil)
		is(t, n.rollBackForCheck(committed), nil)
		is(t, n.end(committed, "p", true), nil)
		is(t, n.end(rolledBack, "p", false), nil)
		n.fillSegment("T")
		kept := n.open("kept")
		is(t, n.rollBackForCheck(kept), nil)
		n.change(command.LogTrim{MinOffset: n.raft.Store.SegmentSize()})
		eventually(t, "the trim", func() bool { return n.Span(record.HalfTopic, 0).First == kept.QueueOffset })

		refusedWithLosses := func(half *messaging.Send, commit bool, want int64) {
			t.Helper()
			is(t, n.end(half, "p", commit), messaging.ErrNoMessage)
			if got := n.raft.Tables.Losses().Messages.Disk; got != want {
				t.Fatalf("%d messages count as lost, want %d", got, want)
			}
		}
		byReader := messaging.End{PhyOffset: presumed.PhyOffset, QueueOffset: presumed.QueueOffset, Commit: true}
		byReader.MayPublishAny = func() bool { return false }
		is(t, await(func(done func(error)) { n.Transactions.End(byReader, done) }), messaging.ErrNoMessage)
		refusedWithLosses(committed, true, 0)
		refusedWithLosses(rolledBack, true, 0)
		refusedWithLosses(presumed, false, 0)
		refusedWithLosses(&messaging.Send{PhyOffset: presumed.PhyOffset, QueueOffset: kept.QueueOffset}, true, 0)
		refusedWithLosses(&messaging.Send{PhyOffset: kept.PhyOffset + 1, QueueOffset: presumed.QueueOffset}, true, 0)
		refusedWithLosses(presumed, true, 1)
		refusedWithLosses(presumed, true, 1)
	})
}

func TestACommitThatCannotFollowItsTransactionIsLogged(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		const warning = "refused the commit"
		var log logLines
		n := newNodeOn(t, store.Config{MessageIndexEnable: true, MaxHashSlotNum: 100, MaxIndexNum: 400}, log.use)
		n.change(command.Raise{Level: command.LevelOutcomes})
		withoutKey := n.put("T", "TRAN_MSG=true,PGROUP=p", "body")
		n.reopen(withoutKey)
		is(t, n.end(withoutKey, "p", false), messaging.ErrResumed)
		log.want(t, warning, 0)
		is(t, n.end(withoutKey, "p", true), messaging.ErrResumed)
		log.want(t, warning, 1)

		n.fillSegment("T")
		n.change(command.LogTrim{MinOffset: n.raft.Store.SegmentSize()})
		time.Sleep(time.Minute) // The warning is throttled.
		is(t, n.end(withoutKey, "p", true), messaging.ErrNoMessage)
		log.want(t, warning, 2)
	})
}

func TestLateCommitsAreRepeatedUpToALimit(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		var full atomic.Bool
		var log logLines
		n := newNode(t, log.use, func(c *messaging.Config) { c.PeersFull = full.Load })
		n.change(command.Raise{Level: command.LevelOutcomes})
		commitLate := func(user string) {
			full.Store(false)
			half := n.put("T", "TRAN_MSG=true,PGROUP=p", "body")
			is(t, n.rollBackForCheck(half), nil)
			full.Store(true)
			for range 2 { // A gateway repeats a refused commit.
				err := await(func(done func(error)) { n.Transactions.CommitOrKeep(commitOf(user, half), done) })
				is(t, err, messaging.ErrPeersFull)
			}
		}
		deliversAfterTheOutage := func(want int) {
			t.Helper()
			time.Sleep(time.Minute)
			full.Store(false)
			time.Sleep(time.Minute)
			log.want(t, "a late commit has succeeded", want)
			if got := n.Span("T", 0).End; got != int64(want) {
				t.Fatalf("%d messages are delivered, want %d", got, want)
			}
		}
		const limit = 2048
		for range limit + 1 {
			commitLate("busy")
		}
		commitLate("other")
		log.want(t, "retrying=true", limit+1)
		log.want(t, "retrying=false", 2)
		deliversAfterTheOutage(limit + 1)
		commitLate("busy")
		deliversAfterTheOutage(limit + 2)
	})
}

func TestACommitRightAfterTheReopeningWaitsForTheKeyIndex(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newOutcomeNode(t)
		var bodies []string
		for i := range 500 {
			bodies = append(bodies, strconv.Itoa(i))
			half := n.open(bodies[i])
			is(t, n.resume(n.giveUp(half)), nil)
			is(t, n.end(half, "p", true), nil)
		}
		n.delivers(0, bodies...)
	})
}

func TestACommitThatAReopeningOvertakesIsRepeated(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newOutcomeNode(t)
		half := n.open("body")
		copied := n.giveUp(half)
		n.raft.Paused.Store(true)
		n.Transactions.ResumeHalf(copied, nil, func(error) {})
		n.Transactions.CommitOrKeep(commitOf("user", half), func(error) {})
		n.raft.Paused.Store(false)
		time.Sleep(time.Minute)
		n.delivers(0, "body")
	})
}

// deleteFirstSegment needs a log that fillSegment has filled, and a test in simulated time.
func (n *node) deleteFirstSegment() {
	n.change(command.LogTrim{MinOffset: n.raft.Store.SegmentSize()})
	eventually(n.t, "the trim", func() bool {
		low, _ := n.raft.Store.LogRange()
		return low > 0
	})
	synctest.Wait()
}

func commitOf(user string, half *messaging.Send) messaging.OneWayCommit {
	end := messaging.End{PhyOffset: half.PhyOffset, QueueOffset: half.QueueOffset, Group: "p", Commit: true}
	return messaging.OneWayCommit{End: end, User: user}
}

func (n *node) commitOneWay(half *messaging.Send) error {
	return await(func(done func(error)) { n.Transactions.CommitOrKeep(commitOf("user", half), done) })
}

func TestALostCommitIsCountedOnceAfterFailedTries(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newSmallNode(t)
		b, half := n.useBucket(), n.open("body")
		is(t, n.rollBackForCheck(half), nil)
		n.fillSegment("T")
		n.deleteFirstSegment()
		commit := func(want error, losses int64) {
			t.Helper()
			is(t, n.end(half, "p", true), want)
			equal(t, "the lost messages", n.raft.Tables.Losses().Messages.Disk, losses)
		}
		b.away.Store(true)
		commit(messaging.ErrBusy, 0)
		b.away.Store(false)
		n.raft.Refuse.Store(&raftnode.ErrBusy)
		commit(messaging.ErrBusy, 0)
		n.raft.Refuse.Store(nil)
		n.raft.Lose.Store(&raftnode.ErrLeadershipLost)
		commit(messaging.ErrOutcomeUnknown, 0)
		commit(messaging.ErrNoMessage, 1)
		commit(messaging.ErrNoMessage, 1)
	})
}

func TestALateCommitWaitsForTheCopyInTheBucket(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		var log logLines
		n := newSmallNode(t)
		b, half := n.useBucket(log.use), n.open("body")
		n.fillSegment("T")
		n.giveUp(half)
		n.deleteFirstSegment()
		b.away.Store(true)
		is(t, n.commitOneWay(half), messaging.ErrBusy)
		time.Sleep(10 * time.Second)
		b.away.Store(false)
		time.Sleep(10 * time.Second)
		n.delivers(0, "body")
		log.want(t, "a late commit has failed", 1)
		log.want(t, "a late commit has succeeded", 1)
	})
}

func TestALateCommitThatAnOperatorOvertakesIsLoggedAndDropped(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		var log logLines
		n := newSmallNode(t)
		n.restart(log.use)
		synctest.Wait()
		half := n.open("body")
		n.giveUp(half)
		n.raft.Refuse.Store(&raftnode.ErrBusy)
		is(t, n.commitOneWay(half), messaging.ErrBusy)
		n.raft.Refuse.Store(nil)
		is(t, n.Transactions.Decide(half.PhyOffset, false, nil), nil)
		time.Sleep(10 * time.Second)
		n.delivers(0)
		log.want(t, fmt.Sprintf("id=%s user=user retrying=true", half.IDs), 1)
		log.want(t, fmt.Sprintf("id=%s user=user retrying=false", half.IDs), 1)
		log.want(t, "a late commit has succeeded", 0)
	})
}

func TestALateCommitLeavesAnEqualLaterTransactionOpen(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newOutcomeNode(t)
		first, second := n.open("same"), n.open("same")
		n.giveUp(first)
		is(t, n.end(first, "p", true), nil)
		n.delivers(0, "same")
		is(t, n.end(second, "p", true), nil)
		n.delivers(0, "same", "same")
	})
}

func TestACommitThatAnUnseenReopeningOvertakesFailsOnlyForNow(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newOutcomeNode(t)
		half := n.open("body")
		n.giveUp(half)
		m := n.stored(record.CheckMaxTopic, 0, 0)
		m.Topic = []byte(record.HalfTopic)
		resume := command.AppendTransactionResume(nil, &command.TransactionResume{Record: record.Append(nil, &m)})
		n.raft.Paused.Store(true)
		proposal := command.Proposal{Encode: command.Encoded(resume), Applied: func(command.Result, error) {}}
		is(t, n.raft.Propose(&proposal), nil)
		is(t, await(func(done func(error)) {
			n.Transactions.End(commitOf("user", half).End, done)
			n.raft.Paused.Store(false)
		}), messaging.ErrBusy)
		is(t, n.end(half, "p", true), nil)
		n.delivers(0, "body")
	})
}

func TestACommitOfATransactionThatWasReopenedBeforeTheUpgradeIsLogged(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		var log logLines
		n := newDedupNode(t, true)
		n.restart(log.use)
		half := n.open("body")
		n.reopen(half)
		is(t, n.end(half, "p", true), messaging.ErrResumed)
		log.want(t, "refused the commit", 1)
	})
}

func TestACommitThatNamesTheFirstRecordOfTheLogIsNoLoss(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newSmallNode(t)
		half := n.open("body")
		is(t, n.rollBackForCheck(half), nil)
		n.fillSegment("T")
		n.deleteFirstSegment()
		half.PhyOffset, _ = n.raft.Store.LogRange()
		is(t, n.end(half, "p", true), messaging.ErrNoMessage)
		equal(t, "the lost messages", n.raft.Tables.Losses().Messages.Disk, 0)
	})
}
