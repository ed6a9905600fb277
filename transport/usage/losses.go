package usage

// losses writes which groups have lost messages unread, and which would lose some next.
func (r *Reporter) losses(p *page) {
	labels := func(group, topic string) string {
		return "{" + r.common + `,topic="` + topic + `",consumer_group="` + group + `"`
	}
	recorded := r.cfg.Tables.Losses().Groups
	const last, lost = "raftmq_consumer_last_loss_timestamp_seconds", "raftmq_consumer_lost_messages_total"
	p.family(last, "gauge", "when messages of a topic were last deleted before a consumer group had consumed them")
	for _, l := range recorded {
		p.ranked(alarm, last, labels(l.Group, l.Topic)+"}", l.LastMillis/1000)
	}
	p.family(lost, "counter", "messages of a topic that were deleted before a consumer group had consumed them")
	for _, l := range recorded {
		p.ranked(alarm, lost, labels(l.Group, l.Topic)+`,reason="age"}`, l.ByAge)
		p.ranked(alarm, lost, labels(l.Group, l.Topic)+`,reason="disk"}`, l.ByDisk)
	}
	if r.cfg.AtRisk == nil {
		return
	}
	const atRisk = "raftmq_consumer_at_risk_messages"
	p.family(atRisk, "gauge",
		"unread messages of a consumer group in the older half of the log, while the disk is filling")
	for _, l := range r.cfg.AtRisk() {
		p.ranked(alarm, atRisk, labels(l.Group, l.Topic)+"}", l.Messages())
	}
}
