// Package consumequeue keeps the queues of a store: for each topic and queue id a file
// sequence of 20-byte units, one a message, that say where the n-th message of the queue is
// in the commit log (RocketMQ's ConsumeQueue, same folders, same bytes):
//
//	<dir>/<topic>/<queue id>/<20 digits>   unit n at byte 20·n of the queue's address space
//
// A Queue is one of them, a Set all of them. Units come only from Batch, which the dispatch
// goroutine owns; any number of goroutines read. The package knows units and places, not
// records: it does not read the commit log, and it keeps no consumer's progress.
//
// Invariants:
//
//   - The log is the truth. A queue holds nothing that cannot be built again from the log: when
//     Open answers ErrDamaged the owner clears the set and dispatches from the log's start, and a
//     unit that contradicts its record is rewritten from the log (Rewrite).
//   - A unit is written by position, so building it twice changes nothing.
//   - Units without holes: the units from Min to Max are those of consecutive queue offsets
//     and their physical offsets increase.
//   - Point: all units of records that begin below Point.PhyOffset are durable. Open keeps only
//     these; units after them are zeroed, and folders with no unit below the point are removed (leftover.go).
//   - Held units: the newest units of a closed queue may be in memory only, until the next Flush (held.go).
//   - Table: the extents of all queues in one file, so that a start need not read the queue files.
//     table.go describes when it is valid.
//   - Views-Are-Counted: units are read through counted views only.
//   - No file outside the folder: topics are checked by ValidTopic before they name one.
package consumequeue

import (
	"errors"

	"raftmq/commitlog/record"
)

// Errors; they come wrapped with the facts.
var (
	// ErrDamaged: files are missing, odd or contradict the recovery point. Clear and rebuild.
	ErrDamaged = errors.New("consumequeue: damaged")
	// ErrTopic: the name cannot be a topic, nor a folder.
	ErrTopic = errors.New("consumequeue: illegal topic name")
	// ErrQueueID: a negative queue id.
	ErrQueueID = errors.New("consumequeue: illegal queue id")
	// ErrOrder: a queue offset that would leave a hole.
	ErrOrder = errors.New("consumequeue: queue offset out of order")
	// ErrRange: a unit outside of [Min, Max).
	ErrRange = errors.New("consumequeue: no such unit")
	// ErrClosed: the set or the queue was closed or cleared.
	ErrClosed = errors.New("consumequeue: closed")
)

// MaxTopicLen is the longest topic, in bytes: what fits a file name. The broker's own limits
// (127, and 255 for retry topics) are not above it.
const MaxTopicLen = 255

// ValidTopic reports whether a name consists of RocketMQ's topic characters and can name a folder.
func ValidTopic[T string | []byte](topic T) bool {
	return len(topic) <= MaxTopicLen && record.LegalName(topic)
}
