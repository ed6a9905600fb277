package failover

import (
	"net/netip"
	"sync"
	"time"

	"raftmq/transport"
	"raftmq/transport/remoting"
)

// goConsumersAge is how old the list of Go's consumers may be. They ask for routes every 30 s.
const goConsumersAge = 2 * time.Second

// goConsumers lists the hosts on which Go clients consume, by topic. That client asks for routes on another connection
// than it consumes on.
type goConsumers struct {
	mu     sync.Mutex
	listed time.Time // guarded by mu, as is topics
	topics map[hostTopic]bool
}

type hostTopic struct {
	host  netip.Addr
	topic string
}

// RouteWithReplicas reports whether a route query may come from a Go consumer of the topic. Such a consumer releases
// its queues (MembersToRelease) only if a broker of this topic's route tells it the group's members, and of a broker it
// asks only the leader. So its route lists the other nodes once more, as a broker without queues and without a leader,
// which Go's applications cannot see.
func (m *Measures) RouteWithReplicas(topic string, c *transport.Conn, language uint8) bool {
	if language != remoting.LanguageGo || m.WayIn(c) == Gateway {
		return false
	}
	g, now := &m.goHosts, m.svc.Now()
	g.mu.Lock()
	defer g.mu.Unlock()
	if now.Sub(g.listed).Abs() > goConsumersAge {
		g.listed, g.topics = now, map[hostTopic]bool{}
		for _, name := range m.cfg.Clients.ConsumerGroups() {
			info, _ := m.cfg.Clients.Consumer(name)
			for _, member := range info.Members {
				for i := 0; member.Language == remoting.LanguageGo && i < len(info.Subscriptions); i++ {
					g.topics[hostTopic{member.Conn.RemoteAddr().Addr(), info.Subscriptions[i].Topic}] = true
				}
			}
		}
	}
	return g.topics[hostTopic{c.RemoteAddr().Addr(), topic}]
}
