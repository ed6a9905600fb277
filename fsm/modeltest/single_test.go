package modeltest

import (
	"errors"
	"slices"
	"time"

	"raftmq/fsm/messaging"
	"raftmq/fsm/pop"
)

// listed is an unfinished message as an operator sees it.
type listed struct {
	pop.Unfinished
	id
	on int
}

// unfinishedOf lists a group's unfinished messages in small pages. All that its consumers hold must be among them.
func (w *world) unfinishedOf(group string) (all []listed) {
	w.need(w.all()...)
	w.catchUp()
	for _, b := range w.cluster {
		all = append(all, w.unfinishedIn(b, group)...)
	}
	for i, s := range w.accounts[group].of {
		shown := slices.ContainsFunc(all, func(m listed) bool { return m.id == id(i) })
		if s.held.After(time.Now()) && !s.excused && !shown {
			violate("wrong list", "a consumer of %s holds %v, which is not listed", group, id(i))
		}
	}
	return all
}

func (w *world) unfinishedIn(b *brokerGroup, group string) (all []listed) {
	if _, exists := b.node.Tables.Group(group); !exists {
		return nil
	}
	for from := int64(0); ; {
		page, next, err := b.svc.InFlight.List(pop.Selection{Group: group}, nil, from, 3)
		b.check(err)
		for _, m := range page {
			if len(all) > 0 && m.Position <= all[len(all)-1].Position {
				violate("wrong list", "%s lists %+v after %+v", group, m, all[len(all)-1])
			}
			i := w.identify(&b.scan(queue{b.on, m.StoredIn, m.QueueID}, m.Offset)[0])
			all = append(all, listed{m, i, b.on})
		}
		from = next
		if next == 0 {
			return all
		}
	}
}

// choose returns the oldest or the newest unfinished message. Consumers lose it, and what waits for it, and no other.
func (w *world) choose(group, which string) (m listed, ok bool) {
	all := w.unfinishedOf(group)
	if len(all) == 0 {
		return m, false
	} else if which == "newest" {
		all = all[len(all)-1:]
	}
	m = all[0]
	for _, other := range all {
		if other == m || m.Behind > 0 && other.on == m.on && other.StoredIn == m.StoredIn &&
			other.QueueID == m.QueueID && other.MessageGroup == m.MessageGroup {
			w.hold(group, other.id, time.Time{})
		}
	}
	return m, true
}

// release and makeDeadLetter let a consumer fetch first, so that there mostly is something to move.
func (w *world) release(s step) {
	w.fetchOnly(step{"fetch", s[1], "newest", "3"})
	in := messaging.Intervention{Selection: pop.Selection{Group: s[1]}}
	var where []int
	if s[2] == "client" {
		in.Client = w.app(s[1]).client
		all := w.unfinishedOf(s[1])
		if len(all) == 0 || in.Client == "" {
			return
		}
		for _, m := range all {
			if m.Client == in.Client {
				w.hold(s[1], m.id, time.Time{})
			}
			where = slices.Compact(append(where, m.on))
		}
	} else if m, ok := w.choose(s[1], s[2]); ok {
		in.ID, where = m.ID, []int{m.on}
	}
	w.mustIn(where, func(b *brokerGroup) error {
		released, err := b.svc.InFlight.Release(ctx, in)
		w.note("release", s[1], len(released), err)
		if errors.Is(err, pop.ErrNotHeld) {
			return nil
		}
		return err
	})
}

func (w *world) makeDeadLetter(s step) {
	w.fetchOnly(step{"fetch", s[1], "oldest", "3"})
	m, ok := w.choose(s[1], s[2])
	if !ok {
		return
	}
	w.note("operator's dead letter", s[1], m.id)
	// The operator stands in for a listener that has failed it. The group gets a copy even of one that only waited.
	w.show(s[1], m.id)
	w.accounts[s[1]].of[m.id].retried = true
	if slices.ContainsFunc(w.members[s[1]], func(c *consumer) bool {
		return c.queues[queue{m.on, w.messages[m.id].topic, w.messages[m.id].queue}] != nil ||
			slices.ContainsFunc(c.cache, func(r *received) bool { return r.id == m.id && r.from != nil })
	}) {
		w.sendBack(s[1], m.id) // a consumer that has begun to pull has its own copy, or will read one
	}
	before := w.accounts[s[1]].nextDead
	w.must(m.on, func(b *brokerGroup) error {
		in := messaging.Intervention{Selection: pop.Selection{Group: s[1]}, ID: m.ID}
		_, _, err := b.svc.InFlight.DeadLetter(ctx, in)
		return err
	})
	// Once its time is over, the leader may have moved it to the retry topic first.
	w.catchUp()
	if w.accounts[s[1]].nextDead == before && time.Now().UnixMilli() < m.DeadlineMillis {
		violate("no dead letter", "%v did not become a dead letter of %s", m.id, s[1])
	}
}
