package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"raftmq/fsm/clusterid"
)

// A node without data passes the checks of every cluster that has its cluster name, and the first leader that learns of
// it adds it. A drill has the cluster name of production, and often its join list. So the two kinds of nodes that could
// bring an empty node into the wrong cluster read the member lists behind their addresses before they join
// (Copy-Harms-Nothing). Those are the empty nodes themselves, and the nodes of a restored copy.

// ErrTwoClusters: this node does not join another node, because its addresses lead to two clusters with its cluster
// name. Refused lists it.
var ErrTwoClusters = errors.New("membership: the join list leads to two clusters")

// Copy describes a cluster that was restored without replacing its original.
type Copy interface {
	// IsCopy reports whether this node belongs to such a cluster, or cannot rule that out.
	IsCopy() bool
	// HasMember reports whether the cluster has a member with a node's id and address.
	HasMember(Tags) bool
	// ListedID asks the leader of a home group for the id under which its cluster lists a broker group. The id is empty
	// if the name is free.
	ListedID(ctx context.Context, leader Tags, brokerGroup string) (string, error)
}

// isCareful reports whether this node reads member lists before it joins.
func (m *Membership) isCareful(self Member) bool {
	return !self.holdsData() || m.cfg.Copy != nil && m.cfg.Copy.IsCopy()
}

// joinCarefully passes to join those of the addresses at which this node may make itself known. It returns the reasons
// for the other addresses. self is this node when the round began, because an empty node can get its data meanwhile.
func (m *Membership) joinCarefully(self Member, addrs []string, join func(addr string)) (errs []error) {
	var all, decisive []sighting
	unreached := m.scoutAll(addrs, func(s sighting) {
		all = append(all, s)
		m.noteSighting(s)
		switch isDecisive, err := m.judge(self, s); {
		case err != nil:
			errs = append(errs, err)
		case isDecisive:
			decisive = append(decisive, s)
		default:
			join(s.addr)
		}
	})
	rest := slices.DeleteFunc(m.joinList(), func(addr string) bool { return slices.Contains(addrs, addr) })
	if len(decisive) > 0 {
		m.scoutAll(rest, func(s sighting) { all = append(all, s) })
	}
	m.rememberClusters(self, all)
	errs = append(errs, m.joinDecisive(self, decisive, all, join)...)
	if len(decisive) > 0 || len(rest) == 0 {
		m.reconsiderSightings(all)
	}
	return append(errs, unreached...)
}

// joinDecisive joins the decisive lists, unless all lists together show two clusters. A list that shows no cluster can
// also have to wait for self's admission.
func (m *Membership) joinDecisive(self Member, decisive, all []sighting, join func(addr string)) (errs []error) {
	twoClusters := m.checkOneCluster(all)
	for _, s := range decisive {
		err := twoClusters
		if err == nil && !s.has(func(t Tags) bool { return t.isNamesake(self) }) {
			err = m.checkAdmitted(self)
		}
		if err == nil {
			join(s.addr)
			continue
		}
		for _, n := range s.nodes {
			m.table.refuse(refusal{n.Member, err})
		}
		if !slices.ContainsFunc(errs, func(known error) bool { return known.Error() == err.Error() }) {
			errs = append(errs, err)
		}
	}
	return errs
}

// scoutAll scouts all addresses at once, because a silent address takes seconds. It calls found on the caller's
// goroutine as each list arrives, and returns the errors of the addresses at which no node has responded.
func (m *Membership) scoutAll(addrs []string, found func(sighting)) []error {
	sightings, errs := make(chan sighting), make([]error, len(addrs))
	var scouts sync.WaitGroup
	for i, addr := range addrs {
		if !m.own[addr] {
			scouts.Go(func() { errs[i] = m.scout(addr, func(s sighting) { sightings <- s }) })
		}
	}
	go func() {
		scouts.Wait()
		close(sightings)
	}()
	for s := range sightings {
		found(s)
	}
	return errs
}

// judge returns why this node never joins a list. A join is decisive if it settles which cluster a node belongs to.
// This node then joins only if its addresses lead to no second cluster.
func (m *Membership) judge(self Member, s sighting) (isDecisive bool, _ error) {
	if !self.holdsData() {
		return s.has(func(t Tags) bool { return t.isNamesake(self) }), nil
	}
	if s.has(func(t Tags) bool { return t.isRelated(self) }) {
		return false, nil
	}
	foreign := m.refuseForeign(s)
	if self.needsHomeGroup() && s.couldAdmit(self) {
		return true, cmp.Or(m.askHomeGroup(self, s), foreign)
	}
	return len(s.nodes) > 0 && !s.has(m.cfg.Copy.HasMember), foreign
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
		if err != nil && n.isNamesake(m.table.self()) {
			m.rememberNamesake(n.Member)
		}
	}
	return first
}

// rememberNamesake notes a node of another cluster with the name of this node's cluster.
func (m *Membership) rememberNamesake(n Member) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.namesake = n
}

// checkOneCluster returns an error if this node and the sighted nodes belong to several clusters with one name. An
// earlier sighting of a copy counts too: its list is production's, also while production is down or loses a disk.
func (m *Membership) checkOneCluster(all []sighting) error {
	self := m.table.self()
	examples := map[string]string{} // a node of each cluster, by the cluster's id
	note := func(n Member, verb string) {
		if n.isNamesake(self) {
			examples[n.homeID()] = fmt.Sprintf("node %s at %s %s the cluster id %s", n.NodeID, n.GossipAddr, verb,
				n.homeID())
		}
	}
	m.mu.Lock()
	note(m.mu.namesake, "had")
	hasMetAnotherCluster := len(examples) > 0
	if self.homeID() != "" {
		for _, n := range m.mu.sightedClusters {
			note(n, "had")
		}
	}
	m.mu.Unlock()
	for _, s := range all {
		for _, n := range s.nodes {
			note(n.Member, "has")
		}
	}
	if id := self.homeID(); id != "" {
		examples[id] = "this node has the cluster id " + id
	} else if hasMetAnotherCluster {
		examples[id] = "this node belongs to another broker group " + self.BrokerGroup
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
