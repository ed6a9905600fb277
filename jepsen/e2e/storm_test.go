package e2e

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/jepsen/workload"
	"raftmq/transport/api"
)

// storm is a cluster that is stopped and started again and again, with a topic that grows meanwhile.
type storm struct {
	t      *testing.T
	c      *cluster.Cluster
	topic  string
	stored int
	pause  time.Duration // between two stops or starts
}

func startStorm(t *testing.T) *storm {
	t.Helper()
	return stormOver(t, startCluster(t, cluster.Config{}))
}

func stormOver(t *testing.T, c *cluster.Cluster) *storm {
	t.Helper()
	s := &storm{t: t, c: c, topic: topicName(t)}
	if extended() {
		s.pause = 20 * time.Second
	}
	createTopic(t, s.c, s.topic, 1)
	s.send()
	return s
}

// send stores some messages.
func (s *storm) send() {
	s.t.Helper()
	lc := dial(s.t, leaderOf(s.t, s.c).Addrs.Client)
	for range 10 {
		if resp := invoke(s.t, lc, sendRequest(s.topic, 0, fmt.Sprintf("m-%d|", s.stored), "")); resp.Code != 0 {
			s.t.Fatalf("send: %d %s", resp.Code, resp.Remark)
		}
		s.stored++
	}
}

// stop ends nodes in this order, by SIGTERM or SIGKILL.
func (s *storm) stop(order []int, kill bool) {
	s.t.Helper()
	for _, i := range order {
		n := s.c.Nodes()[i-1]
		if !n.Running() {
			continue
		}
		err := error(nil)
		if kill {
			err = n.Kill()
		} else {
			// A process that has only just been started has no handler for the signal yet.
			ctx := withTimeout(s.t, time.Minute)
			if _, err = n.WaitStatus(ctx, "answering", func(api.NodeStatus) bool { return true }); err == nil {
				err = n.Stop(ctx)
			}
		}
		if err != nil {
			s.t.Fatal(err)
		}
		time.Sleep(s.pause)
	}
}

// start starts nodes in this order and wants a leader within 10 s of the second one, with all messages.
func (s *storm) start(order []int) {
	s.t.Helper()
	for k, i := range order {
		if k > 0 {
			time.Sleep(s.pause)
		}
		if err := s.c.Nodes()[i-1].Start(); err != nil {
			s.t.Fatal(err)
		}
		if k == 1 {
			s.leads(order[:2])
		}
	}
}

func (s *storm) leads(up []int) {
	s.t.Helper()
	began := time.Now()
	limit := bound(10 * time.Second)
	leader, err := s.c.Leader(withTimeout(s.t, limit))
	if err != nil {
		s.t.Fatalf("nodes %v: no leader within %v: %v", up, limit, err)
	}
	s.t.Logf("nodes %v: %s leads after %v", up, leader.ID, time.Since(began).Round(10*time.Millisecond))
	next := 0
	_, err = workload.ReadQueue(s.t.Context(), dial(s.t, leader.Addrs.Client), "storm", s.topic, 0,
		func(d workload.Delivery) {
			if want := fmt.Sprintf("m-%d", next); d.Value != want {
				s.t.Errorf("message %d is %q", next, d.Value)
			}
			next++
		})
	if err != nil || next != s.stored {
		s.t.Fatalf("nodes %v: read %d messages of %d: %v", up, next, s.stored, err)
	}
}

func (s *storm) end() {
	s.t.Helper()
	for _, n := range s.c.Nodes() {
		if !n.Running() {
			if err := n.Start(); err != nil {
				s.t.Fatal(err)
			}
		}
	}
	serving(s.t, s.c)
	sts, err := s.c.WaitConverged(withTimeout(s.t, time.Minute))
	if err != nil {
		s.t.Fatal(err)
	}
	sameLogs(s.t, sts)
}

var orders = [][]int{{1, 2, 3}, {1, 3, 2}, {2, 1, 3}, {2, 3, 1}, {3, 1, 2}, {3, 2, 1}}

// F61, storms: nodes are stopped one after the other in all orders and started in all orders, by
// signals of both kinds. In CI each order of stopping meets one order of starting; the long form
// takes all 36 pairs, 20 s between any two steps.
func TestStopAndStartOrders(t *testing.T) { // F61
	nightly(t)
	t.Parallel()
	s := startStorm(t)
	for i, stop := range orders {
		for j, start := range orders {
			if !extended() && j != (i*5+2)%len(orders) {
				continue
			}
			s.stop(stop, (i+j)%2 == 0)
			s.start(start)
			s.send()
		}
	}
	s.end()
}

// F61 with one node missing: all stop, two of them start, another two each time, so that one of
// them is always behind. What the one that stayed away has missed is there.
func TestOneNodeMissing(t *testing.T) { // F61
	nightly(t)
	t.Parallel()
	s := startStorm(t)
	for round, two := range [][]int{{1, 2}, {3, 1}, {2, 3}, {2, 1}, {1, 3}, {3, 2}} {
		s.stop(orders[(round*2)%len(orders)], round%2 == 1)
		s.start(two)
		s.send()
	}
	s.end()
}

// Nodes start while a peer gets 5 % of a CPU: one that leads, and one that is half of the quorum of two.
func TestStartBesideASlowPeer(t *testing.T) {
	nightly(t)
	t.Parallel()
	s := startStorm(t)
	limit := func(n *cluster.Node) func() {
		t.Helper()
		lift, err := n.LimitCPU(5)
		if errors.Is(err, cluster.ErrNoCPULimit) {
			t.Skip(err)
		}
		if err != nil {
			t.Fatal(err)
		}
		return func() {
			t.Helper()
			if count, err := lift(); err != nil || count == 0 {
				t.Errorf("%s was held back in %d periods, %v", n.ID, count, err)
			}
		}
	}

	// The leader is slow; a follower comes back beside it.
	leader := leaderOf(t, s.c)
	back := followerOf(t, s.c)
	if err := back.Kill(); err != nil {
		t.Fatal(err)
	}
	lift := limit(leader)
	if err := back.Start(); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	if err := caughtUp(withTimeout(t, time.Minute), s.c, back); err != nil {
		t.Error(err)
	}
	t.Logf("caught up beside a slow leader after %v", time.Since(began).Round(10*time.Millisecond))
	s.leads([]int{1, 2, 3})
	for range 30 { // writes that the slow leader takes
		s.send()
	}
	lift()

	// Everything stops; a node that is slow and another one are the quorum.
	for _, two := range [][]int{{1, 2}, {2, 3}} {
		s.stop(orders[0], false)
		slow := s.c.Nodes()[two[0]-1]
		if err := slow.Start(); err != nil {
			t.Fatal(err)
		}
		lift := limit(slow)
		if err := s.c.Nodes()[two[1]-1].Start(); err != nil {
			t.Fatal(err)
		}
		s.leads(two)
		lift()
		s.send()
	}
	s.end()
}
