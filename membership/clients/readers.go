package clients

import "raftmq/commitlog/record"

// A consumer group's stored offsets say which topics it reads. A heartbeat that lacks a topic proves nothing, because a
// pull consumer can read any topic. Only a push consumer states all that it reads.

// HasLeft reports whether a consumer group is online, and each member is a push consumer of other topics only. Whoever
// reads a topic reads its retry topic of POP too.
func (r *Registry) HasLeft(group, topic string) bool {
	return r.allMembers(group, func(a announcement) bool { return a.excludes(group, topic) })
}

// OnlyBroadcasts reports whether a consumer group is online, and each member broadcasts.
func (r *Registry) OnlyBroadcasts(group string) bool {
	return r.allMembers(group, func(a announcement) bool { return a.model == Broadcasting })
}

// Reads reports whether the stored offsets of a consumer group in a topic count for its lag and its losses.
func (r *Registry) Reads(group, topic string) bool {
	return !r.HasLeft(group, topic) && !r.OnlyBroadcasts(group)
}

// allMembers is false for a consumer group that is offline.
func (r *Registry) allMembers(group string, holds func(announcement) bool) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	g := r.mu.consumers[group]
	if g == nil {
		return false
	}
	for _, member := range g.members {
		if !holds(member.announced) {
			return false
		}
	}
	return true
}

func (a announcement) excludes(group, topic string) bool {
	origin, _ := record.PopOrigin(group, topic)
	if a.kind != Passively || a.subscriptions[topic] != nil || a.subscriptions[origin] != nil {
		return false
	}
	for other := range a.subscriptions {
		if !record.OfGroup(other) {
			return true
		}
	}
	return false // The consumer has not subscribed yet.
}

// Broadcasts reports whether this consumer has announced broadcasting. Other members may announce another model.
func (c Client) Broadcasts() bool { return c.announced.model == Broadcasting }
