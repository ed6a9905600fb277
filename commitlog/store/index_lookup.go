package store

import "context"

// The functions in this file serve a caller that looks up a key for each message and cannot wait for the index each
// time, as Query does. It keeps track itself of the records that are not indexed yet.

// Indexed returns the physical offset below which the keys of all records are in the index, or -1 without an index.
func (s *Store) Indexed() int64 {
	if s.index == nil {
		return -1
	}
	if d := s.index.dispatcher.Load(); d != nil {
		return d.To()
	}
	return -1
}

// AwaitIndex waits until the index has all records that were applied before the call, and returns where they end. It
// also returns that offset with ErrIndexOff and ErrIndexBehind.
func (s *Store) AwaitIndex(ctx context.Context) (end int64, err error) {
	if err := s.commitNow(); err != nil { // what waits in write buffers is published too
		return 0, s.fatal(err)
	}
	if end = s.log.MaxOffset(); s.index == nil {
		return end, ErrIndexOff
	}
	return end, s.index.wait(ctx, end)
}

// Candidates calls yield with the physical offset of each indexed record that may have the key in the topic and a store
// time from begin on, newest first, until it returns false. The caller compares the record.
func (s *Store) Candidates(topic, key string, begin int64, yield func(phyOffset int64) bool) error {
	if s.index == nil {
		return ErrIndexOff
	}
	const forever = 1 << 62
	return s.index.queryFailed(s.index.ix.Find(context.Background(), topic, key, begin, forever, yield))
}
