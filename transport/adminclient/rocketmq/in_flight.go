package rocketmq

import (
	"context"
	"encoding/json"
	"fmt"
	"math/bits"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/transport/remoting"
)

// RocketMQ advances a consumer group's offset when it delivers a message by POP, so the lag lacks the messages that
// wait for a redelivery. Those come only to a consumer that still pops from this share. The broker writes a checkpoint
// for each delivery and a record for each acknowledgement, both as timer messages. This file matches them.

const (
	// popMemory is how far back deliveries are read. The longest default backoff of POP is two hours.
	popMemory = 2*time.Hour + 10*time.Minute
	// reviveTime is how long the broker may need to turn an expired delivery into a retry.
	reviveTime = 30 * time.Second
)

// delivery names the messages that one pop has taken from one queue.
type delivery struct {
	Topic     string `json:"t"`
	Group     string `json:"c"`
	Queue     int32  `json:"q"`
	Start     int64  `json:"so"`
	PopMillis int64  `json:"pt"`
}

// popRecord is RocketMQ's PopCheckPoint, AckMsg or BatchAckMsg.
type popRecord struct {
	delivery
	InvisibleMillis int64   `json:"it"`
	Count           int     `json:"n"`
	AckedBits       int32   `json:"bm"`
	Acked           int64   `json:"ao"`
	AckedList       []int64 `json:"aol"`
}

type checkpoint struct {
	count   int
	acked   map[int64]bool
	expires time.Time
}

// popLedger has the deliveries that are not wholly acknowledged.
type popLedger struct {
	next    int64
	open    map[delivery]*checkpoint
	skipped bool // popMemory had more than mostRead records
}

func (l *popLedger) take(m *record.Message) {
	var r popRecord
	if json.Unmarshal(m.Body, &r) != nil {
		l.skipped = true
		return
	}
	tag, _ := record.Property(m.Properties, record.PropertyTags)
	switch string(tag) {
	case "ck":
		l.open[r.delivery] = &checkpoint{
			count:   r.Count - bits.OnesCount32(uint32(r.AckedBits)),
			acked:   map[int64]bool{},
			expires: time.UnixMilli(r.PopMillis + r.InvisibleMillis),
		}
	case "ack":
		r.AckedList = []int64{r.Acked}
	}
	c := l.open[r.delivery]
	if c == nil {
		return
	}
	for _, offset := range r.AckedList {
		c.acked[offset] = true
	}
	if len(c.acked) >= c.count {
		delete(l.open, r.delivery)
	}
}

// topic returns the application's topic, also for a delivery from a retry topic.
func (d delivery) topic() string {
	for _, prefix := range popRetryTopics(d.Group, "") {
		if topic, ok := strings.CutPrefix(d.Topic, prefix); ok {
			return topic
		}
	}
	return d.Topic
}

func (b *Broker) reviveTopic() string { return record.SystemTopicPrefix + "REVIVE_LOG_" + b.Cluster }

func (b *Broker) countInFlight(ctx context.Context) error {
	if _, readable := b.Topic(record.TimerTopic); !readable { // Early releases of RocketMQ 5 hide it.
		b.waiting.incomplete = true
		return nil
	}
	l := &b.waiting.pops
	if err := b.readPops(ctx, l); err != nil {
		return err
	}
	for d, c := range l.open {
		if time.Since(c.expires) > reviveTime {
			delete(l.open, d)
			continue
		}
		b.waiting.of(d.topic()).InFlight += int64(c.count - len(c.acked))
	}
	if l.skipped {
		return b.doubtRetriedTopics(ctx)
	}
	return nil
}

func (b *Broker) readPops(ctx context.Context, l *popLedger) error {
	end, err := b.offset(ctx, remoting.RequestGetMaxOffset, record.TimerTopic, 0)
	if err != nil {
		return err
	}
	if l.open == nil {
		since := fmt.Sprint(time.Now().Add(-popMemory).UnixMilli())
		first, err := b.offset(ctx, remoting.RequestSearchOffsetByTimestamp, record.TimerTopic, 0, "timestamp", since)
		if err != nil {
			return err
		}
		*l = popLedger{next: max(first, end-mostRead), open: map[delivery]*checkpoint{}, skipped: end-first > mostRead}
	}
	return b.pull(ctx, record.TimerTopic, 0, &l.next, end, func(m *record.Message) {
		if waitsFor(m) == b.reviveTopic() {
			l.take(m)
		}
	})
}

// doubtRetriedTopics marks the topics that may have deliveries among the skipped records. A long backoff follows only
// on earlier retries, so those are the topics with a retry within popMemory.
func (b *Broker) doubtRetriedTopics(ctx context.Context) error {
	for name, groups := range b.offsets {
		for group := range groups {
			topic := delivery{Topic: name, Group: group}.topic()
			if topic == name {
				continue
			}
			retries, err := b.queues(ctx, name)
			if err != nil {
				return err
			}
			if time.Since(time.UnixMilli(retries[0].LastUpdateTimestamp)) < popMemory {
				b.waiting.of(topic).Incomplete = true
			}
		}
	}
	return nil
}
