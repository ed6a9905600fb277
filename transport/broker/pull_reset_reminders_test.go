package broker

import (
	"testing"
	"time"

	"raftmq/fsm/resets"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// withJavaConsumer connects a push consumer that does not pull by itself.
func (s resetScene) withJavaConsumer(model string) resetScene {
	s.c = s.consumer("a@1", "g", "T", func(*remoting.Command) *remoting.Command { return &remoting.Command{} })
	s.announce("a@1", "T", remoting.ConsumePassively, model)
	return s
}

// lastReminder returns the offsets of the last request 220.
func (s resetScene) lastReminder() []remoting.QueueOffset {
	var told remoting.OffsetTable
	must(told.Decode(s.c.request(remoting.RequestResetConsumerClientOffset).Body))
	return told.OffsetTable
}

func (s resetScene) wantReminders(count int) {
	s.t.Helper()
	if got := s.c.pushed(remoting.RequestResetConsumerClientOffset); got != count {
		s.t.Fatalf("the consumer has got %d reminders, want %d", got, count)
	}
}

func TestLateReminderDoesNotUndoANewerReset(t *testing.T) {
	inResetScene(t, func(t *testing.T, s resetScene) {
		s = s.withJavaConsumer(remoting.Clustering)
		s.resetTo(20)
		late := s.lastReminder()[0].Offset
		s.resetTo(3)
		time.Sleep(time.Minute)
		s.wantNext(s.pushPull(3, 3)(), remoting.ResponseSuccess, "20")
		time.Sleep(time.Minute)
		s.commit(20) // The reminder has emptied the cache, so the consumer commits the end of its pull.
		s.commit(late)
		s.wantStored("3")
	})
}

func TestLateReminderOfAFormerLeaderSkipsNothing(t *testing.T) {
	inResetScene(t, func(t *testing.T, s resetScene) {
		s = s.withJavaConsumer(remoting.Clustering)
		s.inheritReset(3)
		s.wantNext(s.pushPull(3, 3)(), remoting.ResponseSuccess, "20")
		s.commit(20)
		s.commit(resets.Placeholder)
		s.commit(20) // Its parked pull has returned.
		s.wantStored("3")
	})
}

func TestCommitsWaitForAReminderThatAMoveHasOvertaken(t *testing.T) {
	for name, end := range map[string]func(resetScene){
		"the reminder is lost": func(resetScene) { time.Sleep(15 * time.Minute) },
		"the reminder runs": func(s resetScene) {
			s.commit(resets.Placeholder)
			s.commit(20)
			s.wantStored("3")
			s.wantNext(s.pushPull(3, 3)(), remoting.ResponseSuccess, "20")
		},
	} {
		t.Run(name, func(t *testing.T) {
			inResetScene(t, func(t *testing.T, s resetScene) {
				s = s.withJavaConsumer(remoting.Clustering)
				s.resetTo(3)
				s.lastReminder()
				time.Sleep(45 * time.Second)
				s.wantNext(s.pushPull(15, 6)(), remoting.ResponsePullOffsetMoved, "3")
				s.wantNext(s.pushPull(3, 3)(), remoting.ResponseSuccess, "20")
				time.Sleep(10 * time.Second)
				s.wantNext(s.pushPull(15, 6)(), remoting.ResponseSuccess, "20")
				began := time.Now()
				s.wantNext(s.pushPull(20, 6)(), remoting.ResponsePullNotFound, "20")
				if waited := time.Since(began); waited >= 10*time.Second {
					t.Errorf("a pull has waited for %v of simulated time, so it can outlast the reminder", waited)
				}
				s.commit(20)
				s.wantStored("3")
				end(s)
				s = s.withJavaConsumer(remoting.Clustering) // The node closes a connection that is idle for minutes.
				s.commit(8)
				s.wantStored("8")
			})
		})
	}
}

func TestCommitsWaitForBothRemindersOfARepeatedReset(t *testing.T) {
	inResetScene(t, func(t *testing.T, s resetScene) {
		s = s.withJavaConsumer(remoting.Clustering)
		s.resetTo(3)
		time.Sleep(55 * time.Second)
		s.resetTo(3)
		time.Sleep(10 * time.Second)
		s.wantReminders(2)
		s.commit(resets.Placeholder)
		s.wantNext(s.pushPull(3, 3)(), remoting.ResponseSuccess, "20")
		time.Sleep(10 * time.Second)
		s.commit(20) // The other reminder has emptied the cache.
		s.wantStored("3")
		time.Sleep(15 * time.Minute)
		s = s.withJavaConsumer(remoting.Clustering)
		s.commit(8)
		s.wantStored("8")
	})
}

func TestQueueWaitsUntilItsReminderHasRun(t *testing.T) {
	inResetScene(t, func(t *testing.T, s resetScene) {
		s = s.withJavaConsumer(remoting.Clustering)
		s.resetTo(20)
		queued := s.lastReminder()[0].Offset
		s.resetTo(3)
		time.Sleep(30 * time.Second)
		s.wantNext(s.pushPull(15, 6)(), remoting.ResponsePullRetryImmediately, "15")
		s.commit(queued)
		time.Sleep(5 * time.Second)
		s.wantReminders(1)
		s.wantNext(s.pushPull(15, 6)(), remoting.ResponsePullOffsetMoved, "3")
	})
}

func TestBroadcasterRunsItsReminderBeforeANewerReset(t *testing.T) {
	inResetScene(t, func(t *testing.T, s resetScene) {
		s = s.withJavaConsumer("BROADCASTING")
		s.wantNext(s.pushPull(0, 0)(), remoting.ResponseSuccess, "20")
		s.resetTo(15)
		queued := s.lastReminder()[0].Offset
		s.resetTo(3)
		time.Sleep(30 * time.Second)
		s.wantReminders(1)
		s.wantNext(s.pushPull(20, 0)(), remoting.ResponsePullRetryImmediately, "20")
		s.wantNext(s.pushPull(queued, 0)(), remoting.ResponsePullRetryImmediately, "3")
	})
}

func TestBroadcasterThatIsNewHereIsMovedWhileItsReminderWaits(t *testing.T) {
	inResetScene(t, func(t *testing.T, s resetScene) {
		s.putTopic("T", 2)
		s = s.withJavaConsumer("BROADCASTING")
		req := api.ResetRequest{Group: "g", Topic: "T", Offsets: map[int32]int64{1: 0}}
		_, err := s.actions.ResetOffsets(t.Context(), req)
		must(err)
		s.lastReminder()
		s.resetTo(3)
		time.Sleep(5 * time.Second)
		s.wantNext(s.pushPull(20, 0)(), remoting.ResponsePullRetryImmediately, "3")
		s.wantNext(s.pushPull(3, 0)(), remoting.ResponseSuccess, "20")
	})
}

func TestResetsInARowShareAReminder(t *testing.T) {
	inResetScene(t, func(t *testing.T, s resetScene) {
		s.putTopic("T", 8)
		s = s.withJavaConsumer(remoting.Clustering)
		for id := range int32(8) {
			req := api.ResetRequest{Group: "g", Topic: "T", Offsets: map[int32]int64{id: 0}}
			_, err := s.actions.ResetOffsets(t.Context(), req)
			must(err)
			time.Sleep(time.Second)
		}
		s.wantReminders(1)
		first := s.lastReminder()
		time.Sleep(time.Minute)
		s.wantReminders(2)
		if second := s.lastReminder(); len(first)+len(second) != 8 {
			t.Errorf("the reminders name %v and %v", first, second)
		}
	})
}
