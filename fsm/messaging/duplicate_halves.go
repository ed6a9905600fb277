package messaging

import (
	"maps"
	"slices"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

// halves keeps a half message from standing for two transactions with the wrong outcome. An application may roll a
// transaction back and send the same object in a new one at once. Its rollback is one-way and may arrive after the new
// half message, which then looks like a retry.
type halves struct {
	ending map[int64]int     // by queue offset, the ends that are proposed
	shared map[int64]sharing // by queue offset
}

// sharing is what this node knows of a half message that also stands for duplicates. Only the number of duplicates is
// replicated. A new leader may therefore ignore more rollbacks than it has to, and a check then decides.
type sharing struct {
	duplicates                    int
	ignoredFinal, ignoredPresumed int // rollbacks
}

func (d *duplicates) sharingLocked(half int64) sharing {
	s := d.shared[half]
	s.duplicates = max(s.duplicates, d.s.tables.HalfDuplicates(half))
	return s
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
		s := d.sharingLocked(half)
		s.duplicates++
		d.shared[half] = s
	}
	return true
}

// replicateSharing lets all later leaders know of the duplicates that share has counted. It calls done once, perhaps
// before it returns.
func (d *duplicates) replicateSharing(half int64, done func(error)) {
	if d.s.tables.Level() < command.LevelHalfDuplicates {
		done(nil)
		return
	}
	d.mu.Lock() // A lower count must not be proposed after a higher count.
	put := metadata.PutHalfDuplicates(half, d.sharingLocked(half).duplicates)
	err := d.s.proposeChange(put.Kind(), put, done)
	d.mu.Unlock()
	if err != nil {
		done(err)
	}
}

// beginEnd reports whether the end of a transaction is to be proposed; finishEnd must follow then.
func (d *duplicates) beginEnd(half int64, outcome command.Outcome, byOperator bool) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if outcome != command.Committed && !byOperator && d.ignoreRollbackLocked(half, outcome) {
		return false
	}
	d.ending[half]++
	return true
}

// ignoreRollbackLocked ignores one rollback per duplicate, as if that rollback had been lost. A transaction's own
// rollback can follow its presumed rollback, so presumed rollbacks do not make another rollback final.
func (d *duplicates) ignoreRollbackLocked(half int64, outcome command.Outcome) bool {
	s := d.sharingLocked(half)
	switch {
	case s.duplicates == 0 || !d.needsSharingLocked(half, 0, 0):
		return false
	case outcome == command.RolledBack && s.ignoredFinal < s.duplicates:
		s.ignoredFinal++
	case outcome == command.Presumed && s.ignoredFinal+s.ignoredPresumed < s.duplicates:
		s.ignoredPresumed++
	default:
		return false
	}
	d.shared[half] = s
	return true
}

// needsSharingLocked reports whether the duplicates of a half message can still matter. Retention has deleted the half
// messages and their copies below the queue offsets firstHalf and firstCopy.
func (d *duplicates) needsSharingLocked(half, firstHalf, firstCopy int64) bool {
	tables := d.s.tables
	if !tables.HalfEnded(half) {
		return true
	}
	if at, givenUp := tables.CopyOfHalf(half); givenUp {
		return at >= firstCopy && tables.NextGivenUp(at) == at
	}
	s := d.sharingLocked(half)
	return tables.HalfOutcome(half) == command.Presumed && half >= firstHalf && s.ignoredFinal < s.duplicates
}

func (d *duplicates) finishEnd(half int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ending[half]--; d.ending[half] == 0 {
		delete(d.ending, half)
	}
}

// forgetSharing drops the duplicates that no longer matter. After a failed proposal, the next call tries again.
func (d *duplicates) forgetSharing() {
	firstHalf, firstCopy := d.s.Span(record.HalfTopic, 0).First, d.s.Span(record.CheckMaxTopic, 0).First
	needed := func(half int64) bool { return d.needsSharingLocked(half, firstHalf, firstCopy) }
	var recorded []int64
	if d.s.raft.State().Ready {
		recorded = d.s.tables.HalvesWithDuplicates()
	}
	d.mu.Lock()
	obsolete := slices.DeleteFunc(recorded, needed)
	maps.DeleteFunc(d.shared, func(half int64, _ sharing) bool {
		return !needed(half) && d.s.tables.HalfDuplicates(half) == 0
	})
	d.mu.Unlock()
	slices.Sort(obsolete) // A simulation must be repeatable.
	for _, half := range obsolete {
		change := metadata.DeleteHalfDuplicates(half)
		if d.s.proposeChange(change.Kind(), change, func(error) {}) != nil {
			return
		}
	}
}
