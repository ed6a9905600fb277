package operator

import (
	"raftmq/fsm/pop"
	"raftmq/transport/metrics"
)

func (o *Operator) popMetrics() []metrics.Metric {
	stats := func() pop.Stats { return o.cfg.Broker.Stats().Pop }
	return []metrics.Metric{
		counter("pop_delivered_messages_total", "messages that this node has handed to POP consumers as leader",
			func() float64 { return float64(stats().Delivered) }),
		counter("pop_acknowledged_messages_total", "acknowledgements that came in time",
			func() float64 { return float64(stats().Acked) }),
		counter("pop_stale_acknowledgements_total", "acknowledgements that came after the invisible time",
			func() float64 { return float64(stats().Stale) }),
		counter("pop_retried_messages_total", "unacknowledged messages that were copied to a retry topic",
			func() float64 { return float64(stats().Retried) }),
		counter("pop_dead_letters_total", "popped messages that became dead letters",
			func() float64 { return float64(stats().DeadLetters) }),
		counter("pop_lost_messages_total", "unacknowledged messages that were deleted before they could come again",
			func() float64 { return float64(stats().Lost) }),
		gauge("pop_unfinished_messages", "messages that are with POP consumers or wait behind those of their "+
			"message group", func() float64 { return float64(stats().Unfinished) }),
		gauge("pop_receives", "receives that this node serves or lets wait",
			func() float64 { return float64(stats().Receives) }),
	}
}
