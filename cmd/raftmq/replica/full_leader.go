package replica

import (
	"context"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/transport/api"
)

// leaveFullDisk is a leader's loop. It transfers leadership when this node's store accepts no messages and another
// voter's does.
func (r *Replica) leaveFullDisk(ctx context.Context) {
	isFull := func() bool { return !r.store.Flags().Writeable() }
	whileUnfit(ctx, isFull, func() { r.transferToFreeDisk(ctx) })
}

// transferToFreeDisk prefers a voter with space for all messages, and among equals a voter of this release. Only a
// fault of this node's store, which no deletion would end, justifies a successor that is not safe.
func (r *Replica) transferToFreeDisk(ctx context.Context) {
	const message = "transferring leadership to a node with free disk space"
	flags, rules := r.store.Flags(), r.diskRules()
	isBest := func(s *api.NodeStatus) bool { return rules.hasSpace(s) && deletesSparingly(s) }
	for _, preferred := range []func(*api.NodeStatus) bool{isBest, rules.hasSpace, rules.isSafeSuccessor} {
		if r.transferTo(ctx, preferred, message, "flags", flags) {
			return
		}
	}
	hasFault := !(flags &^ store.FlagDiskFull).Writeable()
	var passedOver []string
	wanted := func(s *api.NodeStatus) bool {
		if hasFault || rules.isSafeSuccessor(s) {
			return true
		}
		passedOver = append(passedOver, s.NodeID)
		return false
	}
	if !r.transferTo(ctx, wanted, message, "flags", flags) && len(passedOver) > 0 {
		r.logger.Warn("keeping leadership although the disk is full, because nodes of an earlier release would delete "+
			"more messages from their nearly full disks; do not stop this node, but free disk space",
			"nodes", passedOver)
	}
}

// diskRules judge the disks of other voters. The percentages are this leader's settings.
type diskRules struct {
	maxUsedPercent, forciblyPercent int
	isMajorityFull                  bool
}

func (r *Replica) diskRules() diskRules {
	cfg := r.running()
	return diskRules{cfg.DiskMaxUsedSpaceRatio, cfg.DiskSpaceCleanForciblyRatio, r.peers.DisksFull()}
}

func (d diskRules) hasSpace(s *api.NodeStatus) bool {
	return s.RunningFlags == "" && s.DiskRatio >= 0 && usesAtMost(s, d.forciblyPercent) && d.isSafeSuccessor(s)
}

// isSafeSuccessor reports whether a node would delete no more than this release does, if it led now. An earlier release
// must therefore be below its limit for early deletion, which is lower while a majority is full.
func (d diskRules) isSafeSuccessor(s *api.NodeStatus) bool {
	if deletesSparingly(s) || s.Disk != nil && !s.Disk.Deletes {
		return true
	}
	limit := d.forciblyPercent
	if s.Disk != nil { // The first releases do not report their limit.
		limit = s.Disk.LimitPercent
	}
	if d.isMajorityFull {
		limit = min(limit, d.maxUsedPercent)
	}
	return usesAtMost(s, limit)
}

func deletesSparingly(s *api.NodeStatus) bool {
	return command.Level(s.Level) >= command.LevelSparingDeletion
}

func usesAtMost(s *api.NodeStatus, percent int) bool { return s.DiskRatio <= float64(percent)/100 }
