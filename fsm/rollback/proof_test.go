package rollback

import (
	"context"
	"maps"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/queues"
)

func (w *world) expectKeys(want map[string]string) {
	w.t.Helper()
	if got := w.tables.KVNamespace(metadata.RemovedNamespace); !maps.Equal(got, want) {
		w.t.Errorf("the tables have %q, want %q", got, want)
	}
}

// The bucket responds only after stale commits, a further start and a failover.
func TestALateProofUndoesStaleCommits(t *testing.T) {
	w := newWorld(t)
	w.elect(true)
	w.end = 100
	for group, offset := range map[string]int64{"g": 60, "behind": 7, record.ResendGroup: 60} {
		w.tables.SetOffset(command.ConsumerOffset{Group: group, Topic: "t", Offset: offset})
	}
	w.elect(true)
	w.elect(false)
	w.expectKeys(map[string]string{"rollback unchecked start": "10"})
	w.must(w.HistoryChecked(t.Context(), "p"))
	keys := map[string]string{"rollback position": "10", "rollback earlier position": "10", "rollback proof": "p"}
	keys["rollback doubted from"] = "10"
	w.expectKeys(keys)
	w.expectRead(connect(""), 60, 10)
	keys["rollback return g t 0 caches"] = "1000 60"

	w.elect(false)
	w.pass(time.Second)
	delete(keys, "rollback doubted from")
	w.expectKeys(keys)
	for group, want := range map[string]int64{"g": 10, "behind": 7, record.ResendGroup: 60} {
		if got, _ := w.tables.ConsumerOffset(group, "t", 0); got != want {
			t.Errorf("%s has the offset %d, want %d", group, got, want)
		}
	}
}

func TestTheRestorePointOfACloneMarksNothing(t *testing.T) {
	w := newWorld(t)
	w.elect(true)
	w.must(w.HistoryChecked(t.Context(), ""))
	w.elect(false)
	w.must(w.HistoryChecked(t.Context(), "p"))
	w.expectKeys(nil)
}

func TestARestorePointProvesOneRollback(t *testing.T) {
	w := newWorld(t)
	w.elect(true)
	w.must(w.HistoryChecked(t.Context(), "p"))
	w.pass(time.Second)
	w.must(w.End(t.Context()))
	w.elect(true)
	w.must(w.HistoryChecked(t.Context(), "p"))
	w.expectKeys(map[string]string{"rollback proof": "p"})
}

func TestAnEarlierCopyWhileARollbackIsOnRecord(t *testing.T) {
	w := newWorld(t)
	w.restore()
	w.expectRead(connect("192.0.2.1"), 10, 10)
	w.pass(2 * ReturnTime)

	w.elect(true) // The copy ends at 100, and the consumer has reached 120.
	w.end = 150
	c := connect("192.0.2.1")
	w.expectRead(c, 120, 120)
	w.must(w.HistoryChecked(t.Context(), "p"))
	w.expectRead(c, 150, 10)
}

// partlyFetched is a log in which the offset at one position is not known yet.
type partlyFetched struct {
	*world
	unknown int64
}

func (l partlyFetched) OffsetAtPosition(topic string, queueID int32, position int64) (int64, error) {
	if position == l.unknown {
		return 0, queues.ErrNotYet
	}
	return l.world.OffsetAtPosition(topic, queueID, position)
}

func TestAConsumerWaitsUntilTheOffsetsOfBothRollbacksAreKnown(t *testing.T) {
	for _, unknown := range []int64{10, 100} {
		w := newWorld(t)
		w.restore()
		w.elect(true)
		w.end = 200
		w.tables.SetOffset(command.ConsumerOffset{Group: "g", Topic: "t", Offset: 150})
		w.must(w.tables.PutKV(metadata.DoubtOffsetsFrom(100)))
		w.cfg.Log = partlyFetched{w, unknown}
		w.expectRead(connect(""), 150, Undecided)
		w.cfg.Log = w
		w.expectRead(connect(""), 150, 100)
	}
}

func (w *world) expectOffset(want int64) {
	w.t.Helper()
	if got, _ := w.tables.ConsumerOffset("g", "t", 0); got != want {
		w.t.Errorf("the stored offset is %d, want %d", got, want)
	}
}

// provedLate returns a world that started at offset 10, and that accepted a stale commit of 60 before the proof.
func provedLate(t *testing.T) *world {
	w := newWorld(t)
	w.elect(true)
	w.end = 100
	w.tables.SetOffset(command.ConsumerOffset{Group: "g", Topic: "t", Offset: 60})
	w.must(w.HistoryChecked(t.Context(), "p"))
	return w
}

func TestASecondProofKeepsTheDoubtOfTheFirst(t *testing.T) {
	w := provedLate(t)
	w.elect(true)
	w.end = 200
	w.must(w.HistoryChecked(t.Context(), "q"))
	w.expectRead(connect(""), 60, 10)
	w.pass(time.Second)
	w.expectOffset(10)
}

func TestOffsetsStayInDoubtUntilTheyAreLowered(t *testing.T) {
	for name, hinder := range map[string]func(*world){
		"the bucket is away": func(w *world) { w.cfg.Log = partlyFetched{w, 10} },
		"commits are under way": func(w *world) {
			w.cfg.AwaitCommits = func(context.Context) error { return context.DeadlineExceeded }
		},
		"the lower offsets are refused": func(w *world) {
			w.cfg.Commit = func(ctx context.Context, changes ...command.Change) error {
				if changes[0].Kind() == command.KindOffsetsCommit {
					return context.DeadlineExceeded
				}
				return w.commit(ctx, changes...)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := provedLate(t)
			hinder(w)
			_ = w.record(t.Context()) // The next round repeats a failed one.
			w.expectOffset(60)
			w.elect(false)
			w.pass(time.Second)
			w.expectOffset(10)
		})
	}
}

func TestAConnectionIsJudgedOnceAfterAProof(t *testing.T) {
	w, c := provedLate(t), connect("")
	w.expectRead(c, 10, 10)
	w.expectRead(c, 40, 40)
}

func TestAReturnFromBeforeAProofIsNotRecorded(t *testing.T) {
	w := newWorld(t)
	w.restore()
	w.elect(true)
	w.expectRead(connect(""), 10, 10)
	w.must(w.HistoryChecked(t.Context(), "p"))
	w.pass(time.Second)
	w.expectReturn(metadata.Return{})
}

// A commit would also drop the messages that the consumer group has popped.
func TestAnOffsetAtThePositionIsNotCommittedAgain(t *testing.T) {
	w := provedLate(t)
	w.tables.SetOffset(command.ConsumerOffset{Group: "g", Topic: "t", Offset: 10})
	w.cfg.Commit = func(ctx context.Context, changes ...command.Change) error {
		if changes[0].Kind() == command.KindOffsetsCommit {
			t.Errorf("%+v is committed", changes)
		}
		return w.commit(ctx, changes...)
	}
	w.pass(time.Second)
	if _, doubted := w.tables.DoubtedOffsets(); doubted {
		t.Error("the offsets stay in doubt")
	}
}

func TestAnUndecidedPullDoesNotCountAsStale(t *testing.T) {
	w, c := newWorld(t), connect("")
	w.restore()
	w.cfg.Log = partlyFetched{w, 10}
	w.expectRead(c, 10, Undecided)
	w.cfg.Log = w
	w.expectRead(c, 10, 10)
	w.pass(time.Second)
	w.expectReturn(metadata.Return{Millis: 1000})
}

func TestAnUndecidedCommitJustifiesNoLowerCommit(t *testing.T) {
	w, c := newWorld(t), connect("")
	w.restore()
	w.expectRead(c, 40, 10)
	w.expectRead(c, 10, 10)
	w.cfg.Log = partlyFetched{w, 10}
	if resume, stale := w.Commit(c, 35); resume != Undecided || !stale {
		t.Errorf("without the bucket, the verdict is %d, %t", resume, stale)
	}
	w.cfg.Log = w
	if resume, stale := w.Commit(c, 30); resume != 10 || !stale {
		t.Errorf("with the bucket, the verdict is %d, %t", resume, stale)
	}
}
