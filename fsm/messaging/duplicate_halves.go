package messaging

import (
	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

// halves keeps a half message from standing for two transactions with the wrong outcome. An application may roll a
// transaction back and send the same object in a new one at once. Its rollback is one-way and may arrive after the new
// half message, which then looks like a retry.
type halves struct {
	ending map[int64]int // by queue offset, the ends that are proposed
	shared map[int64]int // by queue offset, the duplicates that were answered and have not cancelled a rollback yet
}

// share reports whether a half message is open, so that it can stand for a duplicate. Only a node's repeat of the very
// request that has stored it is certain to belong to the same transaction.
func (d *duplicates) share(half int64, sameRequest bool) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ending[half] > 0 || d.s.tables.HalfEnded(half) {
		return false
	}
	if !sameRequest {
		d.shared[half]++
	}
	return true
}

// mayBeShared reports whether a half message may also stand for another transaction, whose commit must still take
// effect after a rollback. Only the leader that has answered a duplicate knows of it, and only until a rollback is
// presumed. The half message has its real topic.
func (d *duplicates) mayBeShared(half *record.Message) bool {
	d.mu.Lock()
	_, shared := d.shared[half.QueueOffset]
	d.mu.Unlock()
	if shared {
		return true
	}
	if d.s.tables.DedupWindow(string(half.Topic)) == 0 {
		return false
	}
	inherited := d.ownTerm.Load() != d.s.raft.State().Term || half.PhyOffset < d.ownFrom.Load()
	return inherited || d.s.tables.HalfOutcome(half.QueueOffset) == command.Presumed
}

// beginEnd reports whether the end of a transaction is to be proposed; finishEnd must follow then. One rollback per
// duplicate leaves the transaction open or given up, as if that rollback had been lost: the next end decides.
func (d *duplicates) beginEnd(half int64, commit bool) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !commit && d.shared[half] > 0 && d.undecided(half, 0) {
		d.shared[half]--
		return false
	}
	d.ending[half]++
	return true
}

// undecided reports whether a transaction is open, or is given up with a copy at the queue offset firstCopy or later.
func (d *duplicates) undecided(half, firstCopy int64) bool {
	if !d.s.tables.HalfEnded(half) {
		return true
	}
	at, givenUp := d.s.tables.CopyOfHalf(half)
	return givenUp && at >= firstCopy && d.s.tables.NextGivenUp(at) == at
}

func (d *duplicates) finishEnd(half int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ending[half]--; d.ending[half] == 0 {
		delete(d.ending, half)
	}
}
