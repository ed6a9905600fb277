package leader

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/raftnode"
	"raftmq/transport"
	"raftmq/transport/remoting"
)

// TestRefusedWriteKeepsItsPlace: writes that were passed on to a node that no longer led are stored
// before those that arrived after them, also when these already wait.
func TestRefusedWriteKeepsItsPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		raft := &fakeRaft{}
		raft.become(election)
		var stored []string
		w := NewWrites(WritesConfig{
			Raft: raft,
			Store: func(_ transport.Responder, cmd *remoting.Command) bool {
				stored = append(stored, string(cmd.Body))
				return true
			},
			Refuse:   func(_ transport.Responder, why Refusal) { t.Errorf("refused: %d", why) },
			Hold:     time.Second,
			MaxHeld:  10,
			MaxBytes: 1 << 10,
		})
		defer w.Close()
		r := transport.Responder{OneWay: true} // without a connection
		forwarded := []write{
			w.newWrite(r, &remoting.Command{Body: []byte("a")}),
			w.newWrite(r, &remoting.Command{Body: []byte("b")}),
		}
		w.Handle(r, &remoting.Command{Body: []byte("c")})
		w.Handle(r, &remoting.Command{Body: []byte("d")})
		for _, x := range forwarded {
			w.forwarding.Add(int64(x.size))
			w.answered(x, &remoting.Command{Code: remoting.ResponseServiceNotAvailable}, nil)
		}
		synctest.Wait()
		if len(stored) > 0 {
			t.Fatalf("stored without a leader: %q", stored)
		}
		raft.become(leads)
		w.StateChanged()
		synctest.Wait()
		if !slices.Equal(stored, []string{"a", "b", "c", "d"}) {
			t.Errorf("stored %q", stored)
		}
		if s := w.Stats(); s.Waiting != 0 || s.Forwarding != 0 {
			t.Errorf("%+v", s)
		}
	})
}

func TestAWriteThatArrivesDuringAnElectionIsNotJudgedByTheStateBeforeIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		raft := &fakeRaft{}
		raft.become(election)
		var w *Writes
		stored := 0
		w = NewWrites(WritesConfig{
			Raft: raft,
			Store: func(transport.Responder, *remoting.Command) bool {
				stored++
				return true
			},
			Refuse: func(_ transport.Responder, why Refusal) { t.Errorf("refused: %d", why) },
			// The loop calls this function just after it has seen that another node leads.
			Forwards: func() bool {
				raft.become(election)
				w.Handle(transport.Responder{OneWay: true}, &remoting.Command{})
				return false
			},
			Hold:     time.Second,
			MaxHeld:  10,
			MaxBytes: 1 << 10,
		})
		defer w.Close()
		for _, state := range []raftnode.State{follows, leads} {
			raft.become(state)
			w.StateChanged()
			synctest.Wait()
		}
		if stored != 1 {
			t.Errorf("%d writes are stored, want 1", stored)
		}
	})
}
