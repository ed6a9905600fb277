// Package recent is the replicated state of lite topics: the tails and consumer group offsets that have changed in the
// last seconds. It is a part of the state machine (metadata.Part). Everything older is only in the commit log, so
// commands bring it along as a hint from the leader's index. fsm/lite/DESIGN.md gives the reasons.
//
// Invariants: Recent-Or-Logged, Ids-Never-Return, Deterministic-Apply.
package recent

import (
	"errors"
	"maps"
	"sync"
	"sync/atomic"

	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
)

// ErrOldHint refuses a command from an index that had not read all that the state has forgotten.
var ErrOldHint = errors.New("the leader's index of lite topics is behind the log")

// Tail is the end of a stream. Without a Stream, it says that the name has no stream.
type Tail struct{ Stream, Next, Position int64 }

// parent is a topic that has lite messages in the log.
type parent struct {
	// The messages below floor have expired, or were purged or deleted. last is the position of the newest message.
	floor, last int64
	tails       map[string]Tail
}

// group is a consumer group in a parent topic.
type group struct {
	number  int64
	expired int64            // counts the messages that were unread when their stream ended
	offsets map[int64]offset // by stream id
}

type offset struct {
	value int64
	// loggedTo is where the log ended behind the note with this value, or 0 while there is no such note.
	loggedTo int64
}

// content is what a snapshot has.
type content struct {
	first, horizon        int64
	lastStream, lastGroup int64
	parents               map[string]*parent
	groups                map[inflight.Subscription]*group
}

// Observer learns on the state machine's goroutine what has changed. It must be quick, and must not read the tables.
type Observer interface {
	// Moved says that a consumer group's offset or entries in a stream have changed.
	Moved(of inflight.Subscription, stream int64)
	// Retired says that all its offsets are gone.
	Retired(of inflight.Subscription)
}

// State is the part. Any goroutine may read it.
type State struct {
	observer atomic.Pointer[Observer]
	scratch  []byte // of Apply

	mu sync.RWMutex
	content
	numbers map[int64]bool // of the groups
	begun   chan struct{}  // is nil unless Begun waits
}

// New returns an empty state.
func New() *State { return &State{content: emptyContent(), numbers: map[int64]bool{}} }

func emptyContent() content {
	return content{parents: map[string]*parent{}, groups: map[inflight.Subscription]*group{}}
}

// Commands implements metadata.Part.
func (s *State) Commands() command.Handlers {
	return command.Handlers{
		command.KindLiteAppend: s.append,
		command.KindLiteSave:   s.save,
		command.KindLiteEnd:    s.end,
	}
}

// Observe replaces the observer. It may be nil.
func (s *State) Observe(o Observer) { s.observer.Store(&o) }

func (s *State) notify(call func(Observer)) {
	if o := s.observer.Load(); o != nil && *o != nil {
		call(*o)
	}
}

// Begun returns a channel that is closed once the log has had a lite message.
func (s *State) Begun() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.begun == nil {
		s.begun = make(chan struct{})
	}
	begun := s.begun
	s.announceLocked()
	return begun
}

func (s *State) announceLocked() {
	if s.begun != nil && s.lastStream > 0 {
		close(s.begun)
		s.begun = nil
	}
}

// First returns the position of the first lite message that the log has ever had.
func (s *State) First() (position int64, begun bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.first, s.lastStream > 0
}

// Horizon returns the position up to which an index must have read the log, because older rows are forgotten.
func (s *State) Horizon() int64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.horizon
}

// Rows counts the tails and offsets.
func (s *State) Rows() (n int) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, p := range s.parents {
		n += len(p.tails)
	}
	for _, g := range s.groups {
		n += len(g.offsets)
	}
	return n
}

// Floor returns the position below which a topic's lite messages are hidden, and whether the log has any of them.
func (s *State) Floor(topic string) (position int64, isParent bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if p := s.parents[topic]; p != nil {
		return p.floor, true
	}
	return 0, false
}

// RaiseFloor hides the lite messages of a topic below a position.
func (s *State) RaiseFloor(topic string, position int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.parents[topic]; p != nil {
		p.floor = max(p.floor, position)
	}
}

// Trimmed forgets the parent topics whose messages are all below the log's new minimum.
func (s *State) Trimmed(low int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.parents, func(_ string, p *parent) bool { return p.last < low })
}
