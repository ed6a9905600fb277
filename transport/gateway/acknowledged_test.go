package gateway

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport/remoting"
)

// The old leader responds to the first of twelve equal sends, and stores some of the others.
func TestEqualSendsGetACopyEach(t *testing.T) {
	for _, cfg := range []store.Config{withIndex, {}} {
		for _, stored := range []int{1, 4, 11, 12} {
			onSite(t, cfg, func(t *testing.T, s *site) {
				producer := s.client()
				var responses []func() *remoting.Command
				for i := range 12 {
					s.a.mute.Store(i >= 1)
					s.a.deaf.Store(i >= stored)
					responses = append(responses, producer.begin(keyed("x")))
					time.Sleep(moment)
				}
				s.elect(s.b)
				for i, response := range responses {
					resp := wire.Want(t, response(), remoting.ResponseSuccess)
					if got := resp.GetString("queueOffset"); got != strconv.Itoa(i) {
						t.Errorf("with %d first copies, send %d got offset %s", stored, i, got)
					}
				}
				s.wantStored(testTopic, slices.Repeat([]string{"x"}, 12)...)
			})
		}
	}
}

// sendTwice makes the gateway repeat a send, whose first try the leader gets only if arrives is true.
func (s *site) sendTwice(producer testClient, cmd *remoting.Command, arrives bool) {
	s.t.Helper()
	s.leader.mute.Store(true)
	s.leader.deaf.Store(!arrives)
	response := producer.begin(cmd)
	time.Sleep(moment)
	s.leader.mute.Store(false)
	s.leader.deaf.Store(false)
	s.leader.server.CloseConns()
	wire.Want(s.t, response(), remoting.ResponseSuccess)
}

func TestAcknowledgedRepeatIsNoCopyOfTheNextRepeat(t *testing.T) {
	for _, cfg := range []store.Config{withIndex, {}} {
		onSite(t, cfg, func(t *testing.T, s *site) {
			producer := s.client()
			for _, arrives := range []bool{false, false, true, false} {
				s.sendTwice(producer, keyed("x"), arrives)
			}
			s.wantStored(testTopic, "x", "x", "x", "x")
		})
	}
}

func TestRepeatsBesideADedupWindow(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		must(s.a.svc.Commit(t.Context(), command.TopicPut{Topic: messaging.NewTopic("W", 1)},
			command.KVPut{Namespace: metadata.AttributesNamespace, Key: "W", Value: "dedup.window=2m"}))
		once := func() *remoting.Command { return sendTo("W", "UNIQ_KEY\x01w", "w") }
		producer := s.client()
		s.sendTwice(producer, once(), true)
		producer.want(keyed("x"), remoting.ResponseSuccess)
		producer.want(once(), remoting.ResponseSuccess) // The response names a place before x.
		s.sendTwice(producer, keyed("x"), false)
		s.sendTwice(producer, once(), false)
		s.wantStored(testTopic, "x", "x")
		s.wantStored("W", "w")
	})
}

func TestRepeatIsRecognizedInALogThatHasBecomeShorter(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		s.elect(s.b)
		producer := s.client()
		for _, body := range []string{"1", "2", "3"} {
			producer.want(keyed(body), remoting.ResponseSuccess)
		}
		s.elect(nil)
		s.leader = nil // The next leader gets none of these entries.
		s.elect(s.a)
		s.sendTwice(producer, keyed("4"), true)
		s.wantStored(testTopic, "4")
	})
}

// A send that does not wait for the flush can be acknowledged before an earlier send.
func TestResponseOutOfOrderHidesOnlyEqualSends(t *testing.T) {
	for last, want := range map[string]int64{"second": 201, "third": 0} {
		open := requests{byOpaque: map[int32]*request{}}
		for _, body := range []string{"first", "second", last} {
			open.add(&request{kind: send, frame: remoting.AppendFrame(nil, keyed(body))})
		}
		var a acknowledged
		a.add(open.first.next, 200)
		open.remove(open.first.next)
		for r := range open.all {
			r.repeated = true
		}
		if got := a.unansweredFrom(&open); got != want {
			t.Errorf("with the open send %q, the search begins at %d, want %d", last, got, want)
		}
	}
}

func TestTheSearchBeginsBehindTheSendsThatAreAcknowledgedInOrder(t *testing.T) {
	sendOf := func(body string, repeated bool) *request {
		return &request{kind: send, frame: remoting.AppendFrame(nil, sendTo(body, "", "x")), repeated: repeated}
	}
	var a acknowledged
	fromWith := func(r *request) int64 { return a.unansweredFrom(&requests{first: r}) }
	a.add(sendOf("A", true), 101)
	a.add(sendOf("B", true), 300)
	a.add(sendOf("C", false), 100)
	a.add(sendOf("C", false), 40)
	expect(t, "with another repeat", fromWith(sendOf("C", true)), 101)
	expect(t, "with a repeat of A", fromWith(sendOf("A", true)), 102)
	expect(t, "with a repeat of B", fromWith(sendOf("B", true)), 301)
	expect(t, "with a first try of B", fromWith(sendOf("B", false)), 101)
	a.truncate(300)
	expect(t, "with a repeat of B after its loss", fromWith(sendOf("B", true)), 101)
	a.truncate(50)
	expect(t, "with a repeat of A after the loss of all", fromWith(sendOf("A", true)), 50)
}
