package broker

import (
	"context"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/scripts/testkit"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

func TestAFollowerKeepsACommitUntilThereIsALeader(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t)
		n.putTopic("T", 1)
		must(n.svc.Commit(t.Context(), command.Raise{Level: command.LevelOutcomes}))
		c := n.producer("sender")
		late, open := c.half("T", 0, "", "late"), c.half("T", 0, "", "open")
		n.checks(late, map[*conn]int{c: 1})
		want(t, c.end(late, remoting.TransactionRollback, "fromTransactionCheck", "true"), 0)

		follower := followerOf(t, n)
		follower.raft.Follow(2, "")
		n.raft.Follow(2, "")
		want(t, follower.dial().end(late, remoting.TransactionCommit), remoting.ResponseServiceNotAvailable)
		want(t, follower.dial().end(open, remoting.TransactionRollback), remoting.ResponseServiceNotAvailable)
		time.Sleep(time.Minute)
		n.raft.Lead(3)
		follower.raft.Follow(3, testOther)
		time.Sleep(time.Minute)
		if delivered, open := n.svc.Span("T", 0).End, n.svc.Transactions.CountOpen(); delivered != 1 || open != 1 {
			t.Errorf("%d messages are delivered and %d transactions are open, want 1 and 1", delivered, open)
		}
	})
}

func TestAFormerLeaderForwardsACommitUntilTheResponseIsFinal(t *testing.T) {
	for _, final := range []int32{remoting.ResponseSuccess, remoting.ResponseSystemError} {
		testkit.Bubble(t, func(t *testing.T) {
			var full atomic.Bool
			var tries atomic.Int64
			nextLeader := func(_ context.Context, cmd *remoting.Command) (*remoting.Command, error) {
				if cmd.Code != remoting.RequestEndTransaction || !leader.Forwarded(cmd) {
					return nil, io.EOF
				}
				switch tries.Add(1) {
				case 1:
					return nil, io.EOF
				case 2:
					return &remoting.Command{Code: remoting.ResponseServiceNotAvailable}, nil
				case 3:
					return &remoting.Command{Code: remoting.ResponseSystemBusy}, nil
				}
				return &remoting.Command{Code: final}, nil
			}
			n := newNode(t, func(o *nodeOptions) {
				o.config = func(c *testConfig) { c.PeersFull, c.Forward = full.Load, nextLeader }
			})
			n.putTopic("T", 1)
			c := n.dial()
			h := c.half("T", 0, "", "body")
			full.Store(true)
			want(t, c.end(h, remoting.TransactionCommit), remoting.ResponseServiceNotAvailable)
			n.raft.Follow(2, testOther)
			time.Sleep(time.Minute)
			if got := tries.Load(); got != 4 {
				t.Errorf("with the final code %d, the commit was forwarded %d times, want 4", final, got)
			}
		})
	}
}

func TestAShutdownDuringAnElectionWaitsForACommit(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t)
		n.putTopic("T", 1)
		c := n.dial()
		fields := endFields(c.half("T", 0, "", "body"), remoting.TransactionCommit)
		n.raft.Follow(2, "")
		must(c.SendOneWay(request(remoting.RequestEndTransaction, nil, fields...)))
		time.Sleep(leader.Patience / 4)
		time.AfterFunc(leader.Patience/4, func() { n.raft.Lead(3) })
		n.svc.Transactions.DrainCommits(t.Context())
		if got := n.svc.Span("T", 0).End; got != 1 {
			t.Errorf("%d messages are delivered after the drain, want 1", got)
		}
	})
}

func TestACommitWithoutATopicWaitsForThePermissionOfItsUser(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t, func(o *nodeOptions) { o.access = true })
		n.putTopic("T", 1)
		n.putUser("sender", "T")
		h := n.dialAs("sender").half("T", 0, "", "body")
		n.catchesUp.Store(true)
		want(t, n.dialAs("app").end(h, remoting.TransactionCommit), remoting.ResponseServiceNotAvailable)
		n.putUser("app")
		time.Sleep(time.Minute)
		if got := n.svc.Span("T", 0).End; got != 0 {
			t.Fatalf("%d messages are delivered before the user has a permission", got)
		}
		n.permit("app", "T")
		n.catchesUp.Store(false)
		time.Sleep(time.Minute)
		if got := n.svc.Span("T", 0).End; got != 1 {
			t.Errorf("%d messages are delivered, want 1", got)
		}
	})
}

func TestACommitWithoutALeaderWaitsForThePermissionOfAKnownUser(t *testing.T) {
	for topics, delivered := range map[string]int64{"T": 1, "": 0} {
		testkit.Bubble(t, func(t *testing.T) {
			n := newNode(t, func(o *nodeOptions) { o.access = true })
			n.putTopic("T", 1)
			n.putUser("sender", "T")
			h := n.dialAs("sender").half("T", 0, "", "body")
			n.putUser("app")
			n.catchesUp.Store(true)
			n.raft.Follow(2, "")
			want(t, n.dialAs("app").end(h, remoting.TransactionCommit), remoting.ResponseServiceNotAvailable)
			time.Sleep(time.Minute)
			n.permit("app", strings.Fields(topics)...)
			n.catchesUp.Store(false)
			n.raft.Lead(3)
			time.Sleep(time.Minute)
			if got := n.svc.Span("T", 0).End; got != delivered {
				t.Errorf("with a permission for %q, %d messages are delivered, want %d", topics, got, delivered)
			}
		})
	}
}

func TestACommitOfAUserWhomTheNodeDoesNotKnowYetIsCheckedLater(t *testing.T) {
	for name, c := range map[string]struct {
		before, after func(n *node)
		delivered     int64
	}{
		"a new user":                  {after: func(n *node) { n.putUser("app", "T") }, delivered: 1},
		"no such user":                {after: func(*node) {}},
		"a user without a permission": {after: func(n *node) { n.putUser("app", "other") }},
		"a new permission": {
			before:    func(n *node) { n.putUser("app", "other") },
			after:     func(n *node) { n.permit("app", "T") },
			delivered: 1,
		},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				n := newNode(t, func(o *nodeOptions) { o.access = true })
				n.putTopic("T", 1)
				n.putUser("sender", "T")
				h := n.dialAs("sender").half("T", 0, "", "body")
				if c.before != nil {
					c.before(n)
				}
				n.catchesUp.Store(true)
				want(t, n.dialAs("app").end(h, remoting.TransactionCommit, "topic", "T"),
					remoting.ResponseServiceNotAvailable)
				time.Sleep(time.Minute)
				if got := n.svc.Span("T", 0).End; got != 0 {
					t.Fatalf("%d messages are delivered before the user is checked", got)
				}
				c.after(n)
				n.catchesUp.Store(false)
				time.Sleep(time.Minute)
				if got := n.svc.Span("T", 0).End; got != c.delivered {
					t.Errorf("%d messages are delivered, want %d", got, c.delivered)
				}
			})
		})
	}
}
