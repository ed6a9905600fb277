package broker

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
	// releaseTime is long enough for one rebalance, in which a consumer asks for the members once per topic.
	releaseTime = 300 * time.Millisecond
	// nobody is the only member in such a response. Java's consumers ignore an empty list.
	nobody = "raftmq-leader-changed"
	// gossipGivesUp is longer than gossip takes to declare a silent node dead.
	gossipGivesUp = time.Minute
)

// getsLeaderAddress reports whether the routes for a connection name the leader address.
func (b *Broker) getsLeaderAddress(c *transport.Conn) bool {
	return !c.External() && c.Relayed() == nil && b.cfg.LeaderAddress() != ""
}

// keepsRoutes reports whether a client's addresses of some broker groups stay valid whichever node fails.
func (b *Broker) keepsRoutes(c *transport.Conn, brokerGroups []string) bool {
	if c.Relayed() != nil {
		return true
	}
	lacksAddress := func(name string) bool {
		return name != b.svc.BrokerName && b.cfg.Tables.Directory().Copy(name).Head.LeaderAddress == ""
	}
	return b.getsLeaderAddress(c) && !b.cfg.SlaveReadEnable && !slices.ContainsFunc(brokerGroups, lacksAddress)
}

// missesClose reports whether a client keeps waiting for its requests after an orderly close of their connection.
func missesClose(language uint8, version int32) bool {
	return language == remoting.LanguageGo || language == remoting.LanguageJava && version < remoting.Version5_1_3
}

// releasesOnce reports whether a consumer behind the leader address is to release its queues now.
func (l *leaderChange) releasesOnce(c *transport.Conn, group string) bool {
	now, key := l.b.svc.Now(), asker{c.ID(), group}
	l.mu.Lock()
	defer l.mu.Unlock()
	if began, ok := l.released.Get(key); ok && !began.Before(l.mu.lostPulls) {
		return now.Sub(began) < releaseTime
	}
	if now.Sub(l.mu.lostPulls) > stableTime {
		return false
	}
	l.released.Add(key, now)
	return l.b.leader.Go(func() {
		// The connection may have had no heartbeat, so a notification of the members would not reach it.
		for _, pause := range []time.Duration{releaseTime, notifyAgain} {
			l.b.sleep(pause)
			_ = clientcall.Remoting{Conn: c}.GroupChanged(group) // A closed connection needs none.
		}
	})
}

// notifyUntilStable makes consumers ask for their members again and again, because nobody knows when the proxy has
// moved to the new leader.
func (l *leaderChange) notifyUntilStable() {
	waits := func(c clients.Client) bool { return missesClose(c.Language, c.Version) && !isRelayed(c) }
	for range stableTime/time.Second - 1 {
		l.b.sleep(time.Second)
		l.notifyAll(l.b.cfg.Clients.ConsumerGroups(), waits)
	}
}

// watchSilent keeps a former leader out of routes until it responds again. Each heartbeat to a silent node would block
// a Go consumer for 3 s.
func (l *leaderChange) watchSilent(nodeID string) {
	defer l.silentNodes.Delete(nodeID)
	for end := time.Now().Add(gossipGivesUp); time.Now().Before(end) && l.b.ctx.Err() == nil; l.b.sleep(letGoDelay) {
		switch l.conditionOf(nodeID) {
		case well:
			return
		case silent:
			l.silentNodes.Store(nodeID, nil)
		}
	}
}

// Silent reports whether a node is a former leader that does not respond. Only a node with a leader address looks.
func (b *Broker) Silent(nodeID string) bool {
	_, found := b.leaderChange.silentNodes.Load(nodeID)
	return found
}
