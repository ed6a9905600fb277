package guard

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/command"
	"raftmq/scripts/testkit"
	"raftmq/transport"
	"raftmq/transport/api"
	"raftmq/transport/auth"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// TestConnectionsOfUsers: one user gets half of a node's connections, and all together leave some for administrators.
func TestConnectionsOfUsers(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.cfg.MaxConns = 100
	for _, name := range []string{"first", "second"} {
		k.user(name, "")
	}
	k.user("admin", command.UserSuper)
	addr := k.serve()
	fill := func(name, limit string) (conns []*client.Client) {
		for {
			c := k.dial(addr, name)
			resp, err := c.Invoke(t.Context(), request(api.ListTopics.Code))
			if err != nil || len(conns) > k.cfg.MaxConns {
				t.Fatalf("connection %d of %s: %v", len(conns), name, err)
			}
			if resp.Code == 0 {
				conns = append(conns, c)
				continue
			}
			if !strings.Contains(resp.Remark, limit) {
				t.Errorf("%s is refused with %q", name, resp.Remark)
			}
			testkit.Eventually(t, "the surplus connection is closed", func() bool { return c.Err() != nil })
			return conns
		}
	}
	first, second := fill("first", "limit of 50 connections"), fill("second", "59 connections of all users")
	if len(first) != 50 || len(second) != 9 {
		t.Errorf("%d and %d connections", len(first), len(second))
	}
	k.call(k.dial(addr, "admin"), nil)
	_ = first[0].Close()
	testkit.Eventually(t, "a closed connection counts no more", func() bool {
		resp, err := k.dial(addr, "second").Invoke(t.Context(), request(api.ListTopics.Code))
		return err == nil && resp.Code == 0
	})
}

// signedIn returns the guard of a connection on which a user has signed a request.
func (k *kit) signedIn(name string) *guard {
	g := k.guard(home)
	if code, remark := g.Check(k.as(name, request(api.ListTopics.Code))); code != 0 {
		k.t.Fatal(remark)
	}
	return g
}

// TestBytesBeingRead: a connection beyond its user's bytes waits for others, and is closed if they do not finish.
func TestBytesBeingRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newKit(t, auth.Enforcing)
		k.user("app", "")
		k.user("other", "")
		const small, frame = remoting.SmallReadBuffer, 8 << 20
		var reading []*guard
		for range maxReading / frame {
			reading = append(reading, k.signedIn("app"))
			if got := reading[len(reading)-1].Reading(small, frame); got != frame {
				t.Fatalf("connection %d may have %d bytes", len(reading), got)
			}
		}
		if got := k.signedIn("app").Reading(small, frame); got != 0 || k.Stats().Limited != 1 {
			t.Errorf("beyond the limit: %d bytes, %+v", got, k.Stats())
		}
		if k.signedIn("app").Reading(small, 900) != small || k.signedIn("other").Reading(small, frame) != frame {
			t.Error("a small request or another user is held up")
		}
		var waits sync.WaitGroup
		waits.Go(func() {
			if got := k.signedIn("app").Reading(small, frame); got != frame {
				t.Errorf("after another connection has finished: %d bytes", got)
			}
		})
		synctest.Wait()
		if got := reading[0].Reading(frame, 0); got != small {
			t.Errorf("an idle connection keeps %d bytes", got)
		}
		waits.Wait()
		for _, g := range reading[2:] {
			g.Close()
		}
		if got := reading[1].Reading(frame, 0); got != frame {
			t.Errorf("with room to spare a buffer shrinks to %d bytes", got)
		}
	})
}

// TestRequestsUnderWay: they count until they are answered, or for a while if they never are.
func TestRequestsUnderWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newKit(t, auth.Enforcing)
		k.user("app", "")
		g, cmd := k.signedIn("app"), &remoting.Command{Body: make([]byte, 1<<20)}
		var last transport.Ticket
		admitted := func() (n int) {
			for ; n <= maxUnderWay>>20; n++ {
				next, code, _ := g.Admit(cmd)
				if code != 0 {
					break
				}
				last = next
			}
			return n
		}
		first := admitted()
		last.Answered(0, "")
		last.Answered(0, "")
		afterAnswer := admitted()
		time.Sleep(requestEnds)
		if later := admitted(); first != maxUnderWay>>20 || afterAnswer != 1 || later != first {
			t.Errorf("admitted: %d, after an answer %d, later %d", first, afterAnswer, later)
		}
		for code, counts := range map[int32]bool{
			remoting.RequestGetMaxOffset: true, remoting.RequestGetRouteInfoByTopic: false,
		} {
			cmd.Code = code
			signed := k.as("app", cmd)
			g.Check(signed)
			if _, answer, _ := g.Admit(signed); (answer != 0) != counts || !counts && signed.Body != nil {
				t.Errorf("request %d at the limit: answer %d, a body of %d bytes", code, answer, len(signed.Body))
			}
		}
	})
}

func TestSizesOfRequests(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.user("app", "", allow("*", "Pub", "Sub"))
	k.user("admin", command.UserSuper)
	beat := func(groups int) *remoting.Command {
		return &remoting.Command{Code: remoting.RequestHeartBeat,
			Body: fmt.Appendf(nil, `{"producerDataSet":[%s{}]}`, bytes.Repeat([]byte(`{"groupName":"g"},`), groups))}
	}
	large := func(cmd *remoting.Command) *remoting.Command {
		cmd.Body = make([]byte, 4<<20)
		return cmd
	}
	verdicts{
		{"5,000 groups", k.check("app", beat(5000)) == "", true},
		{"30,000 groups", k.check("app", beat(30_000)) == "", false},
		{"an administrator's", k.check("admin", beat(30_000)) == "", true},
		{"a large send", k.check("app", large(request(remoting.RequestSendMessageV2, "b", "T"))) == "", true},
		{"a large query", k.check("app", large(request(api.ListTopics.Code))) == "", false},
		{"a long filter", k.asks("app", remoting.RequestPullMessage, "subscription", strings.Repeat("a", 1<<17)),
			false},
	}.check(t)
}

// TestNewNames: a user cannot fill the tables with topics, groups and offsets, and keeps those that exist.
func TestNewNames(t *testing.T) {
	testkit.TooSlowForRace(t)
	k := newKit(t, auth.Enforcing)
	k.user("app", "", allow("*", "Pub", "Sub"))
	if err := errors.Join(k.cfg.Tables.PutSettings(command.Settings{BrokerGroupID: "c", ClusterName: "C",
		BrokerName: "b"}),
		k.cfg.Tables.PutTopic(command.TopicPut{
			Topic: command.TopicConfig{TopicName: "T", ReadQueueNums: 4, WriteQueueNums: 4},
		})); err != nil {
		t.Fatal(err)
	}
	commit := func(queue string) bool {
		return k.asks("app", remoting.RequestUpdateConsumerOffset, "consumerGroup", "g0", "topic", "T",
			"queueId", queue)
	}
	for i := range maxNew / 2 {
		if !k.send("app", fmt.Sprint("t", i)) || !k.pull("app", "T", fmt.Sprint("g", i)) {
			t.Fatalf("name %d is refused", i)
		}
	}
	verdicts{
		{"a further topic", k.send("app", "more"), false},
		{"a further group", k.pull("app", "T", "more"), false},
		{"an offset of no queue", commit("4"), false},
		{"an offset of a queue", commit("3"), true},
		{"a topic that exists", k.send("app", "T"), true},
		{"one that is being created", k.send("app", "t7"), true},
	}.check(t)
	k.now = k.now.Add(newWindow)
	verdicts{{"an hour later", k.send("app", "more"), true}}.check(t)
}

func TestParkedPulls(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.user("app", "")
	s := k.signedIn("app").Signer()
	const filter = 99 * parkedUnit
	for range maxParked / 100 {
		if err := k.Park(s, filter); err != nil {
			t.Fatal(err)
		}
	}
	beyond := k.Park(s, 0)
	k.Unpark(s, filter)
	if again := k.Park(s, filter); beyond == nil || again != nil {
		t.Errorf("beyond the limit: %v; after another has ended: %v", beyond, again)
	}
}
