package store

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"raftmq/commitlog/consumequeue"
	"raftmq/commitlog/mappedfile"
)

// Another program may remove or truncate a consume queue's file while it is open. The log is the
// truth: the file is recreated while the store runs, and its units are written from the log, as
// damaged ones are. Other queues are not affected.

// lostFile reports whether err is the error of reading or writing a file that was removed or
// truncated.
func lostFile(err error) bool {
	return errors.Is(err, mappedfile.ErrFault) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, mappedfile.ErrLayout)
}

// errLook is passed to repairQueue by checks that have met no error.
var errLook = fmt.Errorf("%w: perhaps", fs.ErrNotExist)

// repairQueue recreates files of q that were removed or truncated. False: err has another cause.
func (s *Store) repairQueue(q *consumequeue.Queue, err error) bool {
	if q == nil || !lostFile(err) || !s.opened.Load() || s.replacing.Load() || s.alive() != nil {
		return false
	}
	lost, repaired, merr := s.queues.Repair(q)
	if merr != nil {
		s.logger.Error("could not recreate a consume queue's files", "topic", q.Topic(), "queue", q.ID(),
			"error", merr)
		return false
	}
	if !repaired {
		// Or another goroutine has repaired them already.
		return !errors.Is(err, mappedfile.ErrFault) && !errors.Is(err, errLook) && q.Readable() == nil
	}
	s.logger.Warn("files of a consume queue were removed or truncated while it was open: recreating them from the log",
		"topic", q.Topic(), "queue", q.ID(),
		"from-queue-offset", lost, "to-queue-offset", q.Max())
	if lost < q.Max() {
		s.units.add(q, lost)
	}
	return true
}

// heldWaitForSpace reports whether a flush found no space for the units that queues hold in memory.
func heldWaitForSpace(err error) bool {
	var failed *consumequeue.WriteError
	return errors.As(err, &failed) && isNoSpace(err)
}

// flushQueues flushes the queues, and recreates lost files of those that held units in memory. While there is no space
// for these units, no message is taken. points.flushMu is held.
func (s *Store) flushQueues() error {
	tries := map[*consumequeue.Queue]int{}
	for {
		err := s.queues.Flush()
		if waits := heldWaitForSpace(err); waits != s.points.heldWait {
			s.points.heldWait = waits
			s.running.set(FlagQueueError, waits)
		}
		var failed *consumequeue.WriteError
		if !errors.As(err, &failed) || tries[failed.Queue] == repairTries || !s.repairQueue(failed.Queue, err) {
			return err
		}
		tries[failed.Queue]++
	}
}

// checkPause is the pause between two steps of checkFiles after a start.
const checkPause = 5 * time.Millisecond

// checkFiles checks that all queues' files exist, after a start that did not read them and once in
// each pass of the scrub: otherwise a removed file is noticed only when it is next opened. repaired:
// a file was missing and has been recreated.
func (s *Store) checkFiles(pause time.Duration) (repaired bool) {
	const step = 64
	n := 0
	s.queues.Range(func(q *consumequeue.Queue) bool {
		repaired = s.repairQueue(q, errLook) || repaired
		if n++; n%step == 0 && pause > 0 && !s.pause(pause) {
			return false
		}
		return !s.stopping() && s.alive() == nil
	})
	return repaired
}
