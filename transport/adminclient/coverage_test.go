package adminclient

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/transport/client"
)

func TestTimeIsReservedUnderBothKindsOfLimit(t *testing.T) {
	for _, limits := range [][2]time.Duration{{10 * time.Second, time.Hour}, {time.Hour, 10 * time.Second}} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), limits[0])
			defer cancel()
			ctx, stop := client.WithPatience(ctx, limits[1])
			defer stop()
			began := time.Now()
			awaitReservedTime(ctx)
			if waited := time.Since(began); waited != 8*time.Second {
				t.Errorf("%v: waited for %v, want 8s", limits, waited)
			}
		})
	}
}
