package messaging

import (
	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

// A producer commits by the id that its send has returned, however long its local transaction takes. A remoting
// producer never sees the response. So a commit that its half message can no longer serve must not just be refused.

// resumedAs returns the newest half message that continues a transaction which was given up and then resumed.
func (ts *Transactions) resumedAs(half *record.Message) (at command.Result, found bool, _ error) {
	tables := ts.s.tables
	copied, givenUp := tables.CopyOfHalf(half.QueueOffset)
	if !givenUp || tables.NextGivenUp(copied) == copied {
		return at, false, nil
	}
	if tables.HalfOutcome(half.QueueOffset) != command.GivenUp { // A concurrent decision has settled the copy.
		return at, false, nil
	}
	return ts.laterCopy(half, record.HalfTopic, half.PhyOffset)
}

// countLostCommit records a loss if a commit follows a presumed rollback whose half message retention has deleted. The
// deletion could not count it, because nearly all presumed rollbacks are right. The half message was still needed, so
// it counts like a message that a full disk has deleted. countLostCommit calls done once, perhaps before it returns.
func (ts *Transactions) countLostCommit(req *End, done func(error)) {
	if !ts.isBelowLog(req.PhyOffset) || ts.s.tables.HalfOutcome(req.QueueOffset) != command.Presumed {
		done(nil)
		return
	}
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
		"producer-group", req.Group, "queue-offset", req.QueueOffset, "phy-offset", req.PhyOffset)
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

// isBelowLog reports whether retention has removed a physical offset from the commit log.
func (ts *Transactions) isBelowLog(phyOffset int64) bool {
	low, _ := ts.s.store.LogRange()
	return 0 <= phyOffset && phyOffset < low
}
