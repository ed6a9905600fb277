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
// thousand; so the count is computed from bytes each time.
func (n *Node) compact() {
	defer n.wg.Done()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-n.stop:
			return
		}
		if n.Indexes().LogBytes < n.cfg.SnapshotBytes {
			continue
		}
		if err := n.Snapshot(); err != nil {
			n.cfg.Logger.Error("snapshot failed, the raft log keeps growing until one succeeds", "error", err)
		}
	}
}

// Snapshot takes a snapshot now and compacts the log behind it.
func (n *Node) Snapshot() error {
	if !n.link.intake.lockSnapshots(n.stop) {
		return ErrClosed
	}
	defer n.link.intake.unlockSnapshots()
	last := n.raft.LastIndex()
	trailing := max(last-min(n.logs.indexBehind(n.cfg.TrailingBytes), last), n.leastTrailing())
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
