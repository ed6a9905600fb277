package broker

import (
	"testing"
	"time"

	"raftmq/transport/remoting"
)

// A consumer with a full cache does not pull. So after a leader change or a gateway's restart, the node has seen none
// of its pulls.
func TestResetMovesABroadcasterThatHasNotPulledHere(t *testing.T) {
	for name, c := range map[string]struct {
		joinsAfter time.Duration
		offset     int64
		isMoved    bool
	}{
		"a member is moved back":                  {offset: 15, isMoved: true},
		"a member is moved forward":               {offset: 3, isMoved: true},
		"a member at the offset is served":        {offset: 7},
		"a new connection is moved back":          {joinsAfter: 30 * time.Second, offset: 15, isMoved: true},
		"a new connection is not moved forward":   {joinsAfter: 30 * time.Second, offset: 3},
		"a connection after the minute is served": {joinsAfter: 70 * time.Second, offset: 15},
	} {
		t.Run(name, func(t *testing.T) {
			inResetScene(t, func(t *testing.T, s resetScene) {
				s = s.withJavaConsumer("BROADCASTING")
				time.Sleep(time.Second)
				s.resetTo(7)
				if c.joinsAfter > 0 {
					must(s.c.Close())
					time.Sleep(c.joinsAfter)
					s = s.withJavaConsumer("BROADCASTING")
				}
				offset := c.offset
				if c.isMoved {
					s.wantNext(s.pushPull(offset, 0)(), remoting.ResponsePullRetryImmediately, "7")
					offset = 7
				}
				s.wantNext(s.pushPull(offset, 0)(), remoting.ResponseSuccess, "20")
				s.wantNext(s.pushPull(20, 0)(), remoting.ResponsePullNotFound, "20")
			})
		})
	}
}

// With setPostSubscriptionWhenPull, the pulls of a broadcasting push consumer look like those of a pull consumer.
func TestOnlyABroadcastingPullConsumerChoosesItsOffset(t *testing.T) {
	inResetScene(t, func(t *testing.T, s resetScene) {
		s = s.withJavaConsumer("BROADCASTING")
		s.resetTo(7)
		pulling := resetScene{s.node, s.dial()}
		pulling.announce("b@1", "T", remoting.ConsumeActively, "BROADCASTING")
		for c, next := range map[*conn]string{s.c: "7", pulling.c: "20"} {
			response := c.pull("g", "T", 0, 15, remoting.PullFlagSubscription, 0)
			if got := response.GetString("nextBeginOffset"); got != next {
				t.Errorf("the next offset is %s, want %s", got, next)
			}
		}
	})
}
