package tier

import (
	"context"
	"runtime"
	"sync/atomic"
	"time"

	"raftmq/commitlog/pace"
)

const (
	// replayLead is how many times as fast as the log grows each reader must be able to pass over the log.
	replayLead = 3
	// longestTurn bounds how long rests delay a block.
	longestTurn = 500 * time.Millisecond
)

// replayPace keeps sequential readers out of the way of sends. Decompressing and serving blocks would otherwise occupy
// all processors. So blocks are decompressed by turns, in one lane for two processors, and a lane rests after each
// block while the log grows. It does not rest if that block has waited so long that its reader might not catch up.
type replayPace struct {
	logEnd  func() int64
	lanes   chan struct{}
	lastEnd atomic.Int64 // of the log after the previous block
}

func newReplayPace(logEnd func() int64) *replayPace {
	return &replayPace{logEnd: logEnd, lanes: make(chan struct{}, max(runtime.GOMAXPROCS(0)/2, 1))}
}

// inTurn calls decode for a reader that fetches so many blocks at once. With 0, the reader is not sequential, and
// does not wait.
func (r *replayPace) inTurn(ctx context.Context, atOnce int64, decode func() (*block, error)) (*block, error) {
	if atOnce == 0 {
		return decode()
	}
	due, endBefore := time.Now().Add(longestTurn), r.logEnd()
	r.lanes <- struct{}{}
	defer func() { <-r.lanes }()
	b, err := decode()
	if err != nil {
		return nil, err
	}
	end := r.logEnd()
	lastEnd := r.lastEnd.Swap(end)
	growing := end > min(lastEnd, endBefore)
	passed := max(b.lastPosition-b.records[0].PhyOffset(), b.plainBytes)
	if growing && replayLead*(end-endBefore) < atOnce*passed {
		pace.Job{Rate: pace.CopyRate, Due: due}.Rest(ctx.Done(), int(b.plainBytes))
	}
	return b, nil
}
