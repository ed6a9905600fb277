package operator

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"raftmq/fsm/raftnode"
	"raftmq/membership"
	"raftmq/transport/remoting"
)

// Drain of a node that is about to be stopped. It transfers leadership; but stock clients fetch
// routes every 30 s only and send to it until then. While it drains it forwards their writes to the
// new leader (broker.Config.Relay), so that they see no errors. Producers that use its standby port
// get another node's with their next route. When all clients have fetched new routes, this node is
// no longer needed (raftmq node drain waits for that).

// Drain records whether a node drains, and when it last led.
type Drain struct {
	since atomic.Int64 // Unix ms of the beginning, 0: not draining
	led   atomic.Int64 // Unix ms at which this node last led, 0: never
	leads atomic.Bool
}

// On reports whether this node drains.
func (d *Drain) On() bool { return d.since.Load() != 0 }

// StateChanged notes a change of leadership.
func (d *Drain) StateChanged(s raftnode.State) {
	leads := s.Role == raftnode.Leader
	if d.leads.Swap(leads) || leads {
		d.led.Store(time.Now().UnixMilli())
	}
}

func millisSince(unixMillis int64) int64 {
	if unixMillis == 0 {
		return -1
	}
	return max(time.Now().UnixMilli()-unixMillis, 0)
}

func (o *Operator) drainStatus() remoting.DrainStatus {
	d, stats := o.cfg.Drain, o.cfg.Broker.Stats()
	s := remoting.DrainStatus{
		NodeID:         o.cfg.Self.NodeID,
		Leading:        d.leads.Load(),
		DrainingMillis: millisSince(d.since.Load()),
		LedMillis:      millisSince(d.led.Load()),
		RelayedWrites:  stats.RelayedWrites,
		RelayedMillis:  -1,
		StandbyClients: int(o.cfg.Standby.Stats().Conns),
	}
	if s.Leading {
		s.LedMillis = 0
	}
	if !stats.RelayedAt.IsZero() {
		s.RelayedMillis = millisSince(stats.RelayedAt.UnixMilli())
	}
	return s
}

// drain begins or ends draining. If it is called again, it transfers leadership again if this node
// leads again.
func (o *Operator) drain(ctx context.Context, req remoting.DrainRequest) (any, error) {
	d := o.cfg.Drain
	if req.Cancel {
		d.since.Store(0)
		return o.drainStatus(), o.announceDrain(false)
	}
	if d.since.CompareAndSwap(0, time.Now().UnixMilli()) {
		if err := o.announceDrain(true); err != nil {
			return nil, err
		}
	}
	if o.cfg.Raft.State().Role == raftnode.Leader {
		if o.cfg.Peers.Alone() {
			d.since.Store(0)
			return nil, fmt.Errorf("%w: %s is the only member: no other node could take over", ErrRefused,
				o.cfg.Self.NodeID)
		}
		if _, err := o.transfer(ctx, remoting.TransferRequest{}); err != nil && !errors.Is(err, raftnode.ErrNotLeader) {
			d.since.Store(0)
			return nil, fmt.Errorf("transfer leadership: %w", err)
		}
		o.cfg.Logger.Info("draining: this node has transferred leadership and forwards writes")
	}
	return o.drainStatus(), nil
}

// announceDrain makes routes name another node's standby port, or this one's again.
func (o *Operator) announceDrain(drains bool) error {
	return o.cfg.Members.UpdateTags(func(t *membership.Tags) { t.Draining = drains })
}
