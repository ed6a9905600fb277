package gateway

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"raftmq/transport/remoting"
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
	// receiving says that a large response is on its way.
	receiving atomic.Bool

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
	if s.produces && s.port.closed.Load() && !s.dismissed {
		// A client that only consumes stays, so that it is registered as soon as the broker group returns.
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

	late := time.AfterFunc(openTimeout, l.close)
	err := s.openLink(l, to)
	late.Stop()
	if err != nil {
		return fmt.Errorf("cannot connect to the leader at %s: %w", to.address, err)
	}
	s.mu.Lock()
	l.opened, l.openedAt = true, time.Now()
	s.failing, s.linkErr = false, nil
	s.mu.Unlock()
	s.wg.Go(s.flush)
	err = s.relayResponses(l)
	s.g.logger.Debug("a connection to the leader has ended", "address", to.address, "reason", err)
	return nil
}

// openLink connects, says that this is a gateway, and registers the client as the former leader knew it.
func (s *session) openLink(l *link, to *leadership) (err error) {
	header := proxyHeader(s.client)
	welcome, err := s.greet(l, to, header)
	if err != nil && header != "" && l.frames != nil {
		return fmt.Errorf("%w; for a client on another machine, the nodes must list the gateway in "+
			"--proxy-protocol-from", err)
	}
	if err != nil {
		return err
	}
	s.mu.Lock()
	first := s.clientPort == 0
	l.term, s.clientPort = welcome.Term, welcome.ClientPort
	if welcome.LogEnd != nil {
		s.acknowledged.truncate(*welcome.LogEnd)
	}
	registration := s.registration.current()
	if first && s.open.first != nil && s.open.first.code == remoting.RequestHeartBeat {
		registration = nil // The heartbeat is about to be sent for the first time.
	}
	s.mu.Unlock()
	for _, frame := range registration {
		// If the leader refuses a heartbeat, the client learns that from the response to its next heartbeat.
		if _, err := s.call(l, frame); err != nil {
			return err
		}
	}
	return nil
}

func (s *session) greet(l *link, to *leadership, proxyHeader string) (welcome remoting.GatewayWelcome, err error) {
	l.conn, err = s.g.dialLeader(l.ctx, to, proxyHeader)
	if err != nil {
		return welcome, err
	}
	l.frames = newFrameReader(l.conn, &progressReader{session: s, link: l})
	s.mu.Lock()
	hello, err := json.Marshal(remoting.GatewayHello{
		ClusterID:      to.clusterID,
		BrokerGroup:    to.brokerGroup,
		Session:        s.name,
		Address:        s.g.ports.reachedAt(addrPort(s.client.LocalAddr())),
		ClientPort:     s.clientPort,
		UnansweredFrom: s.acknowledged.unansweredFrom(&s.open),
	})
	s.mu.Unlock()
	if err != nil {
		return welcome, err
	}
	resp, err := s.call(l, ownRequest(remoting.RequestGatewayHello, hello))
	if err != nil {
		return welcome, err
	}
	if err := refusalOf(resp); err != nil {
		return welcome, err
	}
	err = json.Unmarshal(resp.Body, &welcome)
	return welcome, err
}

// call sends the only open request of a link that is being opened, and returns the response.
func (s *session) call(l *link, request []byte) (resp *remoting.Command, err error) {
	l.write(request)
	for resp == nil && err == nil {
		err = s.readAlone(l, func(frame []byte) []byte {
			if !l.frames.cmd.IsResponse() {
				return frame
			}
			resp = l.frames.cmd.Clone()
			return nil
		})
	}
	return resp, err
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
