package transport

import (
	"bufio"
	"context"
	"crypto/tls"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/scripts/testkit"
	"raftmq/transport/remoting"
	"raftmq/transport/tlsconn"
)

const (
	codeEcho   = 900 // inline, Reply
	codeRaw    = 901 // inline, ReplyRaw
	codePooled = 902 // pooled, Reply
)

// overTLS has servers and peers of the tests speak TLS, see TestOverTLS.
var overTLS atomic.Pointer[tls.Config]

func newServer(cfg Config) *Server {
	if secure := overTLS.Load(); secure != nil {
		cfg.TLS = &tlsconn.Port{Config: secure, Required: true}
	}
	return NewServer(cfg)
}

// startServer serves on a loopback port and shuts down at the end of the test.
func startServer(t testing.TB, cfg Config, register func(*Server)) (*Server, string) {
	t.Helper()
	s := newServer(cfg)
	register(s)
	l := testkit.Listen(t)
	s.Serve(l)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := s.Shutdown(ctx); err != nil {
			t.Errorf("shutdown: %v", err)
		}
	})
	return s, l.Addr().String()
}

func registerEcho(s *Server) {
	echo := func(r Responder, cmd *remoting.Command) {
		r.Reply(&remoting.Command{Body: cmd.Body})
	}
	s.HandleInline(codeEcho, echo)
	s.Handle(codePooled, echo)
	s.HandleInline(codeRaw, func(r Responder, cmd *remoting.Command) {
		r.ReplyRaw(func(dst []byte) []byte {
			return remoting.AppendFrame(dst, &remoting.Command{
				Opaque:    r.Opaque,
				Flag:      remoting.FlagResponse,
				Serialize: r.Serialize,
				Body:      cmd.Body,
			})
		})
	})
}

// peer is the client side of a raw connection.
type peer struct {
	t testing.TB
	net.Conn
	br     *bufio.Reader
	frames *remoting.FrameReader // over br
}

func dialPeer(t testing.TB, addr string) *peer {
	t.Helper()
	c, err := testkit.Dial(addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if secure := overTLS.Load(); secure != nil {
		c = tls.Client(c, secure)
	}
	if err := c.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	return &peer{
		t:      t,
		Conn:   c,
		br:     bufio.NewReaderSize(c, 64<<10),
		frames: remoting.NewFrameReader(remoting.MaxFrameSize),
	}
}

func (p *peer) write(b []byte) {
	p.t.Helper()
	if _, err := p.Write(b); err != nil {
		p.t.Fatal(err)
	}
}

func (p *peer) send(cmds ...*remoting.Command) {
	p.t.Helper()
	var b []byte
	for _, cmd := range cmds {
		b = remoting.AppendFrame(b, cmd)
	}
	p.write(b)
}

// receive reads one frame; the error is io.EOF at the stream's end.
func (p *peer) receive() (*remoting.Command, error) {
	cmd := new(remoting.Command)
	err := p.frames.Read(p.br, cmd)
	return cmd.Clone(), err
}

func (p *peer) mustReceive() *remoting.Command {
	p.t.Helper()
	cmd, err := p.receive()
	if err != nil {
		p.t.Fatal(err)
	}
	return cmd
}

// mustEnd expects the stream to end, cleanly or by a reset.
func (p *peer) mustEnd() {
	p.t.Helper()
	if cmd, err := p.receive(); err == nil {
		p.t.Fatalf("answer %+v, the end of the stream expected", cmd)
	} else if ne, ok := err.(net.Error); ok && ne.Timeout() {
		p.t.Fatal("connection still open")
	}
}

var eventually = testkit.Eventually
