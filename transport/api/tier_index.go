package api

import "raftmq/fsm/command"

// ReadTierIndex makes a node read the index of a segment from its own bucket. The leader sends it to the voters before
// that segment leaves their disks.
var ReadTierIndex = declare(Operation[command.TieredSegment, Empty]{
	Code:     9260,
	Name:     "READ_TIER_INDEX",
	ServedBy: AskedNode,
	For:      OnlyNodes,
})
