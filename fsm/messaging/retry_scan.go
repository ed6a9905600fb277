package messaging

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"
)

// Retry is the copy of a message that a group has yet to consume.
type Retry struct {
	metadata.Origin
	Group string
	// In is the topic that has the copy: a retry topic, or that of the delay levels.
	In string
}

// Each calls visit with the retries below a physical offset that wait for their delay or for a consumer, or that a
// consumer has popped. It reads them all, and the other messages that wait for a delay level too. The Origin is valid
// during the call.
func (rs *Retries) Each(below int64, visit func(Retry)) error {
	var scans []retryScan // all places are noted first, so that a retry that moves meanwhile is visited once
	for id := range rs.s.MaxDelayLevel() {
		from := rs.s.tables.DelayProgress(int(id) + 1)
		scans = append(scans, retryScan{topic: record.ScheduleTopic, id: id, from: from})
	}
	offsets := rs.s.tables.AllOffsets()
	groups, _ := rs.s.tables.Groups()
	for _, g := range groups {
		topics := []string{record.RetryPrefix + g.GroupName}
		for topic := range offsets[g.GroupName] {
			if _, ofPop := record.PopOrigin(g.GroupName, topic); ofPop {
				topics = append(topics, topic)
			}
		}
		for _, topic := range topics {
			t, _ := rs.s.tables.Topic(topic)
			for id := range t.ReadQueueNums {
				k := inflight.KeyOf(g.GroupName, topic, id)
				scan := retryScan{topic: topic, id: id, group: g.GroupName, owns: ownedBy(g.GroupName, topic)}
				scan.from, _ = rs.s.tables.Pop.Next(k)
				scan.popped, _ = rs.s.tables.Pop.Unfinished(k, 0)
				scans = append(scans, scan)
			}
		}
	}
	for _, scan := range scans {
		if err := scan.run(rs.s, below, visit); err != nil {
			return err
		}
	}
	return nil
}

// retryScan reads the unconsumed messages of a queue: those that are popped, and all from an offset on.
type retryScan struct {
	topic  string
	id     int32
	from   int64
	popped []int64

	// A delay level has neither.
	group string
	owns  func(properties []byte) bool
}

func (r *retryScan) run(s *Service, below int64, visit func(Retry)) error {
	at, span := r.from, s.Span(r.topic, r.id)
	if len(r.popped) > 0 {
		at = r.popped[0]
	}
	var got store.GetResult
	defer got.Release()
	for at = span.Next(at); at < span.End; at = got.NextBeginOffset {
		err := s.Queues.GetWithExpired(&store.GetRequest{
			Topic:    []byte(r.topic),
			QueueID:  r.id,
			Offset:   at,
			MaxMsgs:  countBatch,
			MaxBytes: countBytes,
		}, &got)
		if errors.Is(err, queues.ErrNotDispatched) {
			return nil // No trim and no cut reaches so far.
		} else if got.NextBeginOffset <= at {
			return fmt.Errorf("offset %d of queue %s/%d: %w", at, r.topic, r.id, queues.ErrNotYet)
		}
		for v := range got.Records {
			if v.PhyOffset() >= below {
				return nil
			}
			if o, retry := s.tables.OriginOf(v); retry {
				if group, ok := r.groupOf(v); ok {
					visit(Retry{o, group, r.topic})
				}
			}
		}
	}
	return nil
}

// groupOf returns the group of a retry, or false if it is consumed or belongs to another group with this retry topic.
func (r *retryScan) groupOf(v record.View) (string, bool) {
	props := v.Properties()
	if !strings.HasPrefix(r.topic, record.RetryPrefix) {
		topic, _ := record.Property(props, record.PropertyRealTopic)
		return string(bytes.TrimPrefix(topic, []byte(record.RetryPrefix))), true
	}
	if _, popped := slices.BinarySearch(r.popped, v.QueueOffset()); !popped && v.QueueOffset() < r.from {
		return "", false
	}
	return r.group, r.owns(props)
}
