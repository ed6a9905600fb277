package gateway

import (
	"strings"
	"testing"
	"time"

	"raftmq/scripts/testkit/wire"
	"raftmq/transport/remoting"
)

func TestMetricsFollowASendThroughALeaderChange(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		got := map[string]float64{}
		wantMetrics := func(want map[string]float64) {
			t.Helper()
			time.Sleep(moment)
			note := func(name, _ string, value float64) { got[strings.TrimPrefix(name, "gateway_")] = value }
			s.gateway.Metrics(note, note)
			for name, expected := range want {
				if value, ok := got[name]; !ok || value != expected {
					t.Errorf("%s is not %v in %v", name, expected, got)
				}
			}
		}
		const size = 100_000
		c := s.client()
		s.a.silence()
		open := c.begin(sendTo(testTopic, "UNIQ_KEY\x01k", strings.Repeat("x", size)))
		wantMetrics(map[string]float64{"connections": 1, "requests_total": 2, "repeated_requests_total": 0,
			"leader_changes_total": 0, "unreachable_broker_groups": 0})
		if held := got["held_bytes"]; held < size || held > 2*size {
			t.Errorf("an open send of %d bytes holds %v bytes", size, held)
		}
		s.elect(s.b)
		wire.Want(t, open(), remoting.ResponseSuccess)
		wantMetrics(map[string]float64{"requests_total": 2, "repeated_requests_total": 1, "leader_changes_total": 1,
			"failed_requests_total": 0, "held_bytes": 0})
		s.elect(nil)
		c.want(keyed("2"), remoting.ResponseServiceNotAvailable)
		must(c.Close())
		wantMetrics(map[string]float64{"connections": 0, "requests_total": 3, "failed_requests_total": 1,
			"unreachable_broker_groups": 1, "dropped_connections_total": 0})
	})
}
