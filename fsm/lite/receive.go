package lite

import (
	"context"
	"fmt"
	"time"

	"raftmq/commitlog/liteindex"
	"raftmq/fsm/command"
	"raftmq/fsm/pop"
	"raftmq/fsm/pop/inflight"
)

const (
	// checkAgain is how often a waiting receive repeats its checks, and how long a stream rests that cannot be read.
	checkAgain = time.Second
	// crowdedPause is how often a receive looks whether its client has finished its one batch.
	crowdedPause = 20 * time.Millisecond
	// maxLateRounds bounds the takes without a message that a receive makes after its time is over.
	maxLateRounds = 16
)

// Receive is pop.Engine.Receive for the lite topics to which a user's client has subscribed, or for all lite topics in
// a wildcard group. The request must have Client and Check. Each handle has the offset within its lite topic.
func (s *Service) Receive(ctx context.Context, req pop.Request, user string) (*pop.Batch, error) {
	t, m, err := s.beginReceive(ctx, &req, user)
	if err != nil {
		return nil, err
	}
	defer t.clients.leave(m)
	return t.receive(ctx, m, req)
}

// beginReceive checks and counts a receive. Unless it fails, clients.leave must follow.
func (s *Service) beginReceive(ctx context.Context, req *pop.Request, user string) (*term, Member, error) {
	m := Member{Subscription: inflight.Subscription{Topic: req.Topic, Group: req.Group}}
	m.LiteMember = command.LiteMember{User: user, Client: req.Client}
	if err := checkReceive(req); err != nil {
		return nil, m, err
	}
	t, err := s.leading(ctx)
	if err != nil {
		return nil, m, err
	}
	return t, m, t.clients.join(m)
}

func checkReceive(req *pop.Request) error {
	if err := req.CheckRanges(); err != nil {
		return err
	}
	if req.Match != nil || req.MatchProperties != nil {
		return fmt.Errorf("%w: consumers of lite topics have no filter", pop.ErrLimit)
	}
	return checkClient(req.Client)
}

func (t *term) receive(ctx context.Context, m Member, req pop.Request) (*pop.Batch, error) {
	deadline := time.Now().Add(req.Wait)
	var l *line
	defer func() {
		if l != nil { // This receive may have taken the signal of streams that it leaves behind.
			t.lines.passOn(l)
		}
	}()
	for late := 0; ; {
		next, err := t.lineFor(ctx, m, &req)
		if err != nil {
			return nil, err
		}
		l = next
		allowed, crowded := t.allowance(m)
		b, again, err := t.try(ctx, l, req, allowed)
		if err != nil {
			return nil, err
		}
		if crowded {
			t.hold(m, b)
		}
		left := time.Until(deadline)
		if left <= 0 {
			late++
		}
		if len(b.Messages) > 0 || left <= 0 && (!again || late == maxLateRounds) {
			return b, nil
		}
		if allowed == 0 {
			t.lines.passOn(l)
			t.wait(ctx, nil, min(left, crowdedPause))
		} else if !again {
			t.wait(ctx, l.ready, min(left, checkAgain))
		}
	}
}

func (t *term) wait(ctx context.Context, ready <-chan struct{}, d time.Duration) {
	select {
	case <-ready:
	case <-time.After(d):
	case <-ctx.Done():
	case <-t.ctx.Done():
	}
}

// lineFor makes the checks of a receive, and returns its line.
func (t *term) lineFor(ctx context.Context, m Member, req *pop.Request) (*line, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if t.ctx.Err() != nil {
		return nil, pop.ErrReleased
	}
	if err := req.Check(); err != nil {
		return nil, err
	}
	settings, err := t.Binding(m.Subscription)
	if err != nil {
		return nil, err
	}
	if err := await(ctx, func() bool { return t.hasRead(max(t.logEnd, t.state.Horizon())) }); err != nil {
		return nil, err
	}
	if settings.LiteWildcard {
		m.LiteMember = everyone
	}
	l, mustFill := t.lines.use(m)
	if !mustFill {
		return l, nil
	}
	only := []command.LiteMember{m.LiteMember}
	err = t.eachReady(l, func(stream *liteindex.Stream) { t.lines.offer(m.Subscription, only, stream) })
	if err != nil {
		t.lines.outdate(m.Subscription)
	}
	return l, err
}

// try takes messages from the first streams of a line, but no more than are allowed. A repeated attempt gets its own
// messages instead. again means that another try may find something at once.
func (t *term) try(ctx context.Context, l *line, req pop.Request, allowed int) (b *pop.Batch, again bool, err error) {
	c := choice{term: t, line: l, take: t.cfg.Take(req), names: map[int64][]byte{}}
	for _, id := range c.take.Repeated() {
		_ = c.add(id, true) // The messages are redelivered after their invisible time.
	}
	var claimed []int64
	if req.OneStream {
		allowed = min(allowed, 1)
	}
	for fresh := c.take.IsEmpty(); fresh && c.take.Room() > 0 && len(c.names) < allowed; {
		id, ok := t.lines.claimNext(l)
		if !ok {
			break
		}
		if err := c.add(id, false); err != nil {
			time.AfterFunc(checkAgain, func() { t.release(l, []int64{id}) })
		} else {
			claimed = append(claimed, id)
		}
	}
	t.lines.passOn(l)
	defer t.release(l, claimed)
	again = !c.take.IsEmpty()
	b, err = c.take.Commit(ctx, func(id int64) bool { return t.wants(l, c.names[id]) })
	return b, again, err
}

// release ends the claims of a receive. A stream that is still ready goes to the end of its lines.
func (t *term) release(l *line, claimed []int64) {
	t.lines.release(l, claimed)
	for _, id := range claimed {
		t.wake(event{of: l.Subscription, stream: id})
	}
}

// choice is the take of one try, with the names of its streams.
type choice struct {
	*term
	line  *line
	take  *pop.StreamTake
	names map[int64][]byte
}

func (c *choice) add(id int64, repeat bool) error {
	of := c.line.Subscription
	stream, err := c.byID(of, id)
	if err != nil || c.take.Room() == 0 || !c.wants(c.line, stream.Name) || !repeat && !c.isReady(of, &stream) {
		return err
	}
	limit := c.take.Room()
	if _, entries := c.entries.Next(inflight.StreamKey(of, id)); entries > 0 {
		limit += pop.MaxMessages // Dead letters leave gaps between the entries.
	}
	messages, err := c.unfinished(of.Topic, &stream, limit)
	if err != nil {
		return err
	}
	c.names[id] = stream.Name
	return c.take.Add(&stream, messages, repeat)
}
