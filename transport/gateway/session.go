package gateway

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/commitlog/platform/tcpinfo"
	"raftmq/transport/remoting"
)

// maxSessionBytes is how much a session's open requests may take before its client is no longer read from.
const maxSessionBytes = 8 << 20

// session is one remoting connection of a client. It has three goroutines. The first reads the client's requests and
// writes them to the link, the second opens links and relays their responses, and the third watches the deadlines.
// No socket is used while mu is held.
type session struct {
	g      *Gateway
	client net.Conn
	// port is where the client has connected.
	port *destination
	name string
	ctx  context.Context
	end  context.CancelCauseFunc
	wg   sync.WaitGroup

	// These wake the three goroutines.
	hasRoom, needsLink, hasDeadlines chan struct{}
	// writeTurn is held by the goroutine that writes to the client.
	writeTurn chan struct{}
	// wantsProgress says that the client has sent remoting.FlagWantsProgress.
	wantsProgress atomic.Bool

	mu   sync.Mutex // guards what follows
	to   *destination
	open requests
	// link is the link that is being opened or used, or nil. linkErr is why the last link could not be opened.
	link    *link
	linkErr error
	// failing is set from a failed send until the next link. A client's own retry of that send must not wait, because
	// the client is about to give up.
	failing  bool
	watching bool // the deadlines are being watched
	left     bool // the client has closed its connection
	produces bool // the client has made a send
	stopping bool // the gateway takes no more requests
	// sendsOneWay says that the client has marked a send as one-way.
	sendsOneWay bool
	// dismissed says that the gateway has reset the connection because the port is closed.
	dismissed bool

	registration registration
	locks        locks
	// These are for remoting.GatewayHello. greeted says that the session has sent a hello.
	greeted      bool
	clientPort   uint16
	acknowledged acknowledged
}

func newSession(ctx context.Context, g *Gateway, client net.Conn, to *destination) *session {
	s := &session{
		g:            g,
		client:       client,
		port:         to,
		name:         rand.Text(),
		hasRoom:      make(chan struct{}, 1),
		needsLink:    make(chan struct{}, 1),
		hasDeadlines: make(chan struct{}, 1),
		writeTurn:    make(chan struct{}, 1),
		to:           to,
		open:         requests{byOpaque: map[int32]*request{}},
		registration: registration{pool: g.heartbeats},
	}
	s.ctx, s.end = context.WithCancelCause(ctx)
	return s
}

// run serves the session to its end. It returns an error if the client has done something wrong.
func (s *session) run(stream io.Reader) error {
	s.g.counts.sessions.Add(1)
	defer s.g.counts.sessions.Add(-1)
	context.AfterFunc(s.ctx, func() { _ = s.client.Close() })
	s.wg.Go(s.keepLinked)
	s.wg.Go(s.watchDeadlines)
	forget := context.AfterFunc(s.g.serving, s.finish)
	defer forget()
	err := s.readRequests(newFrameReader(s.client, stream))
	s.clientLeft()
	s.flush()
	s.wg.Wait()

	s.mu.Lock() // A leader change may still be retiring the last link.
	for r := range s.open.all {
		s.warnIfCommit(r)
		s.finishLocked(r)
	}
	s.registration.clear()
	s.mu.Unlock()
	if errors.Is(err, remoting.ErrFrame) || errors.Is(err, errStalled) {
		return err
	}
	if errors.Is(context.Cause(s.ctx), errStalled) {
		return errStalled
	}
	return nil
}

// readRequests returns why no more requests come.
func (s *session) readRequests(frames *frameReader) error {
	for {
		if !frames.ready() {
			s.flush()
			_ = s.client.SetReadDeadline(time.Now().Add(idleTimeout)) // It fails only if the read does.
		}
		size, err := frames.size()
		if err != nil {
			return err
		}
		arrived := time.Now()
		r, err := s.reserve(size)
		if err != nil {
			return err
		}
		var waited time.Duration
		if size > bufferSize {
			waited = time.Since(arrived)
		}
		if err := frames.read(r.frame, r.pool); err != nil {
			r.free()
			return err
		}
		cmd := &frames.cmd
		r.kind, r.code, r.opaque, r.serialize = kindOf(cmd), cmd.Code, cmd.Opaque, cmd.Serialize
		r.oneWay = cmd.IsOneWay() || cmd.IsResponse()
		r.commitsTransaction = commitsTransaction(cmd)
		if r.kind == once && !r.oneWay && tcpinfo.WasReset(s.client) {
			r.free() // The request has waited in the socket, and a change must not follow long after its command's end.
			continue
		}
		if cmd.Flag&remoting.FlagWantsProgress != 0 {
			s.wantsProgress.Store(true)
		}
		r.readAt = time.Now()
		if size > bufferSize {
			frames.forget()
			arrived = r.readAt.Add(-waited) // A client that is still sending has not given up.
		}
		r.arrived, r.deadline = arrived, arrived.Add(s.g.patience(r))
		s.write(s.take(r))
	}
}

// reserve waits until there is memory for a request.
func (s *session) reserve(size int) (*request, error) {
	for s.isFull() {
		s.flush()
		select {
		case <-s.hasRoom:
		case <-s.ctx.Done():
			return nil, s.ctx.Err()
		}
	}
	from := s.port.memory.smallRequests
	if size > bufferSize {
		from = s.port.memory.largeRequests
	}
	if !from.tryTake(costOf(size)) {
		s.flush()
		if err := from.take(s.ctx, costOf(size)); err != nil {
			return nil, err
		}
	}
	return newRequest(size, from), nil
}

func (s *session) isFull() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.open.bytes >= maxSessionBytes
}

// take adds a request to the open requests. It returns a response if the request is refused.
func (s *session) take(r *request) (refusal []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.g.counts.requests.Add(1)
	s.open.add(r)
	if s.dismissed && !r.hasNoRetry() {
		s.finishLocked(r)
		return nil
	}
	if r.kind == forOneNode {
		defer s.finishLocked(r)
		return appendError(nil, r, remoting.ResponseSystemError, fmt.Sprintf(
			"this address is a gateway; send request %s to the address of a node", remoting.RequestCodeName(r.code)))
	}
	s.produces = s.produces || r.kind == send
	s.sendsOneWay = s.sendsOneWay || r.isOneWaySend()
	if !r.oneWay && !r.commitsTransaction && (s.stopping || r.kind == send && s.failing) {
		return s.failLocked(nil, r)
	}
	if c := s.g.cluster; s.to == c.names && r.kind != lookup {
		s.to = c.home // The client uses the name server as a broker, which must always be the same broker group.
		if s.link != nil {
			s.link.close()
		}
	}
	s.registration.note(r)
	s.locks.note(r)
	if s.link == nil {
		signal(s.needsLink)
	}
	if r.kind != poll || !s.link.usable() {
		s.watchLocked()
	}
	return nil
}

// finishLocked forgets a request.
func (s *session) finishLocked(r *request) {
	if s.open.bytes >= maxSessionBytes {
		signal(s.hasRoom)
	}
	s.open.remove(r)
	r.free()
	if s.left && s.open.first == nil {
		s.end(nil)
	}
}

// flush writes the unsent requests to the link, unless another goroutine is doing that.
func (s *session) flush() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.link.usable() && !s.link.writing && s.maySendLocked() {
		l, buffer := s.link, batches.Get().(*[2 * bufferSize]byte)
		batch, large, owner := s.gatherLocked(buffer[:0])
		l.writing = true
		s.mu.Unlock()
		l.write(batch)
		l.writeLarge(large)
		batches.Put(buffer)
		s.mu.Lock()
		l.writing = false
		if owner != nil {
			owner.free()
		}
	}
}

// maySendLocked reports whether there is a next request for the link, and its client still waits for it.
func (s *session) maySendLocked() bool {
	r := s.open.unsent
	if r != nil && !s.link.takes(r) {
		s.watchLocked()
		return false
	}
	return r != nil
}

// gatherLocked copies unsent requests into batch. It returns the bytes of a large request separately, and that request
// as their owner. The caller frees the owner when the bytes are written.
func (s *session) gatherLocked(batch []byte) (_, large []byte, owner *request) {
	for len(batch) < bufferSize && large == nil && s.maySendLocked() {
		r := s.open.unsent
		s.open.unsent, r.onLink = r.next, true
		head, rest := r.forLink()
		batch = append(batch, head...)
		if len(rest) > bufferSize {
			large, owner = rest, r
			r.writers++
		} else {
			batch = append(batch, rest...)
		}
		if r.repeated {
			s.g.counts.repeated.Add(1)
		}
		if r.kind == callResponse {
			s.finishLocked(r)
		}
	}
	return batch, large, owner
}

// write writes whole frames to the client. A client that has stopped taking them is disconnected.
func (s *session) write(frames []byte) {
	if len(frames) == 0 {
		return
	}
	s.writeTurn <- struct{}{}
	defer func() { <-s.writeTurn }()
	// After any other error the reader finds that the client has left.
	if err := s.port.memory.largeResponses.transfer(frames, s.writeUntil); errors.Is(err, errStalled) {
		s.end(errStalled)
		_ = s.client.Close() // at once, because no frame may follow a part of a frame
	}
}

func (s *session) writeUntil(part []byte, deadline time.Time) (int, error) {
	_ = s.client.SetWriteDeadline(deadline) // It fails only if the write does.
	return s.client.Write(part)
}
