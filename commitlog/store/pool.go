package store

import (
	"raftmq/commitlog/mappedfile"
	"raftmq/flush"
)

// The transient store pool (RocketMQ's transientStorePoolEnable). Bytes that Apply has written to a
// buffer and the commit thread has not copied to a segment are in no file: a process that is killed
// loses them, the log is truncated after the last entry whose bytes are there, and Raft replays the
// rest, as after a power cut (Index-With-Bytes). The journal records may be on disk before their
// bytes; they do not verify then, and the log is truncated there.
//
// An acknowledgement does not wait for the commit. A queue's max offset counts what is published
// (F94), reads of what is not committed yet answer "nothing yet", and a read by physical offset
// commits first.

func (s *Store) openPool() (err error) {
	if s.cfg.TransientStorePoolSize == 0 {
		return nil
	}
	s.pool, err = mappedfile.NewPool(s.cfg.TransientStorePoolSize, s.cfg.SegmentSize, true, s.logger)
	return err
}

func (s *Store) closePool() error {
	if s.pool == nil {
		return nil
	}
	return s.pool.Close()
}

// startCommit starts the commit thread.
func (s *Store) startCommit() {
	if s.pool == nil {
		return
	}
	s.commit = flush.NewCommit(flush.CommitConfig{
		Target:           s.log,
		Interval:         s.cfg.CommitInterval,
		LeastPages:       s.cfg.CommitLeastPages,
		ThoroughInterval: s.cfg.CommitThoroughInterval,
		Committed:        func(int64) { s.committed() },
		OnError:          func(err error) { s.fatal(err) },
		Logger:           s.logger,
	})
}

// committed wakes the readers of committed bytes.
func (s *Store) committed() {
	s.dispatcher.Load().Wake()
	s.index.wake()
	s.flush.wake()
}

// commitNow makes readable what is published.
func (s *Store) commitNow() error {
	if s.pool == nil {
		return nil
	}
	_, err := s.log.CommitBuffers(0)
	s.committed()
	return err
}

// TransientStorePoolDeficient reports that there is a pool and no buffer is free: RocketMQ's broker
// rejects messages then.
func (s *Store) TransientStorePoolDeficient() bool { return s.pool != nil && s.pool.Available() == 0 }

// PeekPublishedEnd is PublishedEnd without waiting for the disk. The records in write buffers are not readable yet.
func (s *Store) PeekPublishedEnd() int64 { return s.log.Published() }

// PublishedEnd returns where the published records end. Unlike LogRange, it includes the records in write buffers.
func (s *Store) PublishedEnd() int64 {
	if err := s.commitNow(); err != nil {
		_ = s.fatal(err) // The node stops.
	}
	return s.log.MaxOffset()
}
