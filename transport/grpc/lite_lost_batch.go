package grpc

import (
	"context"
	"sync"
	"time"

	"raftmq/fsm/pop"
	"raftmq/fsm/pop/inflight"
)

// A leader may die after a take and before its response. If another node has the client, that node repeats the take
// with its attempt id. If the leader had the client itself, the SDK asks with a new id, and the batch would stop its
// lite topics for its whole invisible time. A push consumer has one receive at a time, so only its last batch can be
// lost. The next leader gives that batch back if the consumer has changed its node just after the take, and then leaves
// the whole batch untouched. A wrong guess repeats one batch of that consumer, and uses up no attempt.

const (
	// movedWithin is how soon after a take a consumer must have come to another node.
	movedWithin = 5 * time.Second
	// lateAcks is how long its acknowledgements may take from its first receive on. The SDKs repeat them each second.
	lateAcks = 1200 * time.Millisecond
)

type batchOwner struct {
	inflight.Subscription
	holder inflight.Holder
}

// lastBatch is the newest batch that a consumer has got from earlier leaders.
type lastBatch struct {
	popTime int64
	heads   map[inflight.Key]inflight.Entry // the first entry of each stream
}

// lastBatches is filled before a leader's first take from lite topics.
type lastBatches struct {
	mu   sync.Mutex
	term uint64
	all  map[batchOwner]*lastBatch
}

// remove returns a consumer's last batch once in each term, or else nil.
func (l *lastBatches) remove(owner batchOwner, term uint64, entries *inflight.State) *lastBatch {
	l.mu.Lock()
	defer l.mu.Unlock()
	if term > l.term {
		l.term = term
		l.all = findLastBatches(entries)
	}
	batch := l.all[owner]
	delete(l.all, owner)
	return batch
}

func findLastBatches(entries *inflight.State) map[batchOwner]*lastBatch {
	all := map[batchOwner]*lastBatch{}
	for _, k := range entries.StreamKeys() {
		head, exists := entries.Head(k)
		if !exists || head.Deferred() {
			continue
		}
		owner := batchOwner{k.Subscription, head.Holder}
		if batch := all[owner]; batch == nil || batch.popTime < head.PopTime {
			all[owner] = &lastBatch{head.PopTime, map[inflight.Key]inflight.Entry{k: head}}
		} else if batch.popTime == head.PopTime {
			batch.heads[k] = head
		}
	}
	return all
}

// untouched returns the handles of the batch, or nil if any of its streams has changed.
func (b *lastBatch) untouched(entries *inflight.State) (handles []pop.Handle) {
	for k, was := range b.heads {
		if head, _ := entries.Head(k); head != was {
			return nil
		}
		for _, e := range entries.Select(k, 0, pop.MaxMessages, b.has) {
			h := pop.Handle{Ordered: true, Stream: k.Stream, Offset: e.Offset, PopTime: e.PopTime}
			h.Invisible = max(e.Promised-e.PopTime, 0)
			handles = append(handles, h)
		}
	}
	return handles
}

func (b *lastBatch) has(e *inflight.Entry) bool { return e.PopTime == b.popTime }

// recoverLostBatch runs on the leader before each receive from lite topics.
func (s *Server) recoverLostBatch(t *take) {
	state, entries := s.cfg.Raft.State(), s.cfg.Tables.Pop
	if !state.Ready {
		return
	}
	owner := batchOwner{inflight.Subscription{Topic: t.Topic, Group: t.Group}, inflight.HolderOf(t.ClientID)}
	batch := s.lastBatches.remove(owner, state.Term, entries)
	if batch == nil || t.Arrived <= batch.popTime || t.Arrived > batch.popTime+movedWithin.Milliseconds() {
		return
	}
	s.spawn(func() {
		ctx, cancel := context.WithTimeout(s.running, maxHold)
		defer cancel()
		select {
		case <-time.After(lateAcks):
		case <-ctx.Done():
			return
		}
		if handles := batch.untouched(entries); len(handles) > 0 {
			_, _ = s.messaging.Pop.Extend(ctx, owner.Group, owner.Topic, handles, 0) // Else their invisible time ends.
		}
	})
}
