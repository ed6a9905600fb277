package operator

import (
	"raftmq/transport"
	"raftmq/transport/metrics"
)

func memoryMetrics(m *transport.Memory) []metrics.Metric {
	return []metrics.Metric{
		gauge("large_requests_bytes", "memory of large requests that are being read or wait for their answers",
			func() float64 { return float64(m.Stats().Reserved) }),
		gauge("large_requests_limit_bytes", "memory that large requests may take, an eighth of the node's",
			func() float64 { return float64(m.Stats().Limit) }),
		counter("large_request_waits_total", "large requests that had to wait for memory",
			func() float64 { return float64(m.Stats().Waits) }),
	}
}
