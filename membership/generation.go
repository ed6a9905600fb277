package membership

import (
	"fmt"

	"raftmq/fsm/clusterid"

	"github.com/hashicorp/memberlist"
)

// Successor returns a node of a higher generation of this node's cluster, if one was met. This node must end then
// (Newer-Generation-Wins). OnChange reports the meeting.
func (m *Membership) Successor() (Member, bool) {
	m.table.mu.Lock()
	defer m.table.mu.Unlock()
	return m.table.mu.successor, m.table.mu.successor.ClusterID != ""
}

// Met notes a node of this cluster's name but of another id, which has shown who it is outside of gossip. Gossip alone
// would not do: it does not return to a node that it has never admitted.
func (m *Membership) Met(nodeID, address, id string) {
	own := &m.cfg.Tags
	other := Member{
		Tags: Tags{
			NodeID:      nodeID,
			ClusterName: own.ClusterName,
			BrokerGroup: own.BrokerGroup,
			ClusterID:   id,
			HomeGroup:   own.HomeGroup,
		},
		GossipAddr: address,
	}
	m.table.noteSuccessor(other)
	if err := m.table.check(other); err != nil {
		m.table.refuse(refusal{other, err})
	}
}

// refuseNode refuses a node that gossip names. Its claim of a higher generation counts only with a proof, if this node
// has the cluster key: also while nodes without a proof are admitted.
func (t *table) refuseNode(n *memberlist.Node, m Member, err error) {
	if t.cfg.Proofs == nil || t.hasProof(n) {
		t.noteSuccessor(m)
	}
	t.refuse(refusal{m, err})
}

func (t *table) noteSuccessor(m Member) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if own := t.mu.self; m.ClusterName == own.ClusterName && m.BrokerGroup == own.BrokerGroup &&
		clusterid.Succeeds(m.ClusterID, own.ClusterID) {
		t.mu.successor = m
		signal(t.wake)
	}
}

// isPredecessor reports whether m describes this node as it was before a recovery or a restore. That process runs no
// more, because this node has its address, but other broker groups still tell of it.
func (t *table) isPredecessor(m Member) bool {
	own := t.self()
	return m.NodeID == own.NodeID && m.GossipAddr == own.GossipAddr && m.ClusterID != own.ClusterID &&
		clusterid.Related(m.ClusterID, own.ClusterID) && !clusterid.Succeeds(m.ClusterID, own.ClusterID)
}

// otherID returns the error about a node whose cluster has this one's name and another id.
func otherID(m Member, own string) error {
	why := "they were bootstrapped separately"
	switch {
	case clusterid.Succeeds(own, m.ClusterID):
		why = "this cluster has replaced that one (raftmq cluster recover or restore), and what that node still " +
			"accepts never arrives here: stop it, move its data folder aside, and start it with an empty data " +
			"folder (see " + clusterid.RecoveryPage + ")"
	case clusterid.Succeeds(m.ClusterID, own):
		why = "that node says that its cluster has replaced this one (raftmq cluster recover or restore)"
	case clusterid.Related(m.ClusterID, own):
		why = "both were recovered or restored from the same cluster, and each accepts messages: " +
			clusterid.RivalsAdvice
	}
	return fmt.Errorf("%w: node %s at %s belongs to a cluster with the same name %q but the id %s, this node's "+
		"is %s; %s", ErrOtherCluster, m.NodeID, m.GossipAddr, m.ClusterName, m.ClusterID, own, why)
}
