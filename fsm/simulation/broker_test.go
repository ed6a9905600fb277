package simulation

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/delay"
	"raftmq/fsm/messaging"
	"raftmq/fsm/raftnode"
	"raftmq/fsm/retention"
	"raftmq/fsm/transaction"
	registry "raftmq/membership/clients"
	"raftmq/transport/consumergroups"

	"github.com/hashicorp/go-hclog"
)

// transactionLimits are in heartbeat timeouts, because most leaders last for only a few of them.
func (w *world) transactionLimits() transaction.Limits {
	return transaction.Limits{Timeout: 2 * w.timeout, Interval: 2 * w.timeout, MaxCheck: 3, MaxAge: time.Hour}
}

// broker is fsm/messaging with the leader's loops, put together as cmd/raftmq/replica does it.
type broker struct {
	*messaging.Service
	groups *consumergroups.Groups
	loops  []*loop
	closed atomic.Bool
	// sending has an element during a send. The first one of a term may wait for the key index with a mutex held.
	sending chan struct{}
	// releasing has one during an operator's release, which proposes with a mutex held.
	releasing chan struct{}
}

// loop runs while its node leads. Each run waits for the end of the one before it.
type loop struct {
	run func(context.Context)

	mu     sync.Mutex
	cancel context.CancelFunc // nil while it is not to run
	ended  chan struct{}
}

func (l *loop) start() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cancel != nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	former, ended := l.ended, make(chan struct{})
	l.cancel, l.ended = cancel, ended
	go func() {
		defer close(ended)
		if former != nil {
			<-former
		}
		l.run(ctx)
	}()
}

func (l *loop) stop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cancel != nil {
		l.cancel()
	}
	l.cancel = nil
}

func (p *process) openBroker() {
	quiet, groups := logger{Logger: hclog.NewNullLogger(), p: p}, registry.NewRegistry(time.Now)
	yes, no := func() bool { return true }, func() bool { return false }
	s := messaging.New(p.node, p.store, p.tables, messaging.Config{
		ClusterName:    settings.ClusterName,
		BrokerName:     settings.BrokerName,
		StoreHost:      host,
		MaxMessageSize: segmentSize / 4,
		CaughtUp:       yes,
		PeersFull:      no,
		Logger:         quiet,
		Now:            time.Now,
	})
	delays := delay.New(delay.Config{Store: p.store, Tables: p.tables, Levels: settings.DelayLevels(),
		Proposer: s, Now: time.Now, Logger: quiet})
	transactions := transaction.New(transaction.Config{Store: p.store, Tables: p.tables, Checker: p,
		Proposer: s, Current: p.w.transactionLimits, Logger: quiet})
	b := &broker{Service: s, sending: make(chan struct{}, 1), releasing: make(chan struct{}, 1)}
	b.groups = consumergroups.New(consumergroups.Config{Messaging: s, Tables: p.tables, Store: p.store,
		Clients: groups})
	b.loops = []*loop{{run: delays.Run}, {run: transactions.Run}, {run: s.Timers.Run},
		{run: p.newRetention(s, groups, transactions).Run}, {run: s.Locks.Adopt}}
	p.broker = b
	p.node.OnState(b.stateChanged)
}

func (p *process) newRetention(
	s *messaging.Service, groups *registry.Registry, transactions *transaction.Service,
) *retention.Loop {
	limits := retention.Limits{FileReservedTime: p.w.kept, MaxUsedRatio: 75}
	for hour := range 24 {
		limits.DeleteWhen = append(limits.DeleteWhen, hour)
	}
	counter := retention.Counter{Queues: s.Queues, Tables: p.tables, Reads: groups.Reads, Lite: s.Lite}
	return retention.New(retention.Config{
		Store:  p.store,
		Tables: p.tables,
		Commit: s.Commit,
		Ages: &retention.Ages{
			Log:        p.store,
			Now:        time.Now,
			InStep:     func() bool { return false },
			ClockError: func() time.Duration { return 0 },
		},
		Current: func() retention.Limits { return limits },
		Holders: []retention.Holder{{Name: "timers", Save: s.Timers.Keep}},
		Unread: func(from, expiredTo, to int64) ([]command.Loss, error) {
			p.w.locked(func() { p.w.books.trims = append(p.w.books.trims, trim{to, p.w.nowLocked()}) })
			return counter.Unread(from, expiredTo, to)
		},
		CaughtUp: s.CaughtUp,
		Interval: 2 * p.w.timeout,
		Logger:   s.Logger,

		GiveUpTransactions: transactions.GiveUpBelow,
	})
}

func (b *broker) stateChanged(s raftnode.State) {
	b.StateChanged(s)
	for _, l := range b.loops {
		if s.Ready && !b.closed.Load() {
			l.start()
		} else {
			l.stop()
		}
	}
}

// close does not wait, because the goroutines of a dead process end only with its Raft.
func (b *broker) close() {
	b.closed.Store(true)
	for _, l := range b.loops {
		l.stop()
	}
	go b.Close()
}

// CheckTransaction implements transaction.Checker.
func (p *process) CheckTransaction(half record.View, _ int) bool {
	var j *job
	p.w.locked(func() {
		if !p.dead {
			j = p.w.books.jobs[string(half.Body())]
		}
	})
	if j != nil {
		go j.answerCheck(half.PhyOffset(), half.QueueOffset())
	}
	return true
}

func (*process) HasProducer(string, string, time.Time) bool { return true }
