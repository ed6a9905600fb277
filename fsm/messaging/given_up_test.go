package messaging_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/raftnode"
	"raftmq/scripts/testkit"
)

func newOutcomeNode(t testing.TB) *node {
	n := newDedupNode(t, true)
	n.change(command.Raise{Level: command.LevelOutcomes})
	return n
}

// open begins a transaction for the topic U, which has no dedup window.
func (n *node) open(body string) *messaging.Send {
	n.t.Helper()
	return n.put("U", "TRAN_MSG=true,PGROUP=p,UNIQ_KEY="+body, body)
}

// giveUpCommand returns what the leader proposes after the last check of a transaction.
func (n *node) giveUpCommand(half *messaging.Send) []byte {
	m := n.stored(record.HalfTopic, 0, half.QueueOffset)
	m.Topic, m.Properties = []byte(record.CheckMaxTopic), record.WithCheckTimes(m.Properties, 15)
	return command.AppendTransactionEnd(nil, &command.TransactionEnd{
		Outcome: command.GivenUp,
		Half:    half.QueueOffset,
		Count:   1,
		Records: record.Append(nil, &m),
	})
}

// giveUp returns the physical offset of the copy, once the key index and the consume queue have it.
func (n *node) giveUp(half *messaging.Send) int64 {
	n.t.Helper()
	result, err := command.ResultOf(n.raft.ProposeWait(n.t.Context(), n.giveUpCommand(half)))
	is(n.t, err, nil)
	n.awaitIndex()
	n.stored(record.CheckMaxTopic, 0, n.Span(record.CheckMaxTopic, 0).End-1)
	return result.PhyOffset
}

func (n *node) awaitIndex() {
	n.t.Helper()
	_, err := n.raft.Store.AwaitIndex(n.t.Context())
	is(n.t, err, nil)
}

func (n *node) resume(copy int64) error {
	return await(func(done func(error)) { n.Transactions.ResumeHalf(copy, nil, done) })
}

func (n *node) rollBackForCheck(half *messaging.Send) error {
	end := messaging.End{PhyOffset: half.PhyOffset, QueueOffset: half.QueueOffset, Group: "p"}
	end.AnswersCheck = func(*record.Message) (bool, error) { return true, nil }
	return await(func(done func(error)) { n.Transactions.End(end, done) })
}

// delivers compares the bodies in U, and the number of transactions that are reported as given up.
func (n *node) delivers(givenUp int64, bodies ...string) {
	n.t.Helper()
	var got []string
	for at := range n.Span("U", 0).End {
		got = append(got, string(n.stored("U", 0, at).Body))
	}
	if count, _ := n.Transactions.GivenUp(); count != givenUp || fmt.Sprint(got) != fmt.Sprint(bodies) {
		n.t.Fatalf("%q are delivered and %d given up, want %q and %d", got, count, bodies, givenUp)
	}
}

func TestEndAfterTheLastCheck(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newOutcomeNode(t)
		yes, no, never := n.open("yes"), n.open("no"), n.open("never")
		copied := n.giveUp(yes)
		n.giveUp(no)
		n.giveUp(never)
		n.delivers(3)
		for range 2 {
			is(t, n.end(yes, "p", true), nil)
			is(t, n.end(no, "p", false), nil)
			is(t, n.end(yes, "p", false), messaging.ErrCommitted)
			is(t, n.end(no, "p", true), messaging.ErrRolledBack)
		}
		is(t, n.resume(copied), messaging.ErrNotResumable)
		n.delivers(1, "yes")
	})
}

func TestEndAfterTheHalfMessageIsDeleted(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newOutcomeNode(t)
		lost, yes, no, resumed := n.open("lost"), n.open("yes"), n.open("no"), n.open("resumed")
		n.fillSegment("T")
		copied := n.giveUp(yes)
		n.giveUp(no)
		is(t, n.resume(n.giveUp(resumed)), nil)
		n.change(command.LogTrim{MinOffset: n.raft.Store.SegmentSize()})
		eventually(t, "the trim", func() bool { return n.Span(record.HalfTopic, 0).First > resumed.QueueOffset })

		refused := func(want error, change func(*messaging.End)) {
			t.Helper()
			end := messaging.End{PhyOffset: yes.PhyOffset, QueueOffset: yes.QueueOffset, Group: "p"}
			change(&end)
			is(t, await(func(done func(error)) { n.Transactions.End(end, done) }), want)
		}
		refused(messaging.ErrWrongProducerGroup, func(e *messaging.End) { e.Group = "other" })
		for _, phyOffset := range []int64{-1, copied, copied + 1} {
			refused(messaging.ErrNoMessage, func(e *messaging.End) { e.PhyOffset = phyOffset })
		}
		is(t, n.rollBackForCheck(yes), nil)
		is(t, n.rollBackForCheck(resumed), messaging.ErrResumed)
		denied := errors.New("denied")
		refused(denied, func(e *messaging.End) { e.May = func(*record.Message) error { return denied } })
		is(t, n.end(lost, "p", true), messaging.ErrNoMessage)
		n.awaitIndex()
		is(t, n.end(resumed, "p", true), nil)
		n.delivers(2, "resumed")

		is(t, n.end(yes, "p", true), nil)
		is(t, n.end(no, "p", false), nil)
		is(t, n.end(yes, "p", true), messaging.ErrNoMessage)
		is(t, n.end(no, "p", true), messaging.ErrNoMessage)
		n.delivers(0, "resumed", "yes")
	})
}

func TestALateRollbackLeavesTheCommitOfADuplicate(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		const props = "UNIQ_KEY=k,TRAN_MSG=true,PGROUP=p"
		n := newOutcomeNode(t)
		first, second := n.put("T", props, "body"), retry("T", props, "body")
		n.sendsAs(second, first)
		n.giveUp(first)
		time.Sleep(2 * time.Minute) // The leader forgets the duplicates of decided transactions meanwhile.
		is(t, n.end(first, "p", false), nil)
		n.delivers(1)
		is(t, n.end(second, "p", true), nil)
		if body := n.stored("T", 0, 0).Body; string(body) != "body" {
			t.Errorf("the commit has stored %q", body)
		}
	})
}

func TestEndThatContradictsFails(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newOutcomeNode(t)
		yes, no := n.open("yes"), n.open("no")
		for range 2 {
			is(t, n.end(yes, "p", true), nil)
			is(t, n.end(no, "p", false), nil)
			is(t, n.end(yes, "p", false), messaging.ErrCommitted)
			is(t, n.end(no, "p", true), messaging.ErrRolledBack)
		}
		n.delivers(0, "yes")
	})
}

func TestRollbackOfACheckIsOnlyPresumed(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newOutcomeNode(t)
		yes, no, givenUp := n.open("yes"), n.open("no"), n.open("given up")
		n.giveUp(givenUp)
		for _, half := range []*messaging.Send{yes, no, givenUp, yes} {
			is(t, n.rollBackForCheck(half), nil)
		}
		n.delivers(0)
		for range 2 {
			is(t, n.end(yes, "p", true), nil)
			is(t, n.end(givenUp, "p", true), nil)
			is(t, n.end(no, "p", false), nil)
			is(t, n.rollBackForCheck(yes), messaging.ErrCommitted)
			is(t, n.rollBackForCheck(no), nil)
			is(t, n.end(no, "p", true), messaging.ErrRolledBack)
		}
		n.delivers(0, "yes", "given up")
	})
}

// All commands are proposed while the transaction is still open, so the state machine decides.
func TestEndsRaceWithGivingUp(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newOutcomeNode(t)
		half := n.open("once")
		giveUp := command.Encoded(n.giveUpCommand(half))
		n.raft.Paused.Store(true)
		is(t, n.raft.Propose(&command.Proposal{Encode: giveUp, Applied: func(command.Result, error) {}}), nil)
		done := make(chan error, 3)
		for _, commit := range []bool{true, true, false} {
			end := messaging.End{PhyOffset: half.PhyOffset, QueueOffset: half.QueueOffset, Group: "p", Commit: commit}
			n.Transactions.End(end, func(err error) { done <- err })
		}
		n.raft.Paused.Store(false)
		for _, want := range []error{nil, nil, messaging.ErrCommitted} {
			is(t, <-done, want)
		}
		n.delivers(0, "once")
	})
}

func TestResumedTransactionIsDeliveredOnce(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newOutcomeNode(t)
		half := n.open("once")
		copied := n.giveUp(half)
		is(t, n.resume(copied), nil)
		is(t, n.resume(copied), messaging.ErrNotResumable)
		is(t, n.end(half, "p", false), messaging.ErrResumed)
		n.delivers(0)
		again := n.stored(record.HalfTopic, 0, 1)
		is(t, n.end(&messaging.Send{PhyOffset: again.PhyOffset, QueueOffset: 1}, "p", true), nil)
		n.delivers(0, "once")
	})
}

func TestGivenUpBeforeTheUpgrade(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newDedupNode(t, true)
		late, resumed := n.open("late"), n.open("resumed")
		sameKey := n.put("U", "TRAN_MSG=true,PGROUP=p,UNIQ_KEY=late", "committed")
		is(t, n.end(sameKey, "p", true), nil)
		n.giveUp(late)
		is(t, n.resume(n.giveUp(resumed)), nil)
		n.awaitIndex()
		is(t, n.end(late, "p", true), messaging.ErrGivenUp)
		n.delivers(2, "committed")
		if n.raft.Tables.HalfOutcome(late.QueueOffset) != 0 {
			t.Error("a cluster of feature level 5 has recorded an outcome")
		}

		n.change(command.Raise{Level: command.LevelOutcomes})
		for range 2 {
			is(t, n.end(sameKey, "p", true), nil)
			is(t, n.end(late, "p", true), nil)
			is(t, n.end(resumed, "p", true), messaging.ErrResumed)
		}
		is(t, n.end(late, "p", false), messaging.ErrCommitted)
		n.delivers(1, "committed", "late")
	})
}

func TestARefusedResumeChangesNothing(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newOutcomeNode(t)
		withoutKey := n.put("U", "TRAN_MSG=true,PGROUP=p", "body")
		copied := n.giveUp(withoutKey)
		n.change(command.TopicPut{Topic: messaging.NewTopic(record.HalfTopic, 1)})
		n.raft.Refuse.Store(&raftnode.ErrBusy)
		is(t, n.resume(copied), messaging.ErrBusy)
		n.raft.Refuse.Store(nil)
		n.delivers(1)
		is(t, n.resume(copied), nil)
		is(t, n.end(withoutKey, "p", true), messaging.ErrResumed) // No resume is under way, so this refusal is final.
	})
}
