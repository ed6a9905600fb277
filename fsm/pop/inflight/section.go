package inflight

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"raftmq/fsm/command"
)

// sectionVersion is the first number of the section. The rest is coded as the commands are.
const sectionVersion = 1

// section is the state as a snapshot has it. Modes and queues are sorted.
type section struct {
	horizon int64
	modes   []Mode
	voids   []void
	queues  []savedQueue
}

type savedQueue struct {
	key     Key
	next    int64
	entries []Entry
}

func (k *Key) code(c *codec) {
	k.Subscription.code(c)
	k.Place.code(c)
}

func (m *Mode) code(c *codec) {
	m.Subscription.code(c)
	c.flag(&m.Pop)
	number(c, &m.Share, math.MinInt32, math.MaxInt32)
}

func (v *void) code(c *codec) {
	v.key.code(c)
	c.counts(&v.offset, &v.until)
}

func (e *Entry) code(c *codec) {
	c.counts(&e.Offset, &e.PopTime, &e.Deadline, &e.Promised)
	number(c, &e.Count, math.MinInt32, math.MaxInt32)
	flags := e.Flags
	if e.Excused > 0 {
		flags |= withExcused
	}
	if e.Holder.known() {
		flags |= withHolder
	}
	if number(c, &flags, 0, int64(2*withHolder-1)); c.reading {
		e.Flags = flags &^ (withExcused | withHolder)
	}
	if flags&withHolder != 0 {
		c.holder(&e.Holder)
	}
	if flags&withExcused != 0 {
		number(c, &e.Excused, 1, math.MaxUint16)
	}
	c.hash(&e.Attempt)
	if e.Flags&Stays != 0 {
		c.hash(&e.Chain)
	}
}

func (q *savedQueue) code(c *codec) {
	q.key.code(c)
	c.counts(&q.next)
	list(c, &q.entries, (*Entry).code)
}

func (s *section) code(c *codec) {
	c.counts(&s.horizon)
	list(c, &s.modes, (*Mode).code)
	list(c, &s.voids, (*void).code)
	list(c, &s.queues, (*savedQueue).code)
}

// Capture implements metadata.Part. It copies no entries: a queue copies its own when it changes next.
func (s *State) Capture() func(dst []byte) []byte {
	saved := section{modes: s.Modes()}
	s.mu.Lock()
	defer s.mu.Unlock()
	saved.horizon, saved.voids = s.horizon, slices.Clone(s.voids)
	for k, q := range s.queues {
		saved.queues, q.captured = append(saved.queues, savedQueue{k, q.next, q.entries}), true
	}
	return func(dst []byte) []byte {
		if saved.horizon == 0 && len(saved.modes)+len(saved.voids)+len(saved.queues) == 0 {
			return dst
		}
		slices.SortFunc(saved.queues, func(a, b savedQueue) int {
			return cmp.Or(a.key.compare(b.key.Subscription), cmp.Compare(a.key.Stored(), b.key.Stored()),
				cmp.Compare(a.key.QueueID, b.key.QueueID), cmp.Compare(a.key.Stream, b.key.Stream))
		})
		c := codec{b: append(dst, sectionVersion)}
		saved.code(&c)
		return c.b
	}
}

// Restore implements metadata.Part.
func (s *State) Restore(b []byte) (install func(), err error) {
	var saved section
	if len(b) > 0 {
		if b[0] != sectionVersion {
			return nil, fmt.Errorf("%w: version %d of POP's state", command.ErrUnknown, b[0])
		}
		if err := decode(b[1:], "state", saved.code); err != nil {
			return nil, err
		}
	}
	restored := New(nil, nil)
	for _, m := range saved.modes {
		restored.modes[m.Subscription] = m
	}
	for _, in := range saved.queues {
		q := &queue{entries: in.entries, next: in.next}
		sound := len(q.entries) > 0 && restored.queues[in.key] == nil
		for i, e := range q.entries {
			sound = sound && e.Offset < q.next && (i == 0 || e.Offset > q.entries[i-1].Offset)
			if e.Flags&Stays != 0 {
				q.staying++
			}
		}
		if !sound {
			return nil, fmt.Errorf("%w: POP's state of group %q in queue %d of %q", command.ErrMalformed, in.key.Group,
				in.key.QueueID, in.key.Stored())
		}
		restored.queues[in.key] = q
		restored.lists.update(in.key, q.entries)
		restored.entries += len(q.entries)
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.queues, s.entries, s.modes = restored.queues, restored.entries, restored.modes
		s.lists = restored.lists
		s.horizon, s.voids = saved.horizon, saved.voids
	}, nil
}
