// Package usage reports traffic and lag by topic and consumer group for Prometheus, under the names that RocketMQ 5's
// brokers use, so that their dashboards work.
//
// The leader alone reports them: sums over all nodes count each message once. The number of series is limited. Those
// that show trouble are kept first, and those that the limit leaves out are counted. A scrape costs some microseconds
// per group, and reads no queues for the topics beyond the limit: text is written without an object for each series,
// and most labels are kept.
package usage

import (
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/stats"
	"raftmq/fsm/metadata"
	"raftmq/fsm/queues"
	"raftmq/transport/api"
)

// Config of New.
type Config struct {
	ClusterName, BrokerName string
	// MaxSeries limits the series by topic and group; 0 leaves all of them out.
	MaxSeries int

	// Leads reports whether this node leads and has applied everything.
	Leads   func() bool
	Tables  *metadata.Tables
	Store   Store
	Clients Clients
	Figures Figures
	Counts  *stats.Counts
	// AtRisk returns the unread messages that a filling disk would cost first. It may be nil.
	AtRisk func() []command.Loss
	// Tiered yields the topics with messages in the bucket. It may be nil.
	Tiered iter.Seq2[string, api.TopicTier]
	// Quotas returns the use of all quotas. It may be nil.
	Quotas func() []api.QuotaUse
	Now    func() time.Time
}

// Store is what this package needs of the message store.
type Store interface {
	queues.Bounds
	Stats() store.Stats
}

// Clients knows which consumers are connected.
type Clients interface {
	// Reads reports whether a group reads a topic, as far as its members say: true when none is online.
	Reads(group, topic string) bool
}

// Figures has what the commands and the console show of groups; see consumergroups.Groups.
type Figures interface {
	Summaries() []api.GroupSummary
	Backlog(group, topic string, queueID int32, committed int64) queues.Backlog
	TopicLag(filled queues.Filled, group, topic string) int64
	StoreTimes() messaging.TimeReader
}

// Reporter writes the figures. One scrape runs at a time.
type Reporter struct {
	cfg    Config
	common string // labels of all series

	omitted atomic.Int64

	mu   sync.Mutex
	lags lags

	topics, groups, duplicates, inDoubt labelCache
}

// New returns a reporter.
func New(cfg Config) *Reporter {
	r := &Reporter{cfg: cfg}
	r.common = `cluster="` + cfg.ClusterName + `",node_type="broker",node_id="` + cfg.BrokerName + `"`
	return r
}

// Append writes all figures in Prometheus's text format.
func (r *Reporter) Append(dst []byte) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := page{b: dst, common: r.common, limit: r.cfg.MaxSeries}
	if r.cfg.Leads() {
		r.broker(&p)
		groups := r.cfg.Figures.Summaries()
		r.troubles(&p, groups)
		r.quotas(&p)
		if r.cfg.MaxSeries > 0 {
			r.losses(&p)
			r.failures(&p, groups)
			filled := queues.FilledOf(r.cfg.Store, r.cfg.Tables)
			bound := boundOf(groups)
			r.lag(&p, filled, bound)
			r.lite(&p, bound)
			r.traffic(&p)
			r.autoscaling(&p, filled, bound)
			r.ready(&p)
			r.tiered(&p)
		}
	} else {
		r.lags = lags{} // they are out of date when it leads again
	}
	p.cut()
	r.omitted.Store(int64(p.omitted))
	p.family("raftmq_metrics_omitted_series", "gauge",
		"series by topic and consumer group that --metrics-max-series leaves out")
	p.value("raftmq_metrics_omitted_series", "", int64(p.omitted))
	const omittedScaling = "raftmq_metrics_omitted_autoscaling_series"
	p.family(omittedScaling, "gauge", "series for autoscalers that --metrics-max-series leaves out")
	p.value(omittedScaling, "", int64(p.omittedScaling))
	p.sendDurations(&r.cfg.Counts.Puts)
	return p.b
}

// Omitted is how many series the limit has left out of the last scrape.
func (r *Reporter) Omitted() int { return int(r.omitted.Load()) }

// broker writes what there is once.
func (r *Reporter) broker(p *page) {
	topics, groups := r.cfg.Tables.Sizes()
	st := r.cfg.Store.Stats()
	const disk = `,storage_type="local",storage_medium="disk"`
	for _, f := range []struct {
		name, help, labels string
		value              int64
	}{
		{"rocketmq_topic_number", "topics", "", int64(topics)},
		{"rocketmq_consumer_group_number", "consumer groups", "", int64(groups)},
		{"rocketmq_broker_permission", "permission of the broker; 6 means readable and writable", "", 6},
		{"rocketmq_storage_size_bytes", "size of the commit log", disk, st.MaxOffset - st.MinOffset},
		{"rocketmq_storage_flush_behind_bytes", "log bytes that are not flushed on this node yet", disk,
			st.MaxOffset - st.FlushedTo},
		{"rocketmq_storage_dispatch_behind_bytes", "log bytes that are not in the consume queues yet", disk,
			st.MaxOffset - st.DispatchedTo},
	} {
		p.family(f.name, "gauge", f.help)
		p.value(f.name, "{"+r.common+f.labels+"}", f.value)
	}
}

// traffic writes the counters of sends and pulls. Topics of retries and dead letters are left out, as in RocketMQ.
func (r *Reporter) traffic(p *page) {
	counts := &r.cfg.Counts.Items
	for _, f := range []struct {
		name, help, items string
		labels            *labelCache
		of                func(key string) string
	}{
		{"rocketmq_messages_in_total", "messages sent to a topic", stats.TopicPutNums, &r.topics, r.topicLabels},
		{"rocketmq_throughput_in_total", "bytes of messages sent to a topic", stats.TopicPutSize, &r.topics,
			r.topicLabels},
		{"rocketmq_messages_out_total",
			"messages that a consumer group has pulled from a topic", stats.GroupGetNums, &r.groups,
			r.groupLabels},
		{"rocketmq_throughput_out_total", "bytes of messages that a consumer group has pulled from a topic",
			stats.GroupGetSize, &r.groups, r.groupLabels},
		{"raftmq_duplicates_dropped_total", "retried sends that deduplication did not store again",
			stats.TopicDuplicates, &r.duplicates, r.topicLabels},
		{"raftmq_stored_in_doubt_total", "messages that were stored although the check for a first copy was incomplete",
			stats.TopicInDoubt, &r.inDoubt, r.topicLabels},
	} {
		p.family(f.name, "counter", f.help)
		for i, it := range counts.Named(f.items) {
			if labels := f.labels.at(i, it.Key, f.of); labels != "" {
				p.series(f.name, labels, it.Value())
			}
		}
	}
}
