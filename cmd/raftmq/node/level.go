package node

import (
	"fmt"
	"sync"

	"raftmq/fsm/command"
	"raftmq/membership"
)

// The feature gate (F83). Each node tells by gossip which feature level its raftmq can apply. The
// cluster's own level is in the replicated tables: raftnode refuses to propose what is above it
// (command.Admit), and whatever is written for other nodes or for an older raftmq to read goes by
// it. A new cluster starts with the highest level that all of its first nodes can apply. Later an
// operator raises it (raftmq cluster upgrade), when all nodes run the new raftmq and he is content
// with it: until then each can be rolled back, afterwards an older raftmq refuses to start.

// folderIdentity is node.json while the node runs: it has two reasons to change, on two goroutines.
type folderIdentity struct {
	mu  sync.Mutex
	dir string
	now identity
}

func (f *folderIdentity) open(id *identity, dir string) { f.now, f.dir = *id, dir }

// change saves the identity if f changes it.
func (f *folderIdentity) change(apply func(*identity)) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	next := f.now
	if apply(&next); next == f.now {
		return nil
	}
	if err := next.save(f.dir); err != nil {
		return err
	}
	f.now = next
	return nil
}

// behind reports whether the folder does not say yet that the cluster has this level.
func (f *folderIdentity) behind(level command.Level) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return level > max(f.now.Level, command.Oldest)
}

// levelRaised notes the cluster's level in the folder and tells it to the others.
func (n *node) levelRaised() {
	level := n.tables.Level()
	if err := n.folder.change(func(id *identity) { id.raise(level) }); err != nil {
		n.die(fmt.Errorf("--data-dir %s: remember the cluster's feature level: %w", n.cfg.DataDir, err))
		return
	}
	n.logger.Info("the cluster has a new feature level, an older raftmq cannot start with this folder any more",
		"level", int(level))
	if n.ctx.Err() == nil {
		if err := n.members.UpdateTags(func(t *membership.Tags) { t.ClusterLevel = int(level) }); err != nil {
			n.logger.Warn("could not announce the feature level by gossip", "error", err)
		}
	}
}

// checkLevels ends a node that is too old for the group that it belongs to or would join.
func (n *node) checkLevels() {
	for _, m := range n.members.Members() {
		if m.ClusterName == n.cfg.ClusterName && m.Group == n.cfg.BrokerName &&
			command.Level(m.ClusterLevel) > command.Newest {
			n.die(fmt.Errorf("node %s says: %w", m.NodeID, command.TooNew(command.Level(m.ClusterLevel))))
			return
		}
	}
}
