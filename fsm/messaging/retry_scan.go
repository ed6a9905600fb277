package messaging

import (
	"bytes"
	"cmp"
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
	In      string
	QueueID int32
	Offset  int64
}

// Each calls visit with the retries between two physical offsets that wait for their delay or for a consumer, or that a
// consumer has popped. It reads all retries in the log, and the other messages that wait for a delay level too. The
// Origin is valid during the call.
//
// Each never waits for the bucket, and downloads a tiered retry only once. It returns queues.ErrFetching until it has
// all of them, or ErrManyTieredRetries. A range within the log needs no bucket.
func (rs *Retries) Each(from, below int64, visit func(Retry)) error {
	scans := rs.scans()
	within := func(r Retry) {
		if from <= r.RecordOffset && r.RecordOffset < below {
			visit(r)
		}
	}
	var incomplete error
	if low, _ := rs.s.store.LogRange(); from < low {
		incomplete = rs.tiered.each(rs.s, scans, within)
	}
	for _, scan := range scans {
		_, err := scan.read(rs.s, max(scan.first, scan.tiered.End), scan.end, below, func(r Retry) {
			if scan.isUnconsumed(r.Offset) {
				within(r)
			}
		})
		if err != nil {
			return err
		}
	}
	return incomplete
}

func (rs *Retries) scans() []retryScan {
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
	for i := range scans {
		scans[i].bound(rs.s)
	}
	return scans
}

// retryScan reads the unconsumed messages of a queue: those that are popped, and all from an offset on.
type retryScan struct {
	topic  string
	id     int32
	from   int64
	popped []int64

	// The unconsumed messages lie in [first, end).
	first, end int64
	tiered     metadata.TieredQueue

	// A delay level has neither.
	group string
	owns  func(properties []byte) bool
}

func (r *retryScan) bound(s *Service) {
	span := s.Span(r.topic, r.id)
	r.first, r.end, r.tiered = span.Next(r.from), span.End, s.tables.TieredQueue(r.topic, r.id)
	if len(r.popped) > 0 {
		r.first = span.Next(r.popped[0])
	}
}

// read visits the retries among the messages [at, end) below a physical offset, also the consumed retries. It returns
// how far it has come.
func (r *retryScan) read(s *Service, at, end, below int64, visit func(Retry)) (int64, error) {
	var got store.GetResult
	defer got.Release()
	for ; at < end; at = got.NextBeginOffset {
		err := s.Queues.GetWithExpired(&store.GetRequest{
			Topic:    []byte(r.topic),
			QueueID:  r.id,
			Offset:   at,
			MaxMsgs:  int(min(end-at, countBatch)),
			MaxBytes: countBytes,
		}, &got)
		if errors.Is(err, queues.ErrNotDispatched) {
			return at, nil // No trim and no cut reaches so far.
		} else if got.NextBeginOffset <= at {
			return at, fmt.Errorf("offset %d of queue %s/%d: %w", at, r.topic, r.id, cmp.Or(err, queues.ErrNotYet))
		}
		for v := range got.Records {
			if v.PhyOffset() >= below {
				return v.QueueOffset(), nil
			}
			if o, retry := s.tables.OriginOf(v); retry {
				if group, ok := r.groupOf(v); ok {
					visit(Retry{o, group, r.topic, r.id, v.QueueOffset()})
				}
			}
		}
	}
	return at, nil
}

func (r *retryScan) isUnconsumed(offset int64) bool {
	_, popped := slices.BinarySearch(r.popped, offset)
	return popped || offset >= r.from
}

// groupOf returns the group of a retry, or false if it belongs to another group with this retry topic.
func (r *retryScan) groupOf(v record.View) (string, bool) {
	props := v.Properties()
	if !strings.HasPrefix(r.topic, record.RetryPrefix) {
		topic, _ := record.Property(props, record.PropertyRealTopic)
		return string(bytes.TrimPrefix(topic, []byte(record.RetryPrefix))), true
	}
	return r.group, r.owns(props)
}
