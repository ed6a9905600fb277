package queues_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/queues"
)

func TestAwaitWaitsOnlyForTheBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			fetch, patience, wait time.Duration
			then, want            error
		}{
			"a message under repair": {0, time.Minute, 0, queues.ErrNotYet, queues.ErrNotYet},
			"a short fetch":          {time.Second, time.Minute, time.Second, nil, nil},
			"a long fetch":           {time.Minute, time.Minute, queues.FetchWait, nil, queues.ErrFetching},
			"a caller that gives up": {time.Minute, time.Second, time.Second, nil, queues.ErrFetching},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), c.patience)
			began := time.Now()
			err := queues.Await(ctx, func() error {
				if time.Since(began) < c.fetch {
					return queues.ErrFetching
				}
				return c.then
			})
			cancel()
			if !errors.Is(err, c.want) || time.Since(began) != c.wait {
				t.Errorf("%s: %v after %v, want %v after %v", name, err, time.Since(began), c.want, c.wait)
			}
		}
	})
}

func TestFetchRecordPassesOnTheStateOfTheDownloadAndKeepsNoView(t *testing.T) {
	reader, source := newNode(t).readerOfRetry("%RETRY%g")
	for _, source.err = range []error{queues.ErrFetching, nil} {
		if err := reader.FetchRecord(0); fmt.Sprint(err) != fmt.Sprint(source.err) || source.views != 0 {
			t.Errorf("the error is %v, want %v; %d views are kept", err, source.err, source.views)
		}
	}
}
