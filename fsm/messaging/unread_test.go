package messaging_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/messaging"
	"raftmq/scripts/testkit"
)

func TestUnreadMessagesBeginAtTheFirstMatch(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := popNode(t)
		b := n.useBucket()
		for _, tag := range []string{"no", "no", "yes", "no", "no"} {
			n.put("T", "TAGS="+tag, tag)
		}
		synctest.Wait()
		unread := func() int64 { return n.Unread(t.Context(), "g", "T", 0) }
		equal(t, "without a known filter", unread(), 5)
		n.read(0, 0, n.filter("TAG", "yes")).ends(messaging.Found, 5, "yes")
		n.setOffset("T", 2)
		equal(t, "at the match", unread(), 3)
		n.setOffset("T", 3)
		equal(t, "after the last match", unread(), 0)
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		equal(t, "without time to look", n.Unread(ended, "g", "T", 0), 2)
		b.away.Store(true)
		equal(t, "while the messages cannot be read", unread(), 2)
	})
}

func TestOnlyThePositionOfABroadcasterThatHasLeftIsForgotten(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := popNode(t)
		n.put("T", "", "a")
		synctest.Wait()
		const member, stays, leaves = 0, 1, 2
		open, closed := make(chan struct{}), make(chan struct{})
		for conn, gone := range map[uint64]chan struct{}{member: closed, stays: open, leaves: closed} {
			n.read(0, 0, func(r *messaging.Read) { r.Broadcaster, r.Gone = conn, gone }).ends(messaging.Found, 1, "a")
		}
		close(closed)
		n.put("T", "", "b")
		time.Sleep(2 * time.Minute)
		equal(t, "unpulled on the open connection", n.Unpulled(t.Context(), "g", "T", 0, stays), 1)
		equal(t, "unpulled on the closed connection", n.Unpulled(t.Context(), "g", "T", 0, leaves), 2)
		equal(t, "in flight", n.Backlog("g", "T", 0, 0, true).InFlight, 1)
	})
}
