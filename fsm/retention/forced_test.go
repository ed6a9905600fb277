package retention

import (
	"errors"
	"testing"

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
