package lite

import "fmt"

const (
	// usualBehindBytes is how far the index of a healthy follower may be behind for a moment.
	usualBehindBytes = 16 << 20
	// warnPercent is the use of the limit from which on the status warns. The alert RaftMQLiteTopics has it too.
	warnPercent = 80
)

// IsUnready reports whether the index fails or is being rebuilt, so that the node should not lead.
func (s Stats) IsUnready() bool {
	return s.Failure != nil || !s.Ready && s.BehindBytes > usualBehindBytes
}

// Warnings describes what needs attention, in one sentence each. Only the leader speaks of the limit.
func (s Stats) Warnings(leads bool) (list []string) {
	if s.Failure != nil {
		list = append(list, fmt.Sprintf("its index of lite topics has failed, so it cannot serve them: %v; it tries "+
			"again by itself; if that lasts, look for damage in this node's log", s.Failure))
	} else if s.IsUnready() {
		list = append(list, fmt.Sprintf("it is rebuilding its index of lite topics, and has %d MiB of the log left to "+
			"read: wait for that before you stop another node", s.BehindBytes>>20))
	}
	isNear := func(n int) bool { return leads && n > 0 && 100*int64(n) >= warnPercent*int64(s.MaxNames) }
	if isNear(s.Names) {
		list = append(list, fmt.Sprintf("there are %d lite topics, and new names are refused at %d: raise "+
			"--max-lite-topics, or give their parent topics a lite-expiration", s.Names, s.MaxNames))
	}
	if isNear(s.Subscriptions) {
		list = append(list, fmt.Sprintf("there are %d subscriptions to lite topics, and new subscriptions are refused "+
			"at %d: raise --max-lite-topics, or let consumers unsubscribe", s.Subscriptions, s.MaxNames))
	}
	return list
}

// Metrics reports the figures. No metric has the name of a lite topic as a label (Idle-Is-Free).
func (s Stats) Metrics(gauge, counter func(name, help string, value float64)) {
	unready := 0.0
	if s.IsUnready() {
		unready = 1
	}
	gauge("lite_topics", "lite topics in this node's index", float64(s.Names))
	gauge("lite_topics_limit", "most lite topics, and most subscriptions to them", float64(s.MaxNames))
	gauge("lite_subscriptions", "subscriptions of consumers to lite topics", float64(s.Subscriptions))
	gauge("lite_topics_in_flight", "lite topics with delivered and unfinished messages, once for each consumer group",
		float64(s.InFlight))
	gauge("lite_recent_rows", "tails and offsets of lite topics in the replicated state", float64(s.Rows))
	gauge("lite_index_unready", "1 while the index of lite topics fails or is being rebuilt", unready)
	gauge("lite_index_behind_bytes", "log bytes that the index of lite topics has not read", float64(s.BehindBytes))
	counter("lite_index_rebuilds_total", "times that the index of lite topics contradicted the log",
		float64(s.Rebuilds))
	counter("lite_refused_total", "new lite topics and subscriptions that a limit has refused", float64(s.Refused))
	counter("lite_topics_expired_total", "lite topics that expired while this node led", float64(s.Expired))
	counter("lite_overlooked_total", "lite topics whose waiting messages only the periodic check has found",
		float64(s.Overlooked))
}
