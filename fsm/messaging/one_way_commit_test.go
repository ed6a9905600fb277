package messaging_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/raftnode"
	"raftmq/scripts/testkit"
)

func TestACommitThatFailsBeforeTheChecksEndIsRepeated(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		var full atomic.Bool
		var log logLines
		n := newSmallNode(t)
		n.restart(log.use, func(c *messaging.Config) { c.PeersFull = full.Load })
		synctest.Wait()
		open, presumed, givenUp := n.open("open"), n.open("presumed"), n.open("given-up")
		full.Store(true)
		for _, half := range []*messaging.Send{open, presumed, givenUp} {
			is(t, n.commitOneWay(half), messaging.ErrPeersFull)
		}
		log.want(t, "a late commit has failed", 0)
		full.Store(false)
		is(t, n.rollBackForCheck(presumed), nil)
		full.Store(true)
		n.giveUp(givenUp)
		time.Sleep(time.Minute)
		log.want(t, "retrying=true", 2)

		full.Store(false)
		time.Sleep(time.Minute)
		n.delivers(0, "open", "presumed", "given-up")
		log.want(t, "a late commit has succeeded", 2)
	})
}

func TestOtherCommitsLeaveRoomForALateCommit(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		const limit = 1024
		var full atomic.Bool
		var log logLines
		n := newNode(t, log.use, func(c *messaging.Config) { c.PeersFull = full.Load })
		n.change(command.Raise{Level: command.LevelOutcomes})
		halves := make([]*messaging.Send, limit+3)
		for i := range halves {
			halves[i] = n.put("T", "TRAN_MSG=true,PGROUP=p", "body")
		}
		is(t, n.rollBackForCheck(halves[len(halves)-1]), nil)
		full.Store(true)
		for _, half := range halves {
			is(t, n.commitOneWay(half), messaging.ErrPeersFull)
		}
		full.Store(false)
		time.Sleep(time.Minute)
		log.want(t, "too many commits wait", 1)
		equal(t, "the delivered messages", n.Span("T", 0).End, limit+1)
		equal(t, "the transactions that are left to the checks", n.Transactions.CountOpen(), 2)
	})
}

func TestAFollowerForwardsItsWaitingCommitsInTurns(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		const atOnce = 64
		n := newNode(t)
		n.raft.Follow(2, "other")
		synctest.Wait()
		busy := &messaging.Error{Reason: messaging.ErrBusy}
		var tries [2 * atOnce]atomic.Int64
		underWay := make(chan func(error), len(tries))
		for i := range tries {
			commit := commitOf("user", &messaging.Send{QueueOffset: int64(i)})
			commit.Forward = func(done func(error)) {
				tries[i].Add(1)
				underWay <- done
			}
			n.Transactions.Keep(commit, busy)
		}
		respond := func(count int, result error) {
			t.Helper()
			time.Sleep(5 * time.Second)
			synctest.Wait()
			equal(t, "the commits under way", len(underWay), count)
			for range count {
				done := <-underWay
				done(result)
			}
		}
		respond(atOnce, busy)
		respond(atOnce, busy)
		respond(atOnce, nil)
		equal(t, "the commits that follow without a pause", len(underWay), atOnce)
		respond(atOnce, &messaging.Error{Reason: messaging.ErrRolledBack})
		respond(0, nil)
		for i := range tries {
			equal(t, "the tries of a commit", tries[i].Load(), 2)
		}
	})
}

func TestAShutdownRepeatsTheWaitingCommitsAndNamesTheRest(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		var log logLines
		n := newSmallNode(t)
		n.restart(log.use)
		synctest.Wait()
		drained, dropped := n.open("drained"), n.open("dropped")
		n.raft.Lose.Store(&raftnode.ErrLeadershipLost)
		is(t, n.commitOneWay(drained), messaging.ErrOutcomeUnknown)
		n.Transactions.DrainCommits(t.Context())
		n.delivers(0, "drained")

		n.raft.Refuse.Store(&raftnode.ErrBusy)
		is(t, n.commitOneWay(dropped), messaging.ErrBusy)
		n.Transactions.DrainCommits(t.Context())
		n.Transactions.ReportWaitingCommits()
		log.want(t, "a commit is dropped", 1)
		log.want(t, "id="+string(dropped.IDs), 1)
	})
}

func TestAShutdownForwardsThePermittedCommitsInTheirOrderAndAtOnce(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t)
		n.raft.Follow(2, "other")
		var forwarded, want []int64
		for half := range int64(40) {
			commit, permitted := commitOf("user", &messaging.Send{QueueOffset: half}), half%2 == 0
			commit.MayPublishAny = func() bool { return permitted }
			commit.Forward = func(done func(error)) {
				forwarded = append(forwarded, half)
				done(nil)
			}
			n.Transactions.Keep(commit, &messaging.Error{Reason: messaging.ErrBusy})
			if permitted {
				want = append(want, half)
			}
		}
		began := time.Now()
		n.Transactions.DrainCommits(t.Context())
		if took := time.Since(began); took >= time.Second || !slices.Equal(forwarded, want) {
			t.Errorf("after %v, the forwarded commits are %v, want %v", took, forwarded, want)
		}
	})
}

func TestARepeatThatFindsNoHalfMessageIsLoggedAsMisroutedAndNotAsLate(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		var log logLines
		n := newNode(t, log.use)
		commit := commitOf("user", &messaging.Send{PhyOffset: n.put("T", "", "no half message").PhyOffset})
		commit.MayBeMisrouted = true
		n.Transactions.Keep(commit, &messaging.Error{Reason: messaging.ErrBusy})
		time.Sleep(5 * time.Second)
		log.want(t, "matches no half message here", 1)
		log.want(t, "a late commit", 0)
	})
}
