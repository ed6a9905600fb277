package guest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

const (
	// checkEvery is how often a node checks its entry. A former leader may have replaced the entry, and RocketMQ 5 can
	// drop a new entry together with the connection before it.
	checkEvery = time.Second
	// shortestPause is between two checks at least. It is the pause while the host's brokers are expected.
	shortestPause = 100 * time.Millisecond
	// refreshEvery is how often a registration is repeated, and each route is read.
	refreshEvery = 10 * time.Second
	// returnTime is how long the host's brokers need to register with a name server that has restarted. They try every
	// 30 s.
	returnTime = 45 * time.Second
)

var (
	errNotServing = errors.New("this node does not serve clients yet")
	errRenaming   = errors.New("this node is changing the names under which it registers")
	errEmpty      = errors.New("the name server lists no broker yet, so this node waits up to " +
		returnTime.String() + " for RocketMQ's brokers")
	errClosed = errors.New("the name server has closed the connection: check that it runs, and set " +
		"--register-tls-ca if it requires TLS")
	errNoLeader = errors.New("the name server lists no leader of this cluster: give all nodes the same " +
		"--register-with, and check that the leader reaches the name server")
)

// link is this node's relation to one name server. Only run uses the fields without a lock.
type link struct {
	g            *Guest
	address      string
	wake         chan struct{}
	own, standby registration
	routes       hostRoutes
	recent       recentTopics
	expectsHost  bool      // something is held back until the name server's list has changed
	leaderListed time.Time // when the name server last had the leader, or there was none

	mu       sync.Mutex // guards what follows
	identity identity   // run may read it without the lock
	status   api.Registration
	offered  offer
}

func newLink(g *Guest, address string) *link {
	l := &link{g: g, address: address, wake: make(chan struct{}, 1), leaderListed: time.Now()}
	l.identity = g.ownIdentity()
	l.own.nameServer = address
	l.standby.nameServer = address
	l.routes.byTopic = map[string]hostRoute{}
	l.recent = recentTopics{}
	l.status = api.Registration{NameServer: address, Problem: errNotServing.Error()}
	return l
}

func (l *link) run(ctx context.Context) {
	defer l.own.close()
	defer l.standby.close()
	for {
		listed, err := l.check(ctx)
		if ctx.Err() != nil {
			return
		}
		l.report(listed, err)
		time.Sleep(shortestPause)
		if l.expectsHost {
			continue
		}
		select {
		case <-ctx.Done():
			return
		case <-l.wake:
		case <-time.After(checkEvery):
		}
	}
}

// check brings the name server's entries up to date. listed says whether the name server has this node.
func (l *link) check(ctx context.Context) (listed bool, err error) {
	l.expectsHost = false
	if l.g.cfg.NeverVotes() {
		l.own.close()
		return false, nil
	}
	brokers, err := l.own.brokers(ctx)
	if errors.Is(err, client.ErrConnClosed) { // Its text has the local port, so each attempt would be logged.
		return false, errClosed
	}
	if err != nil {
		return false, fmt.Errorf("%w; check that the name server runs, and that this node can reach it", err)
	}
	changed, err := l.chooseIdentity(ctx, brokers)
	if err != nil {
		return false, err
	}
	if changed || l.isLeaving(brokers) {
		l.expectsHost = true
		return false, errRenaming
	}
	cfg := &l.g.cfg
	listed = hasAddress(brokers[l.identity.broker], cfg.Address)
	if _, serves := cfg.Role(); !serves {
		if listed {
			return true, nil
		}
		return false, errNotServing
	}
	if err := l.g.mayRegister(brokers, l.identity); err != nil {
		return listed, err
	}
	// An empty name server cannot show that a name is taken.
	isNew := time.Since(l.own.connected) < returnTime
	if isNew && len(brokers) == 0 {
		l.expectsHost = true
		return false, errEmpty
	}
	shares := l.g.ownShares()
	l.recent.note(shares)
	if err := l.readNewRoutes(ctx, brokers, shares); err != nil {
		return listed, err
	}
	offered := l.offer(shares, isNew)
	l.expectsHost = offered.expectsHost
	l.mu.Lock()
	l.offered = offered
	l.mu.Unlock()
	role, serves := cfg.Role() // It may have changed during the requests.
	if !serves {
		return listed, nil
	}
	if err := l.own.update(ctx, l.ownEntry(role, offered), brokers); err != nil {
		return listed, err
	}
	if role.BrokerID == 0 {
		if err := l.repairRoutes(ctx, brokers, offered); err != nil {
			return true, err
		}
	}
	if err := l.updateStandby(ctx, role, offered, brokers); err != nil {
		return true, err
	}
	if role.HasLeader {
		l.recent.forgetOld()
	}
	if err := l.readOldRoutes(ctx, brokers); err != nil {
		return true, err
	}
	return true, l.checkListing(role, brokers)
}

// checkListing finds what is wrong although the name server takes this node's registration.
func (l *link) checkListing(role Role, brokers brokerTable) error {
	cfg := &l.g.cfg
	if !role.HasLeader || slices.Contains(cfg.Members(), brokers[l.identity.broker].BrokerAddrs[0]) {
		l.leaderListed = time.Now()
	}
	if min(time.Since(l.leaderListed), time.Since(l.own.first)) > refreshEvery {
		return errNoLeader
	}
	if l.usesSubstitute() {
		return l.g.substituteProblem()
	}
	return checkClusterName(brokers, cfg.ClusterName, cfg.BrokerName)
}

// updateStandby registers the standby name on a second connection, because a name server keeps one address for each.
// During an election the entry stays as it is, since producers need it then.
func (l *link) updateStandby(ctx context.Context, role Role, offered offer, brokers brokerTable) error {
	if !role.HasLeader {
		return nil
	}
	name, isHere := l.g.cfg.Standby()
	if !isHere {
		l.standby.close()
		return nil
	}
	if b, exists := brokers[name.Name]; exists && b.Cluster != name.Cluster {
		return brokerNameTaken(b)
	}
	if err := l.standby.connect(ctx); err != nil {
		return err
	}
	return l.standby.update(ctx, l.standbyEntry(name, offered), brokers)
}

func (l *link) report(listed bool, err error) {
	status := api.Registration{NameServer: l.address, Listed: listed}
	if err != nil {
		status.Problem = err.Error()
	}
	l.mu.Lock()
	before := l.status
	l.status = status
	l.mu.Unlock()
	switch {
	case status == before:
	case err != nil:
		l.g.cfg.Logger.Warn("the registration with RocketMQ has a problem", "name-server", l.address, "error", err)
	case listed:
		l.g.cfg.Logger.Info("registered with RocketMQ", "name-server", l.address)
	}
}

// brokerTable has the brokers of a name server by their names.
type brokerTable = map[string]remoting.BrokerData

func hasAddress(b remoting.BrokerData, anyOf ...string) bool {
	for _, address := range b.BrokerAddrs {
		if slices.Contains(anyOf, address) {
			return true
		}
	}
	return false
}
