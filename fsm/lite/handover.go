package lite

import (
	"slices"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/pop"
	"raftmq/fsm/pop/inflight"
)

// The SDKs keep retrying a message after they have lost its name. So the leader takes such messages back.

const (
	// Grace is for how long a former subscriber may at least acknowledge the messages that it holds.
	Grace = 3 * time.Second
	// The pause between two searches for such messages grows with each stream that is in flight.
	handoverPause  = time.Second
	pausePerStream = 20 * time.Microsecond
)

// loan is one delivery from a stream.
type loan struct {
	inflight.Key
	popTime int64
}

func (t *term) handOverRegularly() {
	select {
	case <-t.state.Begun():
	case <-t.ctx.Done():
		return
	}
	var noticed map[loan]time.Time
	for t.sleep(handoverPause + time.Duration(t.entries.StreamCount())*pausePerStream) {
		noticed = t.handOver(noticed)
	}
}

// handOver gives back the messages of former subscribers whose grace is over. It takes and returns the times at which
// this leader has first noticed their loans.
func (t *term) handOver(earlier map[loan]time.Time) map[loan]time.Time {
	noticed, due := map[loan]time.Time{}, map[inflight.Subscription][]pop.Handle{}
	now := t.cfg.Now().UnixMilli()
	isHeld := func(e *inflight.Entry) bool { return e.Held(now) }
	for _, k := range t.entries.StreamKeys() {
		held := t.entries.Select(k, 0, pop.MaxMessages, isHeld)
		if len(held) == 0 || !t.hasLeft(k, held[0].Holder) {
			continue
		}
		l := loan{k, held[0].PopTime}
		since, known := earlier[l]
		if !known {
			since = time.Now()
		}
		noticed[l] = since
		if time.Since(since) < Grace {
			continue
		}
		for _, e := range held {
			h := pop.Handle{Ordered: true, Stream: k.Stream, Offset: e.Offset, PopTime: e.PopTime}
			due[k.Subscription] = append(due[k.Subscription], h)
		}
	}
	for of, handles := range due {
		for some := range slices.Chunk(handles, pop.MaxHandles) {
			_ = t.cfg.GiveBack(t.ctx, of, some) // The next search tries again.
		}
	}
	return noticed
}

// hasLeft reports whether a client is certain to have no subscription to a stream. A node may lack a subscription, so
// its absence counts only if the node has seen its removal or an exclusive owner, or if the clients have had time to
// repeat their sets.
func (t *term) hasLeft(k inflight.Key, client inflight.Holder) bool {
	settings, err := t.Binding(k.Subscription)
	if err != nil || settings.LiteWildcard {
		return false
	}
	stream, err := t.byID(k.Subscription, k.Stream)
	if err != nil || stream.ID == 0 {
		return false
	}
	isClient := func(m command.LiteMember) bool { return inflight.HolderOf(m.Client) == client }
	subscribers := t.sets.Subscribers(k.Subscription, stream.Name)
	if slices.ContainsFunc(subscribers, isClient) {
		return false
	}
	if settings.LiteExclusive && len(subscribers) > 0 {
		return true
	}
	return time.Since(t.began) >= abandonedAfter || t.sets.HasLeft(k.Subscription, client, stream.Name)
}
