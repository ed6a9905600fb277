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

func TestProbesDoNotMultiplyTheDialsToASilentNode(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		const silent = "127.0.0.1:2"
		var dials atomic.Int32
		dial := func(ctx context.Context, _, address string) (net.Conn, error) {
			if address == silent {
				dials.Add(1)
			}
			<-ctx.Done()
			return nil, ctx.Err()
		}
		g := startGateway(t, Config{NameServers: []string{"127.0.0.1:1"}, Dial: dial})
		n := startNode(g, silent)
		for range 10 {
			time.Sleep(dialTimeout / 20)
			n.probe()
		}
		if dials.Load() != 1 {
			t.Errorf("%d dials are under way, want 1", dials.Load())
		}
	})
}
