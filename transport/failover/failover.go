// Package failover has the measures that move stock consumers to a new leader, although they ask for routes only every
// 30 s. Which measures a client gets depends on its way in, and the clients of a gateway need none. The measures change
// only routes and lists of members, never an offset (Calm-Is-RocketMQ). transport/broker/DESIGN.md has their reasons.
package failover

import (
	"context"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/membership/clients"
	"raftmq/transport/clientcall"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// maxRemembered bounds each of the caches of Measures.
const maxRemembered = 1 << 14

// Config describes the Measures of a node. All fields but LeaderOf are required.
type Config struct {
	Messaging *messaging.Service
	Tables    *metadata.Tables
	Clients   *clients.Registry
	Leader    *leader.Router // It owns the goroutines.
	Calls     *clientcall.Calls

	// LeaderAddress returns the address of the load balancer that routes name as the leader, or "".
	LeaderAddress func() string
	// Ask sends a request to another node and returns its response.
	Ask func(ctx context.Context, addr string, cmd *remoting.Command) (*remoting.Command, error)
	// LeaderOf returns the way to the leader of another broker group. With nil, no other leader is asked.
	LeaderOf func(brokerGroup string) *leader.Router
	// StandbyClient returns the id of the client on a connection to the standby port.
	StandbyClient func(conn uint64) (id string, ok bool)
	// SlaveReadEnable says that consumers may be sent to replicas.
	SlaveReadEnable bool
}

// Measures follows the changes of leaders and of consumer groups. Its methods may be called from any goroutine.
type Measures struct {
	cfg Config
	svc *messaging.Service
	ctx context.Context // ends when the leader.Router stops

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
	goHosts        goConsumers
}

// New returns the Measures of a node that has seen no leader yet.
func New(cfg Config) *Measures {
	m := &Measures{cfg: cfg, svc: cfg.Messaging, ctx: cfg.Leader.Context()}
	m.membersChanged, _ = lru.New[string, time.Time](maxRemembered) // It fails only for a size below 1.
	m.retryRoutes, _ = lru.New[asker, knownShares](maxRemembered)
	m.otherRetries, _ = lru.New[retryShare, *retryCheck](maxRemembered)
	m.released, _ = lru.New[asker, time.Time](maxRemembered)
	return m
}

// sleep waits for a time, or until the node stops.
func (m *Measures) sleep(d time.Duration) {
	select {
	case <-time.After(d):
	case <-m.ctx.Done():
	}
}
