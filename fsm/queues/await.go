package queues

import (
	"context"
	"errors"
	"time"
)

const (
	// FetchWait is how long a request that cannot be parked waits for the bucket.
	FetchWait = 2 * time.Second
	// fetchPause is the time between two looks.
	fetchPause = 10 * time.Millisecond
)

// Await repeats read while it returns ErrFetching, for FetchWait at most, and returns its last error. Call it outside
// locks, and not on the goroutine of a connection.
func Await(ctx context.Context, read func() error) error {
	for began := time.Now(); ; {
		err := read()
		if !errors.Is(err, ErrFetching) || time.Since(began) >= FetchWait {
			return err
		}
		select {
		case <-time.After(fetchPause):
		case <-ctx.Done():
			return err
		}
	}
}
