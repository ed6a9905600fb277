package retention

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
)

// fullLog has four full segments.
type fullLog struct {
	Store
	timerErr error
}

func (fullLog) SegmentSize() int64                        { return 100 }
func (fullLog) LogRange() (low, end int64)                { return 0, 400 }
func (l fullLog) QueueBytes(string, int32) (int64, error) { return 0, l.timerErr }

func TestNothingIsForcedOutWhileTheTimersCannotBeMeasured(t *testing.T) {
	if to := forcedTo(fullLog{}, 9); to != 300 {
		t.Errorf("without timers, the log is deleted up to %d", to)
	}
	if to := forcedTo(fullLog{timerErr: errors.New("damaged")}, 9); to != 0 {
		t.Errorf("with a damaged timer queue, the log is deleted up to %d", to)
	}
}

// copiedLog is a fullLog that ends with copies of transactions.
type copiedLog struct {
	fullLog
	copyBytes int64
}

func (copiedLog) UsedBefore(int64) (int64, error) { return 100, nil }

func (l copiedLog) QueueBytes(topic string, _ int32) (int64, error) {
	return map[string]int64{record.CheckMaxTopic: l.copyBytes}[topic], nil
}

func TestCopiesOfTransactionsAreSparedUpToABound(t *testing.T) {
	for copyBytes, want := range map[int64]int64{100: 200, 200: 100, 400: 100} {
		if to := forcedTo(copiedLog{copyBytes: copyBytes}, 9); to != want {
			t.Errorf("with %d bytes of copies, the log is deleted up to %d, want %d", copyBytes, to, want)
		}
	}
}

func TestANewLeadershipGivesAFullDiskItsGraceAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var trims []int64
		f := &fakeStore{ages: hours(1, 1, 1, 1), space: used(86), now: time.Now}
		l := newLoop(Config{Store: f, Commit: collect(t, &trims), Current: usual(nil, true), Interval: time.Second})
		for _, c := range []struct{ rounds, trims int }{{grace, 0}, {grace, 0}, {grace + 1, 1}} {
			runFor(t, l, time.Duration(c.rounds)*time.Second+time.Millisecond)
			if len(trims) != c.trims {
				t.Fatalf("a leadership of %d rounds has the trims %v", c.rounds, trims)
			}
		}
	})
}

func TestADiskWithRoomForcesNothingOutOfALogThatBeginsInsideASegment(t *testing.T) {
	if to := forcedTo(&fakeStore{low: 77, ages: hours(1, 1, 1)}, 0); to != 77 {
		t.Errorf("the log is deleted up to %d, want its beginning", to)
	}
}
