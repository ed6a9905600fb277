package subscriptions

import (
	"maps"

	"raftmq/fsm/pop/inflight"
)

// keptDepartures is how many departures are remembered at least. Twice as many are remembered at most.
const keptDepartures = 25_000

// departure says that a client has lost a name, and has not got the name again.
type departure struct {
	of     inflight.Subscription
	client inflight.Holder
	name   string
}

func departureOf(m Member, name string) departure {
	return departure{m.Subscription, inflight.HolderOf(m.Client), name}
}

// departures has the latest departures, in two generations.
type departures struct{ newer, older map[departure]bool }

func (ds *departures) add(d departure) {
	if ds.newer == nil || len(ds.newer) >= keptDepartures {
		ds.older = ds.newer
		ds.newer = map[departure]bool{}
	}
	ds.newer[d] = true
}

func (ds *departures) has(d departure) bool { return ds.newer[d] || ds.older[d] }

func (ds *departures) forget(d departure) {
	delete(ds.newer, d)
	delete(ds.older, d)
}

func (ds *departures) drop(match func(topic, group string) bool) {
	matches := func(d departure, _ bool) bool { return match(d.of.Topic, d.of.Group) }
	maps.DeleteFunc(ds.newer, matches)
	maps.DeleteFunc(ds.older, matches)
}

// HasLeft reports whether this node remembers that a client has lost a name in any way.
func (r *Registry) HasLeft(of inflight.Subscription, client inflight.Holder, name []byte) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.removed.has(departure{of, client, string(name)})
}
