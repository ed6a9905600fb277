package modeltest

// judgeRanks judges that an answer has passed no message of a higher level that waits for its first delivery.
func (w *world) judgeRanks(group, topic string, got []delivery) {
	if !w.topics[topic].priority || len(got) == 0 || w.cluster[got[0].on].orderly(group) {
		return
	}
	if w.cluster[got[0].on].lagging || w.receiveFailed {
		return // A level that cannot be read now does not hold up the lower levels.
	}
	for _, d := range got {
		for i, s := range w.accounts[group].of {
			if m := &w.messages[i]; m.ranked && m.topic == topic && m.on == d.on && m.queue > d.handle.QueueID &&
				!d.handle.Retry && s.owed && !s.handed && !s.retried && !s.excused && !w.mayBeFull(group, m) {
				violate("rank", "%s gets %v of level %d, and %v of level %d waits", group, w.identify(&d.stored),
					d.handle.QueueID, id(i), m.queue)
			}
		}
	}
}

// mayBeFull reports whether a consumer group may have as many unfinished messages in a message's queue as it is
// allowed. That level then gives no further message, and lower levels go on.
func (w *world) mayBeFull(group string, m *message) bool {
	limit, unfinished := w.cluster[m.on].limits.unfinished, 0
	for i, s := range w.accounts[group].of {
		if s.retried && w.messages[i].sharesQueueWith(m) {
			unfinished += max(s.copies, 0)
		}
	}
	return limit > 0 && unfinished >= limit
}
