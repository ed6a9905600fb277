package gateway

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/raftnode"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// Of five sends, the old leader responds to the first, stores the next two, and never gets the last two.
func TestSendsAreStoredOnceAndInOrder(t *testing.T) {
	batch := func(body string) *remoting.Command {
		cmd := sendTo(testTopic, "", string(record.AppendBatchEntry(nil, record.BatchEntry{Body: []byte(body)})))
		cmd.Set("batch", "true")
		return cmd
	}
	retry := func(body string) *remoting.Command { return sendTo("%RETRY%readers", "UNIQ_KEY\x01same", body) }
	large := func(body string) *remoting.Command {
		return sendTo(testTopic, "UNIQ_KEY\x01"+body, body+strings.Repeat(" ", 3*bufferSize))
	}
	for name, c := range map[string]struct {
		store   store.Config
		request func(body string) *remoting.Command
		bodies  string
	}{
		"with keys":          {withIndex, keyed, "12345"},
		"large":              {withIndex, large, "12345"},
		"without an index":   {store.Config{}, keyed, "12345"},
		"batch without keys": {withIndex, batch, "12345"},
		"equal without keys": {withIndex, batch, "11111"},
		"equal with keys":    {withIndex, keyed, "11111"},
		"to a retry topic":   {withIndex, retry, "12345"},
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, c.store, func(t *testing.T, s *site) {
				producer := s.client()
				producer.want(heartbeat("one"), remoting.ResponseSuccess)
				var bodies []string
				var responses []func() *remoting.Command
				for i, body := range c.bodies {
					s.a.mute.Store(i >= 1)
					s.a.deaf.Store(i >= 3)
					bodies = append(bodies, fmt.Sprintf("%20c", body))
					responses = append(responses, producer.begin(c.request(bodies[i])))
					time.Sleep(moment)
				}
				topic := c.request("").GetString("topic")
				s.wantStored(topic, bodies[:3]...)
				time.Sleep(2 * time.Second)
				s.elect(s.b)
				for i, response := range responses {
					resp := wire.Want(t, response(), remoting.ResponseSuccess)
					if got := resp.GetString("queueOffset"); got != strconv.Itoa(i) {
						t.Errorf("send %d got offset %s", i, got)
					}
				}
				s.wantStored(topic, bodies...)
			})
		})
	}
}

func TestTimerMessageThatFallsDueDuringTheElection(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		producer := s.client()
		s.a.mute.Store(true)
		due := time.Now().Add(time.Second).UnixMilli()
		response := producer.begin(sendTo(testTopic, fmt.Sprint("UNIQ_KEY\x01k\x02TIMER_DELIVER_MS\x01", due), "1"))
		time.Sleep(2 * time.Second)
		s.elect(s.b)
		wire.Want(t, response(), remoting.ResponseSuccess)
		if stored := s.b.raft.Store.MaxOffset(record.TimerTopic, record.TimerQueueID); stored != 1 {
			t.Errorf("%d timer messages are stored", stored)
		}
		s.wantStored(testTopic) // No loop delivers timer messages here.
	})
}

func TestRepeatWaitsForItsFirstTryInTheSameTerm(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		producer := s.client()
		s.a.raft.Paused.Store(true)
		response := producer.begin(keyed("1"))
		s.a.server.CloseConns()
		time.Sleep(time.Second)
		s.a.raft.Paused.Store(false)
		wire.Want(t, response(), remoting.ResponseSuccess)
		s.wantStored(testTopic, "1")
	})
}

// A transfer that fails makes the leader refuse sends for a moment, and the gateway may hear of that late.
func TestNoSendOvertakesARefusedSend(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		producer := s.client()
		s.a.mute.Store(true)
		s.a.raft.Refuse.Store(new(raftnode.ErrNotLeader))
		first := producer.begin(keyed("1"))
		s.a.raft.Refuse.Store(nil)
		s.a.mute.Store(false)
		producer.want(keyed("2"), remoting.ResponseSuccess)
		wire.Want(t, first(), remoting.ResponseSuccess)
		s.wantStored(testTopic, "1", "2")
	})
}

func TestLinkStoresNothingInALaterTerm(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		producer := s.client()
		s.a.mute.Store(true)
		s.a.raft.Lead(s.term + 2)
		producer.begin(keyed("late"))
		s.wantStored(testTopic)
	})
}

func TestWithoutAMajority(t *testing.T) {
	for name, c := range map[string]struct {
		fail   func(s *site)
		remark string
	}{
		"the leader steps down": {func(s *site) { s.elect(nil) }, "a majority of its nodes must be running"},
		"all nodes are silent": {func(s *site) {
			s.a.silence()
			s.b.silence()
			s.a.server.CloseConns()
			time.Sleep(moment)
		}, "cannot be used"},
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, withIndex, func(t *testing.T, s *site) {
				producer := s.client()
				c.fail(s)
				resp := producer.want(keyed("1"), remoting.ResponseServiceNotAvailable)
				if !strings.Contains(resp.Remark, c.remark) || s.gateway.Ready() == nil {
					t.Errorf("remark %q, ready: %v", resp.Remark, s.gateway.Ready())
				}
				retry := producer.begin(keyed("1")) // The client has almost no time left for its own retry.
				time.Sleep(responseMargin)
				s.b.deaf.Store(false)
				s.b.mute.Store(false)
				s.elect(s.b)
				wire.Want(t, retry(), remoting.ResponseServiceNotAvailable)
				producer.want(keyed("2"), remoting.ResponseSuccess)
				s.wantStored(testTopic, "2")
			})
		})
	}
}

func TestSlowLeaderIsWaitedFor(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		s.a.raft.Paused.Store(true)
		response := s.client().begin(keyed("1"))
		time.Sleep(2 * DefaultClientTimeout)
		s.a.raft.Paused.Store(false)
		wire.Want(t, response(), remoting.ResponseSuccess)
	})
}

func TestSendOfAClientThatHasLeftIsNotRepeated(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		producer := s.client()
		s.a.silence()
		producer.begin(keyed("1"))
		must(producer.Close())
		time.Sleep(moment)
		s.elect(s.b)
		s.wantStored(testTopic)
	})
}

func TestOneWaySendIsRepeated(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		producer := s.client()
		must(producer.SendOneWay(keyed("1")))
		time.Sleep(moment)
		s.a.silence()
		must(producer.SendOneWay(keyed("2")))
		time.Sleep(moment)
		s.elect(s.b)
		s.wantStored(testTopic, "1", "2")
		if got := s.gateway.counts.repeated.Load(); got != 1 {
			t.Errorf("%d requests were repeated", got)
		}
	})
}

func TestRefusalsOfTheLeaderReachTheClient(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		for _, remark := range []string{"the broker's disk is full", "Service not available now."} {
			s.a.server.HandleInline(remoting.RequestEndTransaction, func(r transport.Responder, _ *remoting.Command) {
				r.ReplyError(remoting.ResponseServiceNotAvailable, remark)
			})
			resp := s.client().begin(wire.Request(remoting.RequestEndTransaction, nil))()
			wire.Want(t, resp, remoting.ResponseServiceNotAvailable, remark)
		}
	})
}

func TestRefusedRepeatHasAnUnknownOutcome(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		producer := s.client()
		s.a.silence()
		response := producer.begin(keyed("1"))
		s.b.raft.Refuse.Store(new(raftnode.ErrBusy))
		s.elect(s.b)
		wantUnknownOutcome(t, response())
	})
}

func wantUnknownOutcome(t *testing.T, resp *remoting.Command) {
	t.Helper()
	wire.Want(t, resp, remoting.ResponseServiceNotAvailable)
	if remoting.UnavailableOf(resp.Remark) != remoting.OutcomeUnknown {
		t.Errorf("remark %q", resp.Remark)
	}
}

func TestAdministrativeChangeIsNotRepeated(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		tool := s.client()
		s.a.silence()
		response := tool.begin(wire.Request(remoting.RequestDeleteTopicInBroker, nil, "topic", testTopic))
		s.elect(s.b)
		wantUnknownOutcome(t, response())
	})
}

func TestOffsetQueryGetsNoError(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		consumer := s.client()
		s.a.silence()
		consumer.want(wire.Request(remoting.RequestQueryConsumerOffset, nil), noResponse)
	})
}

// The pull carries no subscription, so the new leader needs the heartbeat first. Its offset 0 is outdated.
func TestConsumerContinuesAtTheNextLeader(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		consumer, former := s.client(), s.client()
		consumer.want(heartbeat("one"), remoting.ResponseSuccess)
		former.want(heartbeat("two"), remoting.ResponseSuccess)
		former.want(wire.Request(remoting.RequestUnregisterClient, nil, "clientID", "two", "consumerGroup", "readers"),
			remoting.ResponseSuccess)
		consumer.want(keyed("1"), remoting.ResponseSuccess)
		flags := remoting.PullFlagSuspend | remoting.PullFlagCommitOffset
		pull := consumer.begin(wire.Request(remoting.RequestPullMessage, nil,
			wire.PullFields("readers", testTopic, 0, 1, flags, 20*time.Second)...))
		consumer.want(wire.Request(remoting.RequestUpdateConsumerOffset, nil,
			"consumerGroup", "readers", "topic", testTopic, "queueId", "0", "commitOffset", "1"), 0)
		time.Sleep(15 * time.Second)
		s.a.silence()
		s.elect(s.b)
		wire.Want(t, pull(), remoting.ResponsePullNotFound)
		if got := s.b.clients.Consumers("readers"); !slices.Equal(got, []string{"one"}) {
			t.Errorf("members at the new leader: %v", got)
		}
		if offset, _ := s.b.raft.Tables.ConsumerOffset("readers", testTopic, 0); offset != 1 {
			t.Errorf("the consumer group's offset is %d", offset)
		}
	})
}

func TestNewLeaderWaitsForAllMembers(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		consumer := s.client()
		consumer.want(heartbeat("one"), remoting.ResponseSuccess)
		s.elect(s.b)
		list := consumer.begin(wire.Request(remoting.RequestGetConsumerListByGroup, nil, "consumerGroup", "readers"))
		time.Sleep(2 * moment)
		s.client().want(heartbeat("slow"), remoting.ResponseSuccess)
		if got := string(list().Body); !strings.Contains(got, `["one","slow"]`) {
			t.Errorf("members: %s", got)
		}
	})
}

func TestMemberListFailsBeforeItsClientClosesTheConnection(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		const code = remoting.RequestGetConsumerListByGroup
		s.a.server.HandleInline(code, func(transport.Responder, *remoting.Command) {})
		ofJava := wire.Request(code, nil)
		ofJava.Language = remoting.LanguageJava
		s.client().want(ofJava, remoting.ResponseServiceNotAvailable)
		s.client().want(wire.Request(code, nil), noResponse) // After an error, Go's consumer releases its queues.
	})
}

func TestRecentLocksAreConfirmedDuringAnElection(t *testing.T) {
	request := func(code int32, client string) *remoting.Command {
		queues := []remoting.MessageQueue{
			{BrokerName: testHome, Topic: testTopic, QueueID: 0},
			{BrokerName: testHome, Topic: testTopic, QueueID: 1},
		}
		in := remoting.LockBatchRequest{ConsumerGroup: "readers", ClientID: client, MQSet: queues}
		return wire.Request(code, in.Encode())
	}
	const lock, unlock = remoting.RequestLockBatchMQ, remoting.RequestUnlockBatchMQ
	for name, c := range map[string]struct {
		age    time.Duration
		client string
		last   int32
		want   int32
	}{
		"renewal":        {20 * time.Second, "one", lock, remoting.ResponseSuccess},
		"old lock":       {26 * time.Second, "one", lock, remoting.ResponseServiceNotAvailable},
		"another client": {20 * time.Second, "two", lock, remoting.ResponseServiceNotAvailable},
		"unlocked":       {20 * time.Second, "one", unlock, remoting.ResponseServiceNotAvailable},
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, withIndex, func(t *testing.T, s *site) {
				consumer := s.client()
				consumer.want(request(lock, "one"), remoting.ResponseSuccess)
				consumer.want(request(c.last, "one"), remoting.ResponseSuccess)
				time.Sleep(c.age)
				s.a.silence()
				consumer.want(request(lock, c.client), c.want)
			})
		})
	}
}

func TestReplyRightAfterAnElection(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		register := func(id string) {
			requester := s.client()
			requester.OnRequest(func(*remoting.Command) *remoting.Command { return &remoting.Command{} })
			requester.want(heartbeat(id), remoting.ResponseSuccess)
		}
		replyTo := func(id string) *remoting.Command {
			cmd := sendTo(testTopic, "REPLY_TO_CLIENT\x01"+id, "reply")
			cmd.Code = remoting.RequestSendReplyMessage
			return cmd
		}
		register("quick")
		s.elect(s.b)
		replier, began := s.client(), time.Now()
		replier.want(replyTo("quick"), remoting.ResponseSuccess)
		if waited := time.Since(began); waited > moment {
			t.Errorf("the reply to a registered producer waited for %s of simulated time", waited)
		}
		response := replier.begin(replyTo("slow"))
		time.Sleep(moment)
		register("slow")
		wire.Want(t, response(), remoting.ResponseSuccess)
	})
}

func TestCommandsLearnWhyTheyWait(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		tool := s.client()
		must(s.a.server.Shutdown(t.Context()))
		s.elect(nil)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		resp, err := tool.Invoke(ctx, wire.Request(api.GetStatus.Code, nil))
		if err != nil || !strings.Contains(resp.Remark, "has no leader") {
			t.Errorf("%v, %v", resp, err)
		}
	})
}
