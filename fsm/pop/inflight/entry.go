package inflight

import "math"

// Flags describe an entry. The values are part of the formats.
type Flags uint16

const (
	// Stays means that the message is delivered again from its own queue, in the order of its Chain. Any other message
	// is copied to the retry topic when its time is over.
	Stays Flags = 1 << iota
	// Last means that the message becomes a dead letter when its time is over, if this delivery counts.
	Last
	// acked means that the message was acknowledged before an earlier one of its chain.
	acked
	// followsMode has no effect. Release 0.3 has stored it.
	followsMode
	// returned means that the consumer has failed, and that the deadline is the time of the retry.
	returned
	// Unseen means that release 0.3 has taken the message only to move it, so that its copy has the same attempt.
	Unseen

	// The flags from here on need command.LevelAccounted.

	// Reported means that the consumer reports a failure. So the delivery counts only if the message is returned.
	Reported
	// Behind means that the delivery does not count yet, because an earlier message of its chain is not finished.
	Behind
	// suspended means that the delivery is taken back: it does not count, and the next one has the same number.
	suspended
	// postponed means that the consumer has chosen the deadline, perhaps as the time of a retry.
	postponed
	// withExcused says in a snapshot that Entry.Excused follows. No entry in memory has it.
	withExcused
	// withHolder says likewise that Entry.Holder follows.
	withHolder

	// excuses are the flags that can keep a delivery from counting, and pickFlags those that a Take may set.
	excuses   = Reported | Behind | suspended
	pickFlags = Stays | Last | followsMode | Unseen | excuses
)

// Entry is a message below the group's next offset that is not finished: it is with a consumer, or waits for one.
type Entry struct {
	Offset int64
	// PopTime identifies the present delivery; it is 0 before the first. Deadline is when the message becomes visible
	// again, and Promised the latest deadline that any handle of it shows. All are Unix milliseconds.
	PopTime, Deadline, Promised int64
	// Chain is the hash of the message group, and Attempt that of the receive's attempt id. They matter only with
	// Stays.
	Chain, Attempt uint64
	// Count is the number of deliveries from this queue. Excused of the earlier ones have not counted.
	Count   int32
	Excused uint16
	Flags   Flags
	// Holder has got the last delivery.
	Holder Holder
}

// OwnChain is the chain of a message that stays, and neither waits for another message nor holds one up.
func OwnChain(offset int64) uint64 { return ^uint64(offset) }

// Chained reports whether the message stays, and shares its chain with others.
func (p Pick) Chained() bool { return p.Flags&Stays != 0 && p.Chain != OwnChain(p.Offset) }

// alone reports whether a staying entry has a chain of its own. Such chains are kept out of all sets of chains, since a
// queue can have very many.
func (e *Entry) alone() bool { return e.Chain == OwnChain(e.Offset) }

// blocks reports whether another attempt holds a staying message, or it is about to become a dead letter.
func (e *Entry) blocks(now int64, attempt uint64) bool {
	repeated := attempt != 0 && e.Attempt == attempt && e.Held(now)
	return e.Flags&Stays != 0 && !repeated && (e.Held(now) || e.leaves())
}

// Held reports whether the message is hidden at a time: a consumer has it, or it waits for its retry.
func (e *Entry) Held(now int64) bool { return e.Flags&acked == 0 && e.Deadline > now }

// Deferred reports whether the message only waits for a time which its consumer has chosen.
func (e *Entry) Deferred() bool { return e.Flags&(returned|postponed|suspended) != 0 }

// Suspension returns the flag that says whether the present delivery was given back. A command that is built on the
// entry carries it, and is rejected if it has changed.
func (e *Entry) Suspension() Flags { return e.Flags & suspended }

// counts reports whether the present delivery is a failure if it ends without an acknowledgement.
func (e *Entry) counts() bool {
	return e.Flags&excuses == 0 || e.Flags&(returned|suspended) == returned
}

// Dies reports whether the message becomes a dead letter when its time is over.
func (e *Entry) Dies() bool { return e.Flags&Last != 0 && e.counts() }

// leaves reports whether the message leaves its queue when its time is over.
func (e *Entry) leaves() bool { return e.Flags&acked == 0 && (e.Flags&Stays == 0 || e.Dies()) }

// Past returns Count and Excused as they are once the present delivery has ended without an acknowledgement.
func (e *Entry) Past() (deliveries int32, excused uint16) {
	switch {
	case e.Flags&suspended != 0:
		return e.Count - 1, e.Excused
	case !e.counts() && e.Excused < math.MaxUint16:
		return e.Count, e.Excused + 1
	}
	return e.Count, e.Excused
}

// wait ends the present delivery. The message stays, and may be taken from the deadline on.
func (e *Entry) wait(deadline int64) {
	if e.counts() {
		e.Flags = 0
	}
	e.Flags, e.Deadline = Stays|e.Flags&excuses, deadline
}
