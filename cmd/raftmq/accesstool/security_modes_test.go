package accesstool

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"testing"

	"raftmq/scripts/testkit"
	"raftmq/transport"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// A node that catches up shows its modes but refuses a change, which would leave the cluster with mixed modes.
func TestAChangeOfModesWaitsUntilEveryNodeHasCaughtUp(t *testing.T) {
	const pollsBehind = 3
	var polls, changes atomic.Int32
	var addrs []string
	for _, id := range []string{"n1", "n2"} {
		server, listener := transport.NewServer(transport.Config{}), testkit.Listen(t)
		serve := func(code int32, response func() any) {
			server.HandleInline(code, func(r transport.Responder, _ *remoting.Command) {
				body, _ := json.Marshal(response())
				r.Reply(&remoting.Command{Body: body})
			})
		}
		serve(api.GetStatus.Code, func() any {
			return api.NodeStatus{NodeID: id, LeaderID: "n1", CaughtUp: id == "n1" || polls.Add(1) > pollsBehind}
		})
		serve(api.GetSecurity.Code, func() any { return api.SecurityState{NodeID: id} })
		serve(api.ChangeSecurity.Code, func() any {
			if changes.Add(1); polls.Load() <= pollsBehind {
				t.Errorf("%s is changed before n2 has caught up", id)
			}
			return api.SecurityState{NodeID: id}
		})
		server.Serve(listener)
		t.Cleanup(func() { _ = server.Shutdown(context.Background()) })
		addrs = append(addrs, listener.Addr().String())
	}
	out, err := run(t, "", "security", "mode", "--tls-mode", "permissive", "--name-servers", addrs[0]+";"+addrs[1])
	if err != nil || changes.Load() != 2 {
		t.Errorf("%d nodes were changed, and the error is %v:\n%s", changes.Load(), err, out)
	}
}
