package operator

import (
	"raftmq/fsm/timer"
	"raftmq/transport/metrics"
)

func timerMetrics(stats func() timer.Stats) []metrics.Metric {
	return []metrics.Metric{
		gauge("timer_pending_messages", "timer messages that wait; a recalled one counts until its time",
			func() float64 { return float64(stats().Pending) }),
		gauge("timer_overdue_seconds", "how long the earliest waiting timer message has been due",
			func() float64 { return stats().Overdue.Seconds() }),
		counter("timer_delivered_messages_total", "timer messages delivered by this node as leader",
			func() float64 { return float64(stats().Delivered) }),
		counter("timer_recalled_messages_total", "recalled timer messages dropped by this node as leader",
			func() float64 { return float64(stats().Recalled) }),
		counter("timer_discarded_messages_total", "timer messages of deleted topics dropped by this node as leader",
			func() float64 { return float64(stats().Discarded) }),
		counter("timer_renewed_messages_total", "timer messages and recalls that this node as leader stored again "+
			"before their segment was deleted", func() float64 { return float64(stats().Renewed) }),
	}
}
