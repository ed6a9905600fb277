// Package broker is the front end for RocketMQ's remoting protocol. It decodes the requests of producers and consumers,
// calls fsm/messaging, and encodes the results; transport/answer has the table from errors to codes and remarks. It
// also has the standby port. Package failover moves stock consumers to a new leader.
//
// Invariants: a node that may lack data answers an error that clients retry, waits for a leader or closes the
// connection, but never answers "not found" (Never-Guess). Every request is answered once. The sends of one connection
// are proposed in the order in which they came.
package broker

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/commitlog/throttle"
	"raftmq/fsm/messaging"
	"raftmq/fsm/raftnode"
	"raftmq/transport"
	"raftmq/transport/clientcall"
	"raftmq/transport/failover"
	"raftmq/transport/leader"
	"raftmq/transport/prefetch"
	"raftmq/transport/remoting"

	"github.com/hashicorp/go-hclog"
)

// Broker serves the broker's request codes of one group.
type Broker struct {
	Writes   *leader.Writes // of the client port
	Failover *failover.Measures

	cfg    Config
	svc    *messaging.Service
	logger hclog.Logger

	sends, pulls  sync.Pool
	refusedWrites atomic.Uint64
	pops          atomic.Int64 // pops that are being served or forwarded
	staleCommits  throttle.Throttle

	leader         *leader.Router
	calls          *clientcall.Calls
	offsets        *leader.Values // commits and queries of consumer offsets
	standby        *leader.Writes // of the standby port
	standbyClients sync.Map       // the client id of each connection to the standby port
	asked          askedConsumers
	reach          standbyReach

	gatewaySessions sync.Map                  // the newest *gatewayConn of each session, by its name
	leadsSince      atomic.Pointer[time.Time] // nil if this node has never led
	// continuedSessions has the sessions of gateways that are past their first connection, also after their end.
	continuedSessions *cache[struct{}]
	goConsumers       goConsumers
	misdirected       misdirected

	prefetch  *prefetch.Waiter
	lastState raftnode.State // of StateChanged

	ctx context.Context // ends when the leader.Router stops
}

// New returns a broker whose loops run. Register makes it serve, and Close ends it.
func New(cfg Config) *Broker {
	cfg.MaxHeldWrites, cfg.MaxHeldBytes = cmp.Or(cfg.MaxHeldWrites, 8192), cmp.Or(cfg.MaxHeldBytes, 16<<20)
	svc := cfg.Messaging
	b := &Broker{cfg: cfg, svc: svc, logger: svc.Logger, leader: cfg.Leader, calls: cfg.Calls}
	b.ctx = b.leader.Context()
	b.continuedSessions = newCache[struct{}]()
	b.goConsumers.ids = newCache[[]string]()
	b.misdirected.firstRefusals = newCache[time.Time]()
	b.prefetch = &prefetch.Waiter{Queues: svc.Queues, Tables: cfg.Tables, Leader: cfg.Leader}
	b.offsets = b.leader.Values(offsetName)
	b.Writes, b.standby = leader.NewWrites(b.writesConfig()), leader.NewWrites(b.standbyConfig())
	b.sends.New = func() any { return b.newSend() }
	b.pulls.New = func() any { return b.newPull() }
	b.Failover = failover.New(b.failoverConfig())
	b.reach.init(b)
	cfg.Clients.OnChange(func(name string) {
		b.Failover.MembersChanged(name)
		b.calls.GroupChanged(name)
	})
	if s := b.leader.State(); s.LeaderID != "" {
		b.StateChanged(s)
	}
	b.leader.Spawn(b.housekeep)
	return b
}

// Register registers all handlers at the client port's server, before it serves.
func (b *Broker) Register(s *transport.Server) {
	b.register(s, b.gatewayWrites(b.reach.watch(b.Writes.Handle)))
	s.HandleInline(remoting.RequestGatewayHello, b.gatewayHello)
	s.Handle(remoting.RequestStandbyHosts, b.reach.handleHosts)
	s.OnClose(b.closed)
	s.OnClose(b.gatewayClosed)
}

// closed forgets a connection that has ended.
func (b *Broker) closed(c *transport.Conn) {
	b.svc.DropReads(c.Done())
	b.svc.Rollback.Closed(c.Done())
	b.cfg.Clients.CloseConn(c.ID())
}

func (b *Broker) register(s *transport.Server, write transport.Handler) {
	for _, code := range []int32{remoting.RequestSendMessage, remoting.RequestSendMessageV2,
		remoting.RequestSendBatchMessage} {
		s.HandleInline(code, b.tagRequests(write))
	}
	for _, code := range []int32{remoting.RequestSendReplyMessage, remoting.RequestSendReplyMessageV2} {
		s.Handle(code, b.sendReply)
	}
	b.calls.Register(s)
	for _, code := range []int32{remoting.RequestPullMessage, remoting.RequestLitePullMessage} {
		s.HandleInline(code, b.handlePull)
	}
	s.HandleInline(remoting.RequestUpdateConsumerOffset,
		dropIgnoredCommits(b.markOneWay(b.offsets.Set(b.leader.Refuse, b.updateConsumerOffset))))
	s.HandleInline(remoting.RequestQueryConsumerOffset,
		b.noteQuery(b.offsets.Get(closeConnection, b.queryConsumerOffset)))
	for _, code := range []int32{remoting.RequestGetMaxOffset, remoting.RequestGetMinOffset,
		remoting.RequestGetEarliestMsgStoreTime} {
		s.HandleInline(code, b.prefetch.Before(b.lookup(b.queueOffset)))
	}
	s.HandleInline(remoting.RequestGetConsumerListByGroup, b.consumerList)
	// The next half message of a connection must not overtake an end, or it could be taken for a retry.
	s.HandleInline(remoting.RequestEndTransaction, b.atNamedLeader(b.prefetch.Before(b.endTransaction)))
	// These may read cold pages.
	s.Handle(remoting.RequestSearchOffsetByTimestamp, b.prefetch.Before(b.lookup(b.searchOffset)))
	s.Handle(remoting.RequestConsumerSendMsgBack, b.prefetch.Before(b.leader.Only(closeConnection, b.sendBack)))
	s.Handle(remoting.RequestRecallMessage, b.leader.Only(b.leader.Refuse, b.recall))
	s.Handle(remoting.RequestResumeCheckHalfMessage, b.prefetch.Before(b.leader.Only(b.leader.Refuse, b.resumeHalf)))
	s.Handle(remoting.RequestHeartBeat, b.heartbeat)
	s.Handle(remoting.RequestUnregisterClient, b.unregister)
	s.Handle(remoting.RequestCheckClientConfig, b.checkClientConfig)
	s.Handle(remoting.RequestLockBatchMQ, b.leader.Only(b.leader.Refuse, b.lockQueues))
	s.Handle(remoting.RequestUnlockBatchMQ, b.leader.Only(b.leader.Refuse, b.lockQueues))
	b.registerPop(s)
}

// StateChanged takes a change of leadership, in order, from one goroutine (raftnode.Node.OnState).
func (b *Broker) StateChanged(s raftnode.State) {
	last := b.lastState
	b.lastState = s
	if s.Ready && (!last.Ready || last.Term != s.Term) {
		b.leadsSince.Store(new(time.Now()))
		b.calls.BecameLeader()
	}
	if s.LeaderID != last.LeaderID {
		b.misdirected.leaderChanged(s.LeaderID)
	}
	b.Writes.StateChanged()
	b.standby.StateChanged()
	b.Failover.StateChanged(s)
}

// Close answers the writes that wait. Later ones are answered at once. Call it after Stop of the leader.Router, which
// ends the broker's goroutines, and before the server shuts down, so that clients get their answers.
func (b *Broker) Close() {
	b.Writes.Refuse()
	b.standby.Refuse()
	b.Writes.Close()
	b.standby.Close()
}

// sleep waits for a time, or until the node stops.
func (b *Broker) sleep(d time.Duration) {
	select {
	case <-time.After(d):
	case <-b.ctx.Done():
	}
}

// Stats has counters since the start and gauges now.
type Stats struct {
	messaging.Stats
	HeldWrites, RefusedWrites uint64
	ForwardedWrites           uint64    // forwarded to the leader
	ForwardedAt               time.Time // when the newest one was forwarded, zero for none
	WaitingWrites             int64
}

// Stats returns a snapshot.
func (b *Broker) Stats() Stats {
	w := b.Writes.Stats()
	return Stats{b.svc.Stats(), w.Held, b.refusedWrites.Load(), w.Forwarded, w.ForwardedAt, w.Waiting}
}

// closeConnection ends a request whose clients take every error code for an answer. For example, Java reads any error
// to QUERY_CONSUMER_OFFSET as "no offset yet", and skips or replays the queue.
func closeConnection(r transport.Responder) { _ = r.Conn.Close() }
