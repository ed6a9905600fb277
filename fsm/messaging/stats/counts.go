package stats

import (
	"strconv"
	"sync"
	"time"

	"raftmq/commitlog/record"
)

// Counts is what this broker counts for the statistics of RocketMQ's tools. A send and a pull
// look their items up once and add to them; nothing here allocates once a topic, group and queue
// are known.
type Counts struct {
	Items     Items
	Puts      Puts
	SlowGet   Max // ms
	Rates     Rates
	brokerPut *Item
	brokerGet *Item
	// brokerCold and coldSize count what was read from disk.
	brokerCold, coldSize *Item

	mu     sync.RWMutex
	topics map[string]*TopicCounts
	pulls  map[pullKey]*PullCounts

	totals dayTotals
}

// TopicCounts is where puts to a topic are counted.
type TopicCounts struct {
	nums, size *Item
	// queues are of the schedule topic only, as in RocketMQ: by queue id.
	queues []queueCount
}

type queueCount struct{ nums, size *Item }

type pullKey struct {
	topic, group string
	queueID      int32
}

// PullCounts is where a group's pulls from a queue are counted.
type PullCounts struct {
	coldNums, coldSize                                                      *Item
	groupNums, groupSize, queueNums, queueSize, latency, fallSize, fallTime *Item
}

// Init gets it ready for the broker of a cluster.
func (c *Counts) Init(cluster string) {
	c.topics, c.pulls = map[string]*TopicCounts{}, map[pullKey]*PullCounts{}
	c.brokerPut, c.brokerGet = c.Items.Get(BrokerPutNums, cluster), c.Items.Get(BrokerGetNums, cluster)
	c.brokerCold, c.coldSize = c.Items.Get(BrokerColdNums, cluster), c.Items.Get(BrokerColdSize, cluster)
}

// Topic finds a topic's counters. It keeps nothing of the name.
func (c *Counts) Topic(topic []byte, queues int32) *TopicCounts {
	c.mu.RLock()
	t := c.topics[string(topic)]
	c.mu.RUnlock()
	if t != nil {
		return t
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	name := string(topic)
	t = &TopicCounts{nums: c.Items.Get(TopicPutNums, name), size: c.Items.Get(TopicPutSize, name)}
	if name == record.ScheduleTopic {
		for id := range queues {
			key := name + "@" + strconv.Itoa(int(id))
			t.queues = append(t.queues,
				queueCount{c.Items.Get(QueuePutNums, key), c.Items.Get(QueuePutSize, key)})
		}
	}
	c.topics[name] = t
	return t
}

// Put counts messages of one send. The items are those of topic.
func (c *Counts) Put(t *TopicCounts, queueID int32, messages, bytes int64) {
	c.PutTopic(t, queueID, messages, bytes)
	c.brokerPut.AddTimes(messages, 1)
}

// PutTopic is Put for messages that the broker's own total excludes: those that were sent back.
func (c *Counts) PutTopic(t *TopicCounts, queueID int32, messages, bytes int64) {
	t.nums.AddTimes(messages, 1)
	t.size.Add(bytes)
	if int(queueID) < len(t.queues) {
		q := t.queues[queueID]
		q.nums.AddTimes(messages, 1)
		q.size.Add(bytes)
	}
}

// Pull finds the counters of a group in a queue.
func (c *Counts) Pull(topic, group []byte, queueID int32) *PullCounts {
	c.mu.RLock()
	p := c.pulls[pullKey{string(topic), string(group), queueID}]
	c.mu.RUnlock()
	if p != nil {
		return p
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	k := pullKey{string(topic), string(group), queueID}
	id := strconv.Itoa(int(queueID))
	ofGroup, ofQueue, byQueue := k.topic+"@"+k.group, k.topic+"@"+id+"@"+k.group, id+"@"+k.topic+"@"+k.group
	p = &PullCounts{
		groupNums: c.Items.Get(GroupGetNums, ofGroup),
		groupSize: c.Items.Get(GroupGetSize, ofGroup),
		queueNums: c.Items.Get(QueueGetNums, ofQueue),
		queueSize: c.Items.Get(QueueGetSize, ofQueue),
		coldNums:  c.Items.Get(GroupColdNums, ofGroup),
		coldSize:  c.Items.Get(GroupColdSize, ofGroup),
		latency:   c.Items.Get(GroupGetLatency, byQueue),
		fallSize:  c.Items.Get(GroupFallSize, byQueue),
		fallTime:  c.Items.Get(GroupFallTime, byQueue),
	}
	c.pulls[k] = p
	return p
}

// Cold counts messages of a pull that no longer counted as in memory.
func (c *Counts) Cold(p *PullCounts, messages, bytes int64) {
	p.coldNums.AddTimes(messages, 1)
	p.coldSize.Add(bytes)
	c.brokerCold.AddTimes(messages, 1)
	c.coldSize.Add(bytes)
}

// Got counts a pull that found messages: how long the read took, and how far behind the log's end
// its last message is in bytes and the clock in time.
func (c *Counts) Got(p *PullCounts, messages, bytes int64, took time.Duration, behindBytes, behindMillis int64) {
	p.groupNums.AddTimes(messages, 1)
	p.groupSize.Add(bytes)
	p.queueNums.AddTimes(messages, 1)
	p.queueSize.Add(bytes)
	p.latency.Add(took.Milliseconds())
	p.fallSize.Set(behindBytes)
	p.fallTime.Set(behindMillis)
	c.brokerGet.AddTimes(messages, 1)
}

// SentBack counts failed messages of a topic, of which copies were stored for a group.
func (c *Counts) SentBack(topic, group string, messages int64) {
	c.Items.Get(SendBackNums, topic+"@"+group).Add(messages)
	c.Failed(group, messages)
}

// Failed counts deliveries that a group has failed to consume.
func (c *Counts) Failed(group string, messages int64) {
	if messages > 0 {
		c.Items.Get(GroupFailNums, group).Add(messages)
	}
}

// Places of the counters in Rates.
const (
	RatePut = iota
	RateFound
	RateMiss
	RateGiven
)

// Totals are counters since the broker's start.
type Totals struct{ Put, Found, Miss, Given int64 }

// Sample is to be called once a second, with the number of calls before it.
func (c *Counts) Sample(now time.Time, calls int, t Totals) {
	c.Rates.Sample(now, t.Put, t.Found, t.Miss, t.Given)
	c.totals.turn(now, c.brokerPut.Value(), t.Given)
	if calls > 0 && calls%10 == 0 {
		c.Items.Sample(now)
	}
}

// Minute ends a minute of put times and returns its figures, as pairs for a log line; nil when it
// was idle (RocketMQ's [STORETPS] and [PAGECACHERT] lines).
func (c *Counts) Minute() []any {
	puts := c.Puts.Turn()
	put, given := c.Rates.Rate(RatePut), c.Rates.Rate(RateGiven)
	found, miss := c.Rates.Rate(RateFound), c.Rates.Rate(RateMiss)
	if puts == 0 && put == 0 && found == 0 && given == 0 {
		return nil
	}
	return []any{"puts", puts, "put-tps", put, "get-found-tps", found, "get-miss-tps", miss,
		"transferred-tps", given, "put-p99-ms", c.Puts.Percentile(0.99), "put-times", c.Puts.Distribution()}
}

// FillTotals adds the totals of the last two midnights, and that of puts now, to a table of BrokerStats. Puts are the
// messages that producers sent to this node as the leader, so that the sum over all nodes counts each once.
func (c *Counts) FillTotals(table map[string]string) {
	c.totals.fill(table)
	table["msgPutTotalTodayNow"] = strconv.FormatInt(c.brokerPut.Value(), 10)
}

// dayTotals are the totals at the last two midnights (BrokerStats).
type dayTotals struct {
	mu                                                 sync.Mutex
	day                                                int // of the year, of the last turn
	putYesterday, putToday, givenYesterday, givenToday int64
}

// turn notes the totals when a day begins, local time.
func (d *dayTotals) turn(now time.Time, put, given int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	day := now.YearDay()
	if d.day != 0 && d.day != day {
		d.putYesterday, d.givenYesterday = d.putToday, d.givenToday
		d.putToday, d.givenToday = put, given
	}
	d.day = day
}

func (d *dayTotals) fill(table map[string]string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for key, n := range map[string]int64{
		"msgPutTotalYesterdayMorning": d.putYesterday,
		"msgPutTotalTodayMorning":     d.putToday,
		"msgGetTotalYesterdayMorning": d.givenYesterday,
		"msgGetTotalTodayMorning":     d.givenToday,
	} {
		table[key] = strconv.FormatInt(n, 10)
	}
}
