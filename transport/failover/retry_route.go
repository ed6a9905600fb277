package failover

import (
	"slices"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/membership/clients"
	"raftmq/transport"
	"raftmq/transport/remoting"
)

// RetryRouteWithoutBrokers reports whether a consumer that asks for its retry topic's route gets
// one that names no broker. Tools, which find a group's brokers by that route, always get the
// complete one: they are on connections that no member of the group has. Go's client asks on
// another connection than it consumes on.
func (m *Measures) RetryRouteWithoutBrokers(
	name string, brokerGroups []string, c *transport.Conn, language uint8,
) bool {
	if m.keepsRoutes(c, brokerGroups) {
		return false
	}
	if !m.hasTaken(asker{c.ID(), name}, brokerGroups) || !m.IsStable(name) ||
		!m.subscribesIn(name, append(brokerGroups, m.svc.BrokerName)) {
		return false
	}
	return m.belongsToMember(name, c, language) && !m.retriesWait(name, brokerGroups)
}

// belongsToMember reports whether a connection is from the client of a consumer group's member.
func (m *Measures) belongsToMember(name string, c *transport.Conn, language uint8) bool {
	if _, ok := m.cfg.Clients.Member(name, c.ID()); ok || language != remoting.LanguageGo {
		return ok
	}
	host := c.RemoteAddr().Addr()
	return m.cfg.Clients.HasMember(name, func(member *clients.Client) bool {
		return member.Language == language && member.Conn.RemoteAddr().Addr() == host
	})
}

// hasTaken notes the shares of a retry route, and reports whether the client has had the time to take their queues.
// With several broker groups they appear one after the other, and a consumer takes no queue of a route without brokers.
func (m *Measures) hasTaken(who asker, brokerGroups []string) bool {
	if !m.cfg.Tables.Directory().Several() {
		return true
	}
	now := knownShares{strings.Join(brokerGroups, " "), m.svc.Now()}
	if known, ok := m.retryRoutes.Get(who); ok && known.names == now.names {
		return now.since.Sub(known.since) > RebalanceTime
	}
	m.retryRoutes.Add(who, now)
	return false
}

// subscribesIn reports whether a group's consumers know each of some broker groups from the route of another topic than
// their retry topic. Clients forget a broker that no route names, and would stop their heartbeats and retries.
func (m *Measures) subscribesIn(name string, brokerGroups []string) bool {
	info, _ := m.cfg.Clients.Consumer(name)
	var shares []command.Share
	for _, s := range info.Subscriptions {
		if !strings.HasPrefix(s.Topic, record.RetryPrefix) {
			shares = m.cfg.Tables.AppendShares(shares, s.Topic)
		}
	}
	return !slices.ContainsFunc(brokerGroups, func(wanted string) bool {
		return !slices.ContainsFunc(shares, func(s command.Share) bool { return s.BrokerGroup == wanted })
	})
}
