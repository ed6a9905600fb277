package failover

import (
	"slices"
	"time"

	"raftmq/membership/clients"
	"raftmq/transport"
	"raftmq/transport/clientcall"
	"raftmq/transport/remoting"
)

// Behind --leader-address a client's route stays valid, but the proxy closes its connection when the leader changes.
// Go's client, and Java's before 5.1.3, then wait 30 s for the pulls that were open. So each of their connections is
// told once that the consumer is no member of its consumer group. The consumer releases its queues, and takes them back
// with new pulls after a notification.

const (
	// ReleaseTime is long enough for one rebalance, in which a consumer asks for the members once per topic.
	ReleaseTime = 300 * time.Millisecond
	// nobody is the only member in such a response. Java's consumers ignore an empty list.
	nobody = "raftmq-leader-changed"
	// gossipGivesUp is longer than gossip takes to declare a silent node dead.
	gossipGivesUp = time.Minute
)

// keepsRoutes reports whether a client's addresses of some broker groups stay valid whichever node fails.
func (m *Measures) keepsRoutes(c *transport.Conn, brokerGroups []string) bool {
	if way := m.WayIn(c); way != Balancer {
		return way == Gateway
	}
	lacksAddress := func(name string) bool {
		return name != m.svc.BrokerName && m.cfg.Tables.Directory().Copy(name).Head.LeaderAddress == ""
	}
	return !m.cfg.SlaveReadEnable && !slices.ContainsFunc(brokerGroups, lacksAddress)
}

// missesClose reports whether a client keeps waiting for its requests after an orderly close of their connection.
func missesClose(language uint8, version int32) bool {
	return language == remoting.LanguageGo || language == remoting.LanguageJava && version < remoting.Version5_1_3
}

// releasesOnce reports whether a consumer behind the leader address is to release its queues now.
func (m *Measures) releasesOnce(c *transport.Conn, group string) bool {
	now, key := m.svc.Now(), asker{c.ID(), group}
	m.mu.Lock()
	defer m.mu.Unlock()
	if began, ok := m.released.Get(key); ok && !began.Before(m.mu.lostPulls) {
		return now.Sub(began) < ReleaseTime
	}
	if now.Sub(m.mu.lostPulls) > StableTime {
		return false
	}
	m.released.Add(key, now)
	return m.cfg.Leader.Go(func() {
		// The connection may have had no heartbeat, so a notification of the members would not reach it.
		for _, pause := range []time.Duration{ReleaseTime, notifyAgain} {
			m.sleep(pause)
			_ = clientcall.Remoting{Conn: c}.GroupChanged(group) // A closed connection needs none.
		}
	})
}

// notifyUntilStable makes consumers ask for their members again and again, because nobody knows when the proxy has
// moved to the new leader.
func (m *Measures) notifyUntilStable() {
	waits := func(c clients.Client) bool { return missesClose(c.Language, c.Version) && m.WayIn(c.Conn) != Gateway }
	for range StableTime/time.Second - 1 {
		m.sleep(time.Second)
		m.notifyAll(m.cfg.Clients.ConsumerGroups(), waits)
	}
}

// watchSilent keeps a former leader out of routes until it responds again. Each heartbeat to a silent node would block
// a Go consumer for 3 s.
func (m *Measures) watchSilent(nodeID string) {
	defer m.silentNodes.Delete(nodeID)
	for end := time.Now().Add(gossipGivesUp); time.Now().Before(end) && m.ctx.Err() == nil; m.sleep(letGoDelay) {
		switch m.conditionOf(nodeID) {
		case well:
			return
		case silent:
			m.silentNodes.Store(nodeID, nil)
		}
	}
}

// Silent reports whether a node is a former leader that does not respond. Only a node with a leader address looks.
func (m *Measures) Silent(nodeID string) bool {
	_, found := m.silentNodes.Load(nodeID)
	return found
}
