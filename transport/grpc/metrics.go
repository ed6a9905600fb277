package grpc

import (
	"sync/atomic"

	"raftmq/transport/metrics"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

type counters struct {
	calls   []callCounters // in the order of calls
	waiting atomic.Int64   // receives
}

// callCounters count the calls of one method that have ended.
type callCounters struct{ ok, refused, failed atomic.Uint64 }

func (c *callCounters) count(code pb.Code) {
	switch {
	case code == pb.Code_OK || code == pb.Code_MESSAGE_NOT_FOUND:
		c.ok.Add(1)
	case code < pb.Code_INTERNAL_ERROR:
		c.refused.Add(1)
	default:
		c.failed.Add(1)
	}
}

// Metrics returns this node's figures about gRPC.
func (s *Server) Metrics() []metrics.Metric {
	list := []metrics.Metric{{
		Name:  "grpc_connections",
		Help:  "open connections of gRPC clients",
		Value: func() float64 { return float64(len(s.openConnections())) },
	}, {
		Name:  "grpc_waiting_receives",
		Help:  "receives of this node's gRPC clients that wait for messages",
		Value: func() float64 { return float64(s.counters.waiting.Load()) },
	}, {
		Name: "grpc_receive_memory_waits_total",
		Help: "how often the response to a receive had to wait for memory, because earlier responses were not " +
			"written yet",
		Kind:  metrics.Counter,
		Value: func() float64 { return float64(s.recordMemory.Stats().Waits + s.plainMemory.Stats().Waits) },
	}, {
		Name:  "grpc_forwarded_total",
		Help:  "requests that this node has sent to the leader for its gRPC clients",
		Kind:  metrics.Counter,
		Value: s.forwarded,
	}}
	for i, method := range calls {
		c := &s.counters.calls[i]
		results := map[string]*atomic.Uint64{"ok": &c.ok, "refused": &c.refused, "failed": &c.failed}
		for result, counter := range results {
			list = append(list, metrics.Metric{
				Name:   "grpc_calls_total",
				Help:   "gRPC calls that have ended: ok, refused (codes 3xxxx and 4xxxx) or failed (codes 5xxxx)",
				Kind:   metrics.Counter,
				Labels: map[string]string{"call": method.name, "result": result},
				Value:  func() float64 { return float64(counter.Load()) },
			})
		}
	}
	return list
}

func (s *Server) forwarded() float64 {
	n := s.cfg.Remote.Forwarded()
	for name, g := range s.groups.Range {
		if name != s.own() {
			n += g.(*brokerGroup).Forwarded()
		}
	}
	return float64(n)
}
