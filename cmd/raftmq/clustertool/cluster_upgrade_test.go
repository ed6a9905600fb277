package clustertool

import (
	"context"
	"encoding/json"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// levelledGroup stands for a broker group of one node, of a release with more feature levels than this one has.
type levelledGroup struct {
	name       string
	can, level atomic.Int64 // can is 0 while a member is down
}

// serveGroups returns the address of the first group.
func serveGroups(t *testing.T, groups ...*levelledGroup) string {
	var list []api.BrokerGroupStatus
	var listeners []net.Listener
	for _, g := range groups {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		listeners = append(listeners, l)
		list = append(list, api.BrokerGroupStatus{Name: g.name,
			Nodes: []api.ListedNode{{NodeID: g.name + "1", ClientAddr: l.Addr().String()}}})
	}
	for i, g := range groups {
		s := transport.NewServer(transport.Config{})
		s.HandleInline(api.GetStatus.Code, func(r transport.Responder, _ *remoting.Command) {
			answer.JSON(r, api.NodeStatus{NodeID: g.name + "1", BrokerGroup: g.name, Ready: true, HomeGroup: "a",
				BrokerGroups: list})
		})
		s.HandleInline(api.Upgrade.Code, func(r transport.Responder, cmd *remoting.Command) {
			request, can := api.UpgradeRequest{Most: 99}, int(g.can.Load())
			if json.Unmarshal(cmd.Body, &request) != nil || can == 0 {
				r.ReplyError(remoting.ResponseSystemError, "a member is down")
				return
			}
			a := api.UpgradeAnswer{From: int(g.level.Load())}
			a.Nodes = []api.NodeLevel{{NodeID: g.name + "1", Level: can}}
			if a.To = max(a.From, min(can, request.Most)); !request.Check {
				g.level.Store(int64(a.To))
			}
			answer.JSON(r, a)
		})
		s.Serve(listeners[i])
		t.Cleanup(func() { _ = s.Shutdown(context.Background()) })
	}
	return list[0].Nodes[0].ClientAddr
}

// TestUpgradeAsksAllGroupsFirst: no group gets a level that a node of another one cannot apply.
func TestUpgradeAsksAllGroupsFirst(t *testing.T) {
	a, b := &levelledGroup{name: "a"}, &levelledGroup{name: "b"}
	addrs := []string{serveGroups(t, a, b)}
	a.level.Store(6)
	b.level.Store(6)
	a.can.Store(8)
	for _, step := range []struct {
		can, want int64
		check     bool
		says      string
	}{
		{0, 6, false, "nothing was changed:\nbroker group b: a member is down"},
		{6, 6, false, "keeps feature level 6: b1 can apply no more"},
		{7, 6, true, "would raise it to 7"},
		{7, 7, false, "has feature level 7 now"},
	} {
		b.can.Store(step.can)
		var text strings.Builder
		if all, err := upgrade(t.Context(), addrs, step.check); err != nil {
			text.WriteString(err.Error())
		} else if err := writeUpgrade(&text, all, step.check); err != nil {
			t.Fatal(err)
		}
		if a.level.Load() != step.want || b.level.Load() != step.want || !strings.Contains(text.String(), step.says) {
			t.Errorf("%+v: the levels are %d and %d:\n%s", step, a.level.Load(), b.level.Load(), &text)
		}
	}
}
