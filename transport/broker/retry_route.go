package broker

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
func (b *Broker) RetryRouteWithoutBrokers(name string, brokerGroups []string, c *transport.Conn, language uint8) bool {
	if b.keepsRoutes(c, brokerGroups) {
		return false
	}
	if !b.leaderChange.hasTaken(asker{c.ID(), name}, brokerGroups) || !b.leaderChange.isStable(name) ||
		!b.subscribesIn(name, append(brokerGroups, b.svc.BrokerName)) {
		return false
	}
	return b.belongsToMember(name, c, language) && !b.retriesWait(name, brokerGroups)
}

// belongsToMember reports whether a connection is from the client of a consumer group's member.
func (b *Broker) belongsToMember(name string, c *transport.Conn, language uint8) bool {
	if _, ok := b.cfg.Clients.Member(name, c.ID()); ok || language != remoting.LanguageGo {
		return ok
	}
	host := c.RemoteAddr().Addr()
	return b.cfg.Clients.HasMember(name, func(m *clients.Client) bool {
		return m.Language == language && m.Conn.RemoteAddr().Addr() == host
	})
}

// hasTaken notes the shares of a retry route, and reports whether the client has had the time to take their queues.
// With several broker groups they appear one after the other, and a consumer takes no queue of a route without brokers.
func (l *leaderChange) hasTaken(who asker, brokerGroups []string) bool {
	if !l.b.cfg.Tables.Directory().Several() {
		return true
	}
	now := knownShares{strings.Join(brokerGroups, " "), l.b.svc.Now()}
	if known, ok := l.retryRoutes.Get(who); ok && known.names == now.names {
		return now.since.Sub(known.since) > rebalanceTime
	}
	l.retryRoutes.Add(who, now)
	return false
}

// subscribesIn reports whether a group's consumers know each of some broker groups from the route of another topic than
// their retry topic. Clients forget a broker that no route names, and would stop their heartbeats and retries.
func (b *Broker) subscribesIn(name string, brokerGroups []string) bool {
	info, _ := b.cfg.Clients.Consumer(name)
	var shares []command.Share
	for _, s := range info.Subscriptions {
		if !strings.HasPrefix(s.Topic, record.RetryPrefix) {
			shares = b.cfg.Tables.AppendShares(shares, s.Topic)
		}
	}
	return !slices.ContainsFunc(brokerGroups, func(wanted string) bool {
		return !slices.ContainsFunc(shares, func(s command.Share) bool { return s.BrokerGroup == wanted })
	})
}
