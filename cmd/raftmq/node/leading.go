package node

import (
	"context"
	"sync"

	"raftmq/fsm/raftnode"
	"raftmq/membership"
	"raftmq/transport/operator"
)

// stateChanged publishes who leads at once and runs the leader-only loops while this node is a ready leader.
func (n *node) stateChanged(s raftnode.State) {
	n.gate.leader(s.LeaderID != "")
	n.drain.StateChanged(s)
	n.link.LeaderChanged()
	n.standbyLink.LeaderChanged()
	n.broker.StateChanged(s)
	n.routes.LeaderChanged()
	var term uint64
	if s.Role == raftnode.Leader {
		term = s.Term
	}
	if n.members != nil && n.ctx.Err() == nil {
		if err := n.members.UpdateTags(func(t *membership.Tags) {
			t.LeaderTerm = term
			t.HasData = t.HasData || s.LeaderID != ""
		}); err != nil {
			n.logger.Warn("could not announce leadership by gossip", "error", err)
		}
	}
	if s.Ready {
		n.startLeading()
	} else {
		n.leading.stop()
	}
}

// startLeading starts the leader-only loops, unless they run.
func (n *node) startLeading() {
	r := membership.Reconciler{
		Self:        n.selfTags(),
		Members:     n.members.Members,
		Voters:      operator.Voters{Raft: n.raft},
		Changed:     n.changed,
		Update:      n.updateNode,
		Forget:      n.operator.Forget,
		Barred:      n.barred,
		Proves:      n.proves,
		DeadTimeout: n.cfg.DeadServerTimeout,
		Logger:      n.logger.Named("reconcile"),
	}
	n.leading.start(n.ctx, r.Run, n.delay.Run, n.transactions.Run, n.retention.Run, n.leaveFullDisk, n.auditor.Run,
		n.maintainUsers)
}

// leaderLoops run while this node is a ready leader.
type leaderLoops struct {
	mu     sync.Mutex
	cancel context.CancelFunc // guarded by mu: ends the loops; nil while none is to run
	ended  []chan struct{}    // guarded by mu: closed when the loop at this place, of the latest start, has ended
	wg     sync.WaitGroup
}

// start runs the loops until stop, or the end of ctx; always the same ones, in the same order.
// Leadership is back within milliseconds when a transfer has failed. So each loop waits until it
// has ended that was started before in its place: two at once would share their state, and deliver
// each other's half of the delayed messages.
func (l *leaderLoops) start(ctx context.Context, loops ...func(context.Context)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cancel != nil || ctx.Err() != nil {
		return
	}
	ctx, l.cancel = context.WithCancel(ctx)
	former := l.ended
	l.ended = make([]chan struct{}, len(loops))
	for i, run := range loops {
		ended := make(chan struct{})
		l.ended[i] = ended
		l.wg.Go(func() {
			defer close(ended)
			if former != nil {
				<-former[i]
			}
			run(ctx)
		})
	}
}

// stop ends the loops and does not wait for that.
func (l *leaderLoops) stop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cancel != nil {
		l.cancel()
		l.cancel = nil
	}
}
