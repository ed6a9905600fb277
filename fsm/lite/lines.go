package lite

import (
	"sync"
	"time"

	"raftmq/commitlog/liteindex"
	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
)

// line lists the streams that are ready for a member, roughly in the order in which they became ready. All members of a
// wildcard group share the line of everyone. A line is made and filled by its first receive. It only makes proposals: a
// receive checks the stream that it finds at a place.
type line struct {
	Member
	group *groupLines
	// ready has a signal while the line may have streams.
	ready chan struct{}

	// guarded by lines.mu
	streams placeQueue
	filled  bool
	used    time.Time
}

// everyone is no client, because a client has an id.
var everyone command.LiteMember

func (l *line) signal() {
	select {
	case l.ready <- struct{}{}:
	default:
	}
}

// groupLines has the lines of a consumer group.
type groupLines struct {
	byMember map[command.LiteMember]*line
	// claimed has the streams that a receive is taking, or that could not be read. No other receive reads them.
	claimed map[int64]struct{}
}

// lines has all lines of a term.
type lines struct {
	idAt func(liteindex.Place) int64

	mu      sync.Mutex // is taken before the lock of the index
	byTopic map[string]map[string]*groupLines
}

// use returns a member's line, and whether the caller must fill it.
func (ls *lines) use(m Member) (l *line, mustFill bool) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.byTopic[m.Topic] == nil {
		ls.byTopic[m.Topic] = map[string]*groupLines{}
	}
	g := ls.byTopic[m.Topic][m.Group]
	if g == nil {
		g = &groupLines{byMember: map[command.LiteMember]*line{}, claimed: map[int64]struct{}{}}
		ls.byTopic[m.Topic][m.Group] = g
	}
	if l = g.byMember[m.LiteMember]; l == nil {
		l = &line{Member: m, group: g, ready: make(chan struct{}, 1)}
		g.byMember[m.LiteMember] = l
	}
	mustFill = !l.filled
	l.filled, l.used = true, time.Now()
	return l, mustFill
}

// outdate lets the next receives fill the lines of a consumer group again.
func (ls *lines) outdate(of inflight.Subscription) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if g := ls.byTopic[of.Topic][of.Group]; g != nil {
		for _, l := range g.byMember {
			l.filled = false
			l.signal()
		}
	}
}

// groupsOf appends the consumer groups that have lines in a topic.
func (ls *lines) groupsOf(dst []string, topic string) []string {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for group := range ls.byTopic[topic] {
		dst = append(dst, group)
	}
	return dst
}

// offer adds a stream to those lines of some members that exist.
func (ls *lines) offer(of inflight.Subscription, members []command.LiteMember, stream *liteindex.Stream) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	g := ls.byTopic[of.Topic][of.Group]
	if g == nil {
		return
	}
	for _, m := range members {
		if l := g.byMember[m]; l != nil && !l.knowsLocked(stream) {
			l.streams.add(stream.Place)
			l.signal()
		}
	}
}

// knowsLocked reports whether a stream needs no offer. The release of a claim is followed by another look.
func (l *line) knowsLocked(stream *liteindex.Stream) bool {
	_, claimed := l.group.claimed[stream.ID]
	return claimed || l.streams.has(stream.Place)
}

func (ls *lines) knows(l *line, stream *liteindex.Stream) bool {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return !l.filled || l.knowsLocked(stream)
}

// claimNext takes the first stream out of a line that no other receive has claimed.
func (ls *lines) claimNext(l *line) (stream int64, ok bool) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for {
		place, ok := l.streams.take()
		if !ok {
			return 0, false
		}
		stream = ls.idAt(place)
		if _, claimed := l.group.claimed[stream]; stream != 0 && !claimed {
			l.group.claimed[stream] = struct{}{}
			return stream, true
		}
	}
}

// passOn wakes another receive if a line has streams left.
func (ls *lines) passOn(l *line) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if !l.streams.isEmpty() {
		l.signal()
	}
}

func (ls *lines) release(l *line, streams []int64) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for _, stream := range streams {
		delete(l.group.claimed, stream)
	}
}

// tidy drops the lines that no receive has used for a time, frees the memory of empty lines, and returns the others.
func (ls *lines) tidy(unused time.Duration) (kept []*line) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for topic, groups := range ls.byTopic {
		for name, g := range groups {
			kept = g.tidyLocked(kept, unused)
			if len(g.byMember) == 0 {
				delete(groups, name)
			}
		}
		if len(groups) == 0 {
			delete(ls.byTopic, topic)
		}
	}
	return kept
}

func (g *groupLines) tidyLocked(kept []*line, unused time.Duration) []*line {
	for m, l := range g.byMember {
		if time.Since(l.used) > unused {
			delete(g.byMember, m)
			continue
		}
		if l.streams.isEmpty() {
			l.streams = placeQueue{}
		}
		kept = append(kept, l)
	}
	return kept
}

// eachReady visits the streams that belong into a line.
func (s *Service) eachReady(l *line, visit func(*liteindex.Stream)) error {
	ifReady := func(stream *liteindex.Stream) bool {
		if s.isReady(l.Subscription, stream) {
			visit(stream)
		}
		return true
	}
	if l.LiteMember == everyone {
		return s.each(l.Subscription, ifReady)
	}
	for _, name := range s.sets.Names(l.Member) {
		stream, err := s.byName(l.Subscription, name)
		if err != nil {
			return err
		}
		ifReady(&stream)
	}
	return nil
}

// wants reports whether the member of a line may get the messages of a name.
func (s *Service) wants(l *line, name []byte) bool {
	return l.LiteMember == everyone || s.sets.Has(l.Member, name)
}
