package gateway

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// slowConn carries 250 kB/s in each direction. While a large transfer fills the link, the small reads of all its
// connections take longer than a probe may.
type slowConn struct {
	net.Conn
	transfers *atomic.Int32
}

const slowPart, timePerByte = 25_000, 4 * time.Microsecond

func (c slowConn) carry(bytes int) {
	c.transfers.Add(1)
	time.Sleep(time.Duration(bytes) * timePerByte)
	time.AfterFunc(time.Nanosecond, func() { c.transfers.Add(-1) })
}

func (c slowConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b[:min(len(b), slowPart)])
	if n > 1000 {
		c.carry(n)
	} else if c.transfers.Load() > 0 {
		time.Sleep(2 * silence)
	}
	return n, err
}

func (c slowConn) Write(b []byte) (int, error) {
	for part := range slices.Chunk(b, slowPart) {
		if len(part) > 1000 {
			c.carry(len(part))
		}
		if _, err := c.Conn.Write(part); err != nil {
			return 0, err
		}
	}
	return len(b), nil
}

func largeSend() *remoting.Command { return sendTo(testTopic, "", strings.Repeat("x", 3<<20)) }

func pullRequest(flags int32) *remoting.Command {
	return wire.Request(remoting.RequestPullMessage, nil,
		wire.PullFields("readers", testTopic, 0, 0, flags|remoting.PullFlagSubscription, 20*time.Second)...)
}

func TestLargeMessageOnASlowLink(t *testing.T) {
	for name, connect := range map[string]func(s *site) testClient{
		"to the nodes": func(s *site) testClient {
			transfers := new(atomic.Int32)
			dial := func(_ context.Context, _, address string) (net.Conn, error) {
				conn, err := testkit.Dial(address)
				return slowConn{conn, transfers}, err
			}
			s.gateway = startGateway(s.t, Config{NameServers: []string{s.a.address}, Dial: dial})
			return s.client()
		},
		"to the client": func(s *site) testClient {
			conn, _ := pipeTo(s.gateway, localClient)
			return testClient{client.NewClient(slowConn{conn, new(atomic.Int32)}), s.t}
		},
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, withIndex, func(t *testing.T, s *site) {
				c := connect(s)
				for _, cmd := range []*remoting.Command{largeSend(), pullRequest(0)} {
					large := c.begin(cmd)
					time.Sleep(time.Second)
					small := c.begin(maxOffsetRequest())
					time.Sleep(20 * time.Second)
					wire.Want(t, large(), remoting.ResponseSuccess)
					wire.Want(t, small(), remoting.ResponseSuccess)
				}
			})
		})
	}
}

// Go's client does not mark its one-way sends.
func TestLastSendOfAClientCrossesASlowLink(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		dial := func(_ context.Context, _, address string) (net.Conn, error) {
			time.Sleep(2 * lastRequests)
			conn, err := testkit.Dial(address)
			return slowConn{conn, new(atomic.Int32)}, err
		}
		s.gateway = startGateway(t, Config{NameServers: []string{s.a.address}, Dial: dial})
		time.Sleep(time.Second)
		producer := dialClient(t, s.brokerAddress())
		producer.begin(largeSend())
		must(producer.Close())
		time.Sleep(20 * time.Second)
		s.wantStored(testTopic, strings.Repeat("x", 20))
	})
}

func TestWatchIsKeptWhileNoNewConnectionOpens(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		var blocked atomic.Bool
		dial := func(ctx context.Context, _, address string) (net.Conn, error) {
			if blocked.Load() {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return testkit.Dial(address)
		}
		g := startGateway(t, Config{NameServers: []string{s.a.address}, Dial: dial})
		blocked.Store(true)
		time.Sleep(5 * renewAfter)
		if err := g.Ready(); err != nil {
			t.Error(err)
		}
	})
}

func TestStalledFramesMakeRoomForOthers(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		for range 2 {
			conn, _ := pipeTo(s.gateway, localClient)
			_, err := conn.Write([]byte{0, 0xff, 0, 0})
			must(err)
		}
		producer := s.client()
		time.Sleep(time.Minute)
		if s.gateway.heldBytes() < remoting.MaxFrameSize {
			t.Error("a paused client was disconnected although nobody waits")
		}
		response := producer.begin(largeSend())
		time.Sleep(stallTimeout)
		wire.Want(t, response(), remoting.ResponseSuccess)
	})
}

func TestGRPCConnectionEndsWhenItsSilentNodeIsReplaced(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, next := newServer(t), newServer(t)
		echo := transport.NewServer(transport.Config{HTTP2: func(_ *transport.Conn, stream net.Conn) {
			_, _ = io.Copy(stream, stream)
		}})
		n.gateways.Register(echo)
		listener := testkit.Listen(t)
		echo.Serve(listener)
		t.Cleanup(func() { _ = echo.Shutdown(t.Context()) })
		n.address = listener.Addr().String()
		n.tell(leading(n, "c", testHome))
		s := &site{}
		s.nodes.Store(n.address, n)
		s.nodes.Store(next.address, next)
		g := startGateway(t, Config{NameServers: []string{n.address, next.address}, Dial: s.dialNode})
		conn, ended := pipeTo(g, localClient)

		_, err := io.WriteString(conn, http2Preface)
		must(err)
		_, err = io.ReadFull(conn, make([]byte, len(http2Preface)))
		must(err)
		time.Sleep(renewAfter + idleProbe)
		n.silence()
		time.Sleep(DefaultClientTimeout)
		if len(ended) > 0 {
			t.Fatal(<-ended)
		}
		next.tell(leading(next, "c", testHome))
		began := time.Now()
		if err := <-ended; !errors.Is(err, errSilent) || time.Since(began) > silencePoll {
			t.Errorf("after %s: %v", time.Since(began), err)
		}
	})
}
