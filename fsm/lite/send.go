package lite

import (
	"fmt"
	"maps"
	"sync"
	"time"

	"raftmq/commitlog/liteindex"
	"raftmq/fsm/lite/recent"
)

// AppendHints turns the command.KindAppend from start on into a command.KindLiteAppend. Call it while the command is
// added to its entry: then no save of this leader can pass the hints.
func (s *Service) AppendHints(dst []byte, start int, parent string) []byte {
	return recent.AppendHints(dst, start, func(name []byte) recent.Hint {
		stream := s.index.Find(parent, name, 0)
		tail := recent.Tail{Stream: stream.ID, Next: stream.Next, Position: stream.Tail}
		return recent.Hint{Indexed: max(stream.Indexed, 0), Tail: tail}
	})
}

// newNames has the names whose first message was admitted and is not indexed yet, so that they count for the limit.
type newNames struct {
	mu       sync.Mutex // is taken before the lock of the index
	admitted map[liteindex.Name]time.Time
}

func (n *newNames) indexed(parent string, name []byte) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.admitted, liteindex.Name{Parent: parent, Name: string(name)})
}

// forgetFailed forgets the names whose sends have evidently failed.
func (n *newNames) forgetFailed() {
	n.mu.Lock()
	defer n.mu.Unlock()
	maps.DeleteFunc(n.admitted, func(_ liteindex.Name, at time.Time) bool { return time.Since(at) > 10*time.Second })
}

// Admit decides whether a message may be sent to a name. A lite topic that exists is never refused for a limit.
func (s *Service) Admit(parent string, name []byte) error {
	horizon := s.state.Horizon()
	stream := s.index.Find(parent, name, 0)
	if max(stream.Indexed, 0) < horizon {
		return ErrNotReady
	}
	if stream.ID != 0 {
		return nil
	}
	n, key := &s.newNames, liteindex.Name{Parent: parent, Name: string(name)}
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, admitted := n.admitted[key]; admitted || s.index.Find(parent, name, 0).ID != 0 {
		return nil
	}
	if limit := s.cfg.MaxNames(); s.isFullLocked(limit) {
		s.refused.Add(1)
		return fmt.Errorf("%w: the broker group has its %d already, so %s cannot begin; raise max-lite-topics, or "+
			"give the topic a lite-expiration", ErrTooManyNames, limit, name)
	}
	if err := s.cfg.AdmitName(parent, s.countsLocked); err != nil {
		s.refused.Add(1)
		return fmt.Errorf("%w: %v", ErrTooManyNames, err) // Clients get the code of lite topics, not that of quotas.
	}
	n.admitted[key] = time.Now()
	return nil
}

func (s *Service) countsLocked() map[string]int {
	return s.index.CountsWith(maps.Keys(s.newNames.admitted))
}

func (s *Service) isFullLocked(limit int) bool {
	if s.index.Count()+len(s.newNames.admitted) < limit { // This sum may count a name twice.
		return false
	}
	total := 0
	for _, n := range s.countsLocked() {
		total += n
	}
	return total >= limit
}
