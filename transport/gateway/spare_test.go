package gateway

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// withSlowDials runs a test in which each connection to the leader takes a second, and then appears in opened.
func withSlowDials(t *testing.T, test func(t *testing.T, g byHand, opened <-chan *tape)) {
	opened := make(chan *tape, 4*maxSpares)
	dial := func(context.Context, string, string) (net.Conn, error) {
		time.Sleep(time.Second)
		conn := &tape{}
		opened <- conn
		return conn, nil
	}
	runByHand(t, Config{Dial: dial}, func(t *testing.T, g byHand) { test(t, g, opened) })
}

func TestASpareConnectionServesTheNextLinkAndIsReplaced(t *testing.T) {
	withSlowDials(t, func(t *testing.T, g byHand, opened <-chan *tape) {
		_, err := g.dialLeader(t.Context(), g.homeLeader(), "")
		must(err)
		time.Sleep(time.Second)
		link, closeLink := context.WithCancel(t.Context())
		defer closeLink()
		conn, err := g.dialLeader(link, g.homeLeader(), "")
		must(err)
		time.Sleep(time.Second + moment)
		if len(opened) != 3 {
			t.Fatalf("%d connections were opened, want 3", len(opened))
		}
		first, taken, replacement := <-opened, <-opened, <-opened
		expect[net.Conn](t, "the second link", conn, taken)
		closeLink()
		synctest.Wait()
		expect(t, "the spare is closed with its link", taken.isClosed(), true)
		expect(t, "the replacement is closed early", replacement.isClosed(), false)
		time.Sleep(spareLife)
		expect(t, "the replacement is closed at last", replacement.isClosed(), true)
		expect(t, "the first link is closed", first.isClosed(), false)
	})
}

func TestSpareConnectionsAreBounded(t *testing.T) {
	withSlowDials(t, func(t *testing.T, g byHand, opened <-chan *tape) {
		const links = maxSpares + 2
		for range links {
			go func() { _, _ = g.dialLeader(t.Context(), g.homeLeader(), "") }()
		}
		time.Sleep(2 * time.Second)
		expect(t, "spare connections", len(opened)-links, maxSpares)
	})
}
