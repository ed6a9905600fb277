package inspect

import "slices"

// A broker creates a file and then gives it its size, so a crash can leave the newest files of a series empty. That is
// no damage. If such a file once had content, the comparisons of log, journal, queues and index find what is missing.

// sized is one file of a series.
type sized interface{ bytes() int64 }

func (f Segment) bytes() int64     { return f.Size }
func (f QueueFile) bytes() int64   { return f.Size }
func (f IndexFile) bytes() int64   { return f.Size }
func (f journalFile) bytes() int64 { return f.size }

func allEmpty[F sized](files []F) bool {
	return !slices.ContainsFunc(files, func(f F) bool { return f.bytes() > 0 })
}

// durable reports whether RaftMQ's recovery point covers the byte at a physical offset.
func (s *Store) durable(phyOffset int64) bool {
	return s.Format == RaftMQ && phyOffset < s.point.LogEnd
}

// unfinishedIf makes a finding about a file's size a notice, if a crash can have left the file so.
func (s *Store) unfinishedIf(unfinished bool, f Finding) Finding {
	if !unfinished {
		return f
	}
	f.Notice = true
	if s.Format == RaftMQ {
		f.Detail += "; the node stopped while it created this file, and the next start completes or removes it"
	} else {
		f.Detail += "; the broker stopped while it created this file; remove it if RocketMQ refuses to start"
	}
	return f
}
