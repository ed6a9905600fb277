package inflight

// Chained reports whether the message stays, and shares its chain with others.
func (e Entry) Chained() bool { return e.Flags&Stays != 0 && !e.alone() }

// Keys lists the queues in which a group has entries, in any order.
func (s *State) Keys(group string) (keys []Key) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for k := range s.queues {
		if k.Group == group && k.Stream == 0 {
			keys = append(keys, k)
		}
	}
	return keys
}

// Select returns up to limit unacknowledged entries from an offset on that match. match must not call the state.
func (s *State) Select(k Key, from int64, limit int, match func(*Entry) bool) (found []Entry) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if q := s.queues[k]; q != nil {
		for i, _ := q.find(from); i < len(q.entries) && len(found) < limit; i++ {
			if e := &q.entries[i]; e.Flags&acked == 0 && match(e) {
				found = append(found, *e)
			}
		}
	}
	return found
}

// Behind counts for each of some chained entries, which ascend, the later unacknowledged entries of its chain. next is
// the first offset that was never taken.
func (s *State) Behind(k Key, of []Entry) (counts []int64, next int64) {
	counts, chains := make([]int64, len(of)), make(map[uint64]int64, len(of))
	for _, e := range of {
		chains[e.Chain] = 0
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	var entries []Entry
	if q := s.queues[k]; q != nil {
		entries = q.entries
	}
	for i, j := len(entries)-1, len(of)-1; j >= 0; j-- {
		for ; i >= 0 && entries[i].Offset > of[j].Offset; i-- {
			if n, asked := chains[entries[i].Chain]; asked && entries[i].Flags&(Stays|acked) == Stays {
				chains[entries[i].Chain] = n + 1
			}
		}
		counts[j] = chains[of[j].Chain]
	}
	return counts, s.next(k)
}
