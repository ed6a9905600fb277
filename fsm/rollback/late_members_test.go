package rollback

import (
	"net/netip"
	"testing"
	"time"

	"raftmq/fsm/command"
)

// resetTo stores a reset long after the consumer group has returned.
func (w *world) resetTo(offset int64) {
	w.expectRead(connect(""), 10, 10)
	w.expectRead(connect("192.0.2.1"), 10, 10)
	w.pass(ReturnTime)
	offsets := []command.ConsumerOffset{{Group: "g", Topic: "t", Offset: offset}}
	w.must(w.commit(w.t.Context(), command.OffsetsCommit{Offsets: offsets}))
	w.must(w.commit(w.t.Context(), w.NoteReset(offsets)...))
}

func pushing(host string) Consumer {
	c := connect(host)
	c.Sender = Push
	return c
}

func TestALateMemberIsMovedBackUntilTheMarkEndsUnderAnyLeader(t *testing.T) {
	w := newWorld(t)
	w.restore()
	w.resetTo(20)
	w.expectRead(pushing("192.0.2.1"), 40, 40)
	w.pass(48 * time.Hour)
	w.elect(false)
	if !w.Doubts(pushing(""), 40) {
		t.Error("a member may be sent to a follower, which would move it back")
	}
	w.expectRead(pushing(""), 21, 20)
	w.expectRead(pushing(""), 20, 20)
	w.must(w.End(t.Context()))
	w.expectRead(pushing(""), 40, 40)
}

func TestAnOpenResetDoesNotVouchForAMember(t *testing.T) {
	w := newWorld(t)
	w.restore()
	w.resetTo(20)
	member := pushing("")
	w.resetMoves = true
	w.expectRead(member, 40, 40)
	// The reset can end between the verdict on a commit and the storing of that commit.
	if _, stale := w.Commit(member, 40); !stale || !w.MayMissReset(member) {
		t.Errorf("a commit is left to the open reset: stale %t, may miss the reset %t", stale, w.MayMissReset(member))
	}
	w.resetMoves = false
	w.expectRead(member, 40, 20)
	w.expectRead(member, 20, 20)
	if w.MayMissReset(member) {
		t.Error("the commits of a member that has followed the reset are dropped")
	}
}

func TestAPullConsumerVouchesOnlyForTheCommitsOfItsHost(t *testing.T) {
	w := newWorld(t)
	w.restore()
	w.resetTo(20)
	puller := connect("")
	puller.Sender = LitePull
	w.expectRead(puller, 20, 20)
	committer := func() Consumer {
		c := connect("")
		c.Sender = AnyConsumer
		return c
	}
	if _, stale := w.Commit(committer(), 40); stale {
		t.Error("its commit on another connection is refused")
	}
	forwarded, elsewhere := committer(), committer()
	forwarded.Forwarded = true
	elsewhere.Host = netip.MustParseAddr("192.0.2.9")
	for _, c := range []Consumer{forwarded, elsewhere} {
		if _, stale := w.Commit(c, 40); !stale {
			t.Errorf("a commit that may be a late member's is accepted: %+v", c)
		}
	}
}

func TestTheTimeOfAResetIsStoredOnlyUnderTheMark(t *testing.T) {
	w := newWorld(t)
	w.restore()
	w.resetTo(20)
	offsets := []command.ConsumerOffset{{Group: "g", Topic: "t"}}
	want := command.KVPut{Namespace: "RAFTMQ_REMOVED_NODES", Key: "rollback return g t 0 reset", Value: "601000"}
	if got := w.NoteReset(offsets); len(got) != 1 || got[0] != want {
		t.Errorf("a reset stores %+v, want %+v", got, want)
	}
	w.must(w.End(t.Context()))
	if millis := w.lastReset(pushing("")); millis != 0 || len(w.NoteReset(offsets)) > 0 {
		t.Errorf("without the mark, the time is %d, and a reset stores %+v", millis, w.NoteReset(offsets))
	}
}
