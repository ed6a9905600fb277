package recent

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
)

// In the section, numbers are unsigned varints, and texts and sorted lists follow their length:
//
//	u8 version | first | horizon | lastStream | lastGroup | list of parents | list of groups
//	parent: topic | floor | last | list of (name | Stream | Next | Position)
//	group:  topic | group | number | expired | list of (stream | value | loggedTo)
const sectionVersion = 1

// Capture implements metadata.Part.
func (s *State) Capture() func(dst []byte) []byte {
	s.mu.RLock()
	defer s.mu.RUnlock()
	saved := s.content
	saved.parents, saved.groups = maps.Clone(s.parents), maps.Clone(s.groups)
	for topic, p := range s.parents {
		saved.parents[topic] = &parent{p.floor, p.last, maps.Clone(p.tails)}
	}
	for of, g := range s.groups {
		saved.groups[of] = &group{g.number, g.expired, maps.Clone(g.offsets)}
	}
	return saved.encode
}

func (c *content) encode(b []byte) []byte {
	if c.lastStream == 0 && c.lastGroup == 0 && c.horizon == 0 {
		return b
	}
	b = record.AppendNumbers(append(b, sectionVersion), c.first, c.horizon, c.lastStream, c.lastGroup)
	b = record.AppendNumbers(b, int64(len(c.parents)))
	for _, topic := range slices.Sorted(maps.Keys(c.parents)) {
		p := c.parents[topic]
		b = record.AppendNumbers(record.AppendText(b, topic), p.floor, p.last, int64(len(p.tails)))
		for _, name := range slices.Sorted(maps.Keys(p.tails)) {
			t := p.tails[name]
			b = record.AppendNumbers(record.AppendText(b, name), t.Stream, t.Next, t.Position)
		}
	}
	b = record.AppendNumbers(b, int64(len(c.groups)))
	byNames := func(x, y inflight.Subscription) int {
		return cmp.Or(cmp.Compare(x.Topic, y.Topic), cmp.Compare(x.Group, y.Group))
	}
	for _, of := range slices.SortedFunc(maps.Keys(c.groups), byNames) {
		g := c.groups[of]
		b = record.AppendText(record.AppendText(b, of.Topic), of.Group)
		b = record.AppendNumbers(b, g.number, g.expired, int64(len(g.offsets)))
		for _, stream := range slices.Sorted(maps.Keys(g.offsets)) {
			b = record.AppendNumbers(b, stream, g.offsets[stream].value, g.offsets[stream].loggedTo)
		}
	}
	return b
}

// Restore implements metadata.Part.
func (s *State) Restore(section []byte) (install func(), err error) {
	restored := emptyContent()
	if len(section) > 0 {
		if section[0] != sectionVersion {
			return nil, fmt.Errorf("%w: version %d of the state of lite topics", command.ErrUnknown, section[0])
		}
		in := record.NewFields(section[1:])
		restored.decode(&in)
		if !in.Whole() {
			return nil, fmt.Errorf("%w: the state of lite topics", command.ErrMalformed)
		}
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.content = restored
		clear(s.numbers)
		for _, g := range s.groups {
			s.numbers[g.number] = true
		}
		s.announceLocked()
	}, nil
}

func (c *content) decode(in *record.Fields) {
	c.first, c.horizon, c.lastStream, c.lastGroup = in.Number(), in.Number(), in.Number(), in.Number()
	for range in.Length() {
		topic := string(in.Text())
		p := &parent{floor: in.Number(), last: in.Number(), tails: map[string]Tail{}}
		for range in.Length() {
			name := string(in.Text())
			p.tails[name] = Tail{in.Number(), in.Number(), in.Number()}
		}
		c.parents[topic] = p
	}
	for range in.Length() {
		of := inflight.Subscription{Topic: string(in.Text()), Group: string(in.Text())}
		g := &group{number: in.Number(), expired: in.Number(), offsets: map[int64]offset{}}
		for range in.Length() {
			stream := in.Number()
			g.offsets[stream] = offset{in.Number(), in.Number()}
		}
		c.groups[of] = g
	}
}
