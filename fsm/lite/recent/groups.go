package recent

import "raftmq/fsm/pop/inflight"

// Number returns how notes name a consumer group, or 0 if it has no offsets yet.
func (s *State) Number(of inflight.Subscription) int64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if g := s.groups[of]; g != nil {
		return g.number
	}
	return 0
}

// IsRetired reports whether a number has belonged to a consumer group or a topic that was deleted.
func (s *State) IsRetired(number int64) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return number <= s.lastGroup && !s.numbers[number]
}

// Expired counts the messages that a consumer group had not finished when their lite topics expired.
func (s *State) Expired(of inflight.Subscription) int64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if g := s.groups[of]; g != nil {
		return g.expired
	}
	return 0
}

// StreamOffset implements inflight.Streams.
func (s *State) StreamOffset(of inflight.Subscription, stream int64) (value int64, ok bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	g := s.groups[of]
	if g == nil {
		return 0, false
	}
	o, ok := g.offsets[stream]
	return o.value, ok
}

// StreamOffsets returns a copy of a consumer group's recent offsets, by stream id.
func (s *State) StreamOffsets(of inflight.Subscription) map[int64]int64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	g := s.groups[of]
	if g == nil {
		return nil
	}
	values := make(map[int64]int64, len(g.offsets))
	for stream, o := range g.offsets {
		values[stream] = o.value
	}
	return values
}

// SetStreamOffset implements inflight.Streams.
func (s *State) SetStreamOffset(of inflight.Subscription, stream, value int64) {
	s.mu.Lock()
	g := s.groupLocked(of)
	if was, ok := g.offsets[stream]; !ok || was.value != value {
		g.offsets[stream] = offset{value: value}
	}
	s.mu.Unlock()
	s.notify(func(o Observer) { o.Moved(of, stream) })
}

func (s *State) groupLocked(of inflight.Subscription) *group {
	g := s.groups[of]
	if g == nil {
		s.lastGroup++
		g = &group{number: s.lastGroup, offsets: map[int64]offset{}}
		s.groups[of] = g
		s.numbers[g.number] = true
	}
	return g
}

// Retire deletes the offsets of the topics and consumer groups that match. Their notes stay in the log, under numbers
// that nothing has any more.
func (s *State) Retire(match func(topic, group string) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for of, g := range s.groups {
		if match(of.Topic, of.Group) {
			delete(s.groups, of)
			delete(s.numbers, g.number)
			s.notify(func(o Observer) { o.Retired(of) })
		}
	}
}
