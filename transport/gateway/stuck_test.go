package gateway

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport/remoting"
)

// firewall lies between the gateway and the nodes. It forgets all open connections when it restarts.
type firewall struct {
	restarts    atomic.Int32
	timePerByte time.Duration
	// paused holds back all reads, and the writes that do not fit into a socket's buffer.
	paused atomic.Bool
}

type firewallConn struct {
	net.Conn
	firewall *firewall
	restarts int32
}

func (f *firewall) awaitEndOfPause(retry time.Duration) {
	for f.paused.Load() {
		time.Sleep(retry)
	}
}

func (c firewallConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.firewall.awaitEndOfPause(moment)
	return n, err
}

func (c firewallConn) Write(b []byte) (int, error) {
	if c.restarts != c.firewall.restarts.Load() {
		return len(b), nil
	}
	if len(b) > 1000 {
		c.firewall.awaitEndOfPause(7 * time.Second) // TCP resumes later than a new connection opens.
		time.Sleep(time.Duration(len(b)) * c.firewall.timePerByte)
	}
	return c.Conn.Write(b)
}

func (s *site) behindFirewall(timePerByte time.Duration) *firewall {
	f := &firewall{timePerByte: timePerByte}
	dial := func(_ context.Context, _, address string) (net.Conn, error) {
		conn, err := testkit.Dial(address)
		return firewallConn{conn, f, f.restarts.Load()}, err
	}
	s.gateway = startGateway(s.t, Config{NameServers: []string{s.a.address}, Dial: dial})
	return f
}

// leaveRoomForOneLargeSend takes the rest of the pool until the test ends.
func (s *site) leaveRoomForOneLargeSend() {
	const rest = poolBytes - 4<<20
	large := s.gateway.cluster.home.memory.largeRequests
	must(large.take(s.t.Context(), rest))
	s.t.Cleanup(func() { large.give(rest) })
}

func TestDeadLinkToALivingLeaderIsReplaced(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		f := s.behindFirewall(0)
		producer := s.client()
		f.restarts.Add(1)
		response := producer.begin(keyed("1"))
		time.Sleep(idleTimeout / 2)
		wire.Want(t, response(), noResponse)
		producer.begin(heartbeat("one"))
		time.Sleep(idleTimeout / 2)
		wantUnknownOutcome(t, response())
		producer.want(keyed("2"), remoting.ResponseSuccess)
		s.wantStored(testTopic, "2")
	})
}

func TestDeadLinkMakesRoomForOthers(t *testing.T) {
	for _, leaves := range []bool{false, true} {
		onSite(t, withIndex, func(t *testing.T, s *site) {
			f := s.behindFirewall(0)
			s.leaveRoomForOneLargeSend()
			forgotten := s.client()
			f.restarts.Add(1)
			forgotten.begin(largeSend())
			if leaves {
				must(forgotten.Close())
			}
			time.Sleep(stallTimeout + 2*silence)
			s.client().want(largeSend(), remoting.ResponseSuccess)
		})
	}
}

func TestLivingLinkStaysWhileOthersWait(t *testing.T) {
	for name, delay := range map[string]func(*site){
		"slow": func(s *site) { s.behindFirewall(2 * timePerByte) },
		"paused": func(s *site) {
			f := s.behindFirewall(0)
			time.AfterFunc(moment, func() { f.paused.Store(true) })
			time.AfterFunc(3*stallTimeout, func() { f.paused.Store(false) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, withIndex, func(t *testing.T, s *site) {
				delay(s)
				s.leaveRoomForOneLargeSend()
				one, two := s.client(), s.client()
				time.Sleep(time.Second)
				first, second := one.begin(largeSend()), two.begin(largeSend())
				time.Sleep(time.Minute)
				wire.Want(t, first(), remoting.ResponseSuccess)
				wire.Want(t, second(), remoting.ResponseSuccess)
			})
		})
	}
}

func TestLinkWithSteadyProgressDeliversAllSends(t *testing.T) {
	for _, leaves := range []bool{false, true} {
		onSite(t, withIndex, func(t *testing.T, s *site) {
			const sends = 20
			body := strings.Repeat("x", 20_000)
			s.behindFirewall(400 * time.Microsecond)
			s.elect(nil) // The gateway reads all sends before the link takes the first send.
			producer := dialClient(t, s.brokerAddress())
			for range sends {
				producer.begin(sendTo(testTopic, "", body))
			}
			s.elect(s.a)
			if leaves {
				must(producer.Close())
			}
			time.Sleep(3 * time.Minute)
			s.wantStored(testTopic, slices.Repeat([]string{body[:20]}, sends)...)
		})
	}
}
