// Package subscriptions knows which consumers have subscribed to which lite topics. Each change is a Raft command, so a
// new leader knows the sets at once. But the sets are in no snapshot, and no result of Apply depends on them: after a
// start or a snapshot, a node knows only the later changes, until the leader or the clients repeat the sets.
//
// Invariant: Subscribed-Or-Nothing. A node may lack a subscription, but it never keeps a removed subscription.
package subscriptions

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
)

// Member is a consumer in a consumer group of a parent topic.
type Member struct {
	inflight.Subscription
	command.LiteMember
}

// Observer learns on the state machine's goroutine what has changed. It must be quick, and must not call the registry.
type Observer interface {
	// Subscribed says that a member has got a name.
	Subscribed(m Member, name string)
	// Evicted says that a name which a member had, or has asked for, belongs to another member.
	Evicted(m Member, name string)
}

type set struct {
	Member
	names map[string]struct{}
}

type group struct {
	sets   map[command.LiteMember]*set
	byName map[string][]*set
}

// Registry has the sets that are not empty. Its zero value is ready, and any goroutine may read it.
type Registry struct {
	observer atomic.Pointer[Observer]

	mu      sync.RWMutex
	groups  map[inflight.Subscription]group
	count   int
	removed departures
	evicted evictions
}

// Observe replaces the observer. It may be nil.
func (r *Registry) Observe(o Observer) { r.observer.Store(&o) }

func (r *Registry) notify(call func(Observer, Member, string), m Member, name string) {
	if o := r.observer.Load(); o != nil && *o != nil {
		call(*o, m, name)
	}
}

// Apply changes a set. It refuses nothing.
func (r *Registry) Apply(c command.LiteSubscribe) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	m := Member{inflight.Subscription{Topic: c.Topic, Group: c.Group}, c.LiteMember}
	r.evicted.apply(m, c)
	g, known := r.groups[m.Subscription]
	if !known {
		g = group{sets: map[command.LiteMember]*set{}, byName: map[string][]*set{}}
	}
	s := g.sets[m.LiteMember]
	if s == nil {
		s = &set{m, map[string]struct{}{}}
	}
	switch c.Action {
	case command.LiteAdd:
		r.addAll(g, s, c)
	case command.LiteRemove:
		for _, name := range c.Names {
			r.remove(g, s, name)
			r.removed.add(departureOf(m, name)) // This node may not have known the subscription.
		}
	case command.LiteReplace:
		r.replace(g, s, c)
	}
	if r.groups == nil {
		r.groups = map[inflight.Subscription]group{}
	}
	r.groups[m.Subscription] = g
	if len(g.sets) == 0 {
		delete(r.groups, m.Subscription)
	}
	return nil
}

func (r *Registry) addAll(g group, s *set, c command.LiteSubscribe) {
	for _, name := range c.Names {
		if c.Exclusive {
			for _, other := range g.others(s, name) {
				r.remove(g, other, name)
				r.notify(Observer.Evicted, other.Member, name)
			}
		}
		r.add(g, s, name)
	}
}

func (r *Registry) replace(g group, s *set, c command.LiteSubscribe) {
	leaving := maps.Clone(s.names)
	for _, name := range c.Names {
		if c.Exclusive && len(g.others(s, name)) > 0 {
			r.notify(Observer.Evicted, s.Member, name)
			continue
		}
		delete(leaving, name)
		r.add(g, s, name)
	}
	for name := range leaving {
		r.remove(g, s, name)
	}
}

func (g group) others(s *set, name string) []*set {
	return slices.DeleteFunc(slices.Clone(g.byName[name]), func(other *set) bool { return other == s })
}

func (r *Registry) add(g group, s *set, name string) {
	if _, has := s.names[name]; has {
		return
	}
	s.names[name] = struct{}{}
	g.sets[s.LiteMember] = s
	g.byName[name] = append(g.byName[name], s)
	r.count++
	r.removed.forget(departureOf(s.Member, name))
	r.notify(Observer.Subscribed, s.Member, name)
}

func (r *Registry) remove(g group, s *set, name string) {
	if _, has := s.names[name]; !has {
		return
	}
	r.count--
	r.removed.add(departureOf(s.Member, name))
	delete(s.names, name)
	if len(s.names) == 0 {
		delete(g.sets, s.LiteMember)
	}
	g.byName[name] = g.others(s, name)
	if len(g.byName[name]) == 0 {
		delete(g.byName, name)
	}
}

// Drop removes the sets of the topics and consumer groups that match.
func (r *Registry) Drop(match func(topic, group string) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.removed.drop(match)
	for m := range r.evicted.names {
		if match(m.Topic, m.Group) {
			r.evicted.removeAll(m)
		}
	}
	for of, g := range r.groups {
		if !match(of.Topic, of.Group) {
			continue
		}
		for _, s := range g.sets {
			r.count -= len(s.names)
		}
		delete(r.groups, of)
	}
}

// Count returns the number of names in all sets.
func (r *Registry) Count() int {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.count
}

func (r *Registry) namesLocked(m Member) map[string]struct{} {
	if s := r.groups[m.Subscription].sets[m.LiteMember]; s != nil {
		return s.names
	}
	return nil
}

// Has reports whether a member has a name.
func (r *Registry) Has(m Member, name []byte) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	_, has := r.namesLocked(m)[string(name)]
	return has
}

// Size returns the number of a member's names.
func (r *Registry) Size(m Member) int {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return len(r.namesLocked(m))
}

// Names returns the names of a member, in any order.
func (r *Registry) Names(m Member) []string {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Collect(maps.Keys(r.namesLocked(m)))
}

// IsSubscribed reports whether any member of a consumer group has a name.
func (r *Registry) IsSubscribed(of inflight.Subscription, name []byte) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return len(r.groups[of].byName[string(name)]) > 0
}

// Subscribers returns the members of a consumer group that have a name.
func (r *Registry) Subscribers(of inflight.Subscription, name []byte) (members []command.LiteMember) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, s := range r.groups[of].byName[string(name)] {
		members = append(members, s.LiteMember)
	}
	return members
}

// Members returns all members that have names, in any order.
func (r *Registry) Members() (members []Member) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, g := range r.groups {
		for _, s := range g.sets {
			members = append(members, s.Member)
		}
	}
	return members
}
