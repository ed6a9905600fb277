package messaging

import (
	"bytes"
	"context"
	"hash/maphash"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/messaging/stats"
	"raftmq/fsm/raftnode"
)

// The leader decides before it proposes whether a send is a duplicate; Apply knows nothing of it. Earlier copies are
// found in the key index. Those that the index does not have yet are found among the claims, by a hash of their
// content. Both only name candidates: duplicate_match.go compares them with the stored bytes (Equal-Or-Stored).

// Repeat says that a node sends a request again because a leader did not answer. Such a send is checked on all topics.
type Repeat uint8

const (
	// FirstTry is a request as the client has sent it.
	FirstTry Repeat = iota
	// RepeatToQueue is a repeated request that names its queue.
	RepeatToQueue
	// RepeatToAnyQueue is a repeated request whose queue the leader chooses.
	RepeatToAnyQueue
)

const (
	// maxCandidates is how many stored records are compared with one send.
	maxCandidates = 8
	// maxStoredClaims bounds the claims that wait for the index. It is reached only if the index is off or stalled.
	maxStoredClaims = 1 << 16
	// maxRepeats bounds the repeats that are remembered.
	maxRepeats = 1 << 16
	// maxWaitingBytes bounds the copies of sends that wait for the outcome of an equal one.
	maxWaitingBytes = 32 << 20
	// indexPatience is how long a new leader waits for its index before it stores messages in doubt.
	indexPatience = time.Second
)

// duplicates recognizes sends that are stored already.
type duplicates struct {
	s    *Service
	seed maphash.Seed

	// The index is awaited again when the term or unclaimed has changed. awaited is their sum at that time. unclaimed
	// counts recalls, and the times that this node has stopped leading, which it may do again in the same term.
	unclaimed, awaited atomic.Uint64
	awaiting           sync.Mutex
	// ownFrom is where the log ended when this node began to lead.
	ownFrom atomic.Int64

	mu sync.Mutex // guards what follows
	// needed is how far the index must be, so that it has every record that has no claim.
	needed       int64
	claims       map[uint64]claim
	stored       []storedClaim // the applied claims, oldest first
	keys         keyUses
	waitingBytes int
	// repeats has the time at which each repeat came. Its first try may still be on its way, on the old connection.
	repeats map[try]time.Time
	halves
}

// try names one request of a client.
type try struct {
	hash uint64
	birth
}

// claim stands for a send that is proposed, or applied and perhaps not indexed.
type claim struct {
	phyOffset int64     // notApplied until it is
	birth     birth     // while it is not applied
	waiting   []*resent // equal sends that get its outcome
}

const notApplied = -1

type storedClaim struct {
	hash, key      uint64
	phyOffset, end int64
}

func (d *duplicates) init(s *Service) {
	d.s, d.seed, d.claims = s, maphash.MakeSeed(), map[uint64]claim{}
	d.ending, d.shared = map[int64]int{}, map[int64]sharing{}
	d.repeats, d.keys = map[try]time.Time{}, keyUses{}
}

func (d *duplicates) leaderChanged(last, now raftnode.State) {
	if last.Ready && !now.Ready {
		d.unclaimed.Add(1)
	}
	if now.Ready && (!last.Ready || last.Term != now.Term) {
		_, end := d.s.store.LogRange()
		d.ownFrom.Store(end)
	}
}

// takes reports whether m is a duplicate, which is then answered instead of being proposed. After false and no error,
// settle must follow. sent are the properties as the client has given them. Sends to retry and dead letter topics
// keep the key of their original and are checked only if a gateway repeats them.
func (d *duplicates) takes(m *Send, sent []byte) (bool, error) {
	window := d.s.tables.DedupWindow(m.topic)
	m.claim, m.usedKey = 0, 0
	m.NeedsID = window > 0 && bytes.Equal(m.Message.Topic, halfTopic)
	if m.Options.Unanswered != nil {
		if taken, err := d.takesRepeat(m, window); taken || err != nil {
			return taken, err
		}
		m.Options.Repeat = FirstTry // Only a window can still make it a duplicate.
	}
	if window == 0 && m.Options.Repeat == FirstTry && m.Options.MayRepeat == FirstTry || record.OfGroup(m.topic) {
		return false, nil
	}
	state := d.s.raft.State()
	if !state.Ready { // If it led a moment later, it would store the message unchecked.
		return false, d.s.typed(raftnode.ErrNotLeader)
	}
	r := &m.resent
	*r = resent{Send: m, window: window, try: r.try}
	if o := &m.Options; o.Repeat == FirstTry && o.ForwardedIn != 0 && o.ForwardedIn < state.Term {
		o.Repeat, r.late = o.MayRepeat, true // A leader of a term in between may have stored its repeat.
	}
	unchecked := window == 0 && m.Options.Repeat == FirstTry
	key := r.key()
	if unchecked && len(key) == 0 {
		return false, nil
	}
	taken, sure := false, false
	if len(key) > 0 {
		hash := r.hash(d.seed)
		if unchecked && d.claimFirstTry(r, hash) {
			return false, nil
		}
		r.history = historyOf(m, sent)
		taken, sure = d.check(r, key, hash, state.Term)
	}
	if !taken && d.s.raft.State().Term != state.Term { // The check may wait, and another leader may have stored a copy.
		err := d.s.typed(raftnode.ErrNotLeader)
		d.settle(m, 0, err)
		return false, err
	}
	if !taken && (!sure || m.overdue) {
		d.s.Counts.Items.Get(stats.TopicInDoubt, m.topic).Add(int64(len(m.sizes)))
	}
	return taken, nil
}

// claimFirstTry lets a node's repeat find a send that is not checked itself. It returns false if the repeat was first.
func (d *duplicates) claimFirstTry(r *resent, hash uint64) bool {
	born := birthOf(&r.Message)
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, late := d.repeats[try{hash, born}]; late {
		return false
	}
	d.dropClaimsLocked(d.s.store.Indexed())
	if d.claims[hash].phyOffset != notApplied {
		d.claims[hash], r.claim = claim{phyOffset: notApplied, birth: born}, hash
	}
	return true
}

// noteRepeatLocked remembers a repeat, and makes a first try that comes after its repeat count as one.
func (d *duplicates) noteRepeatLocked(r *resent, this try) {
	if r.Options.Repeat != FirstTry && !r.late && len(d.repeats) < maxRepeats {
		d.repeats[this] = d.s.Now()
	} else if _, late := d.repeats[this]; late && r.Options.Repeat == FirstTry {
		r.Options.Repeat = r.Options.MayRepeat
	}
}

// check looks for an earlier copy among the claims, and then in the index. sure is false if one may have been missed.
func (d *duplicates) check(r *resent, key []byte, hash, term uint64) (taken, sure bool) {
	born, keyHash := birthOf(&r.Message), r.keyHash(d.seed, key)
	d.awaitIndex(term + d.unclaimed.Load())
	d.mu.Lock()
	d.noteRepeatLocked(r, try{hash, born})
	indexed := d.s.store.Indexed()
	d.dropClaimsLocked(indexed)
	sure = indexed >= d.needed
	c, claimed := d.claims[hash]
	use := d.keys[keyHash]
	mayBeRecalled := !sure && bytes.Equal(r.Message.Topic, timerTopic) // Only the index tells that of a first copy.
	proposed := claimed && c.phyOffset == notApplied
	if proposed && !mayBeRecalled && r.isRetryOf(c, use) && d.waitLocked(hash, r) {
		d.mu.Unlock()
		return true, false
	}
	d.keys.begin(keyHash)
	r.usedKey = keyHash
	if proposed || mayBeRecalled {
		d.mu.Unlock()
		return false, false
	}
	r.keyReused, r.keyUsedAt = use.proposed > 0, use.newest
	// The claim comes before the search, so that one of two equal sends always sees the other.
	d.claims[hash], r.claim = claim{phyOffset: notApplied, birth: born}, hash
	d.mu.Unlock()

	found := claimed && c.phyOffset+r.size() > indexed && r.matches(c.phyOffset)
	if !found {
		var complete bool
		found, complete = r.search(key)
		sure = sure && complete
	}
	if !found {
		return false, sure && !r.unread && !r.doubt
	}
	d.settle(r.Send, r.PhyOffset, nil)
	r.answer()
	return true, true
}

// isRetryOf reports whether the send may take the outcome of an equal send that is proposed.
func (r *resent) isRetryOf(c claim, use keyUse) bool {
	sameRequest := r.Options.Repeat != FirstTry && c.birth == birthOf(&r.Message)
	return sameRequest || use.proposed <= 1 && !r.fromOtherProcess(c.birth)
}

// awaitIndex waits until the index has the records that have no claim: those of former leaders, and recalls. It does
// not wait for an index that is known to be behind.
func (d *duplicates) awaitIndex(epoch uint64) {
	if d.awaited.Load() >= epoch {
		return
	}
	d.awaiting.Lock()
	defer d.awaiting.Unlock()
	if d.awaited.Load() >= epoch {
		return
	}
	ctx, cancel := context.WithTimeout(d.s.ctx, indexPatience)
	defer cancel()
	d.mu.Lock()
	behind := d.s.store.Indexed() < d.needed
	d.mu.Unlock()
	if behind {
		cancel()
	}
	end, err := d.s.store.AwaitIndex(ctx)
	if err != nil && (!behind || d.awaited.Load() == 0) {
		d.s.Logger.Warn("retried sends may be stored twice until the key index has all messages", "error", err)
	}
	d.mu.Lock()
	d.needed = max(d.needed, end)
	d.mu.Unlock()
	d.awaited.Store(epoch)
}

// dropClaimsLocked forgets the claims of records that are indexed, and the oldest if there are too many.
func (d *duplicates) dropClaimsLocked(indexed int64) {
	for len(d.stored) > 0 && (d.stored[0].end <= indexed || len(d.stored) > maxStoredClaims) {
		oldest := d.stored[0]
		d.stored, d.needed = d.stored[1:], max(d.needed, oldest.end)
		d.keys.forget(oldest.key, oldest.phyOffset)
		if c, ok := d.claims[oldest.hash]; ok && c.phyOffset == oldest.phyOffset {
			delete(d.claims, oldest.hash)
		}
	}
}

// waitLocked lets a send wait for the outcome of the one that has the claim. It returns false if too many wait.
func (d *duplicates) waitLocked(hash uint64, r *resent) bool {
	if d.waitingBytes+int(r.size()) > maxWaitingBytes {
		return false
	}
	kept := &resent{Send: r.Send, window: r.window, records: r.encoded(), waited: true} // the request will be gone
	c := d.claims[hash]
	c.waiting = append(c.waiting, kept)
	d.claims[hash], d.waitingBytes = c, d.waitingBytes+len(kept.records)
	return true
}

// settle takes the outcome of a send that may have a claim: its records begin at phyOffset, or it has failed. Equal
// sends that have waited for it get the same outcome.
func (d *duplicates) settle(m *Send, phyOffset int64, err error) {
	hash, key := m.claim, m.usedKey
	if hash == 0 && key == 0 {
		return
	}
	m.claim, m.usedKey = 0, 0
	d.mu.Lock()
	waiting := d.claims[hash].waiting
	for _, r := range waiting {
		d.waitingBytes -= len(r.records)
	}
	if err != nil {
		delete(d.claims, hash)
		d.keys.finish(key, 0)
	} else {
		if hash != 0 {
			d.claims[hash] = claim{phyOffset: phyOffset}
		}
		d.keys.finish(key, phyOffset)
		d.stored = append(d.stored, storedClaim{hash, key, phyOffset, phyOffset + m.size()})
	}
	d.mu.Unlock()
	for _, r := range waiting {
		switch {
		case err != nil:
			r.Done(err)
		case r.matches(phyOffset):
			r.answer()
		default: // It is too late to store it in its order, so the client has to send it again.
			r.Done(&Error{Reason: ErrBusy})
		}
	}
}

// answer ends a send whose results name its earlier copy.
func (r *resent) answer() {
	if !r.sharesHalf {
		r.acknowledge()
		return
	}
	r.s.duplicates.replicateSharing(r.QueueOffset, func(err error) {
		if err != nil {
			r.Done(err)
		} else {
			r.acknowledge()
		}
	})
}

func (r *resent) acknowledge() {
	s, m := r.s, r.Send
	s.Counts.Items.Get(stats.TopicDuplicates, m.topic).Add(int64(len(m.sizes)))
	finish := func(flushErr error) {
		m.Unflushed = flushErr != nil
		m.Done(nil)
	}
	if m.wait && s.store.Mode() == store.SyncFlush {
		s.store.WaitFlushed(m.PhyOffset+m.size(), finish)
	} else {
		finish(nil)
	}
}

// forgetOld drops what is known of decided transactions, and of repeats whose first try can no longer come.
func (d *duplicates) forgetOld() {
	d.forgetSharing()
	now := d.s.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.repeats, func(_ try, at time.Time) bool { return now.Sub(at) > repeatWindow })
}
