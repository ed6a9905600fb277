package accesstool

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/fsm/phrase"
	"raftmq/scripts/testkit"
	"raftmq/transport"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// restartingNode catches up after it has given its status a few times since its restart.
type restartingNode struct {
	id                   string
	forgetsUsers         bool // while it catches up
	restartsWhileWaiting bool

	statusesBehind, securityRequests atomic.Int32
}

func (n *restartingNode) restart()     { n.statusesBehind.Store(3) }
func (n *restartingNode) behind() bool { return n.statusesBehind.Load() > 0 }

func (n *restartingNode) start(t *testing.T, onChange func()) (addr string) {
	server, listener := transport.NewServer(transport.Config{}), testkit.Listen(t)
	reply := func(r transport.Responder, response any) {
		body, _ := json.Marshal(response)
		r.Reply(&remoting.Command{Body: body})
	}
	server.HandleInline(api.GetStatus.Code, func(r transport.Responder, _ *remoting.Command) {
		n.statusesBehind.Add(-1)
		reply(r, api.NodeStatus{NodeID: n.id, LeaderID: "n1", CaughtUp: !n.behind()})
	})
	server.HandleInline(api.GetSecurity.Code, func(r transport.Responder, _ *remoting.Command) {
		quiet := time.Hour.Milliseconds()
		state := api.SecurityState{NodeID: n.id, NoPassedMillis: quiet, NoTokenlessMillis: quiet}
		if n.restartsWhileWaiting && n.securityRequests.Add(1) == 1 {
			state.NoPassedMillis = 0
			n.restart()
		}
		if n.forgetsUsers && n.behind() {
			r.ReplyError(remoting.ResponseServiceNotAvailable, phrase.AccessDenied+"not caught up")
			return
		}
		reply(r, state)
	})
	server.HandleInline(api.ChangeSecurity.Code, func(r transport.Responder, _ *remoting.Command) {
		onChange()
		reply(r, api.SecurityState{NodeID: n.id})
	})
	server.Serve(listener)
	t.Cleanup(func() { _ = server.Shutdown(context.Background()) })
	return listener.Addr().String()
}

// A node that catches up refuses a change, which would leave the cluster with mixed modes.
func TestAChangeOfModesWaitsUntilEveryNodeHasCaughtUp(t *testing.T) {
	for name, second := range map[string]*restartingNode{
		"it knows the administrator":         {id: "n2"},
		"it does not know the administrator": {id: "n2", forgetsUsers: true},
		"it restarts during the quiet time":  {id: "n2", restartsWhileWaiting: true},
	} {
		t.Run(name, func(t *testing.T) {
			var changes atomic.Int32
			onChange := func() {
				changes.Add(1)
				if second.behind() {
					t.Error("a node is changed before n2 has caught up")
				}
			}
			if !second.restartsWhileWaiting {
				second.restart()
			}
			addrs := (&restartingNode{id: "n1"}).start(t, onChange) + ";" + second.start(t, onChange)
			out, err := run(t, "", "security", "mode", "--access-control", "enforcing", "--name-servers", addrs)
			if err != nil || changes.Load() != 2 {
				t.Errorf("%d nodes were changed, and the error is %v:\n%s", changes.Load(), err, out)
			}
		})
	}
}
