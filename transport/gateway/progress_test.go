package gateway

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

func TestCommandWaitsWhileALargeResponseArrives(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		s.client().want(largeSend(), remoting.ResponseSuccess)
		route := remoting.TopicRouteData{BrokerDatas: []remoting.BrokerData{{BrokerName: testHome}}}
		s.a.server.HandleInline(remoting.RequestGetRouteInfoByTopic, func(r transport.Responder, _ *remoting.Command) {
			r.Reply(&remoting.Command{Body: route.Encode()})
		})
		dial := func(_ context.Context, _, address string) (net.Conn, error) {
			conn, err := testkit.Dial(address)
			return slowConn{conn, new(atomic.Int32)}, err
		}
		s.gateway = startGateway(t, Config{NameServers: []string{s.a.address}, Dial: dial})
		command := client.NewCluster([]string{s.gateway.Address()})
		defer command.Close()
		ctx := client.With(t.Context(), client.Options{Dial: testkit.DialContext})
		ctx, cancel := client.WithPatience(ctx, time.Second)
		defer cancel()
		resp, err := command.InvokeLeader(ctx, pullRequest(0))
		if err != nil {
			t.Fatal(err)
		}
		wire.Want(t, resp, remoting.ResponseSuccess)

		stock, _ := pipeTo(s.gateway, localClient)
		_, err = stock.Write(remoting.AppendFrame(nil, pullRequest(0)))
		must(err)
		must(remoting.NewFrameReader(remoting.MaxFrameSize).Read(stock, resp))
		if !resp.IsResponse() {
			t.Errorf("a stock client got request %d", resp.Code)
		}
	})
}
