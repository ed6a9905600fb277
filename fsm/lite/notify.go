package lite

import (
	"context"
	"time"

	"raftmq/fsm/pop"
)

// Notify waits as Receive does, until there is something to receive, and takes nothing.
func (s *Service) Notify(ctx context.Context, req pop.Request, user string) (bool, error) {
	req.Max = 1
	t, m, err := s.beginReceive(ctx, &req, user)
	if err != nil {
		return false, err
	}
	defer t.clients.leave(m)
	for deadline := time.Now().Add(req.Wait); ; {
		l, err := t.lineFor(ctx, m, &req)
		if err != nil {
			return false, err
		}
		allowed, _ := t.allowance(m)
		found := false
		if allowed > 0 {
			found = t.findReady(l)
		}
		t.lines.passOn(l)
		left := time.Until(deadline)
		switch {
		case found || left <= 0:
			return found, nil
		case allowed == 0:
			t.wait(ctx, nil, min(left, crowdedPause))
		default:
			t.wait(ctx, l.ready, min(left, checkAgain))
		}
	}
}

// findReady reports whether a line has a stream that is still ready, and drops the streams before it. The ready stream
// keeps its place.
func (t *term) findReady(l *line) bool {
	for {
		id, ok := t.lines.first(l)
		if !ok {
			return false
		}
		stream, err := t.byID(l.Subscription, id)
		if err != nil || t.wants(l, stream.Name) && t.isReady(l.Subscription, &stream) {
			return true // The receive deals with an error.
		}
		if claimed, ok := t.lines.claimNext(l); ok {
			t.release(l, []int64{claimed})
		}
	}
}

func (ls *lines) first(l *line) (stream int64, ok bool) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	place, ok := l.streams.first()
	return ls.idAt(place), ok
}
