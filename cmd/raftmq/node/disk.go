package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/raftnode"
	"raftmq/membership"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// Size units.
const (
	kib = 1 << 10
	mib = 1 << 20
	gib = 1 << 30
)

// diskSizes are the bytes that this node allocates ahead or reserves on its disk. On a disk of 2.5 GB
// and more they are the defaults of the packages that use them; on a smaller one each is a part of
// it, so that a node fits a disk of 64 MiB too.
type diskSizes struct {
	walSegment   int64 // of the Raft log, taken as a whole
	allocateStep int64 // of the commit log and of fetched log bytes, taken ahead
	reserve      int64 // reserved for what is in flight when the disk gets full, and for the Raft log's next segment
	minFree      int64 // below it the disk counts as full
	// commands that wait for Raft: with one more of the largest, and a segment of the Raft log,
	// what the reserve must hold
	inFlight int64
	raftLog  int64 // the most of --raft-snapshot-bytes and --raft-trailing-bytes
}

// sizesFor fits them to a disk of total bytes, 0 when that is not known.
func sizesFor(total int64) diskSizes {
	const largest = 64 * gib
	if total <= 0 {
		total = largest
	}
	part := max(total/16/mib, 1) * mib
	return diskSizes{
		walSegment:   min(64*mib, part),
		allocateStep: min(64*mib, part),
		reserve:      min(144*mib, part),
		minFree:      min(128*mib, 2*part),
		inFlight:     min(56*mib, max(part/2, mib)),
		raftLog:      max(2*part, mib),
	}
}

// keepCached is the store's KeepCached for a value of --page-cache-reuse.
func keepCached(reuse string) int64 {
	switch reuse {
	case "on":
		return store.ReuseKeepsCached
	case "off":
		return -1
	}
	return 0
}

var errNotWriteable = errors.New("this node's store accepts no messages now")

// proposeRecords is raft.Propose for what stores messages: nothing is proposed that Apply might have no room for.
func (n *node) proposeRecords(p raftnode.Proposal) error {
	if n.peersFull.Load() {
		return fmt.Errorf("%w: the disks of a majority are full", errNotWriteable)
	}
	if n.store.PutStatus() != store.PutOK {
		return fmt.Errorf("%w (%s)", errNotWriteable, n.store.Flags())
	}
	return n.raft.Propose(p)
}

// How often watchDisks looks, and how recently a voter must have answered the leader to count as one that can store.
const (
	watchDisksEvery = 250 * time.Millisecond
	answersWithin   = 2 * time.Second
)

// watchDisks tells the others by gossip when this node's disk is full, and, while this node leads,
// notes when theirs are: a leader with room whose followers have none would take messages until their
// Raft logs have no space and they stop, and with them reads, offsets and the quorum. Refusing messages
// before that keeps everything else going (F27).
func (n *node) watchDisks() {
	tick := time.NewTicker(watchDisksEvery)
	defer tick.Stop()
	announced := false
	for {
		select {
		case <-tick.C:
		case <-n.ctx.Done():
			return
		}
		if full := !n.store.Flags().Writeable(); full != announced {
			if err := n.members.UpdateTags(func(t *membership.Tags) { t.DiskFull = full }); err != nil {
				n.logger.Warn("could not announce by gossip that the disk is full", "full", full, "error", err)
			} else {
				announced = full
			}
		}
		short := n.raft.State().Ready && n.majorityFull()
		switch was := n.peersFull.Swap(short); {
		case short && !was:
			n.logger.Warn("a majority has no free disk space, so messages are refused")
		case was && !short:
			n.logger.Info("a majority has free disk space again")
		}
	}
}

// majorityFull reports that voters with full disks are what a majority lacks. What a node says of
// its own disk counts as long as it answers this leader's Raft; one that does not is no matter of
// disks.
func (n *node) majorityFull() bool {
	servers, err := n.raft.Servers()
	if err != nil {
		return false
	}
	heard := map[string]time.Time{}
	for _, c := range n.raft.Contacts() {
		heard[c.ID] = c.At
	}
	voters, able, full := 0, 0, 0
	for _, s := range servers {
		if !s.Voter {
			continue
		}
		voters++
		m, _ := n.members.Member(s.ID)
		switch {
		case s.ID == n.cfg.NodeID:
			if n.store.Flags().Writeable() {
				able++
			} else {
				full++
			}
		case time.Since(heard[s.ID]) > answersWithin:
		case m.DiskFull && m.Incarnation == s.Incarnation:
			full++
		default:
			able++
		}
	}
	return able <= voters/2 && able+full > voters/2
}

// Pace of leaveFullDisk.
const (
	leaveAfter = 2 * time.Second
	leaveAgain = 10 * time.Second
)

// leaveFullDisk hands leadership over when this node's store takes no messages and another voter's
// does (F27). Leader only.
func (n *node) leaveFullDisk(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	next := time.Time{} // of an attempt; zero while the store is well
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		switch {
		case n.store.Flags().Writeable():
			next = time.Time{}
			continue
		case next.IsZero():
			next = time.Now().Add(leaveAfter)
		}
		if time.Now().Before(next) {
			continue
		}
		next = time.Now().Add(leaveAgain)
		to, ok := n.writeablePeer(ctx)
		if !ok {
			continue
		}
		n.logger.Warn("transferring leadership to a node with free disk space", "to", to, "flags", n.store.Flags())
		if err := n.raft.TransferLeadershipTo(to); err != nil && ctx.Err() == nil {
			n.logger.Warn("could not transfer leadership", "to", to, "error", err)
		}
	}
}

// writeablePeer is another voter whose store takes messages and that can lead now.
func (n *node) writeablePeer(ctx context.Context) (nodeID string, ok bool) {
	return n.peer(ctx, func(s *remoting.NodeStatus) bool {
		return s.RunningFlags == "" && n.raft.CanTakeOver(s.NodeID) == nil
	})
}

// spare reports whether another voter's disk is not so full that messages would have to go before their time.
func (n *node) spare(ctx context.Context) bool {
	_, ok := n.peer(ctx, func(s *remoting.NodeStatus) bool {
		return s.RunningFlags == "" && s.DiskRatio >= 0 && s.DiskRatio <= float64(n.cfg.DiskSpaceCleanForciblyRatio)/100
	})
	return ok
}

// peer asks the other voters until one is as wanted and follows this node.
func (n *node) peer(ctx context.Context, wanted func(*remoting.NodeStatus) bool) (nodeID string, ok bool) {
	servers, err := n.raft.Servers()
	if err != nil {
		return "", false
	}
	for _, s := range servers {
		addr := n.clientAddrOf(s.ID)
		if s.ID == n.cfg.NodeID || !s.Voter || addr == "" {
			continue
		}
		asking, cancel := context.WithTimeout(ctx, time.Second)
		status, err := client.NodeStatus(asking, addr)
		cancel()
		if err == nil && status.LeaderID == n.cfg.NodeID && wanted(status) {
			return s.ID, true
		}
	}
	return "", false
}
