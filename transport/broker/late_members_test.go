package broker

import (
	"strings"
	"testing"
	"time"

	"raftmq/fsm/metadata"
	"raftmq/transport/remoting"
)

// inRecoveredScene runs a test long after a recovery, when the offsets of the consumer group are trusted again.
func inRecoveredScene(t *testing.T, test func(*testing.T, resetScene)) {
	inResetScene(t, func(t *testing.T, s resetScene) {
		must(s.svc.Commit(t.Context(), metadata.RollbackAt(0)))
		commitOffsets(s.node, "g", "T", 2)
		reader := metadata.QueueReader{Group: "g", Topic: "T"}
		longAgo := metadata.Return{Millis: time.Now().Add(-time.Hour).UnixMilli()}
		must(s.svc.Commit(t.Context(), s.tables.ReturnChanges(reader, longAgo)...))
		s.c.beat("a@1", "g", "T")
		test(t, s)
	})
}

func (s resetScene) anotherMember(id string) resetScene {
	member := resetScene{s.node, s.dial()}
	member.c.beat(id, "g", "T")
	return member
}

// followReset resets the consumer group to offset 2, and lets its first member consume up to offset 5.
func (s resetScene) followReset() {
	s.t.Helper()
	s.resetTo(2)
	s.wantNext(s.pushPull(18, 18)(), remoting.ResponsePullOffsetMoved, "2")
	s.wantNext(s.pushPull(2, 2)(), remoting.ResponseSuccess, "20")
	s.commit(5)
	s.wantStored("5")
	eventually(s.t, "the reset ends", func() bool { return len(s.tables.PendingResets()) == 0 })
}

// The late member has its offset 15 from another recovery. Its connection can be older than that offset.
func TestAMemberThatMissesAResetAfterARecoverySkipsNothing(t *testing.T) {
	for name, wasConnected := range map[string]bool{"a new connection": false, "an old connection": true} {
		t.Run(name, func(t *testing.T) {
			inRecoveredScene(t, func(t *testing.T, s resetScene) {
				var late resetScene
				if wasConnected {
					late = s.anotherMember("b@1")
					s.wantNext(late.pushPull(2, 2)(), remoting.ResponseSuccess, "20")
				}
				s.followReset()
				if !wasConnected {
					late = s.anotherMember("b@1")
				}
				late.commit(15)
				s.wantStored("5")
				s.wantNext(late.pushPull(15, 15)(), remoting.ResponsePullOffsetMoved, "5")
				s.wantNext(late.pushPull(5, 5)(), remoting.ResponseSuccess, "20")
				late.commit(12)
				s.wantStored("12")
			})
		})
	}
}

// Go's consumers do not mark their commits as one-way, and can commit before their first heartbeat or pull.
func TestALateMemberIsNotTakenForAToolAfterARecovery(t *testing.T) {
	inRecoveredScene(t, func(t *testing.T, s resetScene) {
		s.followReset()
		commit := request(remoting.RequestUpdateConsumerOffset, nil, updateFields("g", "T", 0, 15)...)
		commit.Language, commit.Version = remoting.LanguageGo, remoting.Version4_5_2
		response, err := s.dial().Invoke(t.Context(), commit)
		must(err)
		want(t, response, remoting.ResponseSystemError)

		member := s.anotherMember("b@1").c
		response = member.call(remoting.RequestUpdateConsumerOffset, nil, updateFields("g", "T", 0, 15)...)
		want(t, response, remoting.ResponseSystemError)
		s.wantStored("5")
	})
}

// plainPull is a pull with a subscription and without a commit.
func (s resetScene) plainPull(offset int64) *remoting.Command {
	return s.c.pull("g", "T", 0, offset, remoting.PullFlagSubscription, 0)
}

// With postSubscriptionWhenPull, a push consumer that has consumed nothing pulls just as a pull consumer does.
func TestALateMemberIsNotTakenForAPullConsumerAfterARecovery(t *testing.T) {
	for name, isAlone := range map[string]bool{"alone": true, "beside a member": false} {
		t.Run(name, func(t *testing.T) {
			inRecoveredScene(t, func(t *testing.T, s resetScene) {
				s.followReset()
				if isAlone {
					want(t, s.c.call(remoting.RequestUnregisterClient, nil, "clientID", "a@1", "consumerGroup", "g"), 0)
				}
				late := resetScene{s.node, s.dial()}
				s.wantNext(late.plainPull(15), remoting.ResponseSuccess, "20")
				late.commit(20)
				s.wantStored("5")
				late.c.beat("b@1", "g", "T")
				s.wantNext(late.plainPull(20), remoting.ResponsePullRetryImmediately, "5")
			})
		})
	}
}

// Otherwise the messages of the other recovery would end the entries of the new messages with the same offsets.
func TestALateMemberThatHasConsumedNothingDropsItsCacheAfterARecovery(t *testing.T) {
	inRecoveredScene(t, func(t *testing.T, s resetScene) {
		s.followReset()
		late := s.anotherMember("b@1")
		s.wantNext(late.pushPull(15, 0)(), remoting.ResponsePullRetryImmediately, "5")
		s.wantNext(late.pushPull(5, 0)(), remoting.ResponseSuccess, "20")
		late.commit(20)
		s.wantStored("5")
		s.wantNext(late.pushPull(20, 20)(), remoting.ResponsePullOffsetMoved, "5")
		s.wantNext(late.pushPull(5, 5)(), remoting.ResponseSuccess, "20")
		s.wantNext(late.pushPull(15, 15)(), remoting.ResponseSuccess, "20")
		s.wantStored("15")
	})
}

func TestAResetAfterARecoveryLeavesOtherConsumersAlone(t *testing.T) {
	inRecoveredScene(t, func(t *testing.T, s resetScene) {
		s.followReset()
		s.wantNext(s.pushPull(15, 9)(), remoting.ResponseSuccess, "20")

		seeker := resetScene{s.node, s.dial()}
		s.wantNext(seeker.plainPull(11), remoting.ResponseSuccess, "20")
		beat := strings.Replace(string(heartbeatBody("c@1", "g", "T")), "PASSIVELY", "ACTIVELY", 1)
		want(t, seeker.c.call(remoting.RequestHeartBeat, []byte(beat)), 0)
		s.wantNext(seeker.plainPull(11), remoting.ResponseSuccess, "20")
		seeker.commit(12)
		s.wantStored("12")
		want(t, s.dial().call(remoting.RequestUpdateConsumerOffset, nil, updateFields("g", "T", 0, 13)...), 0)
		s.wantStored("13")
	})
}

func TestAWaitingPullFollowsAResetToItsOffsetAfterARecovery(t *testing.T) {
	inRecoveredScene(t, func(t *testing.T, s resetScene) {
		waiting := s.pushPull(20, 20)
		s.resetTo(20)
		s.fill(s.dial(), "T", 0, "")
		s.wantNext(waiting(), remoting.ResponseSuccess, "21")
		s.wantNext(s.pushPull(21, 21)(), remoting.ResponsePullNotFound, "21")
		s.wantStored("21")
	})
}

// The first member's reminder is lost, so the reset goes on ignoring commits after that member has followed it.
func TestALateMemberIsMovedWhileAResetAwaitsAReminderAfterARecovery(t *testing.T) {
	inRecoveredScene(t, func(t *testing.T, s resetScene) {
		s = s.withJavaConsumer(remoting.Clustering)
		s.resetTo(3)
		s.lastReminder()
		time.Sleep(45 * time.Second)
		s.wantNext(s.pushPull(15, 6)(), remoting.ResponsePullOffsetMoved, "3")
		s.wantNext(s.pushPull(3, 3)(), remoting.ResponseSuccess, "20")
		s.wantNext(s.anotherMember("b@1").pushPull(15, 15)(), remoting.ResponsePullOffsetMoved, "3")
		s.wantNext(s.pushPull(15, 6)(), remoting.ResponseSuccess, "20")
	})
}

// Its pulls show its kind, so it needs no heartbeat.
func TestALitePullConsumerChoosesItsOffsetAfterAResetAfterARecovery(t *testing.T) {
	inRecoveredScene(t, func(t *testing.T, s resetScene) {
		s.followReset()
		lite := resetScene{s.node, s.dial()}
		flags := int32(remoting.PullFlagSubscription | remoting.PullFlagLitePull)
		s.wantNext(lite.c.pull("g", "T", 0, 11, flags, 0, "commitOffset", "9"), remoting.ResponseSuccess, "20")
		s.wantStored("5")
		lite.commit(12)
		s.wantStored("12")
	})
}

// With the VIP channel, Java's clients commit on a connection that has no pulls and no heartbeats.
func TestAPullConsumerCommitsOnAnotherConnectionAfterAResetAfterARecovery(t *testing.T) {
	for name, flags := range map[string]int32{"plain": 0, "lite": remoting.PullFlagLitePull} {
		t.Run(name, func(t *testing.T) {
			inRecoveredScene(t, func(t *testing.T, s resetScene) {
				s.followReset()
				puller, vip := resetScene{s.node, s.dial()}, resetScene{s.node, s.dial()}
				vip.commit(12) // So far, it can only be the commit of a push consumer.
				s.wantStored("5")
				beat := strings.Replace(string(heartbeatBody("c@1", "g", "T")), "PASSIVELY", "ACTIVELY", 1)
				want(t, puller.c.call(remoting.RequestHeartBeat, []byte(beat)), 0)
				pulled := puller.c.pull("g", "T", 0, 5, remoting.PullFlagSubscription|flags, 0)
				s.wantNext(pulled, remoting.ResponseSuccess, "20")
				vip.commit(12)
				s.wantStored("12")

				left := puller.c.call(remoting.RequestUnregisterClient, nil, "clientID", "c@1", "consumerGroup", "g")
				want(t, left, 0)
				resetScene{s.node, s.dial()}.commit(15) // It can be the commit of a late member again.
				s.wantStored("12")

				puller.c.beat("c@1", "g", "T") // A push consumer takes its place on the connection.
				resetScene{s.node, s.dial()}.commit(15)
				s.wantStored("12")
			})
		})
	}
}
