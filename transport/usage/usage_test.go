package usage

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/stats"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"
	"raftmq/transport/api"
)

// log is a store that holds queues' ends only; the message at an offset was stored at that second.
type log struct {
	ends  map[string][]int64
	first int64
	reads int
	looks int // at the end of a queue
}

func (*log) Stats() store.Stats {
	return store.Stats{MaxOffset: 900, MinOffset: 100, FlushedTo: 850, DispatchedTo: 890}
}
func (l *log) MinOffset(string, int32) int64 { return l.first }
func (l *log) MaxOffset(topic string, id int32) int64 {
	l.looks++
	if ends := l.ends[topic]; int(id) < len(ends) {
		return ends[id]
	}
	return 0
}

func (l *log) StoreTimeAt(_ string, _ int32, offset int64) int64 {
	l.reads++
	return max(offset, 1) * 1000
}

// subscriptions are those of groups with members online: group → topic.
type subscriptions map[string]string

func (s subscriptions) Reads(group, topic string) bool { return s[group] == "" || s[group] == topic }

type kit struct {
	*Reporter
	log    *log
	tables *metadata.Tables
	counts *stats.Counts
	groups subscriptions
	listed []api.GroupSummary
	leads  bool
	now    time.Time
}

func newKit(t testing.TB, limit int) *kit {
	k := &kit{
		log:    &log{ends: map[string][]int64{}},
		tables: metadata.New(),
		counts: &stats.Counts{},
		groups: subscriptions{},
		leads:  true,
		now:    time.UnixMilli(1_000_000),
	}
	if err := k.tables.PutSettings(command.Settings{
		ClusterName: "C",
		BrokerName:  "b",
		SegmentSize: 1 << 20,
	}); err != nil {
		t.Fatal(err)
	}
	k.counts.Init("C")
	k.Reporter = New(Config{
		ClusterName: "C",
		BrokerName:  "b",
		MaxSeries:   limit,
		Leads:       func() bool { return k.leads },
		Tables:      k.tables,
		Store:       k.log,
		Clients:     k.groups,
		Figures:     k,
		Counts:      k.counts,
		Now:         func() time.Time { return k.now },
	})
	return k
}

func (k *kit) Summaries() []api.GroupSummary { return k.listed }

func (k *kit) StoreTimes() messaging.TimeReader { return k.log.StoreTimeAt }

func (k *kit) Backlog(group, topic string, queueID int32, committed int64) queues.Backlog {
	return queues.SpanOf(k.log, k.tables, topic, queueID).Backlog(k.tables.Pop, group, topic, queueID, committed)
}

func (k *kit) commit(t testing.TB, group, topic string, offsets ...int64) {
	t.Helper()
	var c command.OffsetsCommit
	for id, o := range offsets {
		c.Offsets = append(c.Offsets, command.ConsumerOffset{Group: group, Topic: topic, QueueID: int32(id), Offset: o})
	}
	if _, ok := k.tables.Topic(topic); !ok {
		if err := k.tables.PutTopic(command.TopicPut{Topic: command.TopicConfig{
			TopicName:     topic,
			ReadQueueNums: int32(len(k.log.ends[topic])),
		}}); err != nil {
			t.Fatal(err)
		}
	}
	if err := k.tables.CommitOffsets(c); err != nil {
		t.Fatal(err)
	}
}

var sample = regexp.MustCompile(`^([a-z_]+)(?:\{(.*)\})? (\S+)$`)

var telling = []string{"topic", "consumer_group", "le", "trouble"}

// scrape returns the value of each series, by its name and those labels that say what it is about.
func (k *kit) scrape(t testing.TB) map[string]float64 {
	t.Helper()
	out := map[string]float64{}
	for line := range strings.Lines(string(k.Append(nil))) {
		if line = strings.TrimSpace(line); strings.HasPrefix(line, "#") {
			continue
		}
		m := sample.FindStringSubmatch(line)
		if m == nil {
			t.Fatalf("line %q", line)
		}
		name := strings.TrimPrefix(m[1], "rocketmq_")
		for label := range strings.SplitSeq(m[2], ",") {
			if key, value, _ := strings.Cut(label, "="); slices.Contains(telling, key) {
				name += " " + strings.Trim(value, `"`)
			}
		}
		if _, again := out[name]; again {
			t.Errorf("series %s is there twice", name)
		}
		v, err := strconv.ParseFloat(m[3], 64)
		if err != nil {
			t.Fatal(err)
		}
		out[name] = v
	}
	return out
}

func (k *kit) expect(t testing.TB, want map[string]float64) {
	t.Helper()
	got := k.scrape(t)
	for name, v := range want {
		if g, ok := got[name]; v < 0 && ok || v >= 0 && (!ok || g != v) {
			t.Errorf("%s: %v (there: %t), want %v", name, g, ok, v)
		}
	}
}

const absent = -1

func TestTrafficAndLag(t *testing.T) {
	k := newKit(t, 1000)
	k.counts.Put(k.counts.Topic([]byte("orders"), 18), 0, 3, 300)
	k.counts.Put(k.counts.Topic([]byte("%RETRY%g"), 18), 0, 1, 50)
	k.counts.Put(k.counts.Topic([]byte("%DLQ%g"), 18), 0, 2, 50)
	k.counts.Got(k.counts.Pull([]byte("orders"), []byte("g"), 0), 2, 200, time.Millisecond, 0, 0)
	k.counts.Got(k.counts.Pull([]byte("orders"), []byte("g"), 1), 5, 500, time.Millisecond, 0, 0)
	k.counts.Puts.Observe(3 * time.Millisecond)
	k.log.ends = map[string][]int64{"orders": {990, 500}, "%RETRY%g": {7}, "part": {10, 20, 30}}
	k.commit(t, "g", "orders", 980, 500)
	k.commit(t, "g", "%RETRY%g", 7)
	k.commit(t, "g", "part", 5, 20) // and never in the third queue
	k.expect(t, map[string]float64{
		"messages_in_total orders":                     3,
		"throughput_in_total orders":                   300,
		"messages_in_total %DLQ%g":                     absent,
		"messages_in_total %RETRY%g":                   absent,
		"messages_out_total orders g":                  7,
		"throughput_out_total orders g":                700,
		"consumer_lag_messages orders g":               10,
		"consumer_lag_latency_milliseconds orders g":   20_000,
		"consumer_lag_messages %RETRY%g g":             0,
		"consumer_lag_latency_milliseconds %RETRY%g g": 0,
		"consumer_lag_messages part g":                 5 + 30,
		"storage_size_bytes":                           800,
		"raftmq_metrics_omitted_series":                0,
		"raftmq_send_duration_seconds_bucket 0.002":    0,
		"raftmq_send_duration_seconds_bucket 0.005":    1,
		"raftmq_send_duration_seconds_bucket +Inf":     1,
		"raftmq_send_duration_seconds_count":           1,
		"raftmq_send_duration_seconds_sum":             0.003,
	})

	// The delay of an unconsumed message grows, and its time is read only once.
	reads := k.log.reads
	k.now = k.now.Add(time.Minute)
	k.expect(t, map[string]float64{"consumer_lag_latency_milliseconds orders g": 80_000})
	if k.log.reads != reads {
		t.Errorf("%d times were read again", k.log.reads-reads)
	}
	// Messages that were deleted before the group came to them cannot be consumed any more.
	k.log.first = 985
	k.expect(t, map[string]float64{"consumer_lag_messages orders g": 5})

	k.leads = false
	k.expect(t, map[string]float64{
		"messages_in_total orders":       absent,
		"consumer_lag_messages orders g": absent,
		"topic_number":                   absent,
		"raftmq_metrics_omitted_series":  0,
	})
}

// TestFormerSubscription: offsets in a topic that a group does not read any more are no lag.
func TestFormerSubscription(t *testing.T) {
	k := newKit(t, 1000)
	k.log.ends = map[string][]int64{"old": {50}, "new": {50}}
	k.commit(t, "g", "old", 10)
	k.commit(t, "g", "new", 20)
	k.expect(t, map[string]float64{"consumer_lag_messages old g": 40, "consumer_lag_messages new g": 30})
	k.groups["g"] = "new"
	k.expect(t, map[string]float64{"consumer_lag_messages old g": absent, "consumer_lag_messages new g": 30})
}

// TestLimit: the same series are kept from scrape to scrape, and the others are counted.
func TestLimit(t *testing.T) {
	k := newKit(t, 5)
	for i := range 4 {
		topic := fmt.Sprint("t", i)
		k.counts.Put(k.counts.Topic([]byte(topic), 18), 0, 1, 10)
		k.log.ends[topic] = []int64{9}
		k.commit(t, "g", topic, 1)
	}
	k.now = time.UnixMilli(30_000)
	want := map[string]float64{
		"consumer_lag_messages t0 g":                8,
		"consumer_lag_messages t3 g":                8,
		"consumer_lag_latency_milliseconds t0 g":    29_000,
		"consumer_lag_latency_milliseconds t1 g":    absent,
		"messages_in_total t0":                      absent,
		"raftmq_metrics_omitted_series":             3 + 8 + 4,
		"raftmq_metrics_omitted_autoscaling_series": 4 * 4,
	}
	k.expect(t, want)
	k.expect(t, want)

	none := newKit(t, 0)
	none.counts.Put(none.counts.Topic([]byte("t"), 18), 0, 1, 10)
	none.expect(t, map[string]float64{"messages_in_total t": absent, "consumer_group_number": 7})
}

// With 5,000 groups there are twice as many series as the limit allows. The groups in trouble come last by name.
func TestLimitKeepsTheSeriesThatShowTrouble(t *testing.T) {
	const limit = 20_000
	k := newKit(t, limit)
	for i := range 5000 {
		group := fmt.Sprintf("g%04d", i)
		k.log.ends["T"], k.log.ends["%RETRY%"+group] = []int64{500}, []int64{0}
		k.commit(t, group, "T", 500)
		k.commit(t, group, "%RETRY%"+group, 0)
		k.listed = append(k.listed, api.GroupSummary{Group: group})
	}
	k.commit(t, "g4999", "T", 100)
	k.listed[4999].LagMillis, k.listed[4998].WaitingRetries, k.listed[4997].DeadLetters = 900_000, 70, 3
	k.log.ends["%DLQ%g4997"] = []int64{5}
	k.expect(t, map[string]float64{
		"consumer_lag_messages T g4999":                 400,
		"consumer_lag_latency_milliseconds T g4999":     900_000,
		"raftmq_consumer_trouble g4999 behind":          1,
		"raftmq_consumer_waiting_retries g4998":         70,
		"raftmq_consumer_dead_letters g4997":            3,
		"send_to_dlq_messages_total g4997":              5,
		"raftmq_consumer_groups_in_trouble deadLetters": 1,
		"raftmq_consumer_groups_in_trouble failing":     0,
		"consumer_lag_latency_milliseconds T g4996":     absent,
		"consumer_lag_latency_milliseconds T g0000":     0,
	})
	written := strings.Count(string(k.Append(nil)), "consumer_group=")
	if all := 5000*(2*3+4) + 3; written != limit || k.Omitted() != all-limit {
		t.Errorf("%d series were written and %d omitted, of %d", written, k.Omitted(), all)
	}
}

// BenchmarkScrape: 60,000 topics with traffic and 5,000 groups, each with 8 queues and behind in one of them, half of
// them on the move.
func BenchmarkScrape(b *testing.B) {
	k := newKit(b, 20_000)
	const topics, groups, queues = 60_000, 5000, 8
	for i := range topics {
		topic := fmt.Sprintf("orders-of-region-%05d", i)
		k.counts.Put(k.counts.Topic([]byte(topic), 18), 0, 1, 10)
		k.log.ends[topic] = []int64{900, 900, 900, 900, 900, 900, 900, 900}
	}
	for i := range groups {
		topic, group := fmt.Sprintf("orders-of-region-%05d", i*7), fmt.Sprintf("readers-%05d", i)
		k.commit(b, group, topic, 100, 900, 900, 900, 900, 900, 900, 900)
		for id := range int32(queues) {
			k.counts.Got(k.counts.Pull([]byte(topic), []byte(group), id), 2, 200, time.Millisecond, 0, 0)
		}
	}
	page := k.Append(nil)
	b.ReportAllocs()
	n := int64(0)
	for b.Loop() {
		n++
		b.StopTimer()
		for i := 0; i < groups; i += 2 {
			k.commit(b, fmt.Sprintf("readers-%05d", i), fmt.Sprintf("orders-of-region-%05d", i*7), 100+n%800)
		}
		b.StartTimer()
		page = k.Append(page[:0])
	}
	b.ReportMetric(float64(len(page)), "page-bytes")
}

func TestPoppedMessagesAreLagAndInFlight(t *testing.T) {
	k := newKit(t, 100)
	k.log.ends["T"] = []int64{50}
	if err := k.tables.Pop.Adopt(inflight.KeyOf("g", "T", 0), []int64{10, 30}, 1); err != nil {
		t.Fatal(err)
	}
	k.commit(t, "g", "T", 45)
	k.commit(t, "pulls", "T", 45)
	got := k.scrape(t)
	if got["consumer_inflight_messages T pulls"] != 0 || got["consumer_inflight_messages T g"] != 2 ||
		got["consumer_lag_messages T g"] != 7 || got["consumer_lag_latency_milliseconds T g"] != 990_000 {
		t.Errorf("scraped %v", got)
	}
}

func TestEmptyQueuesCostNothingForEachGroup(t *testing.T) {
	const queues, groups = 65535, 20
	k := newKit(t, 1000)
	k.log.ends["wide"] = []int64{0, 0, 7}
	if err := k.tables.PutTopic(command.TopicPut{Topic: messaging.NewTopic("wide", queues)}); err != nil {
		t.Fatal(err)
	}
	for g := range groups {
		k.tables.SetOffset(command.ConsumerOffset{Topic: "wide", Group: fmt.Sprint("g", g), QueueID: 2, Offset: 3})
	}
	lags := regexp.MustCompile(`(?m)^rocketmq_consumer_lag_messages{.*} 4$`).FindAll(k.Append(nil), -1)
	if len(lags) != groups || k.log.looks > 2*queues {
		t.Errorf("%d groups have the lag 4, after %d looks at queues", len(lags), k.log.looks)
	}
}

// allBut has all topics and consumer groups except those with one name.
type allBut string

func (a allBut) HasTopic(name string) bool { return name != string(a) }
func (a allBut) HasGroup(name string) bool { return name != string(a) }

func TestCountersKeepTheirLabelsWhenOthersAreForgotten(t *testing.T) {
	k := newKit(t, 1000)
	for i, name := range []string{"goes", "stays"} {
		k.counts.Put(k.counts.Topic([]byte(name), 18), 0, int64(i+1), 10)
		k.counts.Got(k.counts.Pull([]byte("stays"), []byte(name), 0), int64(i+3), 10, 0, 0, 0)
	}
	k.expect(t, map[string]float64{"messages_in_total goes": 1, "messages_out_total stays goes": 3})
	k.counts.ForgetDeleted(allBut("goes"))
	k.expect(t, map[string]float64{
		"messages_in_total goes":         absent,
		"messages_in_total stays":        2,
		"messages_out_total stays goes":  absent,
		"messages_out_total stays stays": 4,
	})
}
