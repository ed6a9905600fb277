package raftnode

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// leastTrailing is how many entries stay behind a snapshot in any case. A leader that was cut off
// has entries that never committed: as many as may be in flight, and Raft's own. If a snapshot ends
// among them, the next leader needs the entries before it: Raft installs the snapshot, but
// continues comparing the next entries with the end of the old log, and refuses them.
func (n *Node) leastTrailing() uint64 { return uint64(n.cfg.InFlightEntries) + 4 }

// compact takes a snapshot whenever SnapshotBytes of log have come since the last one, and keeps TrailingBytes
// behind it. Raft itself counts entries, which say nothing when an entry may hold one message or four
// thousand; so the count is computed from bytes each time. It also takes one when the log has more
// files than these bytes need.
func (n *Node) compact() {
	defer n.wg.Done()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	// The last process may have died between its snapshot and the compaction.
	unfinished := n.Indexes().HeldBytes >= n.cfg.SnapshotBytes+n.cfg.TrailingBytes
	for {
		select {
		case <-tick.C:
		case <-n.stop:
			return
		}
		unfinished = unfinished && n.taken.Load() == 0
		if at := n.Indexes(); at.LogBytes < n.cfg.SnapshotBytes && n.excessUpTo(at) == 0 && !unfinished {
			continue
		}
		if err := n.Snapshot(); err != nil {
			n.cfg.Logger.Error("snapshot failed, the raft log keeps growing until one succeeds", "error", err)
		}
	}
}

// excessUpTo is the last entry to remove because the log has too many files; 0 when it has not, or
// when a snapshot would free none of them yet.
func (n *Node) excessUpTo(at Indexes) uint64 {
	oldest, upTo := n.logs.Excess(n.cfg.SnapshotBytes+n.cfg.TrailingBytes, n.cfg.TrailingBytes)
	if oldest > at.Applied || oldest+n.leastTrailing() > at.Last {
		return 0
	}
	return upTo
}

// Snapshot takes a snapshot now and compacts the log behind it.
func (n *Node) Snapshot() error {
	if !n.link.intake.lockSnapshots(n.stop) {
		return ErrClosed
	}
	defer n.link.intake.unlockSnapshots()
	at := n.Indexes()
	upTo := max(n.logs.IndexBehind(n.cfg.TrailingBytes), n.excessUpTo(at))
	trailing := max(at.Last-min(upTo, at.Last), n.leastTrailing())
	if err := n.reconfigure(func(c *raft.ReloadableConfig) { c.TrailingLogs = trailing }); err != nil {
		return err
	}
	began := n.cfg.Now()
	if err := await(n.raft.Snapshot(), n.stop); errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return nil
	} else if err != nil {
		return fmt.Errorf("raftnode: snapshot: %w", err)
	}
	n.taken.Add(1)
	n.cfg.Logger.Debug("snapshot taken and raft log compacted", "index", n.Indexes().Snapshot,
		"took", n.cfg.Now().Sub(began))
	return nil
}
