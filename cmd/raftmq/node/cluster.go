package node

import (
	"fmt"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/membership"
	"raftmq/membership/route"
	"raftmq/transport/operator"
)

// tablesChanged runs on the FSM goroutine.
func (n *node) tablesChanged() {
	s, ok := n.tables.Settings()
	if !ok {
		return
	}
	n.joined.Do(func() { n.spawn(func() { n.joinedCluster(s) }) })
	if n.folder.behind(n.tables.Level()) {
		n.spawn(n.levelRaised)
	}
}

// joinedCluster remembers the cluster's id in the folder and tells it to the others.
func (n *node) joinedCluster(s command.Settings) {
	n.warnIgnored(s)
	if err := n.folder.change(func(id *identity) { id.ClusterID = s.ClusterID }); err != nil {
		n.die(fmt.Errorf("--data-dir %s: remember the cluster's id: %w", n.cfg.DataDir, err))
		return
	}
	if n.ctx.Err() == nil {
		if err := n.members.UpdateTags(func(t *membership.Tags) {
			t.ClusterID = s.ClusterID
			t.HasData = true
		}); err != nil {
			n.logger.Warn("could not announce the cluster id by gossip", "error", err)
		}
	}
}

// barred reports whether an operator has removed this node while it was alive, or its raftmq is too
// old for this cluster.
func (n *node) barred(m membership.Member) bool {
	if operator.LevelOf(m) < n.tables.Level() {
		return true
	}
	_, ok := n.tables.KV(metadata.RemovedNamespace, metadata.RemovedKey(m.NodeID, m.Incarnation))
	return ok
}

// routeGroup is this process's group as routes need it.
func (n *node) routeGroup() route.Group {
	return route.Group{
		Name:        n.cfg.BrokerName,
		ClusterName: n.cfg.ClusterName,
		Tables:      n.tables,
		Leader: func() (string, bool) {
			id := n.raft.State().LeaderID
			return id, id != ""
		},
		CaughtUp: n.caughtUp,
		Standby:  n.cfg.standbyChoice(),
		Deposed:  n.raft.QuorumLost,
		Members: func() []string {
			servers, err := n.raft.Servers()
			if err != nil {
				return nil
			}
			ids := make([]string, len(servers))
			for i, s := range servers {
				ids[i] = s.ID
			}
			return ids
		},
	}
}
