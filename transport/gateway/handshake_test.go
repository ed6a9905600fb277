package gateway

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"testing"
	"time"

	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport"
	"raftmq/transport/remoting"
)

const roundTrip = 1100 * time.Millisecond

// distantConn delivers each write one round trip later, in order. As after a reset, it delivers nothing once closed.
type distantConn struct {
	net.Conn
	delivered chan struct{} // closed when the last write has arrived
}

func dialDistant(_ context.Context, _, address string) (net.Conn, error) {
	time.Sleep(roundTrip)
	conn, err := testkit.Dial(address)
	return &distantConn{Conn: conn}, err
}

func (c *distantConn) Write(b []byte) (int, error) {
	b = bytes.Clone(b)
	previous, delivered := c.delivered, make(chan struct{})
	c.delivered = delivered
	time.AfterFunc(roundTrip, func() {
		defer close(delivered)
		if previous != nil {
			<-previous
		}
		_, _ = c.Conn.Write(b)
	})
	return len(b), nil
}

// A direct client takes one round trip to connect, and one round trip for its first requests.
func TestFirstRequestsTakeTwoRoundTrips(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		s.gateway = startGateway(t, Config{NameServers: []string{s.a.address}, Dial: dialDistant})
		time.Sleep(3 * roundTrip)
		producer, began := dialClient(t, s.brokerAddress()), time.Now()
		response := producer.begin(keyed("1"))
		producer.want(heartbeat("one"), remoting.ResponseSuccess)
		wire.Want(t, response(), remoting.ResponseSuccess)
		if trips := time.Since(began) / roundTrip; trips != 2 {
			t.Errorf("the first requests took %d round trips", trips)
		}
	})
}

// A direct client of the leader needs only one connection for both requests.
func TestRouteAndFirstSendTakeThreeRoundTrips(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		const query = remoting.RequestGetRouteInfoByTopic
		s.a.server.HandleInline(query, func(r transport.Responder, _ *remoting.Command) {
			r.Reply(&remoting.Command{})
		})
		s.gateway = startGateway(t, Config{NameServers: []string{s.a.address}, Dial: dialDistant})
		time.Sleep(3 * roundTrip)
		began := time.Now()
		dialClient(t, s.gateway.Address()).want(wire.Request(query, nil), remoting.ResponseSuccess)
		dialClient(t, s.brokerAddress()).want(keyed("1"), remoting.ResponseSuccess)
		if took := time.Since(began); took > 3*roundTrip+moment {
			t.Errorf("the requests took %s of simulated time", took)
		}
	})
}

func TestFirstSendIsStoredOnceIfTheWelcomeIsLost(t *testing.T) {
	for oldNodes, firstTries := range map[bool][]string{false: {"1"}, true: nil} {
		onSite(t, withIndex, func(t *testing.T, s *site) {
			s.oldNodes = oldNodes
			s.elect(s.a)
			s.a.mute.Store(true)
			response := dialClient(t, s.brokerAddress()).begin(keyed("1"))
			s.wantStored(testTopic, firstTries...)
			s.elect(s.b)
			wire.Want(t, response(), remoting.ResponseSuccess)
			s.wantStored(testTopic, "1")
		})
	}
}

func TestRefusedPipelineStoresNothing(t *testing.T) {
	encode := func(hello *remoting.GatewayHello) []byte {
		body, err := json.Marshal(hello)
		must(err)
		return body
	}
	for name, spoil := range map[string]func(*site, *remoting.GatewayHello){
		"another cluster":      func(_ *site, h *remoting.GatewayHello) { h.ClusterID = "other" },
		"another broker group": func(_ *site, h *remoting.GatewayHello) { h.BrokerGroup = "other" },
		"a later term":         func(s *site, _ *remoting.GatewayHello) { s.elect(s.a) },
		"after the next link": func(s *site, h *remoting.GatewayHello) {
			next := dialClient(s.t, s.a.address)
			next.want(wire.Request(remoting.RequestGatewayHello, encode(h)), remoting.ResponseSuccess)
			must(next.Close())
			time.Sleep(time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, withIndex, func(t *testing.T, s *site) {
				hello := &remoting.GatewayHello{ClusterID: "c", BrokerGroup: testHome, Session: "s", Term: s.term}
				spoil(s, hello)
				conn, err := testkit.Dial(s.a.address)
				must(err)
				defer conn.Close()
				frames := ownRequest(remoting.RequestGatewayHello, remoting.FlagPipelined, encode(hello))
				_, err = conn.Write(remoting.AppendFrame(frames, keyed("1")))
				must(err)
				refusal, _ := io.ReadAll(conn)
				if refusalOf(decode(refusal)) == nil {
					t.Error("the node has accepted the link")
				}
				s.wantStored(testTopic)
			})
		})
	}
}
