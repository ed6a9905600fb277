package store

import "raftmq/commitlog"

// Stamp is the place and the store time of a record.
type Stamp = commitlog.Stamp

// CloseSegment ends the segment that begins at from, if it is being written. An error must stop the node. FSM goroutine
// only, inside an entry.
func (s *Store) CloseSegment(from int64) error { return s.log.CloseSegment(from) }

// UsedBefore returns the size of the segment before a boundary, without the bytes that CloseSegment has left unused.
func (s *Store) UsedBefore(boundary int64) (int64, error) { return s.log.UsedBefore(boundary) }

// NextMessage returns the first message from a physical offset on, which is a segment boundary or was the log's end.
func (s *Store) NextMessage(phyOffset int64) (next Stamp, found bool, err error) {
	low, _ := s.LogRange()
	return s.log.NextMessage(max(phyOffset, low))
}

// StoreTimeUpTo returns the store time of the newest record below a physical offset that was the log's end, or 0.
func (s *Store) StoreTimeUpTo(phyOffset int64) (millis int64, err error) {
	return s.log.StoreTimestampUpTo(phyOffset)
}
