package cli

import (
	"strings"
	"testing"

	"raftmq/scripts/testkit"
	"raftmq/transport"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

func TestUnreachablePortOfAGatewayNamesItsFlag(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		route := remoting.TopicRouteData{BrokerDatas: []remoting.BrokerData{
			{BrokerName: "a", BrokerAddrs: map[int64]string{0: "127.9.0.1:9880"}},
		}}
		server := transport.NewServer(transport.Config{})
		defer server.Shutdown(t.Context())
		for code, body := range map[int32][]byte{
			remoting.RequestGetRouteInfoByTopic: route.Encode(),
			api.GetStatus.Code:                  []byte(`{"nodeId":"n1"}`),
		} {
			server.HandleInline(code, func(r transport.Responder, _ *remoting.Command) {
				resp := &remoting.Command{Body: body}
				resp.Set(remoting.GatewayField, "true")
				r.Reply(resp)
			})
		}
		listener := testkit.Listen(t)
		server.Serve(listener)
		ctx := client.With(t.Context(), client.Options{Dial: testkit.DialContext})
		why := diagnose(ctx, []string{listener.Addr().String()}, NeedLeader)
		if why == nil || !strings.Contains(why.text, "as --advertise") {
			t.Errorf("diagnosis: %v", why)
		}
	})
}
