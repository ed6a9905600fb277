package gateway

import (
	"net"
	"strings"
	"testing"
	"time"

	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport"
	"raftmq/transport/remoting"
)

const homePort, furtherPort = "127.9.0.2:9880", "127.9.0.2:10276"

// acceptAll makes a node accept links and sends, and give a route with two broker groups.
func (n *testNode) acceptAll() {
	route := remoting.TopicRouteData{BrokerDatas: []remoting.BrokerData{{BrokerName: testHome}, {BrokerName: "b"}}}
	for code, body := range map[int32][]byte{
		remoting.RequestGatewayHello:        []byte(`{"term":100,"clientPort":1}`),
		remoting.RequestGetRouteInfoByTopic: route.Encode(),
		remoting.RequestSendMessage:         nil,
		remoting.RequestHeartBeat:           nil,
	} {
		n.server.HandleInline(code, func(r transport.Responder, _ *remoting.Command) {
			r.Reply(&remoting.Command{Body: body})
		})
	}
}

// withTwoGroups runs a test with a home group of one node, and a broker group b whose first of three nodes leads.
func withTwoGroups(t *testing.T, cfg Config, test func(t *testing.T, g *Gateway, b []*testNode)) {
	testkit.Bubble(t, func(t *testing.T) {
		s, home, b := &site{}, newServer(t), []*testNode{newServer(t), newServer(t), newServer(t)}
		for _, n := range append(b, home) {
			view := leading(b[0], "c", "b")
			view.Leads = n == b[0]
			if n == home {
				view = leading(home, "c", testHome)
				view.Nodes["b"] = []string{b[0].address, b[1].address, b[2].address}
			}
			n.tell(view)
			n.acceptAll()
			s.nodes.Store(n.address, n)
		}
		cfg.NameServers, cfg.Address, cfg.Dial = []string{home.address}, "127.9.0.2:9876", s.dialNode
		cfg.Listen = func(_, address string) (net.Listener, error) { return testkit.Relisten(t, address), nil }
		test(t, startGateway(t, cfg), b)
	})
}

func TestPortOfADeadBrokerGroupRefusesConnections(t *testing.T) {
	// While two nodes are left, the gateway waits for their election.
	for killed, wait := range map[int]time.Duration{1: DefaultClientTimeout - retryMargin, 2: 0, 3: 0} {
		withTwoGroups(t, Config{}, func(t *testing.T, _ *Gateway, b []*testNode) {
			producer, consumer := dialClient(t, furtherPort), dialClient(t, furtherPort)
			producer.want(keyed("1"), remoting.ResponseSuccess)
			consumer.want(heartbeat("one"), remoting.ResponseSuccess)
			for _, n := range b[:killed] {
				must(n.server.Shutdown(t.Context()))
			}
			began := time.Now()
			resp := producer.begin(keyed("2"))()
			if producer.Err() == nil || (time.Since(began)-wait).Abs() > moment {
				t.Errorf("%d killed: %q after %s, want a reset after %s", killed, resp.Remark, time.Since(began), wait)
			}
			if _, err := testkit.Dial(furtherPort); err == nil {
				t.Errorf("%d killed: the port is open", killed)
			}
			dialClient(t, homePort).want(keyed("2"), remoting.ResponseSuccess)

			time.Sleep(time.Minute)
			restarted := newServer(t)
			restarted.acceptAll()
			restarted.tell(leading(b[0], "c", "b"))
			restarted.server.Serve(testkit.Relisten(t, b[0].address))
			time.Sleep(minProbePause + moment)
			dialClient(t, furtherPort).want(keyed("3"), remoting.ResponseSuccess)
			consumer.want(heartbeat("one"), remoting.ResponseSuccess)
		})
	}
}

func TestSilentBrokerGroupTakesNoMemoryFromOthers(t *testing.T) {
	withTwoGroups(t, Config{}, func(t *testing.T, _ *Gateway, b []*testNode) {
		b[0].silence()
		for range 12 {
			must(dialClient(t, furtherPort).SendOneWay(largeSend()))
		}
		time.Sleep(moment)
		dialClient(t, homePort).want(sendTo(testTopic, "", strings.Repeat("x", 40_000)), remoting.ResponseSuccess)
	})
}

func TestRoutesNameTheAdvertisedAddress(t *testing.T) {
	cfg := Config{AdvertisedHost: "outside.test", AdvertisedPort: 19876}
	withTwoGroups(t, cfg, func(t *testing.T, g *Gateway, _ []*testNode) {
		query := wire.Request(remoting.RequestGetRouteInfoByTopic, nil)
		var route remoting.TopicRouteData
		must(route.Decode(dialClient(t, g.Address()).want(query, remoting.ResponseSuccess).Body))
		for name, want := range map[string]string{testHome: "outside.test:19880", "b": "outside.test:20276"} {
			if got, _ := route.Leader(name); got != want {
				t.Errorf("broker group %s is at %s, want %s", name, got, want)
			}
		}
	})
}

func TestSurvivorOfTheFormerClusterIsNamed(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		s.elect(nil)
		s.a.tell(leading(s.a, "new", testHome))
		time.Sleep(moment)
		resp := dialClient(t, s.brokerAddress()).want(keyed("1"), remoting.ResponseServiceNotAvailable)
		if !strings.Contains(resp.Remark, "stop the former cluster's nodes at "+s.b.address) {
			t.Error(resp.Remark)
		}
		must(s.b.server.Shutdown(t.Context()))
		testkit.Eventually(t, "the gateway follows", func() bool { return s.gateway.Status().ClusterID == "new" })
	})
}

func TestHeldOneWaySendsOutlastTheClosingOfThePort(t *testing.T) {
	withTwoGroups(t, Config{}, func(t *testing.T, _ *Gateway, b []*testNode) {
		bodies := make(chan string, 3)
		b[1].server.HandleInline(remoting.RequestSendMessage, func(r transport.Responder, cmd *remoting.Command) {
			bodies <- string(cmd.Body)
			r.Reply(&remoting.Command{})
		})
		producer := dialClient(t, furtherPort)
		producer.want(keyed("0"), remoting.ResponseSuccess)
		b[0].deaf.Store(true)
		must(producer.SendOneWay(keyed("repeated")))
		time.Sleep(moment)
		must(b[0].server.Shutdown(t.Context()))
		time.Sleep(DefaultClientTimeout - retryMargin - moment)
		must(producer.SendOneWay(keyed("held")))
		producer.want(keyed("retried elsewhere"), -1)

		view := leading(b[1], "c", "b")
		view.Term++
		b[1].tell(view)
		time.Sleep(time.Second)
		if count := len(bodies); count != 2 || <-bodies != "repeated" || <-bodies != "held" {
			t.Errorf("the next leader got %d sends, want the two one-way sends in their order", count)
		}
	})
}

func TestOneWayProducerStaysDuringASlowElection(t *testing.T) {
	for name, c := range map[string]struct {
		killed, seconds int
		stays           bool
	}{
		"slow election": {1, 7, true},
		"no election":   {1, 11, false},
		"no majority":   {2, 1, false},
	} {
		withTwoGroups(t, Config{}, func(t *testing.T, _ *Gateway, b []*testNode) {
			arrived := make(chan struct{}, c.seconds)
			b[2].server.HandleInline(remoting.RequestSendMessage, func(r transport.Responder, _ *remoting.Command) {
				arrived <- struct{}{}
				r.Reply(&remoting.Command{})
			})
			producer := dialClient(t, furtherPort)
			producer.want(keyed("0"), remoting.ResponseSuccess)
			for _, n := range b[:c.killed] {
				must(n.server.Shutdown(t.Context()))
			}
			for range c.seconds {
				_ = producer.SendOneWay(keyed("1")) // It fails after a reset.
				time.Sleep(time.Second)
			}
			view := leading(b[2], "c", "b")
			view.Term++
			b[2].tell(view)
			time.Sleep(time.Second)
			if stayed := producer.Err() == nil; stayed != c.stays || stayed && len(arrived) != c.seconds {
				t.Errorf("%s: %d of %d sends have arrived, error: %v", name, len(arrived), c.seconds, producer.Err())
			}
		})
	}
}
