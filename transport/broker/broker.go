// Package broker holds the broker's request processors, one file per request family: send,
// send-back, ends of transactions, pull and its hold list, consumer offsets, queue offsets, queries
// by key, heartbeats and membership, queue locks, topic, group and status administration.
//
// It turns requests into commands for Raft and reads what has been applied; it never writes the
// store or the tables itself. It stores delayed and half messages; fsm/delay and fsm/transaction
// deliver them.
//
// Invariants: a write is answered only by a leader that has applied its barrier, after Apply
// (Quorum-Durable); what goes into a record is stamped here or by the proposer, never by Apply
// (Deterministic-Apply); a node that may lack data answers a retryable error, waits for a leader or
// closes the connection, but never answers "not found" (Never-Guess); bodies of pulls are counted
// views (Views-Are-Counted); every request is answered once (F93), sends of one connection are
// proposed in the order they came (F95).
package broker

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/messaging/stats"
	"raftmq/fsm/raftnode"
	"raftmq/transport"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"

	"github.com/hashicorp/go-hclog"
)

// Broker serves the broker's request codes of one group.
type Broker struct {
	cfg    Config
	logger hclog.Logger
	region []byte
	start  time.Time

	proposals sync.Pool // *sendProposal
	pulls     sync.Pool // *pull
	probes    sync.Pool // *probe

	segmentSize atomic.Int64              // from the cluster settings, 0 until they are known
	delayLevels atomic.Int32              // their number, likewise
	knewLeader  atomic.Bool               // a leader has been known since start
	readySince  atomic.Pointer[time.Time] // when this node's newest leadership began, nil for never

	topics   overlay
	groups   groupCreator
	leader   *leader.Router
	offsets  *leader.Values // commits and queries of consumer offsets
	writes   *leader.Writes // of the client port
	standby  *leader.Writes // of the standby port; nil without one
	polls    pollList
	asked    askedConsumers
	gather   gatherer
	notices  notifier
	moved    leaderChange
	reach    standbyReach
	goHosts  goConsumers
	filters  filterCache
	counters counters
	counting stats.Counts
	refused  refusedPuts
	located  remembered // addresses of the nodes that have producers of a group
	others   rounds     // ids of a group's consumers
	sorted   topicList
	resend   resender

	locks struct {
		sync.Mutex        // taken before the registry's
		term       uint64 // the term whose leases the registry has, 0 for none
	}

	lastState atomic.Pointer[raftnode.State] // of StateChanged

	ctx      context.Context // ends with Drain: the Router's
	wg       sync.WaitGroup
	drained  sync.Once
	closeOne sync.Once
}

// counters since start.
type counters struct {
	pulledMessages, pulledBytes, pullFound, pullMiss atomic.Uint64
	refusedWrites, failedWrites                      atomic.Uint64
}

// New returns a broker whose loops run; Register makes it serve, Close ends it.
func New(cfg Config) (*Broker, error) {
	cfg.ensureDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	b := &Broker{cfg: cfg, logger: cfg.Logger.Named("broker"), region: []byte(cfg.Region), start: cfg.Now()}
	b.leader = leader.New(leader.Config{
		Raft:   cfg.Raft,
		Invoke: cfg.Forward,
		Refuse: b.refuseUnavailable,
		Logger: b.logger,
	})
	b.ctx = b.leader.Context()
	b.offsets = b.leader.Values(offsetName)
	b.writes = leader.NewWrites(b.writesConfig())
	if cfg.StandbyRelay != nil {
		b.standby = leader.NewWrites(b.standbyConfig())
	}
	b.proposals.New = func() any { return newSendProposal(b) }
	b.pulls.New = func() any { return newPull(b) }
	b.probes.New = func() any { return new(probe) }
	b.topics.init(b)
	b.groups.init(b)
	b.polls.init(b)
	b.gather.init(b)
	b.counting.Init(cfg.ClusterName)
	b.notices.init(b)
	b.moved.init(b)
	b.reach.init(b)
	b.resend.init()
	cfg.Groups.OnChange(func(name string) {
		b.moved.membersChanged(name)
		b.notices.mark(name)
	})
	cfg.Store.OnArrival(b.polls.arrived)
	if s := cfg.Raft.State(); s.LeaderID != "" {
		b.StateChanged(s)
	}
	for _, loop := range []func(){b.polls.run, b.gather.run, b.notices.run, b.housekeep} {
		b.wg.Go(loop)
	}
	return b, nil
}

// Counts are the figures of RocketMQ's tools, which this broker adds to.
func (b *Broker) Counts() *stats.Counts { return &b.counting }

// Register registers all handlers at the client port's server, before it serves.
func (b *Broker) Register(s *transport.Server) {
	b.register(s, b.reach.watch(b.writes.Handle))
	s.Handle(remoting.RequestStandbyHosts, b.reach.handleHosts)
	s.OnClose(b.closed)
}

// closed forgets a connection that has ended.
func (b *Broker) closed(c *transport.Conn) {
	b.polls.drop(c.ID())
	b.cfg.Groups.CloseConn(c.ID())
}

func (b *Broker) register(s *transport.Server, write transport.Handler) {
	for _, code := range []int32{remoting.RequestSendMessage, remoting.RequestSendMessageV2,
		remoting.RequestSendBatchMessage} {
		s.HandleInline(code, b.tagRequests(write))
	}
	for _, code := range []int32{remoting.RequestSendReplyMessage, remoting.RequestSendReplyMessageV2} {
		s.Handle(code, b.sendReply)
	}
	s.Handle(remoting.RequestRelayReply, b.relayReply)
	s.Handle(remoting.RequestRelayClient, b.relayClient)
	for _, code := range []int32{remoting.RequestPullMessage, remoting.RequestLitePullMessage} {
		s.HandleInline(code, b.handlePull)
	}
	s.HandleInline(remoting.RequestUpdateConsumerOffset,
		dropIgnoredCommits(b.offsets.Set(b.refuseUnavailable, b.updateConsumerOffset)))
	s.HandleInline(remoting.RequestQueryConsumerOffset, b.offsets.Get(closeConnection, b.queryConsumerOffset))
	s.HandleInline(remoting.RequestGetMaxOffset, b.leader.Reads(b.refuseUnavailable, b.maxOffset))
	s.HandleInline(remoting.RequestGetMinOffset, b.leader.Reads(b.refuseUnavailable, b.minOffset))
	s.HandleInline(remoting.RequestGetEarliestMsgStoreTime, b.leader.Reads(b.refuseUnavailable, b.earliestStoreTime))
	s.HandleInline(remoting.RequestGetConsumerListByGroup, b.consumerList)
	// These may read cold pages.
	s.Handle(remoting.RequestSearchOffsetByTimestamp, b.leader.Reads(b.refuseUnavailable, b.searchOffset))
	s.Handle(remoting.RequestViewMessageByID, b.viewMessage)
	s.Handle(remoting.RequestQueryMessage, b.queryMessage)
	s.Handle(remoting.RequestConsumerSendMsgBack, b.leader.Only(closeConnection, b.sendBack))
	s.Handle(remoting.RequestEndTransaction, b.leader.Only(b.refuseUnavailable, b.endTransaction))
	s.Handle(remoting.RequestResumeCheckHalfMessage, b.leader.Only(b.refuseUnavailable, b.resumeHalf))
	s.Handle(remoting.RequestHeartBeat, b.heartbeat)
	s.Handle(remoting.RequestUnregisterClient, b.unregister)
	s.Handle(remoting.RequestCheckClientConfig, b.checkClientConfig)
	s.Handle(remoting.RequestLockBatchMQ, b.leader.Only(b.refuseUnavailable, b.lockQueues))
	s.Handle(remoting.RequestUnlockBatchMQ, b.leader.Only(b.refuseUnavailable, b.unlockQueues))
	b.registerAdmin(s)
}

// StateChanged takes a change of leadership, in order, from one goroutine (raftnode.Node.OnState).
func (b *Broker) StateChanged(s raftnode.State) {
	last := raftnode.State{}
	if p := b.lastState.Swap(&s); p != nil {
		last = *p
	}
	b.leader.StateChanged()
	if s.LeaderID != "" {
		b.knewLeader.Store(true)
	}
	if s.Ready && (!last.Ready || last.Term != s.Term) {
		now := b.cfg.Now()
		b.readySince.Store(&now)
	}
	b.beginLocks()
	if last.Ready && (!s.Ready || last.Term != s.Term) {
		b.gather.lose()
	}
	b.writes.StateChanged()
	if b.standby != nil {
		b.standby.StateChanged()
	}
	b.polls.leaderChanged(last, s)
	b.moved.stateChanged(s)
}

// Leader is the router to the leader, for this node's other request handlers.
func (b *Broker) Leader() *leader.Router { return b.leader }

// recovering reports whether this node has not caught up with a leader since start: its data may be
// outdated (Never-Guess).
func (b *Broker) recovering() bool {
	if b.cfg.CaughtUp != nil {
		return !b.cfg.CaughtUp()
	}
	if b.knewLeader.Load() {
		return false
	}
	if b.cfg.Raft.State().LeaderID == "" {
		return true
	}
	b.knewLeader.Store(true)
	return false
}

// recordLimit is the largest total of one command's records: they share a commit log segment (Same-Bytes).
func (b *Broker) recordLimit() int64 {
	size := b.segmentSize.Load()
	if size == 0 {
		s, ok := b.cfg.Tables.Settings()
		if !ok {
			return 0
		}
		size = s.SegmentSize
		b.segmentSize.Store(size)
	}
	return size
}

// Drain answers all waiting requests: parked pulls, held writes. New ones are answered at once.
// Call it before the server shuts down, so that clients get answers before their connections close.
func (b *Broker) Drain() {
	b.drained.Do(func() {
		b.leader.Stop()
		b.writes.Refuse()
		if b.standby != nil {
			b.standby.Refuse()
		}
		b.polls.close()
		b.gather.close()
	})
}

// Close drains and waits for all goroutines to end.
func (b *Broker) Close() {
	b.Drain()
	b.closeOne.Do(func() {
		b.writes.Close()
		if b.standby != nil {
			b.standby.Close()
		}
		b.leader.Wait()
		b.wg.Wait()
	})
}

// Stats are counters since start and gauges now.
type Stats struct {
	PulledMessages, PulledBytes             uint64
	PullFound, PullMiss                     uint64
	HeldWrites, RefusedWrites, FailedWrites uint64
	RelayedWrites                           uint64    // passed on to the leader
	RelayedAt                               time.Time // time of the newest one, zero for none
	WaitingWrites, ParkedPulls              int64
}

// Stats returns a snapshot.
func (b *Broker) Stats() Stats {
	c, writes := &b.counters, b.writes.Stats()
	return Stats{
		RelayedWrites:  writes.Passed,
		RelayedAt:      writes.PassedAt,
		PulledMessages: c.pulledMessages.Load(),
		PulledBytes:    c.pulledBytes.Load(),
		PullFound:      c.pullFound.Load(),
		PullMiss:       c.pullMiss.Load(),
		HeldWrites:     writes.Held,
		RefusedWrites:  c.refusedWrites.Load(),
		FailedWrites:   c.failedWrites.Load(),
		WaitingWrites:  writes.Waiting,
		ParkedPulls:    b.polls.parked.Load(),
	}
}

// syncFlush reports whether answers wait for the local flush.
func (b *Broker) syncFlush() bool { return b.cfg.Store.Mode() == store.SyncFlush }
