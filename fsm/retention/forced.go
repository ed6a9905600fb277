package retention

import "raftmq/commitlog/record"

// sparedCopySegments bounds the copies of transactions that a forced deletion spares, so that a long log can always
// shrink. It covers the undecided copies that forced deletions make: half a segment, and one more segment's copies.
const sparedCopySegments = 2

// sparedFrom returns where the part of the log begins that is never deleted by force: the newest segments that together
// hold one segment's worth of messages. A segment whose size cannot be read counts as empty (Facts-Only). The records
// in which timer messages wait do not count: each trim stores them again, so they would push all other messages out.
// The same holds for the copies of given-up transactions, up to a bound.
func sparedFrom(s Store) int64 {
	size := s.SegmentSize()
	low, end := s.LogRange()
	timerBytes, err := s.QueueBytes(record.TimerTopic, record.TimerQueueID)
	if err != nil { // Any part of the log may be timer messages, until their queue is repaired.
		return low
	}
	copyBytes, err := s.QueueBytes(record.CheckMaxTopic, 0)
	if err != nil {
		return low
	}
	copyBytes = min(copyBytes, sparedCopySegments*size)
	from := lastSegment(end, size)
	for spared := end - from - timerBytes - copyBytes; spared < size && from > low; from -= size {
		if used, err := s.UsedBefore(from); err == nil {
			spared += used
		}
	}
	return max(from, low)
}

// forcedTo returns how far the log is deleted whatever its age, if the disk is too full by some segments.
func forcedTo(s Store, segments int64) int64 {
	size := s.SegmentSize()
	low, _ := s.LogRange()
	if segments == 0 {
		return low
	}
	return min((low/size+segments)*size, sparedFrom(s))
}
