package gateway

import (
	"sync/atomic"
	"testing"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/queues"
	"raftmq/transport/remoting"
)

// awayBucket is a source whose lookups by physical offset do not end while away is set.
type awayBucket struct {
	*store.Store
	away *atomic.Bool
}

func (b awayBucket) RecordAt(phyOffset int64) ([]byte, func(), error) {
	if b.away.Load() {
		return nil, nil, queues.ErrFetching
	}
	return b.Store.RecordAt(phyOffset)
}

func TestASendBackThatTheLeaderDropsIsForgotten(t *testing.T) {
	onSite(t, store.Config{}, func(t *testing.T, s *site) {
		s.a.bucketAway.Store(true)
		c := s.client()
		idle := s.gateway.heldBytes()
		back := &remoting.Command{Code: remoting.RequestConsumerSendMsgBack}
		back.Set("group", "g")
		back.Set("offset", "0")
		back.Set("delayLevel", "0")
		c.want(back, noResponse)
		c.want(maxOffsetRequest(), remoting.ResponseSuccess)
		time.Sleep(longPatience)
		if used := s.gateway.heldBytes(); used != idle {
			t.Errorf("the gateway holds %d bytes, and held %d before", used, idle)
		}
	})
}
