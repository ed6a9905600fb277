package migration_test

import (
	"testing"
	"time"
)

func TestLagIsUnknownWhileRocketMQHasQueues(t *testing.T) {
	withSite(t, version5, func(s *site) {
		s.host.Change(func(h *hostState) { h.Store("clicks", "") })
		r := s.plan("clicks", here).sticks("billing")
		_, err := s.admin.Lag(s.ctx, "billing", "clicks")
		s.says(err, "also has queues on RocketMQ (broker-a)")
		s.host.Change(func(h *hostState) { h.Commit("billing", "clicks", 1) })
		r.finish()
		time.Sleep(time.Minute)
		_, err = s.admin.Lag(s.ctx, "billing", "clicks")
		s.must(err)
	})
}
