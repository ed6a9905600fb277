package metadata

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

const cutSection = 14

// ErrCutOutdated refuses a command.TopicsCut that was built on other cuts, or for a topic that is gone.
var ErrCutOutdated = errors.New("metadata: the topic has changed since its messages were counted")

// Cuts has the cut of each topic of which messages have expired or were purged. A cut outlives its topic, so that
// purged retries do not come back.
type Cuts map[string]*command.Cut

// cutPart holds Cuts that never change; each command makes new ones.
type cutPart struct{ current atomic.Pointer[Cuts] }

// Cuts returns the present cuts. The caller does not change them.
func (t *BrokerGroup) Cuts() Cuts { return t.cuts.load() }

func (p *cutPart) load() Cuts {
	if c := p.current.Load(); c != nil {
		return *c
	}
	return nil
}

// QueueFirst is the offset below which a queue's messages are hidden: they have expired, or belong to a deleted topic.
func (t *BrokerGroup) QueueFirst(topic []byte, queueID int32) int64 {
	floor := t.QueueFloor(topic, queueID)
	if cut := t.Cuts()[string(topic)]; cut != nil {
		return max(floor, cut.First(queueID))
	}
	return floor
}

// Retention returns for how long a topic's messages can be read, or 0 if that is as long as the log has them.
func (t *catalog) Retention(topic string) (retention time.Duration) {
	if text := t.attribute(topic, record.RetentionAttribute+"="); text != "" {
		retention, _ = record.ParseRetention(text) // it was checked when it was set
	}
	return retention
}

// Retentions returns the Retention of each topic that has one.
func (t *catalog) Retentions() map[string]time.Duration {
	all := map[string]time.Duration{}
	for topic := range t.own.all(AttributesNamespace) {
		if retention := t.Retention(topic); retention > 0 {
			all[topic] = retention
		}
	}
	return all
}

// Origin says of which topic a record is a retry, and when its age began.
type Origin struct {
	Topic        []byte
	Millis       int64
	RecordOffset int64 // where the log has the retry
}

// OriginOf returns the origin of a record in a retry topic, or of one that waits for such a topic. The age of a retry
// that does not have the time of its message begins with its own.
func (t *BrokerGroup) OriginOf(v record.View) (o Origin, retry bool) {
	topic, props := v.Topic(), v.Properties()
	if string(topic) == record.ScheduleTopic {
		topic, _ = record.Property(props, record.PropertyRealTopic)
	}
	if !bytes.HasPrefix(topic, []byte(record.RetryPrefix)) {
		return o, false
	}
	if o.Topic, _ = record.Property(props, record.PropertyRetryTopic); len(o.Topic) == 0 &&
		record.IsPopRetry(props, topic) {
		o.Topic = t.poppedTopic(string(topic))
	}
	o.Millis, o.RecordOffset = v.StoreTimestamp(), v.PhyOffset()
	if text, ok := record.Property(props, record.PropertyStoredFirst); ok {
		first, _ := strconv.ParseInt(string(text), 10, 64)
		o.Millis = min(o.Millis, cmp.Or(first, o.Millis))
	}
	return o, true
}

// poppedTopic returns the topic of the copies that RocketMQ's POP has stored in a retry topic, which do not name it.
// It returns nil unless the retry topic's name fits exactly one group and topic.
func (t *BrokerGroup) poppedTopic(retryTopic string) (found []byte) {
	for group, topic := range record.RetryGroups(retryTopic) {
		_, hasGroup := t.Group(group)
		if _, hasTopic := t.Topic(topic); hasGroup && (hasTopic || t.Cuts()[topic] != nil) {
			if found != nil {
				return nil
			}
			found = []byte(topic)
		}
	}
	return found
}

// WithAge returns the properties for a retry of a stored message, with which it is as old as that message, for its
// expiry and for the lag in time. props are the message's, perhaps changed. With likeRocketMQ they get no time unless
// the topic has a retention.
func (t *BrokerGroup) WithAge(props []byte, of record.View, likeRocketMQ bool) []byte {
	const room = 2048 // for what else a retry gets
	o, retry := t.OriginOf(of)
	if !retry {
		o = Origin{Topic: of.Topic(), Millis: of.StoreTimestamp()}
	}
	if _, has := record.Property(props, record.PropertyStoredFirst); has {
		props = record.AppendPropertiesWithout(nil, props, record.PropertyStoredFirst)
	}
	if t.Level() < command.LevelAges || len(props)+room > record.MaxPropertiesLen ||
		likeRocketMQ && t.Retention(string(o.Topic)) == 0 {
		return props
	}
	return record.AppendProperty(record.AppendPropertiesWithout(nil, props), record.PropertyStoredFirst,
		strconv.FormatInt(o.Millis, 10))
}

// HideRetry reports whether a retry has expired or was purged.
func (c Cuts) HideRetry(o Origin) bool {
	cut := c[string(o.Topic)]
	return cut != nil && (o.Millis < cut.Millis || o.RecordOffset < cut.PurgedTo)
}

// Expired reports whether reads must skip a record, because its message has expired or was purged. That includes its
// retries, and the record in which it has waited for its time or its transaction. It does not include dead letters.
func (t *BrokerGroup) Expired(v record.View) bool {
	cuts := t.Cuts()
	if len(cuts) == 0 {
		return false
	}
	if o, retry := t.OriginOf(v); retry {
		return cuts.HideRetry(o)
	}
	if cut := cuts[string(v.Topic())]; cut != nil {
		return v.QueueOffset() < cut.First(v.QueueID())
	}
	topic, _ := record.Property(v.Properties(), record.PropertyRealTopic)
	cut := cuts[string(topic)]
	if cut == nil {
		return false
	}
	due, delivered := t.deliveryOf(v)
	return delivered && due < max(cut.Millis, cut.PurgedMillis)
}

// deliveryOf reports whether a record has waited for another topic and does so no more, and since when at the earliest.
func (t *BrokerGroup) deliveryOf(v record.View) (millis int64, ended bool) {
	switch string(v.Topic()) {
	case record.TimerTopic:
		return record.TimerOf(v.Properties()).Millis, true
	case record.HalfTopic:
		return v.StoreTimestamp(), t.HalfEnded(v.QueueOffset())
	case record.ScheduleTopic:
		settings, _ := t.Settings()
		levels, queue := settings.DelayLevels(), int(v.QueueID())
		delay := levels[min(queue, len(levels)-1)]
		return v.StoreTimestamp() + delay.Milliseconds(), v.QueueOffset() < t.DelayProgress(queue+1)
	}
	return 0, false
}

// cutTopics applies a command.TopicsCut. What groups have popped below the cuts is finished, so that it holds up
// neither its message group nor its queue.
func (t *BrokerGroup) cutTopics(c command.TopicsCut, log command.Log) error {
	before := t.Cuts()
	after := make(Cuts, len(before)+len(c.Cuts))
	maps.Copy(after, before)
	var keepers *Keepers
	if t.NeedsOffload() || t.KeepsUnread() {
		keepers = t.Keepers()
	}
	for topic, cut := range c.Cuts {
		was := cmp.Or(before[topic], &command.Cut{})
		if _, exists := t.Topic(topic); !exists || cut.Version != was.Version+1 {
			return ErrCutOutdated
		}
		if keepers != nil && keepers.hidesUnread(topic, was, &cut) {
			return ErrCutOutdated
		}
		var firsts []int64
		for id, next := range log.NextOffsets(topic) {
			first := min(cut.First(id), next)
			if int(id) >= len(cut.Firsts) && cut.PurgedTo > was.PurgedTo {
				first = next // a queue that the topic had earlier
			}
			if first = max(first, was.First(id)); first > 0 {
				firsts = append(firsts, make([]int64, max(0, int(id)+1-len(firsts)))...)
				firsts[id] = first
			}
		}
		cut.Firsts, after[topic] = firsts, &cut
	}
	for topic, position := range c.LiteFloors {
		t.Lite.RaiseFloor(topic, position)
	}
	t.cuts.current.Store(&after)
	t.Pop.FinishBelow(func(topic string, queueID int32) int64 {
		if _, changed := c.Cuts[topic]; changed {
			return after[topic].First(queueID)
		}
		return 0
	})
	if len(c.Losses) > 0 {
		t.storeLosses(t.Losses().with(c.Losses, c.Millis))
	}
	return nil
}

// free forgets the cut of a topic whose offsets begin at 0 again.
func (p *cutPart) free(topic string) {
	if cuts := p.load(); cuts[topic] != nil {
		cuts = maps.Clone(cuts)
		delete(cuts, topic)
		p.current.Store(&cuts)
	}
}

func (p *cutPart) Commands() command.Handlers { return nil } // a cut concerns other parts too

// Capture writes the cuts as a JSON object.
func (p *cutPart) Capture() func([]byte) []byte {
	cuts := p.load()
	return func(dst []byte) []byte {
		if len(cuts) == 0 {
			return dst
		}
		text, _ := json.Marshal(cuts) // It has only names and integers, and its keys are sorted.
		return append(dst, text...)
	}
}

func (p *cutPart) Restore(section []byte) (func(), error) {
	var cuts Cuts
	if len(section) > 0 && json.Unmarshal(section, &cuts) != nil ||
		slices.Contains(slices.Collect(maps.Values(cuts)), nil) {
		return nil, errors.New("metadata: the section of the topics' cuts is malformed")
	}
	return func() { p.current.Store(&cuts) }, nil
}
