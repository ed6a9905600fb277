package messaging

import (
	"context"
	"errors"
	"fmt"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
)

// A producer commits by the id that its send has returned, however long its local transaction takes. A remoting
// producer never sees the response. So a commit that its half message can no longer serve must not just be refused.

// resumedIndexWait bounds how long a commit waits for the key index. Later requests of its connection wait too.
const resumedIndexWait = 100 * time.Millisecond

// wasResumed reports whether a transaction was given up and then resumed.
func (ts *Transactions) wasResumed(half int64) bool {
	tables := ts.s.tables
	copied, givenUp := tables.CopyOfHalf(half)
	if !givenUp || tables.NextGivenUp(copied) == copied {
		return false
	}
	return tables.HalfOutcome(half) == command.GivenUp // Otherwise a concurrent decision has settled the copy.
}

// resumedAs returns the newest half message that continues a resumed transaction. It fails with a temporary error if
// the key index may still lack that half message.
func (ts *Transactions) resumedAs(half *record.Message) (at command.Result, found bool, err error) {
	if at, found, err = ts.laterCopy(half, record.HalfTopic, half.PhyOffset); found || err != nil {
		return at, found, err
	}
	ctx, cancel := context.WithTimeout(ts.s.ctx, resumedIndexWait)
	defer cancel()
	if _, err := ts.s.store.AwaitIndex(ctx); err != nil && !errors.Is(err, store.ErrIndexOff) {
		return at, false, &Error{Reason: ErrBusy, Cause: err}
	}
	return ts.laterCopy(half, record.HalfTopic, half.PhyOffset)
}

// reportDeletedHalf tells the operator of a producer's commit that has found no half message, unless the transaction
// had a final outcome. It calls done once, perhaps before it returns.
func (ts *Transactions) reportDeletedHalf(req *End, done func(error)) {
	switch outcome := ts.s.tables.HalfOutcome(req.QueueOffset); {
	case !ts.isBelowLog(req.PhyOffset), !req.mayPublishAny():
	case outcome == command.GivenUp:
		ts.warnOfUnmatchedCommit(req)
	case outcome == command.Presumed:
		ts.countLostCommit(req, done)
		return
	}
	done(nil)
}

// warnOfUnmatchedCommit logs the refusal of a producer's commit for a transaction that was given up. It counts no loss,
// because the transaction may have been committed under a new id.
func (ts *Transactions) warnOfUnmatchedCommit(req *End) {
	if !req.Commit || req.byOperator {
		return
	}
	if ok, suppressed := ts.unmatchedCommits.Allow(ts.s.Now()); ok {
		ts.s.Logger.Warn("refused the commit of a transaction that was given up; check whether its message has arrived",
			append(req.logFields(), "suppressed", suppressed)...)
	}
}

// countLostCommit records a loss if a commit follows a presumed rollback whose half message retention has deleted. The
// deletion could not count it, because nearly all presumed rollbacks are right. The half message was still needed, so
// it counts like a message that a full disk has deleted. countLostCommit calls done once, perhaps before it returns.
func (ts *Transactions) countLostCommit(req *End, done func(error)) {
	var exists bool
	err := ts.visitRecord(record.HalfTopic, req.QueueOffset, func(record.View) { exists = true })
	if err != nil || exists {
		done(ts.s.typed(err))
		return
	}
	if _, counted := ts.lostCommits.LoadOrStore(req.QueueOffset, true); counted {
		done(nil)
		return
	}
	ts.s.Logger.Warn("a committed message is lost: its rollback was presumed, and retention has deleted it since",
		req.logFields()...)
	loss := command.TopicsCut{
		Losses: []command.Loss{{Topic: record.HalfTopic, ByDisk: 1}},
		Millis: ts.s.Now().UnixMilli(),
	}
	finish := func(err error) {
		if err != nil {
			ts.lostCommits.Delete(req.QueueOffset)
		}
		done(err)
	}
	if err := ts.s.proposeChange(loss.Kind(), loss, finish); err != nil {
		finish(err)
	}
}

func (req *End) mayPublishAny() bool { return req.MayPublishAny == nil || req.MayPublishAny() }

// logFields names the transaction of a request. The producer group is unchecked input, so its length is bounded.
func (req *End) logFields() []any {
	group := fmt.Sprintf("%.255s", req.Group)
	return []any{"producer-group", group, "queue-offset", req.QueueOffset, "phy-offset", req.PhyOffset}
}

// isBelowLog reports whether retention has removed a physical offset from the commit log.
func (ts *Transactions) isBelowLog(phyOffset int64) bool {
	low, _ := ts.s.store.LogRange()
	return 0 <= phyOffset && phyOffset < low
}
