package failover

import (
	"context"
	"time"

	"raftmq/fsm/raftnode"
	"raftmq/membership/clients"
	"raftmq/transport/clientcall"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// Stock consumers ask for a new route every 30 s only, and continue pulling from a leader that is
// down. Three measures move them to the next leader within a second:
//
//   - A consumer that is notified that its group has changed rebalances. For that it asks a broker
//     of the retry topic's route for the group's members, and fetches that route again when it
//     names no broker; one fetched route corrects the addresses of a whole client process. So while
//     a group does not change its retry topic's route names none (RetryRouteWithoutBrokers), and
//     when another node leads all consumers are notified.
//   - Go's client waits 30 s for the answer to a pull at a node that died without closing its
//     connections. When it releases a queue and gets it back, it starts a new pull. So after an
//     unplanned change its consumers briefly get a member list without themselves (lettingGo), and
//     release their queues. They ask a follower for that list (RouteWithReplicas).
//   - Java's clients fail their pending requests when the connection is reset, which package
//     transport ensures. A machine that is down resets nothing, so Java's consumers release their
//     queues then too.
//
// The clients of gateways need none of this, and those behind a leader address have measures of their own.
const (
	// StableTime is how long after a change of the leader or of a group's members routes name brokers.
	StableTime = 10 * time.Second
	// letGoTime is how long Go's consumers are made to release their queues, after letGoDelay, in
	// which they fetch the new route and store their offsets.
	letGoDelay = 100 * time.Millisecond
	letGoTime  = 750 * time.Millisecond
	// notifyAgain is when all are notified again: Java's 5.x takes one notification a second.
	notifyAgain = 1200 * time.Millisecond
	// RebalanceTime is longer than the interval at which stock consumers rebalance by themselves.
	RebalanceTime = 25 * time.Second
	// silence is after how long without an answer a former leader counts as down.
	silence = time.Second
)

// asker is a connection that asks for the route of a group's retry topic.
type asker struct {
	conn  uint64
	group string
}

// knownShares are the broker groups that such a route has named since some time.
type knownShares struct {
	names string
	since time.Time
}

// StateChanged takes a change of Raft's state.
func (m *Measures) StateChanged(s raftnode.State) {
	if s.LeaderID == "" {
		return
	}
	m.mu.Lock()
	former := m.mu.leader
	m.mu.leader = s.LeaderID
	if former != "" && former != s.LeaderID {
		m.mu.since = m.svc.Now()
		m.mu.lostPulls = m.mu.since
	}
	m.mu.Unlock()
	if former == "" || former == s.LeaderID {
		return
	}
	m.cfg.Leader.Go(func() { m.notify(func() condition { return m.conditionOf(former) }) })
	if m.cfg.LeaderAddress() != "" {
		m.cfg.Leader.Go(m.notifyUntilStable)
		m.cfg.Leader.Go(func() { m.watchSilent(former) })
	}
}

// ReplicaLost is called when another node that does not lead has died. Consumers that were sent
// there (SlaveReadEnable) would continue pulling from it until they ask for routes.
func (m *Measures) ReplicaLost() {
	if !m.cfg.SlaveReadEnable {
		return
	}
	m.mu.Lock()
	m.mu.since = m.svc.Now()
	m.mu.lostPulls = m.mu.since
	m.mu.Unlock()
	m.cfg.Leader.Go(func() { m.notify(func() condition { return gone }) })
}

// OtherLeaderChanged is called when another broker group has a new leader. Consumers that read there too learn it with
// the route of their retry topic, for which they may ask this node.
func (m *Measures) OtherLeaderChanged() {
	m.mu.Lock()
	m.mu.since = m.svc.Now()
	m.mu.Unlock()
	// They may have released their retry queues there, and need the complete route to take those queues again.
	m.retryRoutes.Purge()
}

// IsStable reports whether a group has had the same members, and the cluster the same leader, for a while.
func (m *Measures) IsStable(name string) bool {
	now := m.svc.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	changed, ok := m.membersChanged.Peek(name)
	return now.Sub(m.mu.since) > StableTime && (!ok || now.Sub(changed) > StableTime)
}

// lettingGo reports whether consumers of a client language are to release their queues now.
func (m *Measures) lettingGo(language uint8) bool {
	now := m.svc.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	return now.After(m.mu.letFrom) && now.Before(m.mu.letTo) && (m.mu.letAll || language == remoting.LanguageGo)
}

func (m *Measures) letGo(from, length time.Duration, all bool) {
	now := m.svc.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.letFrom, m.mu.letTo, m.mu.letAll = now.Add(from), now.Add(from+length), all
}

// condition is the state of a node from which consumers pulled.
type condition uint8

const (
	well   condition = iota // it has answered the pulls that waited there
	gone                    // its process has ended, and its connections with it
	silent                  // it does not answer: pulls that wait there get no answer
)

// notify notifies the consumers that are connected to this node that routes have changed.
func (m *Measures) notify(former func() condition) {
	groups := m.cfg.Clients.ConsumerGroups()
	m.notifyAll(groups, nil)
	now := former()
	if m.ctx.Err() != nil {
		return // this node is stopping
	}
	m.svc.Logger.Debug("notifying consumers of new routes", "former-node", now, "groups", len(groups))
	switch now {
	case gone:
		m.letGo(letGoDelay, letGoTime, false)
		m.sleep(letGoDelay)
		isGo := func(c clients.Client) bool { return c.Language == remoting.LanguageGo && m.WayIn(c.Conn) != Gateway }
		for range 2 { // to release the queues, and to take them back
			for end := time.Now().Add(letGoTime); time.Now().Before(end) && m.ctx.Err() == nil; {
				sent := m.notifyAll(groups, isGo)
				if sent == 0 {
					break
				}
				m.sleep(max(letGoTime/5, clientcall.NotifyPause(sent)))
			}
		}
	case silent:
		m.letGo(0, notifyAgain-letGoDelay, true)
		m.notifyAll(groups, nil)
	}
	m.sleep(notifyAgain)
	m.notifyAll(groups, nil)
}

// conditionOf determines the state of a node.
func (m *Measures) conditionOf(nodeID string) condition {
	n, ok := m.cfg.Tables.Node(nodeID)
	if !ok {
		return gone
	}
	ctx, cancel := context.WithTimeout(m.ctx, silence)
	defer cancel()
	ask := leader.Forward(&remoting.Command{Code: remoting.RequestGetConsumerListByGroup})
	_, err := m.cfg.Ask(ctx, n.ClientAddr, ask)
	switch {
	case err == nil:
		return well
	case ctx.Err() != nil:
		return silent
	}
	return gone
}

// notifyAll notifies the members of groups that want accepts (nil: all) and returns how many.
func (m *Measures) notifyAll(groups []string, want func(clients.Client) bool) (sent int) {
	for _, g := range groups {
		sent += m.cfg.Calls.Notify(g, want)
	}
	return sent
}
