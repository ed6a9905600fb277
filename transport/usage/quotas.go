package usage

import "raftmq/transport/api"

// quotas writes the state of each quota, and the use of the limits that it has.
func (r *Reporter) quotas(p *page) {
	if r.cfg.Quotas == nil {
		return
	}
	all := r.cfg.Quotas()
	write := func(q *api.QuotaUse, importance rank, name, labels string, v int64) {
		labels = `{quota="` + q.Name + `"` + labels + "}"
		switch {
		case q.Name == api.TimerShare: // every cluster has it, so the limit of series does not apply
			p.value(name, labels, v)
		case r.cfg.MaxSeries == 0:
		case q.State() == api.QuotaOK:
			p.ranked(quiet, name, labels, v)
		default:
			p.ranked(importance, name, labels, v)
		}
	}
	for _, f := range []struct {
		name, kind, help string
		importance       rank
		of               func(*api.QuotaUse) int64
	}{
		{"raftmq_quota_state", "gauge", "0 fine, 1 a limit of the quota is 80 % used, 2 it has refused within a minute",
			verdict, func(q *api.QuotaUse) int64 { return int64(q.State()) }},
		{"raftmq_quota_refused_total", "counter", "requests that a quota has refused at this leader", detail,
			func(q *api.QuotaUse) int64 { return q.Refused }},
	} {
		p.family(f.name, f.kind, f.help)
		for i := range all {
			write(&all[i], f.importance, f.name, "", f.of(&all[i]))
		}
	}
	const used = "raftmq_quota_used_percent"
	p.family(used, "gauge", "use of a quota's limit max-stored, max-send-rate, max-queues or max-lite-topics")
	for i := range all {
		for _, l := range all[i].Limits() {
			if l.Max > 0 {
				write(&all[i], alarm, used, `,limit="`+l.Flag+`"`, int64(100*float64(l.Used)/float64(l.Max)))
			}
		}
	}
}
