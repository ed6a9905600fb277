package transport

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"raftmq/commitlog/platform/tcpinfo"
	"raftmq/transport/remoting"
	"raftmq/transport/tlsconn"
)

const (
	// closeTimeout bounds how long a closing connection may take to write what is queued.
	closeTimeout = time.Second
	// lingerTimeout is how long a closing connection reads and discards what the peer still sends.
	// Closing a socket with unread bytes resets it, and the reset may overtake the last answers.
	lingerTimeout = 250 * time.Millisecond
)

// errUnwanted ends the reader of a connection that dispatches no more requests.
var errUnwanted = errors.New("transport: connection is closing")

var externalField = remoting.Field{Key: remoting.ExternalField, Value: []byte("true")}

// Conn is one client connection. It has two goroutines: the reader, which owns the
// connection and runs inline handlers, and the writer, which the reader joins.
type Conn struct {
	server *Server
	id     uint64
	socket net.Conn
	secure atomic.Pointer[tlsconn.Conn] // TLS over the socket, set before the first request; nil: plain text
	remote netip.AddrPort
	local  netip.AddrPort

	external bool // it was accepted at an external port
	relayed  atomic.Pointer[Relayed]

	out     outbox
	done    chan struct{} // closed when the socket is
	flushed chan struct{} // closed when the writer has ended
	reason  error         // guarded by out.mu: why the connection ended
	timer   *time.Timer   // guarded by out.mu: ends a Close that takes too long

	active   atomic.Uint64 // grows with every read and write; the sweeper compares
	silence  atomic.Int64  // a time.Duration; see AllowSilence
	lastCode atomic.Int32  // of the newest request, 0 before the first; see Server.TurnAway
	reader   reader
	calls    calls
}

// reader is what only the reader goroutine touches.
type reader struct {
	frames     *remoting.FrameReader
	cmd        remoting.Command
	free       []uint32 // slots to give to requests
	dispatched uint64   // requests that were given a slot
	written    uint64   // answers written, as last seen
	requests   uint64   // not yet published to the server's counters
	batch      batch    // when the reader writes
	vectors    vectors
	guard      Guard // nil: all requests are served; set with the connection, see Conn.Guard

	reservation *Reservation // of the frame that is being read, if it is large
	kept        int64        // what the buffer counts in Memory.kept
}

// Guard returns what checks the connection's requests, nil if nothing does.
func (c *Conn) Guard() Guard { return c.reader.guard }

func newConn(s *Server, id uint64, socket net.Conn) *Conn {
	c := &Conn{
		server:  s,
		id:      id,
		socket:  socket,
		remote:  addrPort(socket.RemoteAddr()),
		local:   addrPort(socket.LocalAddr()),
		done:    make(chan struct{}),
		flushed: make(chan struct{}),
	}
	if s.cfg.Guard != nil {
		c.reader.guard = s.cfg.Guard(c)
	}
	setLinger(socket, 0)
	c.reader.frames = remoting.NewFrameReader(s.cfg.MaxFrameBytes)
	c.out.init(s.cfg.MaxWriteBuffer, &s.backlog)
	return c
}

// addrPort gives IPv4 in its short form, also where the listener is dual-stack.
func addrPort(a net.Addr) netip.AddrPort {
	tcp, ok := a.(*net.TCPAddr)
	if !ok {
		return netip.AddrPort{}
	}
	ap := tcp.AddrPort()
	return netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port())
}

// ID identifies a connection within the process: random per Server in the high half, counted in the
// low half.
func (c *Conn) ID() uint64 { return c.id }

// RemoteAddr is the address of the peer, or that of its client if it is one of Config.Proxies.
func (c *Conn) RemoteAddr() netip.AddrPort {
	if relayed := c.Relayed(); relayed != nil {
		return netip.AddrPortFrom(c.remote.Addr(), relayed.ClientPort)
	}
	return c.remote
}

// External reports whether the connection was accepted at an external port.
func (c *Conn) External() bool { return c.external }

// LocalAddr is the address the client connected to.
func (c *Conn) LocalAddr() netip.AddrPort { return c.local }

// Done is closed when the connection is gone.
func (c *Conn) Done() <-chan struct{} { return c.done }

// Context ends when Done is closed.
func (c *Conn) Context() context.Context { return connContext{context.Background(), c.done} }

type connContext struct {
	context.Context
	done <-chan struct{}
}

func (c connContext) Done() <-chan struct{} { return c.done }

func (c connContext) Err() error {
	select {
	case <-c.done:
		return context.Canceled
	default:
		return nil
	}
}

// Close closes the connection after what is queued has been written, at the latest after a second.
// It does not wait, so a handler may call it; Done is closed when it has ended.
func (c *Conn) Close() error {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	c.closeLocked()
	return nil
}

// Abort closes the connection at once, and drops what is queued.
func (c *Conn) Abort() { c.kill(ErrConnClosed) }

// AllowSilence lets the connection be idle for d, if that is longer than Config.IdleTimeout. It replaces an earlier d.
func (c *Conn) AllowSilence(d time.Duration) { c.silence.Store(int64(d)) }

func (c *Conn) closeLocked() {
	if c.out.dead || c.out.closing {
		return
	}
	c.out.closing = true
	c.timer = time.AfterFunc(closeTimeout+lingerTimeout, func() { c.kill(ErrConnClosed) })
	c.out.wakeLocked()
	c.out.roomLocked()
}

// drain stops dispatching requests; the connection ends when all owed answers are written.
func (c *Conn) drain() {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	c.out.draining = true
	c.out.wakeLocked()
	c.out.roomLocked()
}

// kill closes the socket now. What is queued is dropped, its views are released by the writer.
// It reports whether it was this call that ended the connection.
func (c *Conn) kill(reason error) bool {
	c.out.mu.Lock()
	if c.out.dead {
		c.out.mu.Unlock()
		return false
	}
	c.out.dead = true
	c.reason = reason
	if c.timer != nil {
		c.timer.Stop()
	}
	signal(c.out.wake)
	c.out.roomLocked()
	c.out.mu.Unlock()
	setLinger(c.socket, -1) // what was written still goes out
	_ = c.socket.Close()    // the reason is known already
	close(c.done)
	return true
}

// setLinger sets what happens to unsent bytes when the socket is closed, by this process or, if it
// dies, by the kernel. Accepted connections begin with 0 seconds: the peer of a process that was
// killed then gets a reset and fails what is under way at once, where a stock Java client 4.9 would
// wait for its time limit.
func setLinger(socket net.Conn, seconds int) {
	if tcp, ok := socket.(interface{ SetLinger(int) error }); ok {
		_ = tcp.SetLinger(seconds) // a closed socket has none
	}
}

// run reads until the connection ends and joins the writer. When it returns nothing of the connection
// is left: no goroutine, no counted view, no waiting Invoke.
func (c *Conn) run() {
	go c.writeLoop()
	err := c.begin()
	if err == nil {
		err = c.readLoop()
	}
	switch {
	case errors.Is(err, remoting.ErrFrame):
		c.server.badFrame(c.remote, err)
		fallthrough
	case errors.Is(err, io.EOF):
		// What is queued still goes out: a client may end its side first, and the answers to
		// the good frames before a bad one are owed.
		_ = c.Close()
		<-c.flushed
	case errors.Is(err, errUnwanted), errors.Is(err, os.ErrDeadlineExceeded):
		<-c.flushed // it is draining, and ends when it has written all owed answers
	}
	c.kill(err)
	<-c.done // another goroutine may still be in kill
	<-c.flushed
	c.out.abandon()
}

// begin finds out whether the peer speaks TLS or HTTP/2, where the server does. It serves HTTP/2 to its end.
func (c *Conn) begin() error {
	port := c.server.cfg.TLS
	if port == nil {
		return nil
	}
	secure, first, err := port.Open(c.socket)
	if err != nil {
		c.server.notOpened(c, err)
		return err
	}
	switch {
	case secure != nil:
		if c.secure.Store(secure); c.server.cfg.HTTP2 != nil && secure.HTTP2() {
			return c.serveHTTP2(secure, nil)
		}
	case first == http2Preface && c.server.cfg.HTTP2 != nil:
		return c.serveHTTP2(c.socket, []byte{first})
	default:
		_, err = c.reader.frames.Fill(bytes.NewReader([]byte{first}))
	}
	return err
}

// received counts bytes that were read. It returns false if they are plain text, which the port no longer accepts.
func (c *Conn) received(n int) bool {
	if c.secure.Load() == nil && c.server.cfg.TLS.RefusesPlain() {
		c.server.notOpened(c, tlsconn.ErrPlain)
		return false
	}
	c.active.Add(uint64(n))
	c.server.stats.bytesRead.Add(uint64(n))
	return true
}

// readLoop returns why no more requests come.
func (c *Conn) readLoop() error {
	r := &c.reader
	var stream io.Reader = c.socket
	if secure := c.secure.Load(); secure != nil {
		stream = secure
	}
	defer c.keepBuffer(0)
	for {
		if r.guard != nil && !r.makeRoom() || c.awaitMemory() != nil {
			return ErrConnClosed
		}
		n, err := r.frames.Fill(stream)
		if n > 0 {
			if !c.received(n) {
				return tlsconn.ErrPlain
			}
			if burstErr := c.burst(); burstErr != nil {
				return burstErr
			}
		}
		if err != nil {
			return err
		}
	}
}

// makeRoom fits the read buffer to what the guard allows, and reports whether it allows any.
func (r *reader) makeRoom() bool {
	buffer, frame := r.frames.Room()
	allowed := r.guard.Reading(buffer, frame)
	if allowed > 0 && allowed < buffer {
		r.frames.Shrink(allowed)
		r.cmd = remoting.Command{} // it refers to the former buffer
	}
	return allowed > 0
}

// burst dispatches all whole frames that one read brought.
func (c *Conn) burst() error {
	written, ok := c.out.beginBurst()
	if !ok {
		return c.swallow()
	}
	c.reader.written = written
	err := c.dispatchAll()
	r := &c.reader
	c.server.stats.requests.Add(r.requests)
	r.requests = 0
	if c.out.endBurst(r.dispatched, &r.batch) {
		c.write(&r.batch, &r.vectors)
		c.out.wrote(&r.batch)
	}
	if errors.Is(err, errUnwanted) {
		return c.swallow()
	}
	return err
}

// dispatchAll cuts and dispatches until more bytes are needed.
func (c *Conn) dispatchAll() error {
	r := &c.reader
	for {
		ok, err := r.frames.Next(&r.cmd)
		if err != nil || !ok {
			return err
		}
		if r.cmd.IsResponse() {
			c.calls.answer(&r.cmd)
		} else {
			err = c.dispatch(&r.cmd)
		}
		if r.reservation != nil { // No answer will release it.
			r.reservation.Release()
			r.reservation = nil
		}
		if err != nil {
			return err
		}
		if c.isRefusedPipeline(&r.cmd) {
			_ = c.Close()
			return errUnwanted
		}
	}
}

// dispatch gives one request to its handler. Its only error is errUnwanted.
func (c *Conn) dispatch(cmd *remoting.Command) error {
	r := &c.reader
	s := c.server
	if c.lastCode.Load() != cmd.Code { // a load is cheaper than a store, and most requests are like the one before
		c.lastCode.Store(cmd.Code)
	}
	if keep := s.away.Load(); keep != nil && !(*keep)(cmd.Code) {
		_ = c.Close()
		return errUnwanted
	}
	answer := Responder{
		Conn:      c,
		Code:      cmd.Code,
		Opaque:    cmd.Opaque,
		Version:   cmd.Version,
		Serialize: cmd.Serialize,
		OneWay:    cmd.IsOneWay() && c.Relayed() == nil,
		External:  c.external || cmd.IsExternal(),
	}
	if !answer.OneWay {
		if err := c.waitRoom(); err != nil {
			return err
		}
		c.giveSlot(&answer)
		r.dispatched++
	}
	r.requests++
	h := s.handlers.find(cmd.Code)
	if r.guard != nil && h.handle != nil {
		code, remark := r.guard.Check(cmd)
		if code == remoting.ResponseSuccess {
			answer.ticket, code, remark = r.guard.Admit(cmd)
		}
		if code != remoting.ResponseSuccess {
			answer.ReplyError(code, remark)
			return nil
		}
	}
	if r.reservation != nil && !answer.OneWay {
		r.reservation.Arrived()
		answer.ticket, r.reservation = reservedTicket{r.reservation, answer.ticket}, nil
	}
	if c.external { // The guard has checked the signature, which does not cover this field.
		cmd.Ext = append(cmd.Ext, externalField)
	}
	s.hand(h, answer, cmd)
	return nil
}

// hand runs a request's handler, or has a worker run it.
func (s *Server) hand(h handler, answer Responder, cmd *remoting.Command) {
	switch {
	case h.handle == nil:
		s.unsupported(answer)
	case h.change && !cmd.IsOneWay() && tcpinfo.WasReset(answer.Conn.socket):
		answer.ReplyError(remoting.ResponseSystemError, "the caller has given up")
	case h.inline:
		s.call(h.handle, answer, cmd)
	case !s.workers.submit(job{handle: h.handle, answer: answer, cmd: cmd.Clone()}):
		s.busy(answer)
	}
}

// waitRoom holds the reader back while too many answers or bytes are outstanding. The count of
// written answers as last seen is enough as long as it is below the limit.
func (c *Conn) waitRoom() error {
	r := &c.reader
	limit := c.server.cfg.MaxPendingPerConn
	if r.dispatched-r.written < uint64(limit) && !c.out.crowded.Load() {
		return nil
	}
	written, ok := c.out.waitRoom(r.dispatched, limit)
	if !ok {
		return errUnwanted
	}
	r.written = written
	return nil
}

// giveSlot marks the request as owed one answer.
func (c *Conn) giveSlot(answer *Responder) {
	r := &c.reader
	if len(r.free) == 0 {
		c.out.mu.Lock()
		r.free = c.out.slotsLocked(r.free)
		c.out.mu.Unlock()
	}
	answer.slot = r.free[len(r.free)-1]
	answer.gen = c.out.gens[answer.slot]
	r.free = r.free[:len(r.free)-1]
}

// swallow reads and discards bytes until the peer closes its side or the linger time is over.
func (c *Conn) swallow() error {
	for {
		err := c.reader.frames.Discard(c.socket)
		switch {
		case errors.Is(err, io.EOF), errors.Is(err, os.ErrDeadlineExceeded):
			return errUnwanted
		case err != nil:
			return err
		}
	}
}

// writeLoop writes the gathered answers, all with one call, until the connection ends.
func (c *Conn) writeLoop() {
	defer close(c.flushed)
	var b batch
	var v vectors
	for {
		ok, graceful := c.out.take(&b)
		if !ok {
			if graceful {
				c.endStream()
			}
			return
		}
		c.write(&b, &v)
	}
}

// vectors is the memory of a writev call. Each writing goroutine has its own.
type vectors struct {
	all  net.Buffers
	rest net.Buffers // what WriteTo has not consumed
}

// write writes a batch with one call and releases its views. An error ends the connection.
func (c *Conn) write(b *batch, v *vectors) {
	var n int64
	var err error
	secure := c.secure.Load()
	if len(b.views) == 0 {
		var stream io.Writer = c.socket
		if secure != nil {
			stream = secure
		}
		var written int
		written, err = stream.Write(b.buf)
		n = int64(written)
	} else {
		v.all = b.vectors(v.all[:0])
		if secure != nil {
			n, err = secure.WriteBuffers(v.all)
		} else {
			v.rest = v.all
			n, err = v.rest.WriteTo(c.socket)
		}
		clear(v.all)
		if cap(v.all) > 2*maxViews {
			v.all = nil
		}
	}
	b.releaseViews()
	c.active.Add(uint64(n))
	c.server.stats.bytesWritten.Add(uint64(n))
	if err != nil {
		if fault := c.server.cfg.OnFault; fault != nil && errors.Is(err, syscall.EFAULT) {
			fault(err)
		}
		c.kill(err)
		return
	}
	c.server.stats.responses.Add(b.answers)
}

// endStream closes the sending side, and lets the reader discard the peer's remaining bytes for a
// moment.
func (c *Conn) endStream() {
	if secure := c.secure.Load(); secure != nil {
		_ = secure.CloseWrite() // the socket's end follows in any case
	}
	half, ok := c.socket.(interface{ CloseWrite() error })
	if !ok || half.CloseWrite() != nil {
		c.kill(ErrConnClosed)
		return
	}
	if err := c.socket.SetReadDeadline(time.Now().Add(lingerTimeout)); err != nil {
		c.kill(err)
	}
}

// ended returns why the connection ended, after Done.
func (c *Conn) ended() error {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	return c.reason
}
