package clients

import "maps"

// Each member keeps its own subscriptions, and those of a consumer group are derived from its present members. So a
// filter ends with the consumer that has announced it, and never hides messages from a member with another filter.

// announcement is what one member has said about itself. It is replaced as a whole and never changed.
type announcement struct {
	kind, model, fromWhere string
	subscriptions          map[string]*Subscription // by topic
}

// announcementOf reads a heartbeat of a member, which is nil if it is new. Only a newer version replaces a
// subscription, because Resubscribe may have overtaken the heartbeat.
func announcementOf(c *Consumer, member *Client) announcement {
	a := announcement{c.Type, c.Model, c.FromWhere, make(map[string]*Subscription, len(c.Subscriptions))}
	for _, s := range c.Subscriptions {
		if member != nil {
			s = newer(member.announced.subscriptions[s.Topic], s)
		}
		a.subscriptions[s.Topic] = newer(a.subscriptions[s.Topic], s)
	}
	return a
}

// newer returns the subscription with the higher version, or a if the versions are equal. Each may be nil.
func newer(a, b *Subscription) *Subscription {
	if a == nil || b != nil && b.Version > a.Version {
		return b
	}
	return a
}

func (s *Subscription) hasFilterOf(other *Subscription) bool {
	return s.SubString == other.SubString && s.ExpressionType == other.ExpressionType
}

// replaceSubscriptions updates the consumer group after the subscriptions of one member have changed. It reports
// whether the consumer group has gained or lost a topic.
func (g *consumers) replaceSubscriptions(before, after map[string]*Subscription) (topicsChanged bool) {
	for topic, s := range after {
		topicsChanged = topicsChanged || g.subscriptions[topic] == nil
		g.subscriptions[topic] = newer(g.subscriptions[topic], s)
	}
	for topic, s := range before {
		if g.subscriptions[topic] != s || after[topic] == s {
			continue
		}
		if next := g.newestSubscription(topic); next != nil {
			g.subscriptions[topic] = next
		} else {
			delete(g.subscriptions, topic)
			topicsChanged = true
		}
	}
	return topicsChanged
}

func (g *consumers) newestSubscription(topic string) (newest *Subscription) {
	for _, member := range g.members {
		newest = newer(newest, member.announced.subscriptions[topic])
	}
	return newest
}

// followNewestHeartbeat takes the type, the model and the starting position from a member that is still present.
func (g *consumers) followNewestHeartbeat() {
	var newest *Client
	for _, member := range g.members {
		if newest == nil || member.LastSeen.After(newest.LastSeen) {
			newest = member
		}
	}
	if newest != nil {
		g.kind, g.model, g.fromWhere = newest.announced.kind, newest.announced.model, newest.announced.fromWhere
	}
}

// LookupFor is Lookup for a pull on a connection. It returns the filter that was announced on that connection, or nil.
// A member gets the consumer group's version of an equal filter, because its pull may name a version that its
// heartbeats have not announced yet.
func (r *Registry) LookupFor(conn uint64, group, topic []byte) (s *Subscription, online, broadcasting bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	g := r.mu.consumers[string(group)]
	if g == nil {
		return nil, false, false
	}
	if member := g.members[conn]; member != nil {
		s = member.announced.subscriptions[string(topic)]
	}
	if newest := g.subscriptions[string(topic)]; s != nil && s.hasFilterOf(newest) {
		s = newest
	}
	return s, true, g.model == Broadcasting
}

// FiltersDiffer reports whether the members of a consumer group have different filters for a topic.
func (r *Registry) FiltersDiffer(group, topic string) bool {
	newest, _, _ := r.Lookup([]byte(group), []byte(topic))
	return newest != nil && r.HasMember(group, func(member *Client) bool {
		own := member.announced.subscriptions[topic]
		return own != nil && !own.hasFilterOf(newest)
	})
}

// Resubscribe takes a member's subscription that is newer than the subscription in its heartbeats, if it is within the
// member's limit.
func (r *Registry) Resubscribe(group string, conn uint64, s *Subscription) {
	r.mu.Lock()
	defer r.mu.Unlock()
	g := r.mu.consumers[group]
	if g == nil || g.members[conn] == nil {
		return
	}
	member := *g.members[conn]
	before := member.announced.subscriptions
	if newer(before[s.Topic], s) != s || member.Limit != 0 && r.mu.held[member.User]+s.size() > member.Limit {
		return
	}
	member.announced.subscriptions = maps.Clone(before)
	member.announced.subscriptions[s.Topic] = s
	r.putLocked(g.members, group, conn, &member)
	g.replaceSubscriptions(before, member.announced.subscriptions)
}
