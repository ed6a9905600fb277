package clients

// Resubscribe takes a member's subscription that is newer than the one from the group's heartbeats, if it is within
// the member's limit.
func (r *Registry) Resubscribe(group string, conn uint64, s *Subscription) {
	r.mu.Lock()
	defer r.mu.Unlock()
	g := r.mu.consumers[group]
	if g == nil || g.members[conn] == nil {
		return
	}
	old, member := g.subscriptions[s.Topic], g.members[conn]
	if old != nil && s.Version <= old.Version {
		return
	}
	if member.Limit == 0 || r.mu.held[member.User]+s.size() <= member.Limit {
		g.subscriptions[s.Topic] = s
		r.payLocked(g, member.User, g.size())
	}
}
