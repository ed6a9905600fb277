package broker

import (
	"context"
	"slices"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"raftmq/fsm/raftnode"
	"raftmq/membership/clients"
	"raftmq/transport"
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
	// stableTime is how long after a change of the leader or of a group's members routes name brokers.
	stableTime = 10 * time.Second
	// letGoTime is how long Go's consumers are made to release their queues, after letGoDelay, in
	// which they fetch the new route and store their offsets.
	letGoDelay = 100 * time.Millisecond
	letGoTime  = 750 * time.Millisecond
	// notifyAgain is when all are notified again: Java's 5.x takes one notification a second.
	notifyAgain = 1200 * time.Millisecond
	// rebalanceTime is longer than the interval at which stock consumers rebalance by themselves.
	rebalanceTime = 25 * time.Second
	// silence is after how long without an answer a former leader counts as down.
	silence = time.Second
)

// leaderChange records the last change of the leader and of the groups.
type leaderChange struct {
	b  *Broker
	mu struct {
		sync.Mutex
		leader  string
		since   time.Time // zero before the first change
		letFrom time.Time // consumers release their queues from then on
		letTo   time.Time // and until then
		letAll  bool      // all consumers do, not only Go's
		// lostPulls is when a node of this broker group last stopped serving pulls.
		lostPulls time.Time
	}
	membersChanged *lru.Cache[string, time.Time] // when the members of a group last changed
	retryRoutes    *lru.Cache[asker, knownShares]
	otherRetries   *lru.Cache[retryShare, *retryCheck]
	released       *lru.Cache[asker, time.Time] // when a consumer behind the leader address released its queues
	silentNodes    sync.Map                     // has the ids of former leaders that do not respond
}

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

// maxChangedGroups bounds the groups whose last change is remembered.
const maxChangedGroups = 1 << 14

func (l *leaderChange) init(b *Broker) {
	l.b = b
	l.membersChanged, _ = lru.New[string, time.Time](maxChangedGroups) // it fails only for a size below 1
	l.retryRoutes, _ = lru.New[asker, knownShares](maxChangedGroups)
	l.otherRetries, _ = lru.New[retryShare, *retryCheck](maxChangedGroups)
	l.released, _ = lru.New[asker, time.Time](maxChangedGroups)
}

// stateChanged takes a change of Raft's state.
func (l *leaderChange) stateChanged(s raftnode.State) {
	if s.LeaderID == "" {
		return
	}
	l.mu.Lock()
	former := l.mu.leader
	l.mu.leader = s.LeaderID
	if former != "" && former != s.LeaderID {
		l.mu.since = l.b.svc.Now()
		l.mu.lostPulls = l.mu.since
	}
	l.mu.Unlock()
	if former == "" || former == s.LeaderID {
		return
	}
	l.b.leader.Go(func() { l.notify(func() condition { return l.conditionOf(former) }) })
	if l.b.cfg.LeaderAddress() != "" {
		l.b.leader.Go(l.notifyUntilStable)
		l.b.leader.Go(func() { l.watchSilent(former) })
	}
}

// ReplicaLost is called when another node that does not lead has died. Consumers that were sent
// there (SlaveReadEnable) would continue pulling from it until they ask for routes.
func (b *Broker) ReplicaLost() {
	if !b.cfg.SlaveReadEnable {
		return
	}
	b.leaderChange.mu.Lock()
	b.leaderChange.mu.since = b.svc.Now()
	b.leaderChange.mu.lostPulls = b.leaderChange.mu.since
	b.leaderChange.mu.Unlock()
	b.leader.Go(func() { b.leaderChange.notify(func() condition { return gone }) })
}

// OtherLeaderChanged is called when another broker group has a new leader. Consumers that read there too learn it with
// the route of their retry topic, for which they may ask this node.
func (b *Broker) OtherLeaderChanged() {
	b.leaderChange.mu.Lock()
	b.leaderChange.mu.since = b.svc.Now()
	b.leaderChange.mu.Unlock()
	// They may have released their retry queues there, and need the complete route to take those queues again.
	b.leaderChange.retryRoutes.Purge()
}

// isStable reports whether a group has had the same members, and the cluster the same leader, for a while.
func (l *leaderChange) isStable(name string) bool {
	now := l.b.svc.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	changed, ok := l.membersChanged.Peek(name)
	return now.Sub(l.mu.since) > stableTime && (!ok || now.Sub(changed) > stableTime)
}

// lettingGo reports whether consumers of a client language are to release their queues now.
func (l *leaderChange) lettingGo(language uint8) bool {
	now := l.b.svc.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	return now.After(l.mu.letFrom) && now.Before(l.mu.letTo) && (l.mu.letAll || language == remoting.LanguageGo)
}

func (l *leaderChange) letGo(from, length time.Duration, all bool) {
	now := l.b.svc.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.letFrom, l.mu.letTo, l.mu.letAll = now.Add(from), now.Add(from+length), all
}

// condition is the state of a node from which consumers pulled.
type condition uint8

const (
	well   condition = iota // it has answered the pulls that waited there
	gone                    // its process has ended, and its connections with it
	silent                  // it does not answer: pulls that wait there get no answer
)

// notify notifies the consumers that are connected to this node that routes have changed.
func (l *leaderChange) notify(former func() condition) {
	groups := l.b.cfg.Clients.ConsumerGroups()
	l.notifyAll(groups, nil)
	now := former()
	if l.b.ctx.Err() != nil {
		return // this node is stopping
	}
	l.b.logger.Debug("notifying consumers of new routes", "former-node", now, "groups", len(groups))
	switch now {
	case gone:
		l.letGo(letGoDelay, letGoTime, false)
		l.b.sleep(letGoDelay)
		isGo := func(c clients.Client) bool { return c.Language == remoting.LanguageGo && !isRelayed(c) }
		for range 2 { // to release the queues, and to take them back
			for end := time.Now().Add(letGoTime); time.Now().Before(end) && l.b.ctx.Err() == nil; {
				sent := l.notifyAll(groups, isGo)
				if sent == 0 {
					break
				}
				l.b.sleep(max(letGoTime/5, clientcall.NotifyPause(sent)))
			}
		}
	case silent:
		l.letGo(0, notifyAgain-letGoDelay, true)
		l.notifyAll(groups, nil)
	}
	l.b.sleep(notifyAgain)
	l.notifyAll(groups, nil)
}

// conditionOf determines the state of a node.
func (l *leaderChange) conditionOf(nodeID string) condition {
	n, ok := l.b.cfg.Tables.Node(nodeID)
	if !ok {
		return gone
	}
	ctx, cancel := context.WithTimeout(l.b.ctx, silence)
	defer cancel()
	ask := leader.Forward(&remoting.Command{Code: remoting.RequestGetConsumerListByGroup})
	_, err := l.b.cfg.Ask(ctx, n.ClientAddr, ask)
	switch {
	case err == nil:
		return well
	case ctx.Err() != nil:
		return silent
	}
	return gone
}

// notifyAll notifies the members of groups that want accepts (nil: all) and returns how many.
func (l *leaderChange) notifyAll(groups []string, want func(clients.Client) bool) (sent int) {
	for _, g := range groups {
		sent += l.b.calls.Notify(g, want)
	}
	return sent
}

// without removes the client that asks on c from its group's list.
func (b *Broker) without(ids []string, name string, c *transport.Conn) []string {
	own, ok := b.standbyClients.Load(c.ID())
	if !ok {
		member, ok := b.cfg.Clients.Member(name, c.ID())
		if !ok {
			return ids
		}
		own = member.ID
	}
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return id == own })
}
