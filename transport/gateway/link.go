package gateway

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"time"
)

const (
	// openTimeout bounds the opening of a link, up to the response to the repeated heartbeat, and a probe.
	openTimeout = 10 * time.Second
	// The pause between two links to the same leader doubles from the first value to the second.
	minRelink, maxRelink = 5 * time.Millisecond, 250 * time.Millisecond
	// lastResponses is how long a former leader may take to respond to requests that cannot be repeated.
	lastResponses = 250 * time.Millisecond
)

// link is a session's connection to a leader.
type link struct {
	ctx    context.Context
	close  context.CancelFunc
	conn   net.Conn
	frames *frameReader
	term   uint64
	// late closes the link unless it is opened in time.
	late *time.Timer
	// receiving says that a large response is on its way.
	receiving atomic.Bool
	progress  progress

	// These are guarded by session.mu. A link takes requests from when it is opened until it is retired.
	opened, retired, writing bool
	openedAt                 time.Time
}

// usable reports whether a link takes requests. l may be nil.
func (l *link) usable() bool { return l != nil && l.opened && !l.retired && l.ctx.Err() == nil }

// takes reports whether an unsent request is in time for a usable link. The deadline bounds the wait for a leader. A
// first try that only waits behind other requests would wait on a direct connection too.
func (l *link) takes(r *request) bool {
	if r.repeated {
		return time.Now().Before(r.deadline)
	}
	return l.openedAt.Before(r.deadline)
}

func (l *link) write(frames []byte) {
	if len(frames) == 0 {
		return
	}
	if _, err := l.conn.Write(frames); err != nil {
		l.close()
	}
}

// writeLarge writes a large request in parts, each of which counts as progress.
func (l *link) writeLarge(frame []byte) {
	for part := range slices.Chunk(frame, 2*bufferSize) {
		if l.ctx.Err() != nil {
			return
		}
		l.write(part)
		l.progress.bytes.Add(uint64(len(part)))
	}
}

// keepLinked opens one link after the other, while the session needs a link.
func (s *session) keepLinked() {
	var former *leadership
	pause := minRelink
	for s.ctx.Err() == nil {
		l, to, changed := s.newLink()
		if l == nil {
			select {
			case <-changed:
			case <-s.needsLink:
			case <-s.ctx.Done():
			}
			continue
		}
		began := time.Now()
		err := s.useLink(l, to)
		s.write(s.linkEnded(err))
		if to != former || time.Since(began) > maxRelink {
			former, pause = to, minRelink
		}
		select {
		case <-time.After(pause):
		case <-changed:
		case <-s.ctx.Done():
		}
		pause = min(2*pause, maxRelink)
	}
}

// newLink returns a link that is to be opened. It returns nil if no leader is known or the session needs no link.
func (s *session) newLink() (*link, *leadership, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	to, changed := s.g.cluster.leaderOf(s.to)
	if s.mustDismissLocked() {
		s.dismissLocked()
	}
	if to == nil || s.open.first == nil && len(s.registration.current()) == 0 && !s.failing {
		return nil, nil, changed
	}
	s.link = &link{}
	s.link.ctx, s.link.close = context.WithCancel(s.ctx)
	return s.link, to, changed
}

// useLink opens a link and relays its responses until it ends. It returns an error if the link could not be opened.
func (s *session) useLink(l *link, to *leadership) error {
	defer l.close()
	stop := context.AfterFunc(to.ctx, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.retireLocked(l)
	})
	defer stop()

	l.late = time.AfterFunc(openTimeout, l.close)
	defer l.late.Stop()
	err := s.openLink(l, to)
	if err != nil {
		return fmt.Errorf("cannot connect to the leader at %s: %w", to.address, err)
	}
	err = s.relayResponses(l)
	s.g.logger.Debug("a connection to the leader has ended", "address", to.address, "reason", err)
	return nil
}

// retireLocked ends a link whose node no longer leads.
func (s *session) retireLocked(l *link) {
	if l.retired {
		return
	}
	l.retired = true
	for r := range s.open.all {
		if r.onLink && r.kind == once {
			time.AfterFunc(lastResponses, l.close)
			return
		}
	}
	l.close()
}

// linkEnded prepares the open requests for the next link. It returns the errors of those that cannot be repeated.
func (s *session) linkEnded(err error) (responses []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.link, s.linkErr = nil, err
	now := time.Now()
	for r := range s.open.all {
		switch {
		case !r.onLink:
			continue
		case !s.mayRepeatLocked(r):
			responses = s.failLocked(responses, r)
			continue
		case r.kind == poll && !r.repeated:
			r.deadline = now.Add(min(longPatience, maxPollAge-now.Sub(r.arrived)))
		}
		r.onLink, r.repeated = false, true
	}
	s.open.unsent = s.open.first
	s.watchLocked()
	return responses
}
