package gateway

import (
	"context"
	"net"
	"testing"
	"time"

	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// steadyConn receives 250 kB/s without a pause.
type steadyConn struct{ net.Conn }

func (c steadyConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b[:min(len(b), slowPart)])
	time.Sleep(time.Duration(n) * timePerByte)
	return n, err
}

func TestCommandWaitsWhileALargeResponseArrives(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		s.client().want(largeSend(), remoting.ResponseSuccess)
		route := remoting.TopicRouteData{BrokerDatas: []remoting.BrokerData{{BrokerName: testHome}}}
		s.a.server.HandleInline(remoting.RequestGetRouteInfoByTopic, func(r transport.Responder, _ *remoting.Command) {
			r.Reply(&remoting.Command{Body: route.Encode()})
		})
		dial := func(_ context.Context, _, address string) (net.Conn, error) {
			conn, err := testkit.Dial(address)
			return steadyConn{conn}, err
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
