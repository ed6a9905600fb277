package gateway

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/scripts/testkit"
)

func TestWatchFollowsTheLeadersNameAfterStaleDNS(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		swapped := map[string]string{s.a.address: s.b.address, s.b.address: s.a.address}
		var corrected atomic.Bool
		dial := func(_ context.Context, _, address string) (net.Conn, error) {
			if corrected.Load() {
				return testkit.Dial(address)
			}
			return testkit.Dial(swapped[address])
		}
		g := startGateway(t, Config{NameServers: []string{s.a.address}, Dial: dial})
		time.Sleep(8 * time.Second)
		corrected.Store(true)
		time.Sleep(maxRedial + moment)
		if err := g.Ready(); err != nil {
			t.Error(err)
		}
	})
}
