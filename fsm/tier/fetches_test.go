package tier

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestAFailingFetchIsRepeatedWhileSomebodyAsks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var attempts, reported atomic.Int64
		f := newFetches(func(error) { reported.Add(1) })
		defer f.close()
		ask := func(key string) {
			f.start(key, func(context.Context) error {
				attempts.Add(1)
				return errAway
			}, func() { t.Errorf("the fetch %q counts as done", key) })
		}
		wantFailing := func(after time.Duration, want int) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			if got, err := f.failing(); got != want || (err != nil) != (want > 0) {
				t.Errorf("%d fetches fail with %v, want %d", got, err, want)
			}
		}
		ask("once")
		ask("twice")
		wantFailing(interestTime-time.Second, 2)
		ask("twice")
		wantFailing(interestTime-time.Second, 1)
		wantFailing(time.Second+longestPause, 0)
		if reported.Load() != attempts.Load()-2 {
			t.Errorf("%d of %d attempts are reported, want all that were repeated", reported.Load(), attempts.Load())
		}
	})
}

func TestAFetchEndsWithTheAttemptAtWhichTheInterestEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFetches(func(error) { t.Error("the fetch is repeated") })
		defer f.close()
		f.start("key", func(context.Context) error {
			time.Sleep(interestTime)
			return errAway
		}, nil)
		f.wg.Wait()
	})
}

func TestTheNumberOfFetchesIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFetches(nil)
		for key := range mostFetches - 1 {
			f.running[key] = &fetch{}
		}
		var started atomic.Int64
		for _, key := range []string{"the last", "one too many"} {
			f.once(key, func(ctx context.Context) {
				started.Add(1)
				<-ctx.Done()
			})
		}
		f.close()
		if started.Load() != 1 {
			t.Errorf("%d fetches have started, want 1", started.Load())
		}
	})
}

func TestClosingAwaitsTheFetchesAndStartsNoOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFetches(nil)
		var ended atomic.Bool
		f.once("running", func(ctx context.Context) {
			<-ctx.Done()
			time.Sleep(time.Second)
			ended.Store(true)
		})
		f.close()
		if !ended.Load() {
			t.Error("a fetch still runs")
		}
		f.once("late", func(context.Context) { t.Error("a fetch has started after the end") })
		synctest.Wait()
	})
}
