package grpc

import (
	"sync"
	"testing"
)

// The reader of a connection charges this count to its user while other goroutines complete calls.
func TestIncompleteBytesAreNeverNegative(t *testing.T) {
	var c connection
	var calls sync.WaitGroup
	for range 4 {
		calls.Go(func() {
			for range 500_000 {
				c.incomplete.Add(100)
				c.completed(100)
				if bytes := c.incomplete.Load(); bytes < 0 {
					t.Errorf("the connection has %d incomplete bytes", bytes)
					return
				}
			}
		})
	}
	calls.Wait()
	if bytes := c.incomplete.Load(); bytes != 0 {
		t.Errorf("%d bytes are incomplete after the last call", bytes)
	}
}
