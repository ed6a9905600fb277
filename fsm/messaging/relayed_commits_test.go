package messaging_test

import (
	"errors"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/fsm/messaging"
	"raftmq/scripts/testkit"
)

// relayedCommit returns a commit with a unique key, whose tries end with what result returns.
func relayedCommit(key string, result func() error) messaging.OneWayCommit {
	commit := commitOf("user", &messaging.Send{})
	commit.UniqueKey, commit.Forward = key, func(done func(error)) { done(result()) }
	return commit
}

func busyWhile(down *atomic.Bool, then error) func() error {
	return func() error {
		if down.Load() {
			return &messaging.Error{Reason: messaging.ErrBusy}
		}
		return then
	}
}

func TestTheLogNamesEachRelayedCommitThatWaitsAndItsResult(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		var log logLines
		var down, stillDown, up atomic.Bool
		down.Store(true)
		stillDown.Store(true)
		n := newNode(t, log.use)
		n.Transactions.Relay("b", relayedCommit("quick", busyWhile(&up, nil)))
		n.Transactions.Relay("b", relayedCommit("denied", busyWhile(&up, errors.New("access denied"))))
		n.Transactions.Relay("b", relayedCommit("passed", busyWhile(&down, nil)))
		n.Transactions.Relay("b", relayedCommit("refused", busyWhile(&down, errors.New("no such message"))))
		n.Transactions.Relay("c", relayedCommit("dropped", busyWhile(&stillDown, nil)))
		time.Sleep(time.Minute)
		log.want(t, "a commit waits", 3)
		down.Store(false)
		n.Transactions.DrainCommits(t.Context())
		n.Transactions.ReportWaitingCommits()
		for text, count := range map[string]int{
			"is passed on": 1, "is refused": 2, "a commit is dropped": 1, "unique-key=denied": 1,
			"unique-key=quick": 0, "unique-key=passed": 2, "unique-key=refused": 2, "unique-key=dropped": 2,
		} {
			log.want(t, text, count)
		}
	})
}

func TestABrokerGroupThatIsDownDisplacesNoOtherCommits(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		const limit = 1024
		var log logLines
		var down atomic.Bool
		down.Store(true)
		n := newNode(t, log.use)
		for i := range limit + 1 {
			n.Transactions.Relay("b", relayedCommit(strconv.Itoa(i), busyWhile(&down, nil)))
		}
		log.want(t, "too many commits wait", 1)
		var tries atomic.Int64
		count := func() error {
			tries.Add(1)
			return nil
		}
		n.Transactions.Relay("c", relayedCommit("other", count))
		forbidden := relayedCommit("forbidden", count)
		forbidden.MayPublishAny = func() bool { return false }
		n.Transactions.Relay("c", forbidden)
		time.Sleep(time.Minute)
		equal(t, "the tries at the other broker group", tries.Load(), 1)
		down.Store(false)
		time.Sleep(time.Minute)
		log.want(t, "is passed on", limit)
	})
}

func TestAnUnmatchedCommitIsLoggedIfItMayBeForAnotherBrokerGroup(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		var log logLines
		n := newNode(t, log.use)
		commit := func(key string, half *messaging.Send, mayBeMisrouted bool) error {
			c := commitOf("user", half)
			c.UniqueKey, c.MayBeMisrouted = key, mayBeMisrouted
			return await(func(done func(error)) { n.Transactions.CommitOrKeep(c, done) })
		}
		unknown := &messaging.Send{PhyOffset: 7}
		is(t, commit("matched", n.put("T", "TRAN_MSG=true,PGROUP=p", "body"), true), nil)
		is(t, commit("named", unknown, false), messaging.ErrNoMessage)
		is(t, commit("unnamed", unknown, true), messaging.ErrNoMessage)
		log.want(t, "a commit is dropped", 1)
		log.want(t, "unique-key=unnamed", 1)
	})
}
