package grpc

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"raftmq/transport/leader"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

// A receive from a spread topic takes from one share at a time, and never waits there. Receives that wait at all shares
// would get messages from several, and keep all but one batch from other consumers until it is given back.

var (
	// takeNow counts as a call that waits, so that a group which was silent gets its cancellation too.
	takeNow = operation[take, taken]{
		name:     takeMessages.name,
		waits:    true,
		patience: otherShareAfter,
		run:      (*Server).take,
	}
	notify = operation[take, bool]{name: "Notify", waits: true, run: (*Server).notify}
)

// notify waits until a receive would have something to do, and takes nothing.
func (s *Server) notify(ctx context.Context, from netip.AddrPort, t *take) (*bool, error) {
	if s.isLite(t) {
		return s.notifyLite(ctx, from, t)
	}
	request, err := s.popRequest(ctx, from, t)
	if err != nil {
		return nil, err
	}
	request.Moves = true
	found, err := s.messaging.Pop.Notify(ctx, request)
	return &found, err
}

// takeAnywhere waits for messages of any share, and sets t.brokerGroup to the one that has given them.
func (c *call) takeAnywhere(ctx context.Context, t *take) (*taken, error) {
	s := c.server
	t.brokerGroup = s.own()
	if s.several() {
		shares, err := c.shares(ctx, t.Topic)
		if err != nil {
			return nil, err
		}
		t.brokerGroup = shares[0].BrokerGroup // which refuses, if none may be read
		shares = slices.DeleteFunc(shares, func(s share) bool { return !s.Readable })
		if len(shares) > 1 {
			return c.takeSpread(ctx, t, shares)
		}
		if len(shares) == 1 {
			t.brokerGroup = shares[0].BrokerGroup
		}
	}
	return takeMessages.ask(ctx, s, t.brokerGroup, c.from(), t)
}

// receiveState says what a receive from a spread topic waits for.
type receiveState int

const (
	// trying waits for the response of the current share, as long as its broker group responds to anything.
	trying receiveState = iota
	// backingOff follows an error of the current share. It waits for the next check, because the shareWatcher may name
	// the same share again at once.
	backingOff
	// watching waits until the shareWatcher names a share. Only in this state does the receive's wait time end it.
	watching
)

// spreadReceive is one receive from a spread topic.
type spreadReceive struct {
	call    *call
	take    *take
	state   receiveState
	current string // the broker group of the share that was tried last
	// open has the broker groups that have not responded yet. A second take at such a share would count as a repeat of
	// the first take, and void the handles of its response.
	open    map[string]bool
	results chan outcome[taken]
	ended   chan struct{}
	check   *time.Ticker // is stopped while watching
}

// takeSpread tries the share whose turn it is, and then the shares that the shareWatcher names.
func (c *call) takeSpread(ctx context.Context, t *take, shares []share) (*taken, error) {
	s := c.server
	r := spreadReceive{
		call:    c,
		take:    t,
		open:    map[string]bool{},
		results: make(chan outcome[taken]),
		ended:   make(chan struct{}),
		check:   time.NewTicker(stallCheck),
	}
	defer close(r.ended)
	defer r.check.Stop()
	waitTime := time.NewTimer(time.Until(t.until))
	defer waitTime.Stop()

	var watcher *shareWatcher
	r.try(c.session.firstShare(t, s.answering(shares)))
	for {
		var found <-chan string
		var waitEnds <-chan time.Time
		if r.state == watching {
			if watcher == nil {
				watcher = c.connection.generation.shareWatchers.join(c, t, shares)
				defer watcher.leaveSoon()
			}
			found = watcher.found
			waitEnds = waitTime.C
		}
		select {
		case got := <-r.results:
			if got.err == nil && len(*got.answer) > 0 {
				t.brokerGroup = got.brokerGroup
				c.session.tookFrom(t)
				return got.answer, nil
			}
			if got.err != nil && !unavailable(got.err) {
				return nil, got.err
			}
			r.gotNothing(got)
		case <-r.check.C:
			if r.state == backingOff || !s.answers(r.current) {
				r.watch()
			}
		case brokerGroup := <-found:
			r.try(brokerGroup)
		case <-waitEnds:
			if !slices.ContainsFunc(shares, func(one share) bool { return s.answers(one.BrokerGroup) }) {
				return nil, leader.ErrNoLeader
			}
			return &taken{}, nil
		case <-ctx.Done():
			return nil, leader.ErrNoLeader
		}
	}
}

func (r *spreadReceive) try(brokerGroup string) {
	r.state = trying
	r.current = brokerGroup
	r.check.Reset(stallCheck)
	if !r.open[brokerGroup] {
		r.open[brokerGroup] = true
		r.call.startTake(*r.take, brokerGroup, r.results, r.ended)
	}
}

func (r *spreadReceive) watch() {
	r.state = watching
	r.check.Stop()
}

// gotNothing takes the response of a share that is empty or unavailable.
func (r *spreadReceive) gotNothing(got outcome[taken]) {
	delete(r.open, got.brokerGroup)
	switch {
	case r.state != trying || got.brokerGroup != r.current: // The receive has already left that share.
	case got.err != nil:
		r.state = backingOff
	default:
		r.watch()
	}
}

// unavailable reports whether an error says that one share cannot be asked now.
func unavailable(err error) bool {
	code := failureOf(err).code
	return code == pb.Code_TOPIC_NOT_FOUND || code > pb.Code_INTERNAL_SERVER_ERROR
}

// startTake takes from a share without waiting. What comes after the receive has ended is given back.
func (c *call) startTake(t take, brokerGroup string, results chan<- outcome[taken], ended <-chan struct{}) {
	t.brokerGroup, t.until = brokerGroup, time.Time{}
	c.server.wg.Go(func() {
		ctx, cancel := context.WithTimeout(c.connection.generation.leaving, maxHold)
		defer cancel()
		got, err := takeNow.ask(ctx, c.server, brokerGroup, c.from(), &t)
		select {
		case results <- outcome[taken]{brokerGroup, got, err}:
		case <-ended:
			if err == nil && len(*got) > 0 {
				c.giveBack(&t, got.handles())
			}
		}
	})
}

// shareTurn is what a session remembers of its receives from a spread topic.
type shareTurn struct {
	number uint32
	// The last receive that got messages. A consumer that has missed the answer repeats its attempt id.
	attemptID, brokerGroup string
}

// firstShare lets the receives of a consumer begin with each share in turn, so that none is starved.
func (s *session) firstShare(t *take, shares []share) (brokerGroup string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	turn := s.turns[t.Topic]
	if turn == nil {
		if s.turns == nil || len(s.turns) >= maxTopics {
			s.turns = map[string]*shareTurn{}
		}
		turn = &shareTurn{number: rand.Uint32()}
		s.turns[t.Topic] = turn
	}
	if t.AttemptID != "" && t.AttemptID == turn.attemptID {
		return turn.brokerGroup
	}
	turn.number++
	return shares[turn.number%uint32(len(shares))].BrokerGroup
}

func (s *session) tookFrom(t *take) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if turn := s.turns[t.Topic]; turn != nil {
		turn.attemptID, turn.brokerGroup = t.AttemptID, t.brokerGroup
	}
}
