package gateway

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/scripts/testkit"
	"raftmq/transport/remoting"

	"github.com/hashicorp/go-hclog"
)

// These nodes exist only in the views that a test reports.
const homeNode, firstOfB, secondOfB, thirdOfB = "home:1", "b:1", "b:2", "b:3"

var errRefused = refusedError{errors.New("connection refused")}

// byHand is a gateway whose watches find nothing. The test reports the views, and takes the steps of its sessions.
type byHand struct {
	*Gateway
	t   *testing.T
	log *tape
}

// startByHand returns a gateway that knows the only node of the home group as its leader. Only the links to that node
// get to cfg.Dial.
func startByHand(t *testing.T, cfg Config) byHand {
	g, dial := byHand{t: t, log: &tape{}}, cfg.Dial
	var started atomic.Bool
	closing := make(chan struct{})
	cfg.NameServers, cfg.Logger = []string{homeNode}, hclog.New(&hclog.LoggerOptions{Output: g.log})
	cfg.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		if dial != nil && started.Load() && address == homeNode {
			return dial(ctx, network, address)
		}
		<-closing
		return nil, net.ErrClosed
	}
	g.Gateway = startGateway(t, cfg)
	context.AfterFunc(g.ctx, func() { close(closing) })
	started.Store(true)
	g.report(homeNode, viewOf(testHome, homeNode, true), nil)
	return g
}

func runByHand(t *testing.T, cfg Config, test func(t *testing.T, g byHand)) {
	testkit.Bubble(t, func(t *testing.T) { test(t, startByHand(t, cfg)) })
}

func viewOf(brokerGroup, leader string, leads bool) *remoting.GatewayView {
	return &remoting.GatewayView{
		ClusterID:   "c",
		Home:        testHome,
		BrokerGroup: brokerGroup,
		Nodes:       map[string][]string{testHome: {homeNode}, "b": {firstOfB, secondOfB, thirdOfB}},
		Term:        7,
		Leader:      leader,
		Leads:       leads,
	}
}

func (g byHand) report(address string, view *remoting.GatewayView, err error) {
	_ = g.cluster.report(g.cluster.nodeAt(address), view, err) // The tests look at the effects.
}

func (g byHand) homeLeader() *leadership {
	to, _ := g.cluster.leaderOf(g.cluster.home)
	return to
}

// session returns a session without goroutines, and the connection of its client.
func (g byHand) session() (*session, *tape) {
	client := &tape{}
	s := newSession(g.t.Context(), g.Gateway, farConn{client, "127.0.0.1:50000", "127.0.0.1:9880"}, g.cluster.home)
	g.t.Cleanup(func() {
		s.wg.Wait()
		for r := range s.open.all {
			s.finishLocked(r)
		}
		s.registration.clear()
	})
	return s, client
}

// linkedSession returns a session whose link has just opened.
func (g byHand) linkedSession() *session {
	s, _ := g.session()
	s.linkNow()
	return s
}

// linkNow gives the session an open link, and returns the connection of that link.
func (s *session) linkNow() *tape {
	conn := &tape{}
	s.link = &link{conn: conn, opened: true, openedAt: time.Now()}
	s.link.ctx, s.link.close = context.WithCancel(s.ctx)
	return conn
}

// arrive makes the session read a request, and returns its last open request.
func (s *session) arrive(cmd *remoting.Command) *request {
	_ = s.readRequests(newFrameReader(s.client, bytes.NewReader(remoting.AppendFrame(nil, cmd)))) // It is io.EOF.
	return s.open.last
}

// openAfter looks at the deadlines after a time, and returns how many requests remain.
func (s *session) openAfter(d time.Duration) (count int) {
	time.Sleep(d)
	s.expire()
	s.wg.Wait()
	for range s.open.all {
		count++
	}
	return count
}

func oneWay(cmd *remoting.Command) *remoting.Command {
	cmd.Flag |= remoting.FlagOneWay
	return cmd
}

// tape is a connection or a log that keeps what is done to it.
type tape struct {
	net.Conn
	mu      sync.Mutex
	written strings.Builder
	lingers []int
	closed  bool
}

func (c *tape) Read([]byte) (int, error)         { return 0, io.EOF }
func (c *tape) SetReadDeadline(time.Time) error  { return nil }
func (c *tape) SetWriteDeadline(time.Time) error { return nil }

func (c *tape) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.written.Write(b)
}

func (c *tape) SetLinger(seconds int) error {
	c.lingers = append(c.lingers, seconds)
	return nil
}

func (c *tape) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	return nil
}

func (c *tape) isClosed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.closed
}

func (c *tape) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.written.String()
}

func (c *tape) count(part string) int { return strings.Count(c.String(), part) }

func expect[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: %v, want %v", what, got, want)
	}
}
