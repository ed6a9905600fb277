// Package lite serves lite topics: named, ordered streams inside a parent topic. On every node it runs the index. On
// the leader it gives sends their hints, changes subscriptions, chooses the streams of a receive, and proposes saves.
// DESIGN.md gives the reasons.
//
// Invariants: Idle-Is-Free, Index-Is-Derived, Recent-Or-Logged, Ids-Never-Return, Subscribed-Or-Nothing.
package lite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"raftmq/commitlog/liteindex"
	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/lite/recent"
	"raftmq/fsm/lite/subscriptions"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"

	"github.com/hashicorp/go-hclog"
)

// Errors, beside those of package pop and of the Proposer.
var (
	ErrName                 = errors.New("the name of a lite topic has " + record.LiteTopicRule)
	ErrBinding              = errors.New("the consumer group is not bound to this topic of type LITE")
	ErrWildcard             = errors.New("a wildcard group gets all lite topics, so it takes no subscription")
	ErrTooManyNames         = errors.New("there are too many lite topics")
	ErrTooManySubscriptions = errors.New("there are too many subscriptions to lite topics")
	// ErrNotReady means that the index has not read enough of the log yet (Never-Guess).
	ErrNotReady = recent.ErrOldHint
)

// MostNames is the highest default of Config.MaxNames.
const MostNames = 2_000_000

// Member is a consumer in a consumer group of a parent topic.
type Member = subscriptions.Member

// Store is what a Service needs of store.Store. It reads messages through Config.Queues.
type Store interface {
	liteindex.Store
	PublishedEnd() int64
	QueueSizes(yield func(store.QueueSize) bool)
}

// Config describes a Service. A field is required unless it has a default in parentheses.
type Config struct {
	Store  Store
	Queues *queues.Reader
	Tables *metadata.Tables
	command.Proposer
	Commit command.Commit
	// Take is pop.Engine.TakeFromStreams.
	Take func(pop.Request) *pop.StreamTake
	// GiveBack ends deliveries without using an attempt.
	GiveBack func(context.Context, inflight.Subscription, []pop.Handle) error
	// MaxNames returns the most lite topics, and the most subscriptions (MostNames).
	MaxNames func() int
	// AdmitName is quota.Service.AdmitLiteTopic.
	AdmitName func(parent string, count func() map[string]int) error
	// MaxInFlight is how many streams may be in flight before each client is limited to one batch (20,000).
	MaxInFlight int
	Now         func() time.Time
	Logger      hclog.Logger
}

// Service serves the lite topics of one broker group. Any goroutine may call its methods.
type Service struct {
	cfg      Config
	index    *liteindex.Index
	state    *recent.State
	entries  *inflight.State
	sets     *subscriptions.Registry
	term     atomic.Pointer[term] // while Lead runs
	newNames newNames
	backlogs backlogCache

	onEviction                   atomic.Pointer[func(m Member, name string)]
	refused, expired, overlooked atomic.Uint64
}

// New returns a Service. Follow must run on every node, and Lead while the node leads.
func New(cfg Config) *Service {
	if cfg.MaxNames == nil {
		cfg.MaxNames = func() int { return MostNames }
	}
	cfg.MaxInFlight = cmp.Or(cfg.MaxInFlight, 20_000)
	s := &Service{cfg: cfg, state: cfg.Tables.Lite, entries: cfg.Tables.Pop, sets: &cfg.Tables.LiteSets}
	s.newNames.admitted = map[liteindex.Name]time.Time{}
	s.index = liteindex.New(liteindex.Config{
		Store:   cfg.Store,
		Floor:   s.floor,
		Retired: s.state.IsRetired,
		Arrived: s.arrived,
		Logger:  cfg.Logger,
	})
	return s
}

// Follow runs the index from the first lite message on, until ctx ends.
func (s *Service) Follow(ctx context.Context) {
	select {
	case <-s.state.Begun():
		first, _ := s.state.First()
		s.index.Follow(ctx, first)
	case <-ctx.Done():
	}
}

func (s *Service) arrived(parent string, name []byte, link record.LiteLink) {
	if link.Offset == 0 {
		s.newNames.indexed(parent, name)
	}
	if t := s.term.Load(); t != nil {
		t.note(event{of: inflight.Subscription{Topic: parent}, stream: link.Stream})
	}
}

// floor returns the position below which the lite messages of a parent topic are gone.
func (s *Service) floor(parent string) int64 {
	own, _ := s.state.Floor(parent)
	low, _ := s.cfg.Store.LogRange()
	return max(own, low)
}

// hasRead reports whether the index has read the log up to a position, or has nothing to read.
func (s *Service) hasRead(position int64) bool {
	_, begun := s.state.First()
	return !begun || s.index.To() >= position
}

// IsReady reports whether the index and the replicated state together know all streams and offsets.
func (s *Service) IsReady() bool { return s.hasRead(s.state.Horizon()) }

// indexPatience is how long a call waits for the index. Clients allow 3 s for a response.
const indexPatience = 2 * time.Second

// AwaitReady waits briefly until IsReady, or returns ErrNotReady.
func (s *Service) AwaitReady(ctx context.Context) error { return await(ctx, s.IsReady) }

// awaitAll is AwaitReady for a call that must see all messages that were acknowledged before it.
func (s *Service) awaitAll(ctx context.Context) error {
	end := s.cfg.Store.PublishedEnd()
	return await(ctx, func() bool { return s.hasRead(end) })
}

func await(ctx context.Context, ready func() bool) error {
	for waited := time.Duration(0); !ready(); {
		if waited >= indexPatience {
			return ErrNotReady
		}
		pause := time.Millisecond + waited/10
		select {
		case <-time.After(pause):
			waited += pause
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// Binding returns the settings of a consumer group that is bound to a topic, or ErrBinding.
func (s *Service) Binding(of inflight.Subscription) (command.LiteGroup, error) {
	g := s.cfg.Tables.GroupExtensions(of.Group).LiteGroup
	if g.LiteParent == "" {
		return g, fmt.Errorf("%w: %.255s has no lite-parent", ErrBinding, of.Group)
	}
	if g.LiteParent != of.Topic {
		return g, fmt.Errorf("%w: %s has the lite-parent %s, not %.127s", ErrBinding, of.Group, g.LiteParent,
			of.Topic)
	}
	return g, nil
}

// CheckName refuses a name that no lite topic may have.
func CheckName[T string | []byte](name T) error {
	if record.ValidLiteTopic(name) {
		return nil
	}
	return fmt.Errorf("%w, unlike %.80q", ErrName, string(name))
}
