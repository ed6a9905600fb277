package replica

import (
	"context"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/transport/api"
)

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

// leaveFullDisk is a leader's loop. It transfers leadership when this node's store accepts no messages and another
// voter's does.
func (r *Replica) leaveFullDisk(ctx context.Context) {
	isFull := func() bool { return !r.store.Flags().Writeable() }
	whileUnfit(ctx, isFull, func() { r.transferToFreeDisk(ctx) })
}

// transferToFreeDisk takes a voter of an earlier release last, because such a leader deletes more from a nearly full
// disk. That voter must also keep all messages, unless this node's store has a fault that no deletion would end.
func (r *Replica) transferToFreeDisk(ctx context.Context) {
	const message = "transferring leadership to a node with free disk space"
	flags := r.store.Flags()
	spares := func(s *api.NodeStatus) bool { return command.Level(s.Level) >= command.LevelSparingDeletion }
	if r.transferTo(ctx, spares, message, "flags", flags) {
		return
	}
	hasFault := !(flags &^ store.FlagDiskFull).Writeable()
	var passedOver []string
	isSafe := func(s *api.NodeStatus) bool {
		if spares(s) || r.keepsAllMessages(s) || hasFault {
			return true
		}
		passedOver = append(passedOver, s.NodeID)
		return false
	}
	if !r.transferTo(ctx, isSafe, message, "flags", flags) && len(passedOver) > 0 {
		r.logger.Warn("keeping leadership although the disk is full, because nodes of an earlier release would delete "+
			"more messages from their nearly full disks; do not stop this node, but free disk space or upgrade one of "+
			"those nodes", "nodes", passedOver)
	}
}

// keepsAllMessages reports whether a node would delete no message early if it led now. The node's own settings decide,
// which the first releases do not report.
func (r *Replica) keepsAllMessages(s *api.NodeStatus) bool {
	if s.Disk == nil {
		return r.hasSpace(s)
	}
	return !s.Disk.Deletes || s.DiskRatio <= float64(s.Disk.LimitPercent)/100
}

// followerHasSpace reports whether hasSpace holds for another voter.
func (r *Replica) followerHasSpace(ctx context.Context) bool {
	return r.calls.findFollower(ctx, r.hasSpace) != ""
}

// hasSpace reports whether a node has enough disk space to keep all messages until they expire.
func (r *Replica) hasSpace(s *api.NodeStatus) bool {
	limit := float64(r.running().DiskSpaceCleanForciblyRatio) / 100
	return s.RunningFlags == "" && s.DiskRatio >= 0 && s.DiskRatio <= limit
}
