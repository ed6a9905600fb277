package inflight

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

// ErrOutdated refuses a command that was built on another state.
var ErrOutdated = errors.New("inflight: the queue has changed since the command was built")

// Stale lists, by their positions in the command, the handles that had no effect: their time is over, or their messages
// were delivered again.
type Stale struct{ At []int }

func (s *Stale) Error() string {
	return fmt.Sprintf("inflight: %d handles are no longer valid", len(s.At))
}

func staleAt(at []int) command.Result {
	if at == nil {
		return command.Result{}
	}
	return command.Result{Err: &Stale{at}}
}

// Commands implements metadata.Part.
func (s *State) Commands() command.Handlers {
	return command.Handlers{
		command.KindPopTake:   s.take,
		command.KindPopAck:    s.ack,
		command.KindPopChange: s.change,
		command.KindPopExpire: s.expire,
		command.KindPopMode:   command.JSON(s.SetMode),
		command.KindPopSkip:   command.JSON(s.skip),

		command.KindLiteReset:  command.JSON(s.resetStreams),
		command.KindLiteForget: command.JSON(s.forgetStreams),
	}
}

// SetMode stores a mode.
func (s *State) SetMode(m Mode) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.modes[m.Subscription] = m
	return nil
}

// edit returns a queue that may be changed; settle must follow. Both run with mu held.
func (s *State) edit(k Key) *queue {
	q := s.queues[k]
	if q == nil {
		q = &queue{next: s.next(k), due: math.MaxInt64}
		s.queues[k] = q
	}
	if q.captured {
		q.entries, q.captured = slices.Clone(q.entries), false
	}
	s.entries -= len(q.entries)
	return q
}

// settle stores the group's consumer offset, from which a consumer that pulls would continue: the first message that
// neither is finished nor will come through the retry topic.
func (s *State) settle(k Key, q *queue) {
	offset := q.next
	if q.staying > 0 {
		offset = q.entries[slices.IndexFunc(q.entries, func(e Entry) bool { return e.Flags&Stays != 0 })].Offset
	}
	if k.Stream != 0 {
		s.streams.SetStreamOffset(k.Subscription, k.Stream, offset)
		s.lists.update(k, q.entries)
	} else {
		o := command.ConsumerOffset{Topic: k.Stored(), Group: k.Group, QueueID: k.QueueID, Offset: offset}
		s.offsets.SetOffset(o)
	}
	if s.entries += len(q.entries); len(q.entries) == 0 {
		delete(s.queues, k)
	}
}

// remove deletes a staying entry, and the acknowledged ones of its chain that only waited for it. If it was still held,
// the next one has its turn now.
func (q *queue) remove(i int, now int64) {
	if q.entries[i].alone() {
		q.cut(i, 1)
		q.staying--
		return
	}
	chain, inTime := q.entries[i].Chain, q.entries[i].Held(now)
	for first := true; i >= 0 && (first || q.entries[i].Flags&acked != 0); i, first = q.head(chain), false {
		q.cut(i, 1)
		q.staying--
	}
	if i >= 0 && inTime && q.entries[i].Held(now) {
		q.entries[i].Flags &^= Behind
	}
}

// cut takes n entries out. It moves the shorter side, since most are near the beginning.
func (q *queue) cut(i, n int) {
	if i < len(q.entries)-i-n {
		copy(q.entries[n:], q.entries[:i])
		q.entries = q.entries[n:]
	} else {
		q.entries = slices.Delete(q.entries, i, i+n)
	}
}

// head is the position of a chain's first entry, or -1.
func (q *queue) head(chain uint64) int {
	return slices.IndexFunc(q.entries, func(e Entry) bool { return e.Flags&Stays != 0 && e.Chain == chain })
}

func (q *queue) removeAll(match func(Entry) bool) {
	q.entries = slices.DeleteFunc(q.entries, func(e Entry) bool {
		if !match(e) {
			return false
		}
		if e.Flags&Stays != 0 {
			q.staying--
		}
		return true
	})
}

func (s *State) take(c command.Command, _ command.Log) (r command.Result, err error) {
	var t Take
	if err := decode(c.Payload, "take", t.code); err != nil {
		return r, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	seen := make(map[Place]bool, len(t.Queues))
	for i := range t.Queues {
		in := &t.Queues[i]
		if seen[in.Place] || !s.mayTake(&t, in) {
			return command.Result{Err: ErrOutdated}, nil
		}
		seen[in.Place] = true
	}
	for i := range t.Queues {
		k := Key{t.Subscription, t.Queues[i].Place}
		if t.Queues[i].Expected == NoOffset {
			s.offsets.Begins(k.Group, k.Stored(), t.Now)
		}
		q := s.edit(k)
		q.take(&t, &t.Queues[i])
		s.settle(k, q)
	}
	return r, nil
}

// mayTake reports whether a queue is as a take expects it, and whether the take keeps the order of all chains.
func (s *State) mayTake(t *Take, in *Taken) bool {
	k := Key{t.Subscription, in.Place}
	if !s.isAsExpected(k, in) {
		return false
	}
	var entries []Entry
	low, chains := in.Expected, map[uint64]bool{} // chains are those of which something is delivered
	if q := s.queues[k]; q != nil {
		if in.Next <= q.entries[len(q.entries)-1].Offset {
			return false
		}
		from, _ := q.find(in.First)
		entries = q.entries[from:]
	}
	for _, p := range in.New {
		if p.Offset < low || p.Offset >= in.Next {
			return false
		}
		if low = p.Offset + 1; p.Chained() && !p.Waits {
			chains[p.Chain] = true
		}
	}
	if len(in.Again) == 0 && len(chains) == 0 {
		return true
	}
	blocked, again := blockedChains(entries, t.Now, t.Attempt), in.Again
	for i := range entries {
		switch e := &entries[i]; {
		case e.Flags&Stays == 0:
		case len(again) == 0 || again[0].Offset != e.Offset:
			if !e.alone() {
				blocked[e.Chain] = true
			}
		case blocked[e.Chain] || e.blocks(t.Now, t.Attempt) || e.PopTime >= t.PopTime:
			return false
		case e.Suspension() != again[0].Flags&suspended: // the consumer would be told a wrong attempt
			return false
		default:
			again = again[1:]
		}
	}
	for chain := range chains {
		if blocked[chain] {
			return false
		}
	}
	return len(again) == 0
}

func (q *queue) take(t *Take, in *Taken) {
	deliver := func(e *Entry, flags Flags) {
		if t.Attempt == 0 || e.Attempt != t.Attempt || !e.Held(t.Now) {
			e.Count, e.Excused = e.Past()
			e.Count++
		}
		e.PopTime, e.Deadline, e.Promised = t.PopTime, t.Deadline, max(e.Promised, t.Deadline)
		e.Attempt, e.Holder, e.Flags, q.due = t.Attempt, t.Holder, flags&^suspended, min(q.due, t.Deadline)
	}
	if q.staying > 0 && q.entries[0].Offset < in.First {
		q.removeAll(func(e Entry) bool { return e.Flags&Stays != 0 && e.Offset < in.First })
	}
	repeated := map[uint64]bool{}
	for _, p := range in.Again {
		i, _ := q.find(p.Offset)
		deliver(&q.entries[i], p.Flags|Stays)
		repeated[q.entries[i].Chain] = true
	}
	for i := 0; i < len(q.entries) && len(repeated) > 0; i++ {
		// What follows a message that comes again must come again too, or it would be finished out of order.
		if e := &q.entries[i]; e.Flags&acked != 0 && repeated[e.Chain] {
			e.wait(0)
		}
	}
	q.entries = slices.Grow(q.entries, len(in.New))
	for _, p := range in.New {
		e := Entry{Offset: p.Offset, Chain: p.Chain, Flags: Stays}
		if !p.Waits {
			deliver(&e, p.Flags)
		}
		if q.entries = append(q.entries, e); e.Flags&Stays != 0 {
			q.staying++
		}
	}
	q.next = in.Next
}

// lookup returns the position of the entry that a handle names, if that entry exists and is of the handle's delivery.
func (s *State) lookup(k Key, r Ref) (e *Entry, i int, valid bool) {
	q := s.queues[k]
	if q == nil {
		return nil, 0, false
	}
	i, ok := q.find(r.Offset)
	if !ok {
		return nil, 0, false
	}
	return &q.entries[i], i, q.entries[i].PopTime == r.PopTime
}

func (s *State) ack(c command.Command, _ command.Log) (command.Result, error) {
	var a Ack
	if err := decode(c.Payload, "ack", a.code); err != nil {
		return command.Result{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var stale []int
	for n := 0; n < len(a.Refs); n++ {
		r := a.Refs[n]
		k := Key{a.Subscription, r.Place}
		switch e, i, valid := s.lookup(k, r); {
		case e == nil && s.wasAcked(k, r, a.Now), valid && e.Flags&acked != 0:
		case !valid || !e.Held(a.Now):
			stale = append(stale, n)
		default:
			q := s.edit(k)
			n += q.ack(i, a.Refs[n+1:], r.Place, a.Now)
			s.settle(k, q)
		}
	}
	return staleAt(stale), nil
}

// ack finishes an entry. It finishes the entries behind it too, as long as they do not stay and the next handles are
// theirs, and returns how many those are.
func (q *queue) ack(i int, next []Ref, place Place, now int64) (more int) {
	if e := &q.entries[i]; e.Flags&Stays != 0 {
		if e.alone() || q.head(e.Chain) == i {
			q.remove(i, now)
		} else {
			e.Flags |= acked
		}
		return 0
	}
	for ; more < min(len(next), len(q.entries)-i-1); more++ {
		e, r := &q.entries[i+1+more], &next[more]
		if r.Place != place || r.Offset != e.Offset || r.PopTime != e.PopTime || e.Flags&Stays != 0 || !e.Held(now) {
			break
		}
	}
	q.cut(i, 1+more)
	return more
}

// wasAcked reports whether a message without an entry is certain to be finished.
func (s *State) wasAcked(k Key, r Ref, now int64) bool {
	next := s.next(k)
	return r.Until > max(now, s.horizon) && (r.Offset < next || next == NoOffset && r.Passed) &&
		!slices.ContainsFunc(s.voids, func(v void) bool {
			// A handle that lasts longer is of a later delivery, after a reset.
			return v.offset == r.Offset && v.key == k && r.Until <= v.until
		})
}

func (s *State) change(c command.Command, _ command.Log) (command.Result, error) {
	var x Change
	if err := decode(c.Payload, "change", x.code); err != nil {
		return command.Result{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var stale []int
	for n, r := range x.Refs {
		k := Key{x.Subscription, r.Place}
		e, i, valid := s.lookup(k, r)
		if !valid || !e.Held(x.Now) {
			stale = append(stale, n)
			continue
		}
		q := s.edit(k)
		e = &q.entries[i]
		e.Deadline, q.due = x.Deadline, min(q.due, x.Deadline)
		switch x.Why {
		case Failed:
			e.Flags = e.Flags&^suspended | returned
		case Postponed:
			e.Flags |= postponed
		case Suspended:
			e.Flags |= suspended
		}
		if x.PopTime != 0 {
			e.PopTime, e.Promised = x.PopTime, max(e.Promised, x.Deadline)
		}
		s.settle(k, q)
	}
	return staleAt(stale), nil
}

func (s *State) expire(c command.Command, log command.Log) (r command.Result, err error) {
	var x Expire
	if err := decode(c.Payload, "expiry", x.code); err != nil {
		return r, err
	}
	k := Key{x.Subscription, x.Place}
	copies, ok := s.mayExpire(k, &x)
	if !ok {
		return command.Result{Err: ErrOutdated}, nil
	}
	// Only this goroutine changes entries, so the check still holds after the records were stored without the lock.
	if r, err = log.Append(x.Records, copies); r.Err != nil || err != nil {
		return r, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if retry := (Key{x.Subscription, Place{Retry: true}}); copies > 0 && s.next(retry) == NoOffset &&
		string(record.View(x.Records).Topic()) == retry.Stored() {
		s.offsets.SetOffset(command.ConsumerOffset{Topic: retry.Stored(), Group: k.Group, Offset: r.QueueOffset})
	}
	s.horizon = max(s.horizon, x.Now)
	q := s.edit(k)
	for _, exit := range x.Exits {
		i, _ := q.find(exit.Offset)
		e := &q.entries[i]
		if exit.Fate == Kept {
			if e.Flags&Stays == 0 {
				q.staying, e.Chain = q.staying+1, OwnChain(e.Offset)
			}
			e.wait(min(e.Deadline, x.Now))
			continue
		}
		if s.noteVoid(void{k, e.Offset, e.Promised}); e.Flags&Stays != 0 {
			q.remove(i, x.Now)
		} else {
			e.Flags |= acked // all of these go in one pass, since a queue can have many entries
		}
	}
	q.removeAll(func(e Entry) bool { return e.Flags&(Stays|acked) == acked })
	s.settle(k, q)
	return r, nil
}

func (s *State) mayExpire(k Key, x *Expire) (copies int, ok bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for n, exit := range x.Exits {
		e, _, valid := s.lookup(k, Ref{Offset: exit.Offset, PopTime: exit.PopTime})
		if x.Forced {
			valid = e != nil && e.Flags&acked == 0
		} else {
			valid = valid && e.Held(x.Now) == x.Early && (x.Early || e.leaves() && e.Suspension() == exit.Suspension)
		}
		if !valid || n > 0 && exit.Offset <= x.Exits[n-1].Offset {
			return 0, false
		}
		if exit.Fate == Copied {
			copies++
		}
	}
	return copies, len(x.Exits) > 0
}

// noteVoid remembers a message that leaves its queue, for as long as a handle of it looks valid. Forgetting one moves
// the horizon, so that a doubt always ends in "stale", never in "acknowledged".
func (s *State) noteVoid(v void) {
	for len(s.voids) > 0 && (s.voids[0].until <= s.horizon || len(s.voids) >= maxVoids) {
		s.horizon, s.voids = max(s.horizon, s.voids[0].until), s.voids[1:]
	}
	if v.until > s.horizon {
		s.voids = append(s.voids, v)
	}
}

// Adopt adds messages that another broker has delivered at some time, and whose time is over. The offsets ascend, and
// the group has no offset in the queue yet. It is not a command: use it only on a state that no running cluster uses.
func (s *State) Adopt(k Key, offsets []int64, millis int64) error {
	in := Taken{Place: k.Place, Expected: NoOffset}
	for _, offset := range offsets {
		in.New, in.Next = append(in.New, Pick{Offset: offset}), offset+1
	}
	t := Take{Head: Head{k.Subscription, millis}, PopTime: millis, Deadline: millis, Queues: []Taken{in}}
	c := codec{}
	t.code(&c)
	r, err := s.take(command.Command{Payload: c.b}, nil)
	return errors.Join(r.Err, err)
}

// Committed takes a consumer offset that a reset or a pulling consumer has stored. The group
// continues there. Messages below it that are with a consumer still come through the retry topic if they
// are not acknowledged; all other entries are dropped.
func (s *State) Committed(o command.ConsumerOffset) {
	k := KeyOf(o.Group, o.Topic, o.QueueID)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.queues[k] != nil {
		q := s.edit(k)
		q.removeAll(func(e Entry) bool { return e.Flags&Stays != 0 || e.Offset >= o.Offset })
		q.next = o.Offset
		s.settle(k, q)
	}
}

// skip finishes the messages below some offsets. Unlike a reset, it lets no finished message come again.
func (s *State) skip(c command.OffsetsSkip) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, o := range c.Offsets {
		if o.Offset < 0 || o.QueueID < 0 || o.QueueID > record.MaxQueueID {
			continue
		}
		k := KeyOf(o.Group, o.Topic, o.QueueID)
		q := s.edit(k)
		q.finishAll(func(offset int64) bool { return offset < o.Offset })
		q.next = max(q.next, o.Offset)
		s.settle(k, q)
	}
	return nil
}

// finishAll removes the entries at some offsets, and the acknowledged entries that have waited only for those.
func (q *queue) finishAll(match func(offset int64) bool) {
	open := map[uint64]bool{} // the chains that keep a message
	q.removeAll(func(e Entry) bool {
		if match(e.Offset) || e.Flags&acked != 0 && !open[e.Chain] {
			return true
		}
		open[e.Chain] = open[e.Chain] || e.Flags&Stays != 0
		return false
	})
}

// FinishWithin finishes the entries of all groups whose messages are lost. A retry topic is named as it is stored.
func (s *State) FinishWithin(holes func(topic string, queueID int32) command.Stretches) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, k := range slices.Collect(maps.Keys(s.queues)) { // in any order, since each concerns only its own queue
		lost := holes(k.Stored(), k.QueueID)
		if len(lost) == 0 || k.Stream != 0 {
			continue
		}
		q := s.edit(k)
		q.finishAll(func(offset int64) bool {
			_, isLost := lost.At(offset)
			return isLost
		})
		s.settle(k, q)
	}
}

// Drop deletes the entries of the topics and groups that match. A retry topic is named as it is stored.
func (s *State) Drop(match func(topic, group string) bool) {
	s.drop(func(k Key) bool { return match(k.Stored(), k.Group) })
}

func (s *State) drop(match func(Key) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for k, q := range s.queues {
		if match(k) {
			s.lists.update(k, nil)
			s.entries -= len(q.entries)
			delete(s.queues, k)
		}
	}
}

// DropModes deletes the modes of the topics and groups that match.
func (s *State) DropModes(match func(topic, group string) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.modes, func(sub Subscription, _ Mode) bool { return match(sub.Topic, sub.Group) })
}
