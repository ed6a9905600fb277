package recent

import (
	"cmp"
	"maps"
	"slices"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
)

// Only the state machine's goroutine changes the state, so it reads the state and writes notes without the lock.

// writeNotes returns where the log ends behind the notes.
func writeNotes(notes []record.LiteNote, log command.Log) (end int64, _ error) {
	slices.SortFunc(notes, func(a, b record.LiteNote) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Stream, b.Stream))
	})
	result, err := log.Append(record.EncodeLiteNotes(notes))
	_, end = log.Range()
	return end, cmp.Or(err, result.Err)
}

func (s *State) save(c command.Command, log command.Log) (command.Result, error) {
	save, err := command.DecodeJSON[command.LiteSave](c)
	if err != nil {
		return command.Result{}, err
	}
	var notes []record.LiteNote
	for _, g := range s.groups {
		for stream, o := range g.offsets {
			if o.loggedTo == 0 {
				notes = append(notes, record.LiteNote{Group: g.number, Stream: stream, Offset: o.value})
			}
		}
	}
	_, before := log.Range()
	end, err := writeNotes(notes, log)
	if err != nil {
		return command.Result{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.horizon = max(s.horizon, min(save.Horizon, before))
	for _, g := range s.groups {
		for stream, o := range g.offsets {
			if o.loggedTo == 0 {
				g.offsets[stream] = offset{o.value, end}
			} else if o.loggedTo <= s.horizon {
				delete(g.offsets, stream)
			}
		}
		g.offsets = shrunk(g.offsets)
	}
	for _, p := range s.parents {
		maps.DeleteFunc(p.tails, func(_ string, t Tail) bool { return t.Position < s.horizon })
		p.tails = shrunk(p.tails)
	}
	return command.Result{}, nil
}

// shrunk replaces an empty map, which would keep the memory of its largest size.
func shrunk[K comparable, V any](m map[K]V) map[K]V {
	if len(m) == 0 {
		return map[K]V{}
	}
	return m
}

func (s *State) end(c command.Command, log command.Log) (command.Result, error) {
	x, err := command.DecodeJSON[command.LiteEnd](c)
	p := s.parents[x.Topic]
	if err != nil || p == nil {
		return command.Result{}, err
	}
	if x.Indexed < s.horizon {
		return command.Result{Err: ErrOldHint}, nil
	}
	low, _ := log.Range()
	ending := slices.DeleteFunc(x.Streams, func(idle command.IdleStream) bool {
		tail, hasRow := p.tails[idle.Name]
		moved := hasRow && (tail.Stream != idle.ID || tail.Position != idle.Tail)
		return moved || idle.Tail < max(low, p.floor) || idle.ID <= 0
	})
	var notes []record.LiteNote
	for _, idle := range ending {
		notes = append(notes, record.LiteNote{Group: record.LiteEnded, Stream: idle.ID})
	}
	end, err := writeNotes(notes, log)
	if err != nil {
		return command.Result{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, idle := range ending {
		p.tails[idle.Name] = Tail{Position: end - 1} // The row overrules each hint that lacks the note.
		for i, unread := range idle.Unread[:min(len(idle.Unread), len(x.Groups))] {
			if unread > 0 {
				s.groupLocked(inflight.Subscription{Topic: x.Topic, Group: x.Groups[i]}).expired += unread
			}
		}
	}
	return command.Result{}, nil
}
