package history

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging/stats"
	"raftmq/transport/api"
)

// measure is one of the figures of the cluster, a topic or a group. Its number is part of the format of a sample.
type measure int

const (
	in measure = iota
	out
	failed
	lag
	sendMean
	send99
	measures
)

var measureNames = [measures]string{"in", "out", "failed", "lag", "sendMean", "send99"}

// peak reports whether a point of the day is the largest value of its time. The others are averages.
func (m measure) peak() bool { return m == lag || m == send99 }

// figures are the values of one step, by measure.
type figures [measures]float32

// weight says how much a topic or group deserves a history.
func (f *figures) weight() float32 { return f[in] + f[out] + 10*f[failed] + f[lag]/60 }

// sample is what happened in one step. It is the body of the answer to remoting.RequestHistorySample.
type sample struct {
	Slot    int64   `json:"slot"`
	Cluster figures `json:"cluster"`
	Topics  entries `json:"topics"`
	Groups  entries `json:"groups"`
}

// entries are the topics or groups with any figure above 0, the heaviest first.
type entries struct {
	List []entry `json:"list"`
	Cut  bool    `json:"cut,omitempty"` // there were more than maxEntries

	index map[string]int // into List, until finish
}

type entry struct {
	Name    string  `json:"n"`
	Figures figures `json:"f"`
}

// maxEntries is above maxTracks, so that a track does not get a gap as soon as its rank changes.
const maxEntries = 2 * maxTracks

func newSample(slot int64) *sample {
	return &sample{Slot: slot, Topics: entries{index: map[string]int{}}, Groups: entries{index: map[string]int{}}}
}

func (e *entries) add(name string, m measure, value float32) {
	at, ok := e.index[name]
	if !ok {
		at, e.index[name] = len(e.List), len(e.List)
		e.List = append(e.List, entry{Name: name})
	}
	e.List[at].Figures[m] += value
}

// addUse counts what a group did with a topic. The tools' reads and the broker's own groups are left out.
func (s *sample) addUse(group, topic string, m measure, value float32) {
	if value > 0 && !record.IsSystemGroup(group) {
		s.Cluster[m] += value
		s.Topics.add(topic, m, value)
		s.Groups.add(group, m, value)
	}
}

func (s *sample) addLag(group, topic string, messages int64) {
	s.addUse(group, topic, lag, float32(messages))
}

// include adds what another node has served. Send times cannot be added, so the longer ones count.
func (s *sample) include(part *sample) {
	for m, value := range part.Cluster {
		if measure(m) >= sendMean {
			s.Cluster[m] = max(s.Cluster[m], value)
		} else {
			s.Cluster[m] += value
		}
	}
	s.Topics.include(&part.Topics)
	s.Groups.include(&part.Groups)
}

func (e *entries) include(part *entries) {
	e.Cut = e.Cut || part.Cut
	for _, entry := range part.List {
		for m, value := range entry.Figures {
			e.add(entry.Name, measure(m), value)
		}
	}
}

// finish keeps the heaviest entries.
func (s *sample) finish() {
	for _, e := range []*entries{&s.Topics, &s.Groups} {
		slices.SortFunc(e.List, func(a, b entry) int { return cmp.Compare(b.Figures.weight(), a.Figures.weight()) })
		if e.index = nil; len(e.List) > maxEntries {
			e.List, e.Cut = slices.Clone(e.List[:maxEntries]), true
		}
	}
}

// sampler turns the broker's counters into rates. It holds their values at the end of the last step.
type sampler struct {
	counts *stats.Counts
	at     time.Time
	items  map[string][]counted // by name, in the order of Items.Named

	buckets []stats.Bucket
	sends   int64
	seconds float64 // of all sends
}

// counted is the value that an item had at the end of a step.
type counted struct {
	item  *stats.Item
	value int64
}

// advance ends a step, and adds its rates to a sample.
func (c *sampler) advance(now time.Time, s *sample) {
	seconds := float32(max(now.Sub(c.at), step-tickEvery).Seconds()) // the first step of a node is shorter
	c.at = now
	each := func(name string, report func(key string, rate float32)) {
		c.growth(name, func(key string, n int64) { report(key, float32(n)/seconds) })
	}
	each(stats.BrokerPutNums, func(_ string, rate float32) { s.Cluster[in] += rate })
	each(stats.TopicPutNums, func(topic string, rate float32) { s.Topics.add(topic, in, rate) })
	each(stats.GroupGetNums, func(key string, rate float32) {
		topic, group, _ := strings.Cut(key, "@")
		s.addUse(group, topic, out, rate)
	})
	each(stats.SendBackNums, func(key string, rate float32) { // other failures are not known by topic
		topic, _, _ := strings.Cut(key, "@")
		s.Topics.add(topic, failed, rate)
	})
	each(stats.GroupFailNums, func(group string, rate float32) {
		s.Cluster[failed] += rate
		s.Groups.add(group, failed, rate)
	})
	s.Cluster[sendMean], s.Cluster[send99] = c.sendTimes()
}

// growth reports the items of a name that have grown since the last call.
func (c *sampler) growth(name string, report func(key string, n int64)) {
	if c.items == nil {
		c.items = map[string][]counted{}
	}
	before := c.items[name]
	after := before[:0] // It never overtakes the reading of before, because new items come last.
	for _, item := range c.counts.Items.Named(name) {
		for len(before) > 0 && before[0].item != item.Item { // That item was forgotten.
			before = before[1:]
		}
		var last int64
		if len(before) > 0 {
			last, before = before[0].value, before[1:]
		}
		value := item.Value()
		if value > last {
			report(item.Key, value-last)
		}
		after = append(after, counted{item.Item, value})
	}
	clear(after[len(after):cap(after)])
	c.items[name] = after
}

// sendTimes returns the mean time of the sends since the last call, and a time that 99 % of them stayed below, in ms.
// Both are 0 without sends.
func (c *sampler) sendTimes() (mean, p99 float32) {
	buckets, sends, seconds := c.counts.Puts.Histogram()
	before, n, took := c.buckets, sends-c.sends, seconds-c.seconds
	c.buckets, c.sends, c.seconds = buckets[:], sends, seconds
	if n <= 0 || before == nil {
		return 0, 0
	}
	mean = float32(1000 * took / float64(n))
	for i, b := range buckets {
		p99 = float32(1000*b.Seconds) + 1 // the histogram rounds times down to milliseconds
		if 100*(b.Count-before[i].Count) >= 99*n {
			return mean, p99
		}
	}
	return mean, max(mean, p99)
}

// point is a figure as a graph shows it: a step without sends has no send time.
func (f *figures) point(m measure) float32 {
	if m >= sendMean && f[m] == 0 {
		return api.Unknown
	}
	return f[m]
}
