package adminclient

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// TopicOn is a topic in one broker group.
type TopicOn struct {
	api.TopicSummary
	Broker string `json:"broker"`
}

// Topics returns a page of the cluster's topics, by name and broker group; the next one begins after the last of it.
// With req.Sort it returns the largest ones.
func (a *Client) Topics(ctx context.Context, req api.ListRequest) (topics []TopicOn, more bool, err error) {
	brokers, err := a.holders(ctx, req.Topic)
	if err != nil {
		return nil, false, err
	}
	pages := make([]api.TopicPage, len(brokers))
	if err := each(brokers, func(i int, broker string) error {
		err := Operate(ctx, a, broker, api.ListTopics, req, &pages[i])
		return cmp.Or(err, checkSort(req, broker, pages[i].Sort))
	}); err != nil {
		return nil, false, err
	}
	type numbered struct {
		api.TopicPage
		broker string
	}
	from := make([]numbered, len(pages))
	for i, p := range pages {
		from[i] = numbered{p, brokers[i]}
	}
	topics, more = merge(from, func(p numbered) ([]TopicOn, bool) {
		list := make([]TopicOn, len(p.Topics))
		for i, t := range p.Topics {
			list[i] = TopicOn{t, p.broker}
		}
		return list, p.More && req.Sort == ""
	}, func(t TopicOn) string { return t.Topic })
	if figure := api.TopicOrders[req.Sort]; figure != nil {
		more = slices.ContainsFunc(pages, func(p api.TopicPage) bool { return p.More })
		topics, more = largest(topics, more, req, func(t *TopicOn) float64 { return figure(&t.TopicSummary) })
	}
	return topics, more, nil
}

// QueueRange is what a queue holds: offsets Min to Max-1.
type QueueRange struct {
	Broker string `json:"broker"`
	Queue  int32  `json:"queue"`
	Min    int64  `json:"minOffset"`
	Max    int64  `json:"maxOffset"`
	// LastStored is when its newest message was stored, Unix ms, 0 if it has none.
	LastStored int64 `json:"lastStored"`
}

// Ranges lists the queues of a topic in all broker groups.
func (a *Client) Ranges(ctx context.Context, topic string) ([]QueueRange, error) {
	brokers, err := a.holders(ctx, topic)
	if err != nil {
		return nil, err
	}
	var all []QueueRange
	missing := 0
	for _, broker := range brokers {
		ranges, err := a.ranges(ctx, broker, topic)
		if errors.Is(err, ErrNoTopic) {
			missing++
			if missing == len(brokers) {
				return nil, err
			}
			continue
		} else if err != nil {
			return nil, err
		}
		all = append(all, ranges...)
	}
	return all, nil
}

func (a *Client) ranges(ctx context.Context, broker, topic string) ([]QueueRange, error) {
	var stats remoting.TopicStatsTable
	err := a.askInto(ctx, broker, remoting.RequestGetTopicStatsInfo, &stats, "topic", topic)
	if answered(err, remoting.ResponseTopicNotExist) {
		return nil, NoTopic(topic)
	} else if err != nil {
		return nil, err
	}
	list := make([]QueueRange, len(stats.OffsetTable))
	for i, s := range stats.OffsetTable {
		list[i] = QueueRange{broker, s.Queue.QueueID, s.MinOffset, s.MaxOffset, s.LastUpdateTimestamp}
	}
	slices.SortFunc(list, func(x, y QueueRange) int { return cmp.Compare(x.Queue, y.Queue) })
	return list, nil
}

// Traffic is a topic's use.
type Traffic struct {
	Messages int64 `json:"messages"`
	// Bytes is how much room they take in the commit log of each node.
	Bytes int64 `json:"bytes"`
	// Of the last minute, a second.
	PutTPS         float64 `json:"putTps"`
	PutBytesPerSec float64 `json:"putBytesPerSecond"`
	LastStored     int64   `json:"lastStored"` // Unix ms, 0 for never
	// Tiered describes those of the messages that are only in the bucket. It is nil without tiered storage.
	Tiered *api.TopicTier `json:"tiered,omitempty"`
}

// Traffic adds up a topic's queues.
func (a *Client) Traffic(ctx context.Context, topic string, queues []QueueRange) (t Traffic, err error) {
	brokers := map[string]bool{}
	for _, q := range queues {
		t.Messages += q.Max - q.Min
		t.LastStored = max(t.LastStored, q.LastStored)
		brokers[q.Broker] = true
	}
	for broker := range brokers {
		for name, into := range map[string]*float64{
			"TOPIC_PUT_NUMS": &t.PutTPS,
			"TOPIC_PUT_SIZE": &t.PutBytesPerSec,
		} {
			rate, err := a.rate(ctx, broker, name, topic)
			if err != nil {
				return t, err
			}
			*into += rate
		}
	}
	t.Bytes, t.Tiered = a.listedSize(ctx, topic)
	if t.Bytes > 0 || t.Tiered != nil {
		return t, nil
	}
	size, err := a.averageSize(ctx, topic, queues)
	t.Bytes = int64(size * float64(t.Messages))
	return t, err
}

// listedSize is a topic's size in the list of topics, or 0 if that does not have it, as in earlier releases.
func (a *Client) listedSize(ctx context.Context, topic string) (bytes int64, tiered *api.TopicTier) {
	listed, _, _ := a.Topics(ctx, api.ListRequest{Topic: topic, Match: topic, All: true})
	for _, t := range listed {
		if t.Topic != topic {
			continue
		}
		bytes += t.Bytes
		if tiered == nil {
			tiered = t.Tiered
		} else if t.Tiered != nil {
			tiered.Add(*t.Tiered)
		}
	}
	return bytes, tiered
}

// rate is one of the broker's figures a second, over the last minute.
func (a *Client) rate(ctx context.Context, broker, name, key string) (float64, error) {
	resp, err := a.ask(ctx, broker, remoting.RequestViewBrokerStatsData, nil, "statsName", name, "statsKey", key)
	if answered(err, remoting.ResponseSystemError) {
		return 0, nil // nothing was counted
	} else if err != nil {
		return 0, err
	}
	var data remoting.BrokerStatsData
	err = json.Unmarshal(resp.Body, &data)
	return data.Minute.TPS, err
}

const (
	sampledQueues = 8 // the largest ones
	sampledUnits  = 32
)

// averageSize is the size of a stored message, from the ends and the middle of the largest queues.
func (a *Client) averageSize(ctx context.Context, topic string, queues []QueueRange) (float64, error) {
	queues = slices.DeleteFunc(slices.Clone(queues), func(q QueueRange) bool { return q.Min == q.Max })
	slices.SortFunc(queues, func(x, y QueueRange) int { return cmp.Compare(y.Max-y.Min, x.Max-x.Min) })
	queues = queues[:min(len(queues), sampledQueues)]
	type sums struct{ bytes, messages int64 }
	found := make([]sums, len(queues))
	err := each(queues, func(i int, q QueueRange) error {
		last := max(q.Min, q.Max-sampledUnits)
		for _, from := range slices.Compact([]int64{q.Min, (q.Min + last) / 2, last}) {
			resp, err := a.ask(ctx, q.Broker, remoting.RequestQueryConsumeQueue, nil, "topic", topic, "queueId",
				itoa(q.Queue), "index", itoa(from), "count", itoa(sampledUnits))
			if err != nil {
				return err
			}
			var units remoting.ConsumeQueueRange
			if len(resp.Body) > 0 { // else it has expired meanwhile
				if err := json.Unmarshal(resp.Body, &units); err != nil {
					return err
				}
			}
			for _, u := range units.QueueData {
				found[i].bytes += int64(u.PhysicalSize)
				found[i].messages++
			}
		}
		return nil
	})
	var all sums
	for _, s := range found {
		all.bytes += s.bytes
		all.messages += s.messages
	}
	return float64(all.bytes) / float64(max(all.messages, 1)), err
}

// TopicGroup is a group that consumes a topic, or has.
type TopicGroup struct {
	Group string `json:"group"`
	Lag   int64  `json:"lag"` // -1 when there are too many groups to ask for it, or the user may not see it
}

// lagsShown is how many groups of a topic are asked for their lag.
const lagsShown = 200

// groupsOf names the groups that consume a topic, or have.
func (a *Client) groupsOf(ctx context.Context, brokers []string, topic string) ([]string, error) {
	var groups []string
	for _, broker := range brokers {
		resp, err := a.ask(ctx, broker, remoting.RequestQueryTopicConsumeByWho, nil, "topic", topic)
		if err != nil {
			return nil, err
		}
		var body struct {
			GroupList []string `json:"groupList"`
		}
		if err := json.Unmarshal(resp.Body, &body); err != nil {
			return nil, fmt.Errorf("groups of %s: %w", topic, err)
		}
		for _, g := range body.GroupList {
			if !strings.HasPrefix(g, record.SystemGroupPrefix) {
				groups = append(groups, g)
			}
		}
	}
	slices.Sort(groups)
	return slices.Compact(groups), nil
}

// TopicGroups lists the groups of a topic.
func (a *Client) TopicGroups(ctx context.Context, topic string) ([]TopicGroup, error) {
	brokers, err := a.holders(ctx, topic)
	if err != nil {
		return nil, err
	}
	names, err := a.groupsOf(ctx, brokers, topic)
	if err != nil {
		return nil, err
	}
	groups := make([]TopicGroup, len(names))
	for i, name := range names {
		groups[i] = TopicGroup{name, -1}
	}
	return groups, each(groups[:min(len(groups), lagsShown)], func(i int, g TopicGroup) error {
		groups[i].Lag = 0
		for _, broker := range brokers {
			at, err := a.consumeStats(ctx, broker, g.Group, "topic", topic)
			if answered(err, remoting.ResponseNoPermission) {
				groups[i].Lag = -1
				return nil
			} else if err != nil {
				return err
			}
			for _, q := range at.OffsetTable {
				groups[i].Lag += q.Lag
			}
		}
		return nil
	})
}
