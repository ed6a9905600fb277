package clients

import (
	"cmp"
	"maps"
	"slices"
)

// Consumers lists the client ids of a consumer group, sorted, each once: the list that every
// member divides the queues by.
func (r *Registry) Consumers(group string) []string {
	r.mu.RLock()
	defer r.mu.RUnlock()
	g := r.mu.consumers[group]
	if g == nil {
		return nil
	}
	ids := make([]string, 0, len(g.members))
	for _, c := range g.members {
		ids = append(ids, c.ID)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Lookup returns the state of a consumer group without allocating: whether it has
// members, whether it broadcasts, and its newest subscription to the topic (nil when it has none).
func (r *Registry) Lookup(group, topic []byte) (s *Subscription, online, broadcasting bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	g := r.mu.consumers[string(group)]
	if g == nil {
		return nil, false, false
	}
	return g.subscriptions[string(topic)], true, g.model == Broadcasting
}

// Neighbors reports whether the heartbeats on a connection name a consumer group, and which consumers of other consumer
// groups may read a topic on that connection. A pull consumer can read a topic to which it has not subscribed.
func (r *Registry) Neighbors(conn uint64, group, topic []byte) (announced, pullConsumers, pushConsumers bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	m := r.mu.conns[conn]
	if m == nil {
		return false, false, false
	}
	for name := range m.consumers {
		g := r.mu.consumers[name]
		switch {
		case g == nil || g.members[conn] == nil:
		case name == string(group):
			announced = true
		case g.members[conn].announced.kind != Passively:
			pullConsumers = true
		case g.subscriptions[string(topic)] != nil:
			pushConsumers = true
		}
	}
	return announced, pullConsumers, pushConsumers
}

// HasPullConsumer reports whether the heartbeats on a connection name a pull consumer of a consumer group.
func (r *Registry) HasPullConsumer(conn uint64, group []byte) bool {
	member, isMember := r.Member(string(group), conn)
	return isMember && !member.IsPushConsumer()
}

// Produces reports whether a connection's heartbeats have named a producer group.
func (r *Registry) Produces(conn uint64) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	m := r.mu.conns[conn]
	return m != nil && len(m.producers) > 0
}

// FromWhere is where a consumer group begins in a queue of which it has no offset, as its newest
// heartbeat says; "" when no member is online.
func (r *Registry) FromWhere(group string) string {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if g := r.mu.consumers[group]; g != nil {
		return g.fromWhere
	}
	return ""
}

// Info describes an online consumer group.
type Info struct {
	Type, Model, FromWhere string
	Members                []Client        // by client id, then connection
	Subscriptions          []*Subscription // by topic
}

// Consumer returns a consumer group's state; false when no member is online.
func (r *Registry) Consumer(group string) (Info, bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	g := r.mu.consumers[group]
	if g == nil {
		return Info{}, false
	}
	info := Info{Type: g.kind, Model: g.model, FromWhere: g.fromWhere, Members: clients(g.members)}
	info.Subscriptions = slices.SortedFunc(maps.Values(g.subscriptions), func(a, b *Subscription) int {
		return cmp.Compare(a.Topic, b.Topic)
	})
	return info, true
}

// Members lists the connections of a consumer group.
func (r *Registry) Members(group string) []Client {
	r.mu.RLock()
	defer r.mu.RUnlock()
	g := r.mu.consumers[group]
	if g == nil {
		return nil
	}
	return clients(g.members)
}

// Member is the member of a consumer group on a connection; false when there is none.
func (r *Registry) Member(group string, conn uint64) (Client, bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if g := r.mu.consumers[group]; g != nil && g.members[conn] != nil {
		return *g.members[conn], true
	}
	return Client{}, false
}

// HasMember reports whether a member of a consumer group is what the caller looks for. is must be quick and not call
// the registry.
func (r *Registry) HasMember(group string, is func(*Client) bool) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if g := r.mu.consumers[group]; g != nil {
		for _, c := range g.members {
			if is(c) {
				return true
			}
		}
	}
	return false
}

// Producers lists the connections of a producer group; nil when no member is online.
func (r *Registry) Producers(group string) []Client {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return clients(r.mu.producers[group])
}

// AllProducers lists the connections of all producer groups.
func (r *Registry) AllProducers() map[string][]Client {
	r.mu.RLock()
	defer r.mu.RUnlock()
	out := make(map[string][]Client, len(r.mu.producers))
	for name, members := range r.mu.producers {
		out[name] = clients(members)
	}
	return out
}

// ConsumerGroups lists the groups with a consumer online, sorted.
func (r *Registry) ConsumerGroups() []string {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Sorted(maps.Keys(r.mu.consumers))
}

// GroupsOfTopic lists the online consumer groups that subscribe to a topic, sorted.
func (r *Registry) GroupsOfTopic(topic string) []string {
	r.mu.RLock()
	defer r.mu.RUnlock()
	var out []string
	for name, g := range r.mu.consumers {
		if g.subscriptions[topic] != nil {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}

// Stats are gauges.
type Stats struct {
	ConsumerGroups, Consumers, ProducerGroups, Producers int
}

// Stats returns a snapshot.
func (r *Registry) Stats() Stats {
	r.mu.RLock()
	defer r.mu.RUnlock()
	s := Stats{ConsumerGroups: len(r.mu.consumers), ProducerGroups: len(r.mu.producers)}
	for _, g := range r.mu.consumers {
		s.Consumers += len(g.members)
	}
	for _, p := range r.mu.producers {
		s.Producers += len(p)
	}
	return s
}

func clients(members map[uint64]*Client) []Client {
	if len(members) == 0 {
		return nil
	}
	out := make([]Client, 0, len(members))
	for _, c := range members {
		out = append(out, *c)
	}
	slices.SortFunc(out, func(a, b Client) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Conn.ID(), b.Conn.ID()))
	})
	return out
}
