package gateway

import (
	"errors"
	"strings"
	"testing"
	"time"

	"raftmq/scripts/testkit/wire"
	"raftmq/transport/remoting"
)

// stop does what SIGTERM does. The channel gets how long that has taken.
func (s *site) stop() <-chan time.Duration {
	took, began := make(chan time.Duration, 1), time.Now()
	go func() {
		s.gateway.Drain(DefaultDrainTime)
		s.gateway.Close()
		took <- time.Since(began)
	}()
	return took
}

func TestDrainLastsUntilTheApplicationHasStopped(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		producer := s.client()
		stopped := s.stop()
		time.Sleep(2 * time.Second)
		s.elect(s.b)
		producer.want(keyed("1"), remoting.ResponseSuccess)
		late := s.client()
		must(late.SendOneWay(keyed("2")))
		time.Sleep(moment)
		must(late.Close())
		must(producer.Close())
		if took := <-stopped; took > 3*time.Second {
			t.Errorf("the drain took %s", took)
		}
		s.wantStored(testTopic, "1", "2")
	})
}

func TestDrainLeavesNoRequestWithoutAResponse(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		c := s.client()
		stopped := s.stop()
		time.Sleep(DefaultDrainTime - time.Second)
		pull := c.begin(pullRequest(remoting.PullFlagSuspend))
		s.a.raft.Paused.Store(true)
		open := c.begin(keyed("1"))
		refused := wire.Want(t, pull(), remoting.ResponseServiceNotAvailable)
		if !strings.Contains(refused.Remark, "the gateway is stopping") {
			t.Errorf("the remark %q does not say that the gateway is stopping", refused.Remark)
		}
		c.want(keyed("2"), remoting.ResponseServiceNotAvailable)
		s.a.raft.Paused.Store(false)
		wire.Want(t, open(), remoting.ResponseSuccess)
		<-stopped
		s.wantStored(testTopic, "1")
	})
}

func TestADrainingGatewayIsNotReady(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		c := s.client()
		must(s.gateway.Ready())
		stopped := s.stop()
		time.Sleep(moment)
		c.want(keyed("1"), remoting.ResponseSuccess)
		if err := s.gateway.Ready(); !errors.Is(err, errStopping) {
			t.Errorf("the gateway's readiness is %v", err)
		}
		must(c.Close())
		<-stopped
	})
}
