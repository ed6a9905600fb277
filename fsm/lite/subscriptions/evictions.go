package subscriptions

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

// Two SDKs keep listing a name that was taken from them. After a restart of all nodes, their sets would look like the
// owner's set. So evictions are replicated state, for as long as their members list the names. They follow from the
// commands alone, and never from the sets (Deterministic-Apply).

// maxEvictions bounds the snapshot. Further evictions are not remembered.
const maxEvictions = 50_000

type evictions struct {
	names map[Member]map[string]struct{}
	count int
}

func (e *evictions) apply(m Member, c command.LiteSubscribe) {
	if c.Action != command.LiteReplace {
		for _, name := range c.Names {
			e.remove(m, name)
		}
	} else if !c.Republished {
		e.removeAll(m)
	}
	for _, evicted := range c.Evictions {
		e.add(Member{m.Subscription, evicted.LiteMember}, evicted.Name)
	}
}

func (e *evictions) has(m Member, name string) bool {
	_, has := e.names[m][name]
	return has
}

func (e *evictions) add(m Member, name string) {
	if e.count >= maxEvictions || e.has(m, name) {
		return
	}
	if e.names == nil {
		e.names = map[Member]map[string]struct{}{}
	}
	if e.names[m] == nil {
		e.names[m] = map[string]struct{}{}
	}
	e.names[m][name] = struct{}{}
	e.count++
}

func (e *evictions) remove(m Member, name string) {
	if !e.has(m, name) {
		return
	}
	e.count--
	delete(e.names[m], name)
	if len(e.names[m]) == 0 {
		delete(e.names, m)
	}
}

func (e *evictions) removeAll(m Member) {
	e.count -= len(e.names[m])
	delete(e.names, m)
}

// WasEvicted reports whether a member has lost a name by a takeover, and has not asked for the name since.
func (r *Registry) WasEvicted(m Member, name string) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.evicted.has(m, name)
}

// EvictedNames returns those names of a member, sorted.
func (r *Registry) EvictedNames(m Member) []string {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Sorted(maps.Keys(r.evicted.names[m]))
}

// EvictedMembers returns the members that have such names, in any order.
func (r *Registry) EvictedMembers() []Member {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Collect(maps.Keys(r.evicted.names))
}

// Commands implements metadata.Part.
func (r *Registry) Commands() command.Handlers {
	return command.Handlers{command.KindLiteSubscribe: command.JSON(r.Apply)}
}

// Capture implements metadata.Part. For each member in order, the section has its topic, consumer group, user and
// client id, and the sorted list of its evictions. Texts and lists follow their length, which is an unsigned varint.
func (r *Registry) Capture() func(dst []byte) []byte {
	r.mu.RLock()
	defer r.mu.RUnlock()
	saved := map[Member][]string{}
	for m, names := range r.evicted.names {
		saved[m] = slices.Collect(maps.Keys(names))
	}
	return func(b []byte) []byte {
		for _, m := range slices.SortedFunc(maps.Keys(saved), compareMembers) {
			for _, text := range []string{m.Topic, m.Group, m.User, m.Client} {
				b = record.AppendText(b, text)
			}
			b = record.AppendNumbers(b, int64(len(saved[m])))
			for _, name := range slices.Sorted(slices.Values(saved[m])) {
				b = record.AppendText(b, name)
			}
		}
		return b
	}
}

func compareMembers(a, b Member) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Group, b.Group), cmp.Compare(a.User, b.User),
		cmp.Compare(a.Client, b.Client))
}

// Restore implements metadata.Part. It also drops all sets, because the skipped entries may have removed any of them.
func (r *Registry) Restore(section []byte) (install func(), err error) {
	var restored evictions
	in := record.NewFields(section)
	for in.More() {
		var m Member
		for _, text := range []*string{&m.Topic, &m.Group, &m.User, &m.Client} {
			*text = string(in.Text())
		}
		for range in.Length() {
			restored.add(m, string(in.Text()))
		}
	}
	if !in.Whole() {
		return nil, fmt.Errorf("%w: the evictions from lite topics", command.ErrMalformed)
	}
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.groups, r.count = nil, 0
		r.removed, r.evicted = departures{}, restored
	}, nil
}
