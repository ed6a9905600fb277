package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"raftmq/fsm/raftnode"
	"raftmq/membership"
	"raftmq/transport/api"
	"raftmq/transport/survey"
)

// Drain of a node that is about to be stopped. It transfers leadership; but stock clients fetch
// routes every 30 s only and send to it until then. While it drains it forwards their writes to the
// new leader (broker.Config.ForwardWrite), so that they see no errors. Producers that use its standby port
// get another node's with their next route. When all clients have fetched new routes, this node is
// no longer needed (raftmq node drain waits for that).

// drainPatience is how long a request to drain waits for the other voters. One of them may just be slow.
const drainPatience = 2 * statusTimeout

// Drain records whether a node drains, and when it last led.
type Drain struct {
	since atomic.Int64 // Unix ms of the beginning, 0: not draining
	led   atomic.Int64 // Unix ms at which this node last led, 0: never
	leads atomic.Bool

	stopping atomic.Bool // the process was told to stop

	forwardUntil atomic.Pointer[time.Time] // after a transfer with api.TransferRequest.Forward; nil otherwise
}

// On reports whether this node drains.
func (d *Drain) On() bool { return d.since.Load() != 0 }

// Forwards reports whether this node forwards writes because it drains, or because it has just transferred leadership.
func (d *Drain) Forwards() bool {
	until := d.forwardUntil.Load()
	return d.On() || until != nil && time.Now().Before(*until)
}

// transferAndForward transfers leadership. If the request says so, this node then forwards writes for as long as a
// drain would take.
func (o *Service) transferAndForward(ctx context.Context, req api.TransferRequest) (api.TransferAnswer, error) {
	until := &o.cfg.Drain.forwardUntil
	if !req.Forward || req.To == o.cfg.Self.NodeID {
		until.Store(nil)
		return o.transfer(ctx, req)
	}
	_, period := survey.DrainTime(api.DrainStatus{}, survey.RoutesEvery)
	until.Store(new(time.Now().Add(period))) // The writes that wait during the election are forwarded too.
	answer, err := o.transfer(ctx, req)
	if err != nil && o.cfg.Raft.State().Role == raftnode.Leader {
		until.Store(nil)
		return answer, err
	}
	until.Store(new(time.Now().Add(period)))
	answer.ForwardMillis = period.Milliseconds()
	return answer, err
}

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

func (o *Service) drainStatus() api.DrainStatus {
	d, stats := o.cfg.Drain, o.cfg.Broker.Stats()
	s := api.DrainStatus{
		NodeID:          o.cfg.Self.NodeID,
		Leading:         d.leads.Load(),
		DrainingMillis:  millisSince(d.since.Load()),
		LedMillis:       millisSince(d.led.Load()),
		ForwardedWrites: stats.ForwardedWrites,
		ForwardedMillis: -1,
		StandbyClients:  int(o.cfg.Standby.Stats().Conns),
	}
	if s.Leading {
		s.LedMillis = 0
	}
	if !stats.ForwardedAt.IsZero() {
		s.ForwardedMillis = millisSince(stats.ForwardedAt.UnixMilli())
	}
	return s
}

// drain begins or ends draining. If it is called again, it checks the majority again, and transfers leadership again if
// this node leads again.
func (o *Service) drain(ctx context.Context, req api.DrainRequest) (api.DrainStatus, error) {
	if req.Cancel {
		err := o.endDrain()
		return o.drainStatus(), err
	}
	if o.cfg.Peers.Alone() && o.hasVote() {
		return api.DrainStatus{}, fmt.Errorf("%w: %s is the only member: no other node could take over", ErrRefused,
			o.cfg.Self.NodeID)
	}
	deadline := time.Now().Add(drainPatience)
	for {
		err := o.drainOnce(ctx, req.Force)
		switch {
		case err == nil:
			return o.drainStatus(), nil
		case !errors.Is(err, ErrRefused):
			return api.DrainStatus{}, err
		case time.Now().Before(deadline) && pause(ctx):
		case o.cfg.Drain.On():
			return api.DrainStatus{}, fmt.Errorf("%w; it keeps draining, but do not stop it now", err)
		default:
			return api.DrainStatus{}, fmt.Errorf(
				"%w; bring the other nodes back first, or drain it anyway with --force", err)
		}
	}
}

// drainOnce makes this node drain if the cluster can do without it.
func (o *Service) drainOnce(ctx context.Context, force bool) error {
	check := func() error {
		if force {
			return nil
		}
		return o.checkMajority(ctx)
	}
	if err := check(); err != nil {
		return err
	}
	if o.cfg.Drain.since.CompareAndSwap(0, time.Now().UnixMilli()) {
		// Another node may have begun since the check. Each now shows its drain before it looks again, so at least
		// one of the two sees the other's.
		if err := cmp.Or(check(), o.announceDrain(true)); err != nil {
			return errors.Join(err, o.endDrain())
		}
	}
	if o.cfg.Raft.State().Role != raftnode.Leader {
		return nil
	}
	if _, err := o.transfer(ctx, api.TransferRequest{}); err != nil && !errors.Is(err, raftnode.ErrNotLeader) {
		return errors.Join(fmt.Errorf("transfer leadership: %w", err), o.endDrain())
	}
	o.cfg.Logger.Info("draining: this node has transferred leadership and forwards writes")
	return nil
}

func (o *Service) endDrain() error {
	o.cfg.Drain.since.Store(0)
	return o.announceDrain(false)
}

// pause waits between two attempts, for a random time so that two nodes do not keep refusing each other. It returns
// false if ctx ends first.
func pause(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(100*time.Millisecond + rand.N(200*time.Millisecond)):
		return true
	}
}

// DrainToStop drains a node that was told to stop. It returns when clients no longer need the node, when waiting would
// serve nobody, or when ctx ends. While the cluster has no majority without this node, the node goes on serving.
func (o *Service) DrainToStop(ctx context.Context) {
	o.cfg.Drain.stopping.Store(true)
	if o.cfg.Peers.NeverVotes() {
		return
	}
	for logged := false; o.clusterGoesOn(ctx); pause(ctx) {
		if o.tooEarlyToDrain(ctx) {
			continue
		}
		err := o.drainOnce(ctx, false)
		if err == nil && survey.Drained(o.drainStatus(), survey.RoutesEvery) {
			o.cfg.Logger.Info("drained", "state", survey.DescribeDrain(o.drainStatus()))
			return
		}
		if err != nil && !logged && ctx.Err() == nil {
			logged = true
			o.cfg.Logger.Warn("this node cannot be drained now, so it goes on serving for a while", "reason", err)
		}
	}
	if ctx.Err() != nil {
		o.cfg.Logger.Warn("stopping before the node is drained; clients may notice",
			"state", survey.DescribeDrain(o.drainStatus()))
		return
	}
	o.cfg.Logger.Info("not draining: the other voters are stopping too, or are no majority")
}

// tooEarlyToDrain reports whether a drain would send clients to a voter that they do not know or have not reconnected
// to, while ctx leaves time to wait for that and to drain.
func (o *Service) tooEarlyToDrain(ctx context.Context) bool {
	if end, ok := ctx.Deadline(); o.cfg.Drain.On() || ok && time.Until(end) < 2*knownAfter {
		return false
	}
	return anyUnknown(time.Since(o.started), o.ask(ctx, o.otherVoters()))
}

// clusterGoesOn reports whether this node belongs to a majority in which another node is not stopping. It asks again
// before it says no, because the others may just have been slow.
func (o *Service) clusterGoesOn(ctx context.Context) bool {
	for attempt := 1; ; attempt++ {
		others := o.ask(ctx, o.otherVoters())
		up, stays := 1, false
		for _, v := range others {
			if v.NodeStatus != nil {
				up++
				stays = stays || !v.Stopping
			}
		}
		if stays && up > (len(others)+1)/2 {
			return true
		}
		if len(others) == 0 || attempt == 3 || !pause(ctx) {
			return false
		}
	}
}

// announceDrain makes routes name another node's standby port, or this one's again.
func (o *Service) announceDrain(drains bool) error {
	return o.cfg.Members.UpdateTags(func(t *membership.Tags) { t.Draining = drains })
}
