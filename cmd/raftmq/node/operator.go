package node

import (
	"context"
	"io"
	"maps"

	"raftmq/transport/broker/usage"
	"raftmq/transport/operator"
	"raftmq/transport/remoting"
)

// newUsage returns what reports traffic and lag by topic and consumer group.
func (n *node) newUsage() *usage.Reporter {
	return usage.New(usage.Config{
		ClusterName: n.cfg.ClusterName,
		BrokerName:  n.cfg.BrokerName,
		MaxSeries:   n.cfg.MetricsMaxSeries,
		Leads:       func() bool { return n.raft.State().Ready },
		Tables:      n.tables,
		Store:       n.store,
		Groups:      n.groups,
		Counts:      n.broker.Counts(),
		Now:         n.cfg.wallClock,
	})
}

// newOperator returns what answers operators and other nodes about this one.
func (n *node) newOperator() *operator.Operator {
	return operator.New(operator.Config{
		Self:            n.cfg.status(),
		Incarnation:     n.id.Incarnation,
		BootstrapExpect: n.cfg.BootstrapExpect,
		ScrubRate:       n.cfg.ScrubRate,
		KeyIndex:        n.cfg.MessageIndexEnable,
		Now:             n.cfg.wallClock,
		Raft:            n.raft,
		FSM:             n.fsm,
		Snapshots:       n.snapshots,
		Store:           n.store,
		Tables:          n.tables,
		CatchUp:         n.catchUp,
		Delay:           n.delay,
		Transactions:    n.transactions,
		Marks:           n.marks,
		Auditor:         n.auditor,
		Members:         n.members,
		Groups:          n.groups,
		Broker:          n.broker,
		Server:          n.server,
		Drain:           &n.drain,
		StandbyStatus:   n.standbyStatus,
		Standby:         n.standbyServer,
		Propose:         n.proposeJSON,
		ClientAddr:      n.clientAddrOf,
		CaughtUp:        n.caughtUp,
		PeersFull:       n.peersFull.Load,
		RaftDamage:      n.raftHealth.problem,
		ScrubRaft:       n.raftHealth.scrubNow,
		Rejoin:          n.differs,
		Aside:           func() []remoting.DataAside { return dataAside(n.cfg.DataDir) },
		Left:            func() { n.leftOnce.Do(func() { close(n.left) }) },
		Spawn:           func(f func(context.Context)) bool { return n.spawn(func() { f(n.ctx) }) },
		Diagnostics:     n.diagnostics(),
		Logger:          n.logger,
	})
}

// diagnostics are the files for bug reports that the process and the HTTP page write.
func (n *node) diagnostics() map[string]func(io.Writer) error {
	files := maps.Clone(n.cfg.Diagnostics)
	if files == nil {
		files = map[string]func(io.Writer) error{}
	}
	files["metrics.txt"] = func(w io.Writer) error { return n.http.WriteMetrics(w) }
	return files
}
