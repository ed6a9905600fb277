package broker

import (
	"slices"
	"strings"
	"sync"
	"time"

	"raftmq/membership/clients"
	"raftmq/transport"
	"raftmq/transport/failover"
	"raftmq/transport/remoting"
)

// After a restart of its gateway, Go's consumer pulls for up to 30 s without a heartbeat. Its pulls name neither its
// filter nor its client id, and it tells its subscriptions only to a caller that knows this id. So the node remembers
// the ids from earlier heartbeats. A process refuses the id of another process, so a wrong id does no harm.

const (
	// maxCandidates bounds the client ids for one consumer group, host and user.
	maxCandidates = 16
	// maxCandidateBytes bounds each of those ids.
	maxCandidateBytes = 255
	// goMembersTimeout is longer than the 3 s for which Go's consumer waits for a list of members. The consumer keeps
	// its queues after that timeout, but releases them after the response that there are no members.
	goMembersTimeout = 4 * time.Second
)

// goConsumers has the client ids of Go's consumers behind gateways.
type goConsumers struct {
	mu  sync.Mutex       // makes each update of ids atomic
	ids *cache[[]string] // by candidatesKey, with the newest id first
}

func (b *Broker) isRelayedGo(c *transport.Conn, language uint8) bool {
	return language == remoting.LanguageGo && b.Failover.WayIn(c) == failover.Gateway
}

func candidatesKey(group string, c clients.Client) uint64 {
	return keyOf([...]string{group, c.Conn.RemoteAddr().Addr().String(), c.User})
}

// note remembers the client id of a heartbeat.
func (g *goConsumers) note(h *clients.Heartbeat) {
	if len(h.Client.ID) > maxCandidateBytes {
		return
	}
	own := strings.Clone(h.Client.ID)
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, consumer := range h.Consumers {
		ids := slices.Clone(g.candidates(consumer.Group, h.Client))
		ids = slices.DeleteFunc(ids, func(id string) bool { return id == own })
		ids = slices.Insert(ids, 0, own)
		g.ids.Add(candidatesKey(consumer.Group, h.Client), ids[:min(len(ids), maxCandidates)])
	}
}

// candidates returns the ids that a client without a heartbeat may have.
func (g *goConsumers) candidates(group string, c clients.Client) []string {
	ids, _ := g.ids.Get(candidatesKey(group, c))
	return ids
}
