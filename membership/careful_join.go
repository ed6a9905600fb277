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
	ErrNotSought = errors.New("membership: empty node that looks for its own cluster")
)

// Copy describes a cluster that was restored without replacing its original.
type Copy interface {
	// IsCopy reports whether this node belongs to such a cluster, or cannot rule that out.
	IsCopy() bool
	// HasMember reports whether the cluster has a member with a node's id and address.
	HasMember(Tags) bool
}

// isCareful reports whether this node reads member lists before it joins.
func (m *Membership) isCareful(self Member) bool {
	return !self.holdsData() || m.cfg.Copy != nil && m.cfg.Copy.IsCopy()
}

// condition says when this node joins a list.
type condition uint8

const (
	// always: the list cannot bring an empty node into the wrong cluster.
	always condition = iota
	// ifOneCluster: the join would decide the cluster of a node, so no address may lead to a second cluster.
	ifOneCluster
	// ifNoData: the list has only empty nodes that look for their cluster by themselves. This empty node needs them
	// only to form a broker group, and must not carry them into a broker group that it has found.
	ifNoData
)

// joinCarefully passes to join those of the addresses at which this node may make itself known. It returns the reasons
// for the other addresses. self is this node when the round began, because an empty node can get its data meanwhile.
func (m *Membership) joinCarefully(self Member, addrs []string, join func(addr string)) (errs []error) {
	var all []sighting
	waiting := map[condition][]sighting{}
	m.scoutAll(addrs, func(sightings []sighting, err error) {
		all, errs = append(all, sightings...), append(errs, err)
		for _, s := range sightings {
			switch when, err := m.judge(self, s); {
			case err != nil:
				errs = append(errs, err)
			case when == always:
				join(s.addr)
			default:
				waiting[when] = append(waiting[when], s)
			}
		}
	})
	list := m.joinList()
	rest := slices.DeleteFunc(slices.Clone(list), func(addr string) bool { return slices.Contains(addrs, addr) })
	if len(list) > 0 && len(rest) == 0 {
		m.announceSeeking(all, errors.Join(errs...) != nil)
	}
	if len(waiting) == 0 {
		return errs
	}
	m.scoutAll(rest, func(sightings []sighting, _ error) { all = append(all, sightings...) })
	if err := m.checkOneCluster(all); err != nil {
		for _, s := range waiting[ifOneCluster] {
			for _, n := range s.nodes {
				m.table.refuse(refusal{n.Member, err})
			}
		}
		return append(errs, err)
	}
	for _, s := range waiting[ifOneCluster] {
		join(s.addr)
	}
	if !slices.ContainsFunc(all, m.hasOwnGroup) {
		for _, s := range waiting[ifNoData] {
			join(s.addr)
		}
	}
	return errs
}

// announceSeeking follows a round through the whole join list. An empty node that has reached every address and has
// found no cluster depends on being contacted, as a node without a list does.
func (m *Membership) announceSeeking(all []sighting, hasSilent bool) {
	self := m.table.self()
	if self.holdsData() {
		return
	}
	seeks := hasSilent || slices.ContainsFunc(all, func(s sighting) bool { return s.hasNamesake(self) })
	if err := m.UpdateTags(func(t *Tags) { t.Seeks = seeks }); err != nil {
		m.logger.Debug("could not announce whether this node seeks its cluster", "error", err)
	}
}

// hasOwnGroup reports whether a list has a node with data and with the names of this node's broker group.
func (m *Membership) hasOwnGroup(s sighting) bool {
	self := m.table.self()
	return s.has(func(t Tags) bool { return t.isNamesake(self) && t.BrokerGroup == self.BrokerGroup })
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

// judge returns when this node joins a list, or why it never does.
func (m *Membership) judge(self Member, s sighting) (condition, error) {
	isSeeking := func(t Tags) bool { return t.Seeks && !t.holdsData() && t.ClusterName == self.ClusterName }
	if !self.holdsData() {
		switch {
		case s.hasNamesake(self):
			return ifOneCluster, nil
		case s.has(isSeeking):
			return ifNoData, nil
		}
		return always, nil
	}
	if s.has(func(t Tags) bool { return t.isRelated(self) }) {
		return always, nil
	}
	if err := m.refuseForeign(s); err != nil {
		return 0, err
	}
	if len(s.nodes) == 0 || s.has(m.cfg.Copy.HasMember) {
		return always, nil
	}
	if s.has(Tags.holdsData) { // A restored further broker group and a home group meet.
		return ifOneCluster, nil
	}
	for _, n := range s.nodes {
		if isSeeking(n.Tags) {
			// If the node is meant for this cluster, its own list brings it here.
			err := fmt.Errorf("%w: node %s at %s may belong to the cluster whose backup was restored here; if it "+
				"belongs to this cluster, name node %s in its join list", ErrNotSought, n.NodeID, n.GossipAddr,
				self.NodeID)
			m.table.refuse(refusal{n.Member, err})
			return 0, err
		}
	}
	return ifOneCluster, nil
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
			m.mu.Lock()
			m.mu.namesake = n.Member
			m.mu.Unlock()
		}
	}
	return first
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
	m.mu.Unlock()
	for _, s := range all {
		for _, n := range s.nodes {
			note(n.Member, "has")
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

func (s sighting) hasNamesake(self Member) bool {
	return s.has(func(t Tags) bool { return t.isNamesake(self) })
}

// isNamesake reports whether the node knows the id of its cluster, and that cluster has the names of self's cluster.
func (t Tags) isNamesake(self Member) bool {
	return t.homeID() != "" && t.ClusterName == self.ClusterName && t.Home() == self.Home()
}

// isRelated reports whether the node belongs to self's cluster, or to another generation of self's broker group.
func (t Tags) isRelated(self Member) bool {
	return t.homeID() != "" && t.homeID() == self.homeID() || clusterid.Related(t.ClusterID, self.ClusterID)
}
