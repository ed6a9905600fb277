package gateway

import (
	"errors"
	"maps"
	"net"
	"strings"
	"testing"
	"time"

	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport"
	"raftmq/transport/remoting"
)

func TestStartWhileTheClusterIsDownOrTooOld(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		down := testkit.Listen(t)
		must(down.Close())
		g := startGateway(t, Config{NameServers: []string{down.Addr().String()}})
		wantRemark := func(part string) {
			t.Helper()
			query := wire.Request(remoting.RequestGetRouteInfoByTopic, nil, "topic", testTopic)
			resp := dialClient(t, g.Address()).want(query, remoting.ResponseServiceNotAvailable)
			if !strings.Contains(resp.Remark, part) {
				t.Errorf("remark %q lacks %q", resp.Remark, part)
			}
		}
		wantRemark("connection refused")

		old := transport.NewServer(transport.Config{})
		old.Serve(testkit.Relisten(t, down.Addr().String()))
		wantRemark("upgrade the node")
		must(old.Shutdown(t.Context()))

		n := newServer(t)
		n.tell(leading(n, "c", testHome))
		n.server.Serve(testkit.Relisten(t, down.Addr().String()))
		testkit.Eventually(t, "the gateway is ready", func() bool { return g.Ready() == nil })
	})
}

// leading is the view of a broker group's only node.
func leading(n *testNode, clusterID, name string) remoting.GatewayView {
	return remoting.GatewayView{
		ClusterID:   clusterID,
		Home:        testHome,
		BrokerGroup: name,
		Nodes:       map[string][]string{name: {n.address}},
		Term:        100,
		Leader:      n.address,
		Leads:       true,
	}
}

func TestNodeOfAnotherClusterIsNotFollowed(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		s.b.tell(leading(s.b, "staging", testHome))
		s.a.silence()
		time.Sleep(time.Minute)
		if status := s.gateway.Status(); status.ClusterID != "c" || status.BrokerGroups[0].Leader != "" {
			t.Errorf("status %+v", status)
		}
	})
}

func TestIdleGatewayAsksSeldom(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		time.Sleep(10 * time.Minute)
		if requests := s.b.server.Stats().Requests; requests > 60 || s.gateway.Ready() != nil {
			t.Errorf("%d requests in ten minutes, ready: %v", requests, s.gateway.Ready())
		}
	})
}

// The ports are pinned, because clients keep their routes while a gateway is upgraded. "Aa" and "BB" have one hash.
func TestBrokerGroups(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		home, further := newServer(t), newServer(t)
		nodes := map[string][]string{
			testHome: {home.address}, "b": {further.address}, "chosen": nil, "Aa": nil, "BB": nil,
		}
		var route remoting.TopicRouteData
		for name := range nodes {
			addresses := map[int64]string{0: "192.0.2.1:9876", 1: "192.0.2.2:9876"}
			route.BrokerDatas = append(route.BrokerDatas, remoting.BrokerData{BrokerName: name, BrokerAddrs: addresses})
		}
		for name, n := range map[string]*testNode{testHome: home, "b": further} {
			view := leading(n, "c", name)
			view.Nodes = nodes
			n.tell(view)
			for code, body := range map[int32][]byte{
				remoting.RequestGatewayHello:        []byte(`{"term":100,"clientPort":1}`),
				remoting.RequestGetRouteInfoByTopic: route.Encode(),
				remoting.RequestGetMaxOffset:        nil,
			} {
				n.server.HandleInline(code, func(r transport.Responder, _ *remoting.Command) {
					r.Reply(&remoting.Command{Remark: name, Body: body})
				})
			}
		}
		g := startGateway(t, Config{
			NameServers: []string{further.address},
			Address:     "127.9.0.1:9876",
			Ports:       map[string]int{"chosen": 7000},
			Listen:      func(_, address string) (net.Listener, error) { return testkit.Relisten(t, address), nil },
		})
		for address, name := range map[string]string{
			"127.9.0.1:9876": testHome, "127.9.0.1:9880": testHome, "127.9.0.1:10276": "b", "127.9.0.1:10274": "b",
		} {
			wire.Want(t, dialClient(t, address).begin(maxOffsetRequest())(), remoting.ResponseSuccess, name)
		}
		if err := g.Ready(); err == nil || !strings.Contains(err.Error(), "--broker-group-ports Aa=PORT") {
			t.Errorf("ready: %v", err)
		}

		must(home.server.Shutdown(t.Context()))
		names := dialClient(t, g.Address())
		resp := names.want(wire.Request(remoting.RequestGetRouteInfoByTopic, nil), remoting.ResponseSuccess)
		must(route.Decode(resp.Body))
		got := map[string]string{}
		for _, b := range route.BrokerDatas {
			got[b.BrokerName] = b.BrokerAddrs[0] + b.BrokerAddrs[1]
		}
		const direct = "192.0.2.1:9876192.0.2.2:9876"
		want := map[string]string{
			testHome: "127.9.0.1:9880", "b": "127.9.0.1:10276", "chosen": "127.9.0.1:7000", "Aa": direct, "BB": direct,
		}
		if !maps.Equal(got, want) {
			t.Errorf("route %v, want %v", got, want)
		}
		names.want(maxOffsetRequest(), remoting.ResponseServiceNotAvailable) // It must not reach broker group b.
	})
}

func TestPortInUse(t *testing.T) {
	inUse := errors.New("in use")
	_, err := Start(Config{Address: "127.0.0.1:1", Listen: func(string, string) (net.Listener, error) {
		return nil, inUse
	}})
	if !errors.Is(err, inUse) {
		t.Error(err)
	}
}
