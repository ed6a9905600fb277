package gateway

import (
	"strconv"
	"testing"
	"time"

	"raftmq/transport/remoting"
)

// Go's client does not mark its one-way sends. The heartbeats fail during the pause, and must not end the link.
func TestSendsOutlastAPauseOfTheNetwork(t *testing.T) {
	for _, leaves := range []bool{false, true} {
		onSite(t, withIndex, func(t *testing.T, s *site) {
			producer, bodies := s.client(), []string{"before"}
			producer.want(keyed("before"), remoting.ResponseSuccess)
			s.a.clogged.Store(true)
			s.b.clogged.Store(true)
			for i := range 5 {
				producer.begin(heartbeat("one"))
				time.Sleep(4 * time.Second)
				bodies = append(bodies, strconv.Itoa(i))
				producer.begin(keyed(strconv.Itoa(i)))
			}
			if leaves {
				must(producer.Close())
			}
			time.Sleep(4 * time.Second)
			s.a.clogged.Store(false)
			s.b.clogged.Store(false)
			time.Sleep(time.Second)
			s.wantStored(testTopic, bodies...)
		})
	}
}

func TestOverdueSendDoesNotReachTheNextLeader(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		producer := s.client()
		s.a.silence()
		producer.want(keyed("1"), noResponse)
		s.elect(s.b)
		producer.want(keyed("2"), remoting.ResponseSuccess)
		s.wantStored(testTopic, "2")
	})
}

func TestSendAtASilentLeaderEnds(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		producer := s.client()
		s.a.silence()
		producer.begin(keyed("1"))
		must(producer.Close())
		time.Sleep(idleTimeout + time.Second)
		if held := s.gateway.heldBytes(); held != 0 {
			t.Errorf("the gateway still holds %d bytes", held)
		}
	})
}
