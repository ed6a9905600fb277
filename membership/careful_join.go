package membership

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftmq/fsm/clusterid"
)

// A node without data passes the checks of every cluster that has its cluster name, and the first leader that learns of
// it adds it. A drill has the cluster name of production, and often its join list. So the two kinds of nodes that could
// bring an empty node into the wrong cluster read the member lists behind their addresses before they join
// (Copy-Harms-Nothing). Those are the empty nodes themselves, and the nodes of a restored copy.

// Reasons why a node does not join another node. Refused lists them.
var (
	// ErrTwoClusters: this node's addresses lead to two clusters with its cluster name.
	ErrTwoClusters = errors.New("membership: the join list leads to two clusters")
	// ErrNotSought: this node is a restored copy, and an empty node has not named it.
	ErrNotSought = errors.New("membership: empty node with a join list of its own")
)

// Copy describes a cluster that was restored without replacing its original.
type Copy interface {
	// IsCopy reports whether this node belongs to such a cluster, or cannot rule that out.
	IsCopy() bool
	// HasMember reports whether the cluster has a member with a node's id and address.
	HasMember(Tags) bool
}

// isCareful reports whether this node reads member lists before it joins.
func (m *Membership) isCareful() bool {
	return !m.table.self().holdsData() || m.cfg.Copy != nil && m.cfg.Copy.IsCopy()
}

// joinCarefully passes to join those of the addresses at which this node may make itself known. It returns the reasons
// for the other addresses.
func (m *Membership) joinCarefully(addrs []string, join func(addr string)) (errs []error) {
	var all, doubtful []sighting
	m.scoutAll(addrs, func(sightings []sighting, err error) {
		all, errs = append(all, sightings...), append(errs, err)
		for _, s := range sightings {
			switch isDoubtful, err := m.judge(s); {
			case err != nil:
				errs = append(errs, err)
			case isDoubtful:
				doubtful = append(doubtful, s)
			default:
				join(s.addr)
			}
		}
	})
	if len(doubtful) == 0 {
		return errs
	}
	rest := slices.DeleteFunc(m.joinList(), func(addr string) bool { return slices.Contains(addrs, addr) })
	m.scoutAll(rest, func(sightings []sighting, _ error) { all = append(all, sightings...) })
	err := m.checkOneCluster(all)
	for _, s := range doubtful {
		if err == nil {
			join(s.addr)
			continue
		}
		for _, n := range s.nodes {
			m.table.refuse(refusal{n.Member, err})
		}
	}
	return append(errs, err)
}

// scoutAll scouts all addresses at once, because a silent address takes seconds. It calls found on the caller's
// goroutine, as each result arrives.
func (m *Membership) scoutAll(addrs []string, found func([]sighting, error)) {
	type result struct {
		sightings []sighting
		err       error
	}
	addrs = slices.DeleteFunc(slices.Clone(addrs), func(addr string) bool { return m.own[addr] })
	results := make(chan result, len(addrs))
	for _, addr := range addrs {
		go func() {
			sightings, err := m.scout(addr)
			results <- result{sightings, err}
		}()
	}
	for range addrs {
		r := <-results
		found(r.sightings, r.err)
	}
}

// judge returns why this node must not join a list. A doubtful list would bring an empty node into a cluster, so this
// node joins it only if no address leads to a second cluster.
func (m *Membership) judge(s sighting) (isDoubtful bool, _ error) {
	self := m.table.self()
	if !self.holdsData() {
		return slices.ContainsFunc(s.nodes, func(n sightedNode) bool { return n.isNamesake(self) }), nil
	}
	if slices.ContainsFunc(s.nodes, func(n sightedNode) bool { return n.isRelated(self) }) {
		return false, nil
	}
	if err := m.refuseForeign(s); err != nil {
		return false, err
	}
	if slices.ContainsFunc(s.nodes, func(n sightedNode) bool { return n.holdsData() || m.cfg.Copy.HasMember(n.Tags) }) {
		return false, nil
	}
	for _, n := range s.nodes {
		if n.HasJoinList {
			// If the node is meant for this cluster, its own list brings it here.
			err := fmt.Errorf("%w: node %s at %s may belong to the cluster whose backup was restored here; if it "+
				"belongs to this cluster, name node %s in its join list", ErrNotSought, n.NodeID, n.GossipAddr,
				self.NodeID)
			m.table.refuse(refusal{n.Member, err})
			return false, err
		}
	}
	return len(s.nodes) > 0, nil
}

// refuseForeign refuses the nodes of a list that cannot be members, and returns the first reason.
func (m *Membership) refuseForeign(s sighting) (first error) {
	for _, n := range s.nodes {
		err := n.err
		if err == nil {
			err = m.table.check(n.Member)
		}
		if err != nil {
			m.table.refuseNode(n.raw, n.Member, err)
			first = cmp.Or(first, err)
		}
	}
	return first
}

// checkOneCluster returns an error if this node and the sighted nodes belong to several clusters with one name.
func (m *Membership) checkOneCluster(all []sighting) error {
	self := m.table.self()
	examples := map[string]string{} // a node of each cluster, by the cluster's id
	for _, s := range all {
		for _, n := range s.nodes {
			if n.isNamesake(self) {
				examples[n.homeID()] = fmt.Sprintf("node %s at %s has the cluster id %s", n.NodeID, n.GossipAddr,
					n.homeID())
			}
		}
	}
	if id := self.homeID(); id != "" {
		examples[id] = "this node has the cluster id " + id
	}
	if len(examples) <= 1 {
		return nil
	}
	return fmt.Errorf("%w with the name %q: %s; name only the nodes of one cluster in the join list of node %s",
		ErrTwoClusters, self.ClusterName, strings.Join(slices.Sorted(maps.Values(examples)), ", and "), self.NodeID)
}

// isNamesake reports whether the node knows the id of its cluster, and that cluster has the names of self's cluster.
func (t Tags) isNamesake(self Member) bool {
	return t.homeID() != "" && t.ClusterName == self.ClusterName && t.Home() == self.Home()
}

// isRelated reports whether the node belongs to self's cluster, or to another generation of self's broker group.
func (t Tags) isRelated(self Member) bool {
	return t.homeID() != "" && t.homeID() == self.homeID() || clusterid.Related(t.ClusterID, self.ClusterID)
}
