package operator

import (
	"testing"
	"time"

	"raftmq/transport/api"
)

func voterUpFor(id string, seconds float64, change ...func(*api.NodeStatus)) voterStatus {
	s := &api.NodeStatus{
		UptimeSeconds: seconds,
		CaughtUp:      true,
		Peers:         []api.PeerStatus{{NodeID: id, Suffrage: "voter"}},
	}
	for _, f := range change {
		f(s)
	}
	return voterStatus{id, s}
}

func TestChooseSuccessor(t *testing.T) {
	draining := func(s *api.NodeStatus) { s.Drain = &api.DrainStatus{} }
	stopping := func(s *api.NodeStatus) { s.Stopping = true }
	rebuilding := func(s *api.NodeStatus) { s.LiteIndexUnready = true }
	for _, test := range []struct {
		name, want string
		voters     []voterStatus
	}{
		{"clients know one", "b", []voterStatus{voterUpFor("a", 34), voterUpFor("b", 9000)}},
		{"one is restarted already", "b", []voterStatus{voterUpFor("a", 9000), voterUpFor("b", 36)}},
		{"clients know none", "a", []voterStatus{voterUpFor("a", 20), voterUpFor("b", 3)}},
		{"one drains", "b", []voterStatus{voterUpFor("a", 90, draining), voterUpFor("b", 3)}},
		{"one is about to stop", "b", []voterStatus{voterUpFor("a", 90, stopping), voterUpFor("b", 3)}},
		{"one is above the size", "b", []voterStatus{voterUpFor("surplus", 90), voterUpFor("b", 3)}},
		{"one rebuilds its index", "b", []voterStatus{voterUpFor("a", 90, rebuilding), voterUpFor("b", 3)}},
		{"the other drains", "a", []voterStatus{voterUpFor("a", 90, rebuilding), voterUpFor("b", 90, draining)}},
		{"none is fit", "", []voterStatus{{id: "a"}, voterUpFor("b", 90, draining)}},
	} {
		if got := chooseSuccessor(test.voters, func(id string) bool { return id == "surplus" }); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

func TestMajorityWithout(t *testing.T) {
	for _, test := range []struct {
		up, down int
		ok       bool
	}{{0, 0, false}, {1, 0, false}, {2, 0, true}, {1, 1, false}, {2, 1, false}, {3, 1, true}, {2, 2, false}} {
		others := make([]voterStatus, test.down)
		for range test.up {
			others = append(others, voterUpFor("up", 1))
		}
		if err := majorityWithout("self", others); (err == nil) != test.ok {
			t.Errorf("%d others up and %d down: %v", test.up, test.down, err)
		}
	}
}

func TestStopWaitsUntilClientsKnowTheOthers(t *testing.T) {
	for _, test := range []struct {
		name   string
		uptime time.Duration
		other  voterStatus
		waits  bool
	}{
		{"just restarted", time.Hour, voterUpFor("a", 3), true},
		{"known", time.Hour, voterUpFor("a", 36), false},
		{"down", time.Hour, voterStatus{id: "a"}, false},
		{"this node is new too", 20 * time.Second, voterUpFor("a", 3), false},
	} {
		if got := anyUnknown(test.uptime, []voterStatus{voterUpFor("b", 9000), test.other}); got != test.waits {
			t.Errorf("%s: waits %t", test.name, got)
		}
	}
}
