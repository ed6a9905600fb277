package usage

import (
	"slices"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging/stats"
	"raftmq/fsm/queues"
	"raftmq/transport/api"
)

// failures writes what each group has failed to consume. A group has each series from its creation, so that increase()
// sees the first failure and the first dead letter.
func (r *Reporter) failures(p *page, groups []api.GroupSummary) {
	labels := make([]string, len(groups))
	for i := range groups {
		labels[i] = "{" + r.common + `,consumer_group="` + groups[i].Group + `"}`
	}
	for _, f := range []struct {
		name, kind, help string
		trouble          string // which the series shows
		value            func(*api.GroupSummary) int64
	}{
		{"rocketmq_send_to_dlq_messages_total", "counter",
			"messages that became dead letters of a consumer group since its creation",
			api.TroubleDeadLetters, r.givenUp},
		{"raftmq_consumer_dead_letters", "gauge", "dead letters of a consumer group that wait for an operator",
			api.TroubleDeadLetters, func(g *api.GroupSummary) int64 { return g.DeadLetters }},
		{"raftmq_consumer_failed_messages_total", "counter",
			"deliveries to a consumer group that failed while this node led",
			api.TroubleFailing, r.failed},
		{"raftmq_consumer_waiting_retries", "gauge",
			"failed messages of a consumer group that wait for the end of their backoff",
			api.TroubleRetrying, func(g *api.GroupSummary) int64 { return g.WaitingRetries }},
	} {
		p.family(f.name, f.kind, f.help)
		for i := range groups {
			value, rank := f.value(&groups[i]), quiet
			if value > 0 && slices.Contains(groups[i].Troubles(), f.trouble) {
				rank = alarm
			} else if value > 0 {
				rank = detail
			}
			p.ranked(rank, f.name, labels[i], value)
		}
	}
}

// givenUp is derived from the end of the group's dead letter queue, so every leader has the same value.
func (r *Reporter) givenUp(g *api.GroupSummary) int64 {
	span := queues.SpanOf(r.cfg.Store, r.cfg.Tables, record.DLQPrefix+g.Group, 0)
	return span.End - span.Floor
}

func (r *Reporter) failed(g *api.GroupSummary) int64 {
	if item := r.cfg.Counts.Items.Find(stats.GroupFailNums, g.Group); item != nil {
		return item.Value()
	}
	return 0
}

// troubles writes what "cluster status" and the console say of the groups.
func (r *Reporter) troubles(p *page, groups []api.GroupSummary) {
	const name, total = "raftmq_consumer_trouble", "raftmq_consumer_groups_in_trouble"
	counts := map[string]int64{}
	p.family(name, "gauge", "1 while a consumer group has a trouble that cluster status names")
	for i := range groups {
		for _, trouble := range groups[i].Troubles() {
			counts[trouble]++
			if p.limit > 0 { // series that are switched off do not count as omitted
				p.ranked(verdict, name, "{"+r.common+`,consumer_group="`+groups[i].Group+`",trouble="`+trouble+`"}`, 1)
			}
		}
	}
	p.family(total, "gauge", "consumer groups that are in trouble")
	for _, trouble := range api.AllTroubles() {
		p.value(total, "{"+r.common+`,trouble="`+trouble+`"}`, counts[trouble])
	}
}
