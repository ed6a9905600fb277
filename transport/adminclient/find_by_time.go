package adminclient

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// One call of ByTime passes over about so much at most, however rarely its filter matches.
const (
	passedMessages = 20_000
	passedBytes    = 64 << 20
)

// TimeSearch is what MessageService.ByTime looks for.
type TimeSearch struct {
	Topic string
	// From and To bound the store time. To is excluded, and a zero time is no limit.
	From, To time.Time
	// After is nil, or the position that the previous call has returned.
	After *Position
	Most  int
	// Match selects messages, unless it is nil. It may shorten a message, and its calls overlap.
	Match func(*Message) bool
}

// ByTime returns the first messages that a search finds, oldest first. next continues the search, and is nil at its
// end. With Match, a result can be short or empty before the end.
func (svc MessageService) ByTime(ctx context.Context, s TimeSearch) (found []Message, next *Position, err error) {
	queues, err := svc.client.Ranges(ctx, s.Topic)
	if err != nil {
		return nil, nil, err
	}
	// One more than is wanted shows whether there are more. Not nil, which is no list in JSON.
	kept := oldest{most: s.Most + 1, before: s.To, list: []Message{}}
	if err := each(queues, func(_ int, q QueueRange) (err error) {
		if q.Min, err = svc.firstWanted(ctx, s.Topic, q, s.From, s.After); err != nil {
			return err
		}
		if before := kept.limit(); !before.IsZero() {
			if q.Max, err = svc.client.Offsets().At(ctx, q.Broker, s.Topic, q.Queue, before); err != nil {
				return err
			}
		}
		return svc.searchQueue(ctx, s, q, len(queues), &kept)
	}); err != nil {
		return nil, nil, err
	}
	found, next = kept.page()
	return found, next, nil
}

// searchQueue adds the first matches of a queue to kept. The queues of the topic share the limits equally.
func (svc MessageService) searchQueue(ctx context.Context, s TimeSearch, q QueueRange, queues int, kept *oldest) error {
	if s.Match == nil {
		q.Max = min(q.Max, q.Min+int64(kept.most))
	}
	var part []Message
	messagesLeft, bytesLeft := passedMessages/queues, passedBytes/queues
	err := svc.Read(ctx, s.Topic, q, func(m Message) error {
		size := max(m.size, len(m.Body))
		if s.Match == nil || s.Match(&m) {
			part = append(part, m)
		} else {
			messagesLeft--
			bytesLeft -= size
		}
		if len(part) == kept.most || messagesLeft < 0 || bytesLeft < 0 {
			kept.stopAt(m.Position())
			return errEnough
		}
		return nil
	})
	kept.add(part)
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

// oldest keeps the first messages by time, so that the memory of a search does not grow with the number of queues.
type oldest struct {
	most int

	mu      sync.Mutex // guards what follows
	list    []Message
	before  time.Time // later messages are not needed; zero: all are
	stopped *Position // the earliest place at which the search of a queue has stopped
}

func (o *oldest) limit() time.Time {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.before
}

func (o *oldest) add(part []Message) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.list = append(o.list, part...)
	byTime(o.list)
	if len(o.list) >= o.most {
		o.list = slices.Delete(o.list, o.most, len(o.list))
		o.before = o.list[o.most-1].Stored.Add(time.Millisecond)
	}
}

func (o *oldest) stopAt(p Position) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.stopped == nil || p.compare(*o.stopped) < 0 {
		o.stopped = &p
	}
}

// page returns the messages up to which all queues were searched, and where the search continues.
func (o *oldest) page() (found []Message, next *Position) {
	o.mu.Lock()
	defer o.mu.Unlock()
	found = slices.DeleteFunc(o.list, func(m Message) bool {
		return o.stopped != nil && m.Position().compare(*o.stopped) > 0
	})
	if len(found) < o.most {
		return found, o.stopped
	}
	found = found[:o.most-1]
	return found, new(found[len(found)-1].Position())
}

// Position is a message's place in the order of MessageService.ByTime.
type Position struct {
	Stored int64 // Unix ms
	Broker string
	Queue  int32
	Offset int64
}

func (p Position) compare(other Position) int {
	return cmp.Or(cmp.Compare(p.Stored, other.Stored), cmp.Compare(p.Broker, other.Broker),
		cmp.Compare(p.Queue, other.Queue), cmp.Compare(p.Offset, other.Offset))
}

// Position is the place of a message that MessageService.ByTime has returned.
func (m *Message) Position() Position {
	return Position{m.Stored.UnixMilli(), m.broker, m.Queue, m.Offset}
}

// firstWanted is the offset at which a search by time begins in a queue.
func (svc MessageService) firstWanted(
	ctx context.Context, topic string, q QueueRange, from time.Time, after *Position,
) (int64, error) {
	if after != nil {
		switch order := cmp.Or(cmp.Compare(q.Broker, after.Broker), cmp.Compare(q.Queue, after.Queue)); {
		case order == 0:
			return max(q.Min, min(after.Offset, q.Max)+1), nil
		case order < 0: // its messages of that millisecond sort before the position
			from = time.UnixMilli(after.Stored + 1)
		default:
			from = time.UnixMilli(after.Stored)
		}
	}
	if from.IsZero() {
		return q.Min, nil
	}
	return svc.client.Offsets().At(ctx, q.Broker, topic, q.Queue, from)
}
