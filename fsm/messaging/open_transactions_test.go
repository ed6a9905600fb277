package messaging_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/queues"
	"raftmq/scripts/testkit"
)

// lists compares the bodies of the open transactions, or of those that are given up.
func (n *node) lists(givenUp bool, want string) {
	n.t.Helper()
	eventually(n.t, "the list is "+want, func() bool {
		var got []string
		err := n.Transactions.EachOpen(givenUp, 0, func(v record.View) bool {
			got = append(got, string(v.Body()))
			return true
		})
		return err == nil && strings.Join(got, " ") == want
	})
}

func TestOperatorEndsTransactions(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newOutcomeNode(t)
		a, b, c, d := n.open("a"), n.open("b"), n.open("c"), n.open("d")
		copyOfC, copyOfD := n.giveUp(c), n.giveUp(d)
		n.lists(false, "a b")
		n.lists(true, "c d")
		is(t, n.Transactions.Decide(a.PhyOffset, true, func(record.View) error { return errors.New("no") }),
			messaging.ErrForbidden)
		is(t, n.Transactions.Decide(n.put("T", "", "plain").PhyOffset, true, nil), messaging.ErrNoMessage)
		for _, id := range []int64{a.PhyOffset, a.PhyOffset, copyOfC, c.PhyOffset} {
			is(t, n.Transactions.Decide(id, true, nil), nil)
		}
		n.lists(false, "b")
		n.lists(true, "d")
		is(t, n.Transactions.Decide(b.PhyOffset, false, nil), nil)
		is(t, n.Transactions.Decide(copyOfD, false, nil), nil)
		is(t, n.Transactions.Decide(copyOfD, true, nil), messaging.ErrNotResumable)
		is(t, n.Transactions.Decide(a.PhyOffset, false, nil), messaging.ErrCommitted)
		is(t, n.end(c, "p", true), nil)
		is(t, n.end(b, "p", true), messaging.ErrRolledBack)
		is(t, n.end(d, "p", true), messaging.ErrRolledBack)
		n.lists(false, "")
		n.lists(true, "")
		n.delivers(0, "a", "c")
	})
}

func TestOperatorEndsATransactionWhoseHalfMessageIsUnknown(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newDedupNode(t, true)
		half := n.open("old")
		copied := n.giveUp(half)
		is(t, n.Transactions.Decide(copied, true, nil), messaging.ErrGivenUp)
		n.change(command.Raise{Level: command.LevelOutcomes})
		is(t, n.Transactions.Decide(copied, true, nil), nil)
		is(t, n.Transactions.Decide(copied, true, nil), messaging.ErrNotResumable)
		n.awaitIndex()
		is(t, n.end(half, "p", true), messaging.ErrResumed)
		n.lists(false, "")
		n.delivers(0, "old")
	})
}

func TestCheckAgain(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newOutcomeNode(t)
		open, byCopy, byHalf := n.open("open"), n.open("by-copy"), n.open("by-half")
		copied := n.giveUp(byCopy)
		n.giveUp(byHalf)
		n.lists(true, "by-copy by-half")
		answer := func(half record.View, _ int) {
			is(t, n.end(&messaging.Send{PhyOffset: half.PhyOffset(), QueueOffset: half.QueueOffset()}, "p", true), nil)
		}
		for _, id := range []int64{open.PhyOffset, copied, byHalf.PhyOffset} {
			is(t, n.Transactions.CheckAgain(id, nil, answer), nil)
			if n.Transactions.CheckAgain(id, nil, answer) == nil {
				t.Errorf("the transaction at %d is checked after its end", id)
			}
		}
		n.delivers(0, "open", "by-copy", "by-half")
	})
}

func TestAHalfMessageInTheBucketDoesNotCountAsDeleted(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newOutcomeNode(t)
		b := n.useBucket()
		copied := n.giveUp(n.open("body"))
		n.raft.AwaitDispatch()
		b.away.Store(true)
		is(t, n.Transactions.EachOpen(true, 0, func(record.View) bool { return true }), messaging.ErrBusy)
		is(t, n.Transactions.Decide(copied, true, nil), messaging.ErrBusy)
		time.AfterFunc(queues.FetchWait/2, func() { b.away.Store(false) })
		is(t, n.Transactions.Decide(copied, true, nil), nil)
		n.delivers(0, "body")
		equal(t, "the half messages", n.Span(record.HalfTopic, 0).End, 1)
	})
}

func TestAnOperatorWaitsForTheDispatchOfACopy(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newOutcomeNode(t)
		n.giveUp(n.open("earlier"))
		half := n.open("body")
		giveUp := n.giveUpCommand(half)
		held, release := n.raft.HoldDispatch()
		defer release()
		n.put("T", "", "the last dispatched message")
		<-held
		_, err := command.ResultOf(n.raft.ProposeWait(t.Context(), giveUp))
		is(t, err, nil)
		time.AfterFunc(queues.FetchWait/2, release)
		is(t, n.Transactions.Decide(half.PhyOffset, true, nil), nil)
		n.delivers(1, "body")
	})
}

func TestAListOfOpenTransactionsContinuesAtAnOffset(t *testing.T) {
	n := newOutcomeNode(t)
	for _, body := range []string{"a", "b", "c"} {
		n.open(body)
	}
	var bodies string
	is(t, n.Transactions.EachOpen(false, 1, func(v record.View) bool {
		bodies += string(v.Body())
		return true
	}), nil)
	equal(t, "the listed transactions", bodies, "bc")
}
