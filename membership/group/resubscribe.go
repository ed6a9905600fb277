package group

// Resubscribe takes a member's subscription that is newer than the one from the group's heartbeats.
func (r *Registry) Resubscribe(group string, conn uint64, s *Subscription) {
	r.mu.Lock()
	defer r.mu.Unlock()
	g := r.mu.consumers[group]
	if g == nil || g.members[conn] == nil {
		return
	}
	if old := g.subscriptions[s.Topic]; old == nil || s.Version > old.Version {
		g.subscriptions[s.Topic] = s
	}
}
