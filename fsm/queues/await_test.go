package queues_test

import (
	"context"
	"errors"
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
