package liteindex

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/commitlog/dispatch"
	"raftmq/commitlog/mappedfile"
)

const (
	// retryPause follows a failure to read the log, and rebuildPause a rebuild that has met a broken link again.
	retryPause   = 100 * time.Millisecond
	rebuildPause = time.Minute
	// freshBytes is how far before the end of the log a running node trusts the bytes that it has just written.
	freshBytes = 16 << 20
)

// Follow reads the log until ctx ends, and then writes a checkpoint. first is the position of the first lite message
// that the log has ever had.
func (x *Index) Follow(ctx context.Context, first int64) {
	f := follower{Index: x, first: first}
	_, f.oldBelow = x.cfg.Store.LogRange()
	saver := saver{Index: x, first: first}
	if err := saver.load(); err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			x.cfg.Logger.Warn("rebuilding the index of lite topics, because its checkpoint is unusable", "error", err)
		}
		f.discard()
	}
	var wg sync.WaitGroup
	wg.Go(func() { x.pruneRegularly(ctx) })
	wg.Go(func() { saver.saveRegularly(ctx) })
	for ctx.Err() == nil {
		err := f.dispatch(ctx)
		if ctx.Err() == nil {
			sleep(ctx, f.recover(err))
		}
	}
	wg.Wait()
	saver.save(ctx)
}

// sleep reports whether the time has passed before the end of ctx.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// follower is the log as the index's dispatcher sees it.
type follower struct {
	*Index
	first int64
	// Bytes below oldBelow may have been damaged on the disk. Those below verifiedTo have been verified since.
	oldBelow, verifiedTo int64
	failedAt             int64 // where the index was at its last failure
	stopping             atomic.Bool
}

func (f *follower) discard() {
	low, end := f.cfg.Store.LogRange()
	f.oldBelow, f.verifiedTo = end, 0
	f.mu.Lock()
	defer f.mu.Unlock()
	f.t = newTable(max(low, f.first))
}

// MaxOffset stays behind the consume queues, through which the messages are delivered.
func (f *follower) MaxOffset() int64 {
	if f.stopping.Load() || f.cfg.Store.Replacing() {
		return 0
	}
	return f.cfg.Store.DispatchedTo()
}

// View verifies old bytes first. A record's own checksum covers only its body, and with a damaged link the index would
// take a lite message for another message.
func (f *follower) View(off int64, size int) (mappedfile.View, error) {
	to := off + int64(min(size, dispatch.DefaultBatchBytes))
	if to > f.verifiedTo && (off < f.oldBelow || size > freshBytes) {
		if err := f.cfg.Store.VerifyLog(off, to); err != nil {
			return mappedfile.View{}, err
		}
		f.verifiedTo = to
	}
	return f.cfg.Store.ViewLog(off, size)
}

// dispatch runs a dispatcher until it fails or ctx ends.
func (f *follower) dispatch(ctx context.Context) error {
	var d atomic.Pointer[dispatch.Dispatcher]
	var listening atomic.Bool
	listen := func(to int64) error {
		if listening.Swap(true) {
			return nil
		}
		f.cfg.Store.WaitDispatched(to+1, func() {
			listening.Store(false)
			running := d.Load()
			if running != nil && !running.Blocked() && f.MaxOffset() > to {
				running.Wake()
			}
		})
		return nil
	}
	running := dispatch.Start(dispatch.Config{
		Log:         f,
		From:        f.To(),
		Builders:    []dispatch.Builder{builder{f.Index}},
		SegmentSize: f.cfg.Store.SegmentSize(),
		Logger:      f.cfg.Logger,
		Between:     listen,
		Committed: func(to int64) {
			if to > f.failedAt {
				f.failure.Store(nil)
			}
		},
	})
	d.Store(running)
	tick := time.NewTicker(time.Second) // The store reports neither a repair nor the end of an installation.
	defer tick.Stop()
	for {
		running.Wake()
		select {
		case <-tick.C:
		case <-running.Done():
			return running.Err()
		case <-ctx.Done():
			f.stopping.Store(true)
			return running.Close()
		}
	}
}

// recover prepares the next attempt after a failure, and returns the pause before it.
func (f *follower) recover(err error) time.Duration {
	low, _ := f.cfg.Store.LogRange()
	at := f.To()
	if f.cfg.Store.Replacing() {
		return retryPause
	}
	if at < low { // A trim or a snapshot has passed the index, so all its messages are gone.
		f.discard()
		return 0
	}
	again := f.failure.Swap(&err) != nil
	f.failedAt = at
	if !errors.Is(err, errBroken) {
		if !again {
			f.cfg.Logger.Warn("the index of lite topics cannot read the log, retrying", "error", err)
		}
		f.oldBelow, f.verifiedTo = max(f.oldBelow, at+1), 0
		return retryPause
	}
	f.cfg.Logger.Error("rebuilding the index of lite topics, because it contradicts the log", "error", err)
	f.rebuilds.Add(1)
	f.discard()
	if again {
		return rebuildPause
	}
	return 0
}

// pruneRegularly frees the memory of streams whose messages are gone, and of deleted consumer groups.
func (x *Index) pruneRegularly(ctx context.Context) {
	done := map[string]int64{} // by parent, the position below which nothing is left
	for sleep(ctx, time.Second) {
		before := done
		done = map[string]int64{}
		for parent := range x.Counts() {
			floor := x.cfg.Floor(parent)
			done[parent] = min(floor, x.To())
			x.prune(parent, floor, before[parent] < floor)
		}
	}
}

func (x *Index) prune(parent string, floor int64, floorMoved bool) {
	t, chunks := x.chunksOf(parent)
	for _, c := range chunks {
		x.mu.Lock()
		maps.DeleteFunc(c.offsets, func(group int64, _ []int64) bool { return x.cfg.Retired(group) })
		if floorMoved {
			t.prune(c, floor)
		}
		x.mu.Unlock()
	}
}
