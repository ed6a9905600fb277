package membership

import (
	"crypto/hmac"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/memberlist"
)

// Tags decide where clients and the leader connect to, and whether a node is removed. Whoever has the gossip key can
// announce any, also under another node's id. So a node ends its tags with a proof that it has the cluster key.

const (
	proofSize  = 16
	proofField = 2 + proofSize
	// provingLevel is the first feature level whose nodes announce a proof.
	provingLevel = 5
)

// ErrNoProof: the node has the gossip key, but its tags were not made with the cluster key.
var ErrNoProof = errors.New("membership: node without the cluster key")

// encodeLocked returns the meta data of this node with some tags.
func (t *table) encodeLocked(tags Tags) ([]byte, error) {
	b, err := encodeTags(tags, t.mu.leaving)
	if err != nil || t.cfg.Proofs == nil {
		return b, err
	}
	if len(b)+proofField > maxTags {
		return nil, fmt.Errorf("membership: tags take %d bytes, %d are allowed: shorten names or addresses", len(b),
			maxTags-proofField)
	}
	proof := t.cfg.Proofs(proven(t.nodeID, b))[0]
	return append(append(b, tagProof, proofSize), proof[:proofSize]...), nil
}

// proven is what a proof covers.
func proven(nodeID string, tags []byte) []byte { return slices.Concat([]byte(nodeID), []byte{0}, tags) }

// checkProof returns why the tags of another node are not believed. Nodes of earlier versions have no proof, and are
// admitted until the cluster's feature level excludes them.
func (t *table) checkProof(n *memberlist.Node, m Member) error {
	if t.cfg.Proofs == nil || n.Name == t.nodeID || t.cfg.acceptsPlain() ||
		max(m.Level, t.self().ClusterLevel) < provingLevel || t.hasProof(n) {
		return nil
	}
	return fmt.Errorf("%w: node %s at %s has the gossip key but no key of this node's cluster.key, or runs an older "+
		"raftmq than the cluster allows; if it is not one of your nodes, replace the gossip key", ErrNoProof, m.NodeID,
		m.GossipAddr)
}

// hasProof reports whether a node's tags were made with the cluster key. It needs Config.Proofs.
func (t *table) hasProof(n *memberlist.Node) bool {
	end := len(n.Meta) - proofField
	return end > 0 && n.Meta[end] == tagProof && n.Meta[end+1] == proofSize &&
		slices.ContainsFunc(t.cfg.Proofs(proven(n.Name, n.Meta[:end])),
			func(proof []byte) bool { return hmac.Equal(proof[:proofSize], n.Meta[end+2:]) })
}
