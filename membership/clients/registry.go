// Package clients keeps the contents of heartbeats: live producers and consumers of each
// group, and their subscriptions. They are local to the node and lost on a restart.
//
// It sends nothing and knows no wire format: the broker passes heartbeats and closed connections to
// the Registry, and notifies consumers when OnChange reports that the members of their group have
// changed. Every node keeps a registry of its own, as consumers send their heartbeats to every node
// of a route.
package clients

import (
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// Expiry is how long a member lives without a sign of life (RocketMQ's CHANNEL_EXPIRED_TIMEOUT).
const Expiry = 120 * time.Second

// Conn is a client's connection as the registry sees it.
type Conn interface {
	// ID distinguishes the connections of a process.
	ID() uint64
	RemoteAddr() netip.AddrPort
}

// Client is one member: a client id on one connection.
type Client struct {
	Conn     Conn
	ID       string // the client's own id; several connections may carry the same
	User     string // who signs its requests, "" if that is not checked
	Limit    int    // of the bytes that the registry holds for all clients of that user, 0 for none
	Language uint8
	Version  int32
	LastSeen time.Time

	// Of a consumer, for Problems.
	joined, subscribed time.Time
	subscription       string

	// Of a consumer: what it has announced, and its signs of life other than heartbeats.
	announced announcement
	activity  *activity
}

// Joined returns when a consumer's connection became a member of its consumer group.
func (c Client) Joined() time.Time { return c.joined }

// IsPushConsumer reports whether a member has announced itself as a push consumer.
func (c Client) IsPushConsumer() bool { return c.announced.kind == Passively }

// Passively is the type of push consumers (RocketMQ ConsumeType).
const Passively = "CONSUME_PASSIVELY"

// Message models of a consumer group (RocketMQ MessageModel).
const (
	Broadcasting = "BROADCASTING"
	Clustering   = "CLUSTERING"
)

// Subscription of a consumer group to one topic. It is never changed once the registry has it.
type Subscription struct {
	Topic          string
	SubString      string
	ExpressionType string // "TAG" or "SQL92"; empty counts as TAG
	Tags           []string
	Codes          []int32 // Java hash codes of the tags
	ClassFilter    bool
	Version        int64 // subVersion: ms from Java, ns from Go
	// Match decides by a message's tags code; nil matches all.
	Match func(tagsCode int64) bool
	// MatchProperties decides by a message's properties text, for an SQL92 expression; nil matches
	// all. Unreadable: the expression is invalid.
	MatchProperties func(properties []byte) bool
	Unreadable      bool
}

// Consumer is what a heartbeat says of one consumer group.
type Consumer struct {
	Group         string
	Type          string // CONSUME_ACTIVELY, CONSUME_PASSIVELY
	Model         string // CLUSTERING, BROADCASTING
	FromWhere     string
	Subscriptions []*Subscription
}

// Heartbeat is what one client says of itself.
type Heartbeat struct {
	Client    Client // LastSeen is filled in
	Producers []string
	Consumers []Consumer
}

// consumers is one consumer group.
type consumers struct {
	kind, model, fromWhere string
	members                map[uint64]*Client       // by connection
	subscriptions          map[string]*Subscription // by topic, the newest subscription of a present member
}

// membership of one connection.
type membership struct {
	consumers, producers map[string]struct{}
	requester            string // its client id, if replies may go to it
}

// Registry is the membership table of a node. Safe for concurrent use.
type Registry struct {
	now      func() time.Time
	onChange func(group string)

	mu struct {
		sync.RWMutex
		consumers map[string]*consumers
		producers map[string]map[uint64]*Client
		conns     map[uint64]*membership
		// requesters by client id, where replies go: the newest connection of each.
		requesters map[string]*Client
		held       map[string]int // bytes by user
	}
}

// NewRegistry returns an empty registry. now is the clock (time.Now when nil).
func NewRegistry(now func() time.Time) *Registry {
	if now == nil {
		now = time.Now
	}
	r := &Registry{now: now}
	r.mu.consumers = map[string]*consumers{}
	r.mu.producers = map[string]map[uint64]*Client{}
	r.mu.conns = map[uint64]*membership{}
	r.mu.requesters = map[string]*Client{}
	r.mu.held = map[string]int{}
	return r
}

// OnChange registers the callback for a consumer group whose members or subscribed topics
// changed. Before first use; it runs on the goroutine that made the change, without locks held.
func (r *Registry) OnChange(f func(group string)) { r.onChange = f }

func (r *Registry) changed(groups []string) {
	if r.onChange == nil {
		return
	}
	for _, g := range groups {
		r.onChange(g)
	}
}

// Heartbeat registers or refreshes a client in all groups that it names (RocketMQ
// ConsumerManager.registerConsumer, ProducerManager.registerProducer). Beyond Client.Limit it does nothing and
// returns false.
func (r *Registry) Heartbeat(h Heartbeat) bool { return r.register(h, h.Client.ID) }

// register is Heartbeat for a client to which replies go under the id requester, unless that is empty.
func (r *Registry) register(h Heartbeat, requester string) bool {
	var changed []string
	h.Client.LastSeen = r.now()
	r.mu.Lock()
	if !r.fitsLocked(&h) {
		r.mu.Unlock()
		return false
	}
	m := r.memberLocked(h.Client.Conn.ID())
	if len(h.Producers) > 0 && requester != "" {
		c := h.Client
		r.requestsLocked(m, &c)
	}
	for _, g := range h.Producers {
		if r.mu.producers[g] == nil {
			r.mu.producers[g] = map[uint64]*Client{}
		}
		c := h.Client
		r.putLocked(r.mu.producers[g], g, c.Conn.ID(), &c)
		m.producers[g] = struct{}{}
	}
	for i := range h.Consumers {
		if r.joinLocked(&h.Consumers[i], h.Client) {
			changed = append(changed, h.Consumers[i].Group)
		}
		m.consumers[h.Consumers[i].Group] = struct{}{}
	}
	r.tidyLocked(h.Client.Conn.ID(), m)
	r.mu.Unlock()
	r.changed(changed)
	return true
}

// joinLocked reports whether the consumer group's members or topics have changed.
func (r *Registry) joinLocked(c *Consumer, client Client) (changed bool) {
	g := r.mu.consumers[c.Group]
	if g == nil {
		g = &consumers{members: map[uint64]*Client{}, subscriptions: map[string]*Subscription{}}
		r.mu.consumers[c.Group] = g
	}
	have := g.members[client.Conn.ID()]
	changed = have == nil || have.ID != client.ID
	client.note(have, c)
	client.announced = announcementOf(c, have)
	var before map[string]*Subscription
	if have == nil {
		client.activity = &activity{}
	} else {
		client.activity, before = have.activity, have.announced.subscriptions
	}
	r.putLocked(g.members, c.Group, client.Conn.ID(), &client)
	g.kind, g.model, g.fromWhere = c.Type, c.Model, c.FromWhere
	topicsChanged := g.replaceSubscriptions(before, client.announced.subscriptions)
	return changed || topicsChanged
}

// Refresh notes a sign of life of a consumer that is a member, as its heartbeat would.
func (r *Registry) Refresh(group string, conn uint64, at time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if g := r.mu.consumers[group]; g != nil && g.members[conn] != nil {
		g.members[conn].LastSeen = later(g.members[conn].LastSeen, at)
	}
}

// Unregister removes a connection from a producer and a consumer group; an empty name means none.
func (r *Registry) Unregister(conn uint64, producerGroup, consumerGroup string) {
	var changed []string
	r.mu.Lock()
	if m := r.mu.conns[conn]; m != nil {
		if producerGroup != "" {
			delete(m.producers, producerGroup)
			r.dropProducerLocked(conn, producerGroup)
		}
		if consumerGroup != "" {
			delete(m.consumers, consumerGroup)
			if r.dropConsumerLocked(conn, consumerGroup) {
				changed = append(changed, consumerGroup)
			}
		}
		if len(m.producers) == 0 {
			r.dropRequesterLocked(conn, m)
		}
		r.tidyLocked(conn, m)
	}
	r.mu.Unlock()
	r.changed(changed)
}

// CloseConn removes a closed connection from all its groups.
func (r *Registry) CloseConn(conn uint64) {
	r.mu.Lock()
	changed := r.forgetLocked(conn)
	r.mu.Unlock()
	r.changed(changed)
}

func (r *Registry) forgetLocked(conn uint64) (changed []string) {
	m := r.mu.conns[conn]
	if m == nil {
		return nil
	}
	delete(r.mu.conns, conn)
	r.dropRequesterLocked(conn, m)
	for g := range m.producers {
		r.dropProducerLocked(conn, g)
	}
	for g := range m.consumers {
		if r.dropConsumerLocked(conn, g) {
			changed = append(changed, g)
		}
	}
	slices.Sort(changed)
	return changed
}

func (r *Registry) dropProducerLocked(conn uint64, group string) {
	r.putLocked(r.mu.producers[group], group, conn, nil)
	if len(r.mu.producers[group]) == 0 {
		delete(r.mu.producers, group)
	}
}

// dropConsumerLocked reports whether the connection was a member. A group without members is gone.
func (r *Registry) dropConsumerLocked(conn uint64, group string) bool {
	g := r.mu.consumers[group]
	if g == nil || g.members[conn] == nil {
		return false
	}
	gone := g.members[conn]
	r.putLocked(g.members, group, conn, nil)
	g.replaceSubscriptions(gone.announced.subscriptions, nil)
	g.followNewestHeartbeat()
	if len(g.members) == 0 {
		delete(r.mu.consumers, group)
	}
	return true
}

// DropConsumers removes the members of consumer groups for which drop is true. topics are those that the member
// subscribes to. drop must not call the Registry.
func (r *Registry) DropConsumers(drop func(group string, topics []string, c Client) bool) {
	var changed []string
	r.mu.Lock()
	for name, g := range r.mu.consumers {
		for conn, c := range g.members {
			topics := slices.Collect(maps.Keys(c.announced.subscriptions))
			if drop(name, topics, *c) {
				r.dropConsumerLocked(conn, name)
				r.leaveLocked(conn, "", name)
				changed = append(changed, name)
			}
		}
	}
	r.mu.Unlock()
	slices.Sort(changed)
	r.changed(slices.Compact(changed))
}

// Expire removes members without a sign of life for Expiry. To be called every 10 s or so.
func (r *Registry) Expire() {
	now := r.now()
	limit := now.Add(-Expiry)
	var changed []string
	r.mu.Lock()
	for name, members := range r.mu.producers {
		for conn, c := range members {
			if c.LastSeen.Before(limit) {
				r.dropProducerLocked(conn, name)
				r.leaveLocked(conn, name, "")
			}
		}
	}
	for _, c := range r.mu.requesters {
		if c.LastSeen.Before(limit) {
			m := r.mu.conns[c.Conn.ID()]
			r.dropRequesterLocked(c.Conn.ID(), m)
			r.tidyLocked(c.Conn.ID(), m)
		}
	}
	for name, g := range r.mu.consumers {
		left := false
		for conn, c := range g.members {
			c.activity.collect(now)
			if c.LastSeen.Before(limit) && c.activity.last.Before(limit) {
				left = r.dropConsumerLocked(conn, name) || left
				r.leaveLocked(conn, "", name)
			}
		}
		if left {
			changed = append(changed, name)
		}
	}
	r.mu.Unlock()
	slices.Sort(changed)
	r.changed(changed)
}

// leaveLocked updates the index by connection.
func (r *Registry) leaveLocked(conn uint64, producerGroup, consumerGroup string) {
	m := r.mu.conns[conn]
	if m == nil {
		return
	}
	delete(m.producers, producerGroup)
	delete(m.consumers, consumerGroup)
	r.tidyLocked(conn, m)
}
