package replica

import "time"

const (
	mib = 1 << 20
	gib = 1 << 30

	checkDisksEvery    = 250 * time.Millisecond
	measureQueuesEvery = 10 * time.Second
)

// diskSizes are the bytes that a replica allocates ahead or reserves. On a disk of less than 4 GiB each is a fraction
// of the disk, so that a node also fits on 64 MiB.
type diskSizes struct {
	walSegment   int64 // a segment of the Raft log, which is allocated as a whole
	allocateStep int64 // what is allocated ahead for the commit log and for fetched log bytes
	reserve      int64 // holds one more walSegment and allocateStep, for what is in flight when the disk gets full
	minFree      int64 // the disk counts as full with less free space
	inFlight     int64 // the commands that wait for Raft; the reserve must hold one more of the largest
	raftLog      int64 // the upper limit of --raft-snapshot-bytes and --raft-trailing-bytes
	raftMinFree  int64 // minFree for the disk of --raft-dir
}

// sizesFor fits the sizes to a disk of total bytes, which is 0 if it is not known.
func sizesFor(total int64) diskSizes {
	if total <= 0 {
		total = 64 * gib
	}
	part := max(total/16/mib, 1) * mib
	return diskSizes{
		walSegment:   min(64*mib, max(part/2/mib, 1)*mib),
		allocateStep: min(64*mib, max(part/4/mib, 1)*mib),
		reserve:      min(144*mib, part),
		minFree:      min(128*mib, 2*part),
		inFlight:     min(56*mib, max(part/2, mib)),
		raftLog:      max(2*part, mib),
	}
}

// withRaftDisk fits the sizes of the Raft log to a disk of its own. That has no reserve: the space that must stay free
// holds one more walSegment and what is in flight.
func (s diskSizes) withRaftDisk(total int64) diskSizes {
	own := sizesFor(total)
	s.walSegment, s.raftLog, s.raftMinFree = own.walSegment, own.raftLog, own.minFree
	s.inFlight = min(s.inFlight, own.inFlight)
	return s
}
