package tier

import (
	"context"
	"maps"
	"sync"
	"time"

	"raftmq/fsm/metadata"
	"raftmq/fsm/queues"
)

// measureEvery is the shortest time between two measurements of one topic.
const measureEvery = time.Minute

// Sizes tells how much of each topic is in the bucket. The tables have the bytes that were ever offloaded, and only the
// indexes say how many of them have expired. So Sizes reads indexes in the background, and meanwhile gives newly
// expired messages their queue's average size. It is safe for concurrent use.
type Sizes struct {
	source *Source
	// measuring lets one topic read at a time, which leaves the requests to consumers.
	measuring sync.Mutex

	mu     sync.Mutex
	topics map[string]measurement
}

// measurement belongs to a topic that is tiered since a physical offset. Its map never changes.
type measurement struct {
	since int64
	at    time.Time
	marks map[int32]byteMark
}

// byteMark says how many bytes of a queue were offloaded before an offset. The zero value is true of every queue.
type byteMark struct{ offset, bytes int64 }

// Size counts the readable messages of a topic in the bucket, and their bytes before compression.
type Size struct{ Messages, Bytes int64 }

// NewSizes returns Sizes whose reads end with the source.
func NewSizes(source *Source) *Sizes {
	return &Sizes{source: source, topics: map[string]measurement{}}
}

// Of never waits. With queues.ErrFetching, the number of messages is right, but the bytes may be too few.
func (s *Sizes) Of(topic string) (size Size, err error) {
	tiered := s.source.tables.Tier().Topics[topic]
	known, outdated := s.measurement(topic, tiered.Since), false
	for id := range tiered.Queues {
		q := s.source.tables.TieredQueue(topic, id)
		if q.Empty() {
			continue
		}
		mark, measured := known.marks[id]
		if mark.offset != q.First {
			outdated = true
		}
		if !measured && q.First > 0 {
			err = queues.ErrFetching
		}
		messages := MessagesFrom(q, q.First)
		expired := max(q.First-mark.offset, 0)
		size.Messages += messages
		size.Bytes += int64(float64(q.Bytes-mark.bytes) * (float64(messages) / float64(messages+expired)))
	}
	if outdated && time.Since(known.at) >= measureEvery {
		type key struct{ topic string }
		s.source.fetches.once(key{topic}, func(ctx context.Context) { s.measure(ctx, topic) })
	}
	return size, err
}

// MessagesFrom counts the messages that the bucket has of a queue from an offset on.
func MessagesFrom(q metadata.TieredQueue, offset int64) int64 {
	q = q.From(offset)
	messages := max(q.End-q.First, 0)
	for _, hole := range q.Holes {
		messages -= max(min(hole.To, q.End)-max(hole.From, q.First), 0)
	}
	return messages
}

func (s *Sizes) measurement(topic string, since int64) measurement {
	s.mu.Lock()
	defer s.mu.Unlock()
	if known := s.topics[topic]; known.since == since {
		return known
	}
	return measurement{}
}

// measure moves the marks of a topic to its first offsets. After an error, the remaining queues keep their marks.
func (s *Sizes) measure(ctx context.Context, topic string) {
	s.measuring.Lock()
	defer s.measuring.Unlock()
	tier := s.source.tables.Tier()
	since := tier.Topics[topic].Since
	marks := maps.Collect(maps.All(s.measurement(topic, since).marks))
	for id := range tier.Topics[topic].Queues {
		q, mark := s.source.tables.TieredQueue(topic, id), marks[id]
		if q.Empty() {
			mark = byteMark{q.First, q.Bytes}
		} else if mark.offset != q.First {
			bytes, err := s.bytesBefore(ctx, lifeIn(tier, topic, id), q.First)
			if err != nil {
				break
			}
			mark = byteMark{q.First, bytes}
		}
		marks[id] = mark
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.topics[topic] = measurement{since, time.Now(), marks}
	if len(s.topics) > len(tier.Topics) {
		maps.DeleteFunc(s.topics, func(name string, _ measurement) bool { return tier.Topics[name].Queues == nil })
	}
}

// bytesBefore reads only indexes, so the messages of one block count as equally large.
func (s *Sizes) bytesBefore(ctx context.Context, life queueLife, offset int64) (int64, error) {
	tier := s.source.tables.Tier()
	p, err := s.source.locate(ctx, life, offset, nil)
	if err != nil {
		return 0, err
	}
	segments := tier.SegmentsFrom(p.segment)
	if len(segments) == 0 { // A snapshot has replaced the tables meanwhile.
		return 0, queues.ErrFetching
	}
	x, err := s.source.loader.index(ctx, segments[0])
	if err != nil {
		return 0, err
	}
	q := x.queue(life.queueName)
	bytes := q.bytes
	for _, b := range q.blocks {
		bytes -= b.plainBytes * min(max(b.end()-offset, 0), b.count) / b.count
	}
	return bytes, nil
}
