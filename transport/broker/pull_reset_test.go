package broker

import (
	"bytes"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// resetScene is a queue with 20 messages, and a connection of the consumer group g.
type resetScene struct {
	*node
	c *conn
}

func inResetScene(t *testing.T, test func(*testing.T, resetScene), change ...func(*nodeOptions)) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t, change...)
		n.putTopic("T", 1)
		must(n.tables.PutGroup(command.GroupPut{Group: command.DefaultGroup("g")}))
		n.fill(n.dial(), "T", 0, make([]string, 20)...)
		test(t, resetScene{n, n.dial()})
	})
}

func (s resetScene) resetTo(offset int64) {
	req := api.ResetRequest{Group: "g", Topic: "T", Offsets: map[int32]int64{0: offset}}
	_, err := s.actions.ResetOffsets(s.t.Context(), req)
	must(err)
}

// pushPull begins a pull of a push consumer of Java 4.9.4, and returns a function that waits for the response.
func (s resetScene) pushPull(offset, consumed int64) func() *remoting.Command {
	flags := int32(remoting.PullFlagSuspend)
	if consumed > 0 {
		flags |= remoting.PullFlagCommitOffset
	}
	fields := pullFields("g", "T", 0, offset, flags, 15*time.Second, "commitOffset", strconv.FormatInt(consumed, 10))
	pull := request(remoting.RequestPullMessage, nil, fields...)
	pull.Language, pull.Version = remoting.LanguageJava, remoting.Version4_9_4
	response := make(chan *remoting.Command, 1)
	go func() {
		got, err := s.c.Invoke(s.t.Context(), pull)
		must(err)
		response <- got
	}()
	synctest.Wait()
	return func() *remoting.Command { return <-response }
}

func (s resetScene) commit(offset int64) {
	must(s.c.SendOneWay(request(remoting.RequestUpdateConsumerOffset, nil, updateFields("g", "T", 0, offset)...)))
	synctest.Wait()
}

func (s resetScene) wantStored(offset string) {
	s.t.Helper()
	if got := s.c.queryOffset("g", "T", 0).GetString("offset"); got != offset {
		s.t.Errorf("the stored offset is %s, want %s", got, offset)
	}
}

func (s resetScene) wantNext(response *remoting.Command, code int32, next string) {
	s.t.Helper()
	if got := response.GetString("nextBeginOffset"); response.Code != code || got != next {
		s.t.Fatalf("code %d and next offset %s, want %d and %s", response.Code, got, code, next)
	}
}

// inheritReset stores a reset as another leader would have.
func (s resetScene) inheritReset(offset int64) {
	commitOffsets(s.node, "g", "T", offset)
	reset := metadata.PendingReset{ID: 1, Offset: offset, Consumers: metadata.Running}
	must(s.tables.PutKV(metadata.BeginReset(metadata.GroupQueue{Group: "g", Topic: "T"}, reset)))
}

func TestResetOutlastsTheOldPullAndLateCommits(t *testing.T) {
	for name, reset := range map[string]func(resetScene){
		"raftmq": func(s resetScene) { s.resetTo(7) },
		"mqadmin": func(s resetScene) {
			s.wantStored("6")
			want(s.t, s.dial().call(remoting.RequestInvokeBrokerToResetOffset, nil, "topic", "T", "group", "g",
				"timestamp", "0", "isForce", "true", "queueId", "0", "offset", "7"), 0)
		},
		"clone": func(s resetScene) {
			commitOffsets(s.node, "model", "T", 7)
			want(s.t, s.dial().call(remoting.RequestCloneGroupOffset, nil, "srcGroup", "model", "destGroup", "g"), 0)
		},
		"former leader": func(s resetScene) {
			s.wantStored("6")
			s.inheritReset(7)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inResetScene(t, func(t *testing.T, s resetScene) {
				s.c.beat("a@1", "g", "T")
				waiting := s.pushPull(20, 6) // Its commit is still gathered.
				reset(s)
				s.wantNext(waiting(), remoting.ResponsePullOffsetMoved, "7")
				s.commit(20)
				want(t, s.c.call(remoting.RequestUpdateConsumerOffset, nil, updateFields("g", "T", 0, 20)...), 0)
				s.wantNext(s.pushPull(20, 20)(), remoting.ResponsePullOffsetMoved, "7") // The response was lost.
				time.Sleep(30 * time.Second)
				s.wantStored("7")
				s.wantNext(s.pushPull(7, 7)(), remoting.ResponseSuccess, "20")
				s.commit(9)
				s.wantStored("9")
				eventually(t, "the reset ends", func() bool { return len(s.tables.PendingResets()) == 0 })
			})
		})
	}
}

func TestResetMovesAConsumerThatIsStuckJustBeforeItsPull(t *testing.T) {
	for _, consumed := range []int64{0, 19} {
		inResetScene(t, func(t *testing.T, s resetScene) {
			s.c.beat("a@1", "g", "T")
			waiting := s.pushPull(20, consumed)
			s.resetTo(20)
			s.wantNext(waiting(), remoting.ResponsePullOffsetMoved, "20")
		})
	}
}

func TestSecondResetReplacesTheFirst(t *testing.T) {
	inResetScene(t, func(t *testing.T, s resetScene) {
		s.c.beat("a@1", "g", "T")
		s.resetTo(7)
		s.wantNext(s.pushPull(7, 7)(), remoting.ResponseSuccess, "20")
		s.resetTo(7)
		s.wantNext(s.pushPull(20, 7)(), remoting.ResponsePullOffsetMoved, "7")
		s.resetTo(2)
		s.commit(7)
		s.wantStored("2")
	})
}

func TestFollowerLeavesAPendingResetToTheLeader(t *testing.T) {
	inResetScene(t, func(t *testing.T, s resetScene) {
		s.raft.Follow(2, testOther)
		s.c.beat("a@1", "g", "T")
		waiting := s.pushPull(20, 20)
		s.inheritReset(7)
		s.wantNext(waiting(), remoting.ResponsePullRetryImmediately, "20")
		s.wantNext(s.pushPull(7, 7)(), remoting.ResponsePullRetryImmediately, "7")
	})
}

func TestChoicesAfterAResetAreObeyed(t *testing.T) {
	inResetScene(t, func(t *testing.T, s resetScene) {
		seek := func() *remoting.Command { return s.c.pull("g", "T", 0, 3, remoting.PullFlagSubscription, 0) }
		s.resetTo(15)
		s.wantNext(seek(), remoting.ResponseSuccess, "20") // The consumer has started after the reset.
		s.resetTo(15)
		s.wantNext(seek(), remoting.ResponseSuccess, "20") // The consumer was running.
		s.resetTo(15)
		continued := s.c.pull("g", "T", 0, 20, remoting.PullFlagSubscription, 0)
		s.wantNext(continued, remoting.ResponsePullOffsetMoved, "15")
		s.wantNext(seek(), remoting.ResponseSuccess, "20")
		s.resetTo(15)
		want(t, s.dial().call(remoting.RequestUpdateConsumerOffset, nil, updateFields("g", "T", 0, 4)...), 0)
		s.wantStored("4")
	})
}

func TestResetMovesEachRunningBroadcasterOnce(t *testing.T) {
	inResetScene(t, func(t *testing.T, s resetScene) {
		start := func(id string) resetScene {
			own := resetScene{s.node, s.dial()}
			body := bytes.Replace(wire.HeartbeatBody(id, "g", "T"), []byte("CLUSTERING"), []byte("BROADCASTING"), 1)
			want(t, own.c.call(remoting.RequestHeartBeat, body), 0)
			s.wantNext(own.pushPull(0, 0)(), remoting.ResponseSuccess, "20")
			return own
		}
		running := []resetScene{start("a@1"), start("b@1")}
		s.resetTo(7)
		for _, own := range running {
			s.wantNext(own.pushPull(20, 0)(), remoting.ResponsePullRetryImmediately, "7")
		}
		for _, own := range running {
			s.wantNext(own.pushPull(7, 0)(), remoting.ResponseSuccess, "20")
			s.wantNext(own.pushPull(20, 0)(), remoting.ResponsePullNotFound, "20")
		}
		start("late@1")
		time.Sleep(2 * time.Minute)
		if s.tables.HasOffsets("g", "T") || len(s.tables.PendingResets()) > 0 {
			t.Errorf("the reset has left %v and %v", s.tables.GroupOffsets("g"), s.tables.PendingResets())
		}
	})
}

func TestOnlyAConsumerThatDoesNotPullIsSentItsOffsets(t *testing.T) {
	inResetScene(t, func(t *testing.T, s resetScene) {
		s.c = s.consumer("a@1", "g", "T", func(*remoting.Command) *remoting.Command { return &remoting.Command{} })
		s.resetTo(3)
		s.wantNext(s.pushPull(20, 6)(), remoting.ResponsePullOffsetMoved, "3")
		time.Sleep(20 * time.Second)
		s.resetTo(7)
		if sent := s.c.request(remoting.RequestResetConsumerClientOffset); !bytes.Contains(sent.Body, []byte(":7}")) {
			t.Errorf("the consumer was sent %s", sent.Body)
		}
		s.wantNext(s.pushPull(20, 6)(), remoting.ResponsePullRetryImmediately, "20")
		time.Sleep(20 * time.Second)
		s.commit(20) // The consumer has emptied its cache, and commits the end of its old pull.
		s.wantStored("7")
		if count := s.c.pushed(remoting.RequestResetConsumerClientOffset); count != 1 {
			t.Errorf("the consumer was sent offsets %d times", count)
		}
	})
}

func TestResetToTheStoredOffsetConcernsARunningConsumer(t *testing.T) {
	inResetScene(t, func(t *testing.T, s resetScene) {
		s.c.beat("a@1", "g", "T")
		waiting := s.pushPull(20, 7)
		s.wantStored("7")
		req := api.ResetRequest{Group: "g", Topic: "T", Offsets: map[int32]int64{0: 7}}
		if plan, err := s.actions.PlanReset(t.Context(), req); err != nil || !plan.Running {
			t.Errorf("the plan is %+v: %v", plan, err)
		}
		s.resetTo(7)
		s.wantNext(waiting(), remoting.ResponsePullOffsetMoved, "7")
	})
}
