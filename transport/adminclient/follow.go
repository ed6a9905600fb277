package adminclient

import (
	"context"
	"errors"
	"slices"
)

// Follower reads the messages that a topic gets, without a group. It misses none, also in queues that are added.
type Follower struct {
	a     *Client
	topic string
	next  map[followedQueue]int64
}

type followedQueue struct {
	broker string
	id     int32
}

// Follow returns a Follower that begins at the ends of the queues.
func (svc MessageService) Follow(topic string, queues []QueueRange) *Follower {
	f := &Follower{svc.client, topic, map[followedQueue]int64{}}
	for _, q := range queues {
		f.next[followedQueue{q.Broker, q.Queue}] = q.Max
	}
	return f
}

var errEnough = errors.New("enough was read")

// Next returns some messages that it has not returned yet, oldest first, and does not wait for any. gone counts those
// that were deleted before they could be read. After an error the call can be repeated.
func (f *Follower) Next(ctx context.Context) (messages []Message, gone int64, err error) {
	queues, err := f.a.Ranges(ctx, f.topic)
	if err != nil {
		return nil, 0, err
	}
	var behind []QueueRange
	for _, q := range queues {
		next, known := f.next[followedQueue{q.Broker, q.Queue}]
		if known {
			gone += max(q.Min-next, 0)
		}
		if q.Min = max(q.Min, next); q.Min < q.Max || q.Min > next {
			behind = append(behind, q)
		}
	}
	parts := make([][]Message, len(behind))
	if err := each(behind, func(i int, q QueueRange) error {
		q.Max = min(q.Max, q.Min+pullMax)
		room := newestBytes / len(behind)
		err := f.a.Messages().Read(ctx, f.topic, q, func(m Message) error {
			parts[i] = append(parts[i], m)
			behind[i].Min = m.Offset + 1
			room -= len(m.Body)
			if room <= 0 {
				return errEnough
			}
			return nil
		})
		if errors.Is(err, errEnough) {
			return nil
		}
		return err
	}); err != nil {
		return nil, 0, err
	}
	for _, q := range behind {
		f.next[followedQueue{q.Broker, q.Queue}] = q.Min
	}
	messages = slices.Concat(parts...)
	byTime(messages)
	return messages, gone, nil
}
