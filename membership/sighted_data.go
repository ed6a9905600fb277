package membership

import "slices"

// An empty node can see the data of its broker group before gossip knows that data: it waits for a silent address, its
// addresses lead to two clusters, or its node id is in use. Meanwhile it keeps the empty nodes from bootstrapping.

// noteSighting remembers the nodes of a list that have data of this node's broker group.
func (m *Membership) noteSighting(s sighting) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, id := range s.holders(m.table.self()) {
		m.mu.sightedData[id] = true
	}
	m.announceSightingsLocked()
}

// reconsiderSightings follows a round through the whole join list. As in Bootstrap, a node with data counts also while
// it is down (F57). It is forgotten only when no list has it any more, and a living member has its id.
func (m *Membership) reconsiderSightings(round []sighting) {
	var holders []string
	for _, s := range round {
		holders = append(holders, s.holders(m.table.self())...)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, member := range m.Members() {
		if member.Lives() && !slices.Contains(holders, member.NodeID) {
			delete(m.mu.sightedData, member.NodeID)
		}
	}
	m.announceSightingsLocked()
}

func (m *Membership) announceSightingsLocked() {
	if m.knowsData() {
		clear(m.mu.sightedData) // Gossip tells the other nodes from now on.
	}
	isWaiting := len(m.mu.sightedData) > 0
	if err := m.UpdateTags(func(t *Tags) { t.HasSightedData = isWaiting }); err != nil {
		m.logger.Debug("could not announce whether this node waits to join its broker group", "error", err)
	}
	if isWaiting {
		signal(m.wakeJoin) // A list may have been outdated, so the next round must follow soon.
	}
}

// holders returns the ids of the nodes that have data, and the names of self's broker group.
func (s sighting) holders(self Member) (ids []string) {
	for _, n := range s.nodes {
		if n.isNamesake(self) && n.BrokerGroup == self.BrokerGroup {
			ids = append(ids, n.NodeID)
		}
	}
	return ids
}
