package store

import "sync/atomic"

// A message counts as in memory while it is within Config.HotBytes of the log's end, and as on disk
// behind that: RocketMQ's test. The real content of the page cache is not checked; that would cost
// a system call per message.

// Transfer bounds what one Get returns. The first message is returned whatever its size.
type Transfer struct {
	Bytes, Msgs int
}

// coldReads counts what Get returned from behind HotBytes.
type coldReads struct {
	reads, messages, bytes atomic.Uint64
}

func (c *coldReads) count(res *GetResult) {
	if res.ColdCount == 0 {
		return
	}
	c.reads.Add(1)
	c.messages.Add(uint64(res.ColdCount))
	c.bytes.Add(uint64(res.ColdBytes))
}

// Hot reports whether what is at a physical offset counts as still in memory.
// The unused part of a segment that was closed early does not make a message older.
func (s *Store) Hot(phyOffset int64) bool {
	end, size := s.log.MaxOffset(), s.cfg.SegmentSize
	hotFrom := end - s.cfg.HotBytes
	for boundary := end - end%size; phyOffset < hotFrom && hotFrom <= boundary; boundary -= size {
		hotFrom -= s.log.UnusedBefore(boundary)
	}
	return phyOffset >= hotFrom
}
