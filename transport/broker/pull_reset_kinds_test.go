package broker

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/scripts/testkit/wire"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

const litePull = remoting.PullFlagSubscription | remoting.PullFlagLitePull

// announce sends a heartbeat of Java 5.3.3.
func (s resetScene) announce(id, topic, consumeType, model string) {
	kind := strings.NewReplacer(remoting.ConsumePassively, consumeType, remoting.Clustering, model)
	beat := request(remoting.RequestHeartBeat, []byte(kind.Replace(string(wire.HeartbeatBody(id, "g", topic)))))
	beat.Language, beat.Version = remoting.LanguageJava, remoting.Version5_3_3
	_, err := s.c.Invoke(s.t.Context(), beat)
	must(err)
}

func TestResetIsRefusedUnderPullConsumers(t *testing.T) {
	const pulls = remoting.ConsumeActively
	for name, start := range map[string]func(resetScene){
		"subscribing":          func(s resetScene) { s.announce("a@1", "T", pulls, remoting.Clustering) },
		"assigning":            func(s resetScene) { s.announce("a@1", "Other", pulls, remoting.Clustering) },
		"broadcasting":         func(s resetScene) { s.announce("a@1", "T", pulls, "BROADCASTING") },
		"before its heartbeat": func(s resetScene) { s.c.pull("g", "T", 0, 0, litePull, 0) },
	} {
		t.Run(name, func(t *testing.T) {
			inResetScene(t, func(t *testing.T, s resetScene) {
				commitOffsets(s.node, "g", "T", 9)
				commitOffsets(s.node, "model", "T", 7)
				start(s)
				req := api.ResetRequest{Group: "g", Topic: "T", Offsets: map[int32]int64{0: 7}}
				_, err := s.actions.ResetOffsets(t.Context(), req)
				if err == nil {
					t.Fatal("the reset has succeeded")
				}
				byTime := s.dial().call(remoting.RequestInvokeBrokerToResetOffset, nil, "topic", "T", "group", "g",
					"timestamp", "0", "isForce", "true")
				clone := s.dial().call(remoting.RequestCloneGroupOffset, nil, "srcGroup", "model", "destGroup", "g")
				for _, refusal := range []string{err.Error(), string(byTime.Remark), string(clone.Remark)} {
					if !strings.Contains(refusal, "stop them first") {
						t.Errorf("the refusal is %q", refusal)
					}
				}
				s.wantStored("9")
				must(s.c.Close())
				synctest.Wait()
				s.resetTo(7)
			})
		})
	}
}

func TestCheckpointAtTheEndOfTheLastPullIsObeyed(t *testing.T) {
	inResetScene(t, func(t *testing.T, s resetScene) {
		s.c.pull("g", "T", 0, 0, litePull, 0)
		time.Sleep(time.Minute) // The job has stopped, and a producer keeps its connection open.
		s.resetTo(7)
		s.wantNext(s.c.pull("g", "T", 0, 20, litePull, 0), remoting.ResponsePullNotFound, "20")
		time.Sleep(time.Minute)
		s.resetTo(7)
		s.wantNext(s.dial().pull("g", "T", 0, 20, remoting.PullFlagSubscription, 0),
			remoting.ResponsePullNotFound, "20")
	})
}

func TestStuckBroadcasterIsRemindedWhileAnotherPulls(t *testing.T) {
	inResetScene(t, func(t *testing.T, s resetScene) {
		start := func(id string) resetScene {
			respond := func(*remoting.Command) *remoting.Command { return &remoting.Command{} }
			own := resetScene{s.node, s.consumer(id, "g", "T", respond)}
			own.announce(id, "T", remoting.ConsumePassively, "BROADCASTING")
			s.wantNext(own.pushPull(0, 0)(), remoting.ResponseSuccess, "20")
			return own
		}
		stuck, pulling := start("a@1"), start("b@1")
		s.resetTo(7)
		s.wantNext(pulling.pushPull(20, 0)(), remoting.ResponsePullRetryImmediately, "7")
		const reminder = remoting.RequestResetConsumerClientOffset
		if sent := stuck.c.request(reminder); !bytes.Contains(sent.Body, []byte(":7}")) {
			t.Errorf("the consumer was sent %s", sent.Body)
		}
		s.wantNext(pulling.pushPull(7, 0)(), remoting.ResponseSuccess, "20")
		time.Sleep(time.Minute)
		if a, b := stuck.c.pushed(reminder), pulling.c.pushed(reminder); a != 1 || b != 0 {
			t.Errorf("the consumers were sent offsets %d and %d times", a, b)
		}
	})
}

func TestAToolDoesNotEndTheResetOfARunningConsumer(t *testing.T) {
	inResetScene(t, func(t *testing.T, s resetScene) {
		s.c.beat("a@1", "g", "T")
		s.resetTo(20)
		s.wantNext(s.pushPull(20, 6)(), remoting.ResponsePullOffsetMoved, "20")
		s.resetTo(7)
		tool := s.dial()
		s.wantNext(tool.pull("g", "T", 0, 7, remoting.PullFlagSubscription, 0), remoting.ResponseSuccess, "20")
		want(t, tool.call(remoting.RequestUpdateConsumerOffset, nil, updateFields("g", "T", 0, 8)...), 0)
		s.commit(20) // The consumer has followed only the first reset.
		s.wantStored("7")
		want(t, tool.call(remoting.RequestUpdateConsumerOffset, nil, updateFields("g", "T", 0, 3)...), 0)
		s.wantNext(s.pushPull(20, 20)(), remoting.ResponsePullOffsetMoved, "3")
	})
}

func TestAToolMovesTheResetOfMembersThatMayReconnect(t *testing.T) {
	inResetScene(t, func(t *testing.T, s resetScene) {
		member := s.dial()
		member.beat("a@1", "g", "T")
		s.resetTo(20)
		must(member.Close())
		synctest.Wait()
		s.resetTo(7) // This reset sees no member.
		s.c = s.dial()
		s.wantNext(s.c.pull("g", "T", 0, 7, remoting.PullFlagSubscription, 0), remoting.ResponseSuccess, "20")
		// The first commit is that of raftmq consume, and the second is the offline reset of mqadmin 4.
		for _, offset := range []int64{8, 0} {
			want(t, s.c.call(remoting.RequestUpdateConsumerOffset, nil, updateFields("g", "T", 0, offset)...), 0)
			s.commit(20) // The member has reconnected, and commits before its heartbeat.
			s.wantStored(strconv.FormatInt(offset, 10))
		}
		s.c.beat("a@1", "g", "T")
		s.wantNext(s.pushPull(20, 20)(), remoting.ResponsePullOffsetMoved, "0")
	})
}

func TestAGoConsumerThatReconnectsIsNoTool(t *testing.T) {
	inResetScene(t, func(t *testing.T, s resetScene) {
		s.resetTo(7)
		commit := request(remoting.RequestUpdateConsumerOffset, nil, updateFields("g", "T", 0, 20)...)
		commit.Language, commit.Version = remoting.LanguageGo, remoting.Version4_5_2
		if _, err := s.dial().Invoke(t.Context(), commit); err != nil {
			t.Fatal(err)
		}
		s.wantStored("7")
	})
}

// Behind a load balancer, a consumer that has reconnected is served before its heartbeat.
func TestAStoppedResetWaitsForTheMessageModelOfAReturningConsumer(t *testing.T) {
	behindBalancer := func(o *nodeOptions) {
		o.config = func(c *testConfig) { c.LeaderAddress = func() string { return "192.0.2.1:9876" } }
	}
	const subscriptions = `{"subscriptionSet":[{"expressionType":"TAG","subString":"*","subVersion":9,"topic":"T"}]}`
	for model, after := range map[string]struct {
		code int32
		next string
	}{
		"BROADCASTING":      {remoting.ResponseSuccess, "20"},
		remoting.Clustering: {remoting.ResponsePullOffsetMoved, "15"},
	} {
		t.Run(model, func(t *testing.T) {
			inResetScene(t, func(t *testing.T, s resetScene) {
				s.resetTo(15)
				s.c.OnRequest(func(*remoting.Command) *remoting.Command {
					return &remoting.Command{Body: []byte(subscriptions)}
				})
				s.wantNext(s.pushPull(5, 0)(), remoting.ResponsePullRetryImmediately, "5")
				s.announce("a@1", "T", remoting.ConsumePassively, model)
				s.wantNext(s.pushPull(5, 0)(), after.code, after.next)
			}, behindBalancer)
		})
	}
}

// The consumer returns with a full cache, so it does not pull.
func TestAStoppedResetRemindsNoBroadcaster(t *testing.T) {
	for model, reminders := range map[string]int{"BROADCASTING": 0, remoting.Clustering: 1} {
		t.Run(model, func(t *testing.T) {
			inResetScene(t, func(t *testing.T, s resetScene) {
				s.resetTo(15)
				s.c = s.consumer("a@1", "g", "T", func(*remoting.Command) *remoting.Command {
					const status = `{"messageQueueTable":{{"brokerName":%q,"queueId":0,"topic":"T"}:5}}`
					return &remoting.Command{Body: fmt.Appendf(nil, status, s.svc.BrokerName)}
				})
				s.announce("a@1", "T", remoting.ConsumePassively, model)
				time.Sleep(30 * time.Second)
				if sent := s.c.pushed(remoting.RequestResetConsumerClientOffset); sent != reminders {
					t.Errorf("the consumer was sent offsets %d times, want %d", sent, reminders)
				}
			})
		})
	}
}
