package broker

import (
	"maps"
	"testing"

	"raftmq/fsm/metadata"
	"raftmq/transport/remoting"
)

// inRolledBackScene runs a test in which all 20 messages of the queue are newer than the rollback.
func inRolledBackScene(t *testing.T, test func(*testing.T, resetScene)) {
	inResetScene(t, func(t *testing.T, s resetScene) {
		must(s.svc.Commit(t.Context(), metadata.RollbackAt(0)))
		commitOffsets(s.node, "g", "T", 2)
		test(t, resetScene{s.node, s.dial()})
	})
}

// The push consumer has fetched lost messages up to offset 15. It has consumed none, so its pulls commit nothing, and
// it keeps those messages when it is moved back.
func TestAPushConsumerCommitsNothingUntilItHasDroppedItsLostMessages(t *testing.T) {
	for name, c := range map[string]struct{ beatsFirst, reconnects bool }{
		"before its heartbeat":                     {false, false},
		"after its heartbeat":                      {true, false},
		"on a new connection before its heartbeat": {false, true},
		"on a new connection after its heartbeat":  {true, true},
	} {
		t.Run(name, func(t *testing.T) {
			inRolledBackScene(t, func(t *testing.T, s resetScene) {
				if c.reconnects {
					s.wantNext(s.plainPull(15), remoting.ResponsePullRetryImmediately, "2")
					s.wantNext(s.plainPull(2), remoting.ResponseSuccess, "20")
					s = resetScene{s.node, s.dial()}
				}
				if c.beatsFirst {
					s.c.beat("b@1", "g", "T")
				}
				if !c.reconnects {
					s.wantNext(s.plainPull(15), remoting.ResponsePullRetryImmediately, "2")
				}
				s.wantNext(s.plainPull(2), remoting.ResponseSuccess, "20")
				s.wantNext(s.plainPull(20), remoting.ResponsePullNotFound, "20")
				s.commit(20)
				s.wantStored("2")

				s.c.beat("b@1", "g", "T")
				s.wantNext(s.pushPull(20, 20)(), remoting.ResponsePullOffsetMoved, "2")
				s.commit(18)
				s.wantStored("2")

				s.wantNext(s.plainPull(2), remoting.ResponseSuccess, "20")
				s.wantNext(s.pushPull(18, 9)(), remoting.ResponseSuccess, "20")
				s.commit(12)
				s.wantStored("12")
			})
		})
	}
}

func TestDroppingLostMessagesDoesNotUndoALaterReset(t *testing.T) {
	inRolledBackScene(t, func(t *testing.T, s resetScene) {
		s.wantNext(s.plainPull(15), remoting.ResponsePullRetryImmediately, "2")
		s.wantNext(s.plainPull(2), remoting.ResponseSuccess, "20")
		s.resetTo(18)
		s.c.beat("b@1", "g", "T")
		s.wantNext(s.pushPull(20, 20)(), remoting.ResponsePullOffsetMoved, "18")
		s.wantNext(s.pushPull(18, 18)(), remoting.ResponseSuccess, "20")
		s.wantStored("18")
	})
}

// The client's route may have the leader under its own broker id, which is 2, or only under 0.
func TestAFollowerLeavesTheMoveOfAConsumerWithACacheToTheLeader(t *testing.T) {
	inRolledBackScene(t, func(t *testing.T, s resetScene) {
		s.raft.Follow(2, testOther)
		suggested := map[int64]bool{}
		for range 64 {
			response := s.plainPull(15)
			s.wantNext(response, remoting.ResponsePullRetryImmediately, "15")
			suggested[pullResponse(t, response).SuggestWhichBrokerID] = true
		}
		if want := map[int64]bool{0: true, 2: true}; !maps.Equal(suggested, want) {
			t.Errorf("the responses name the broker ids %v, want %v", suggested, want)
		}
	})
}
