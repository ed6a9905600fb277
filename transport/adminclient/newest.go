package adminclient

import (
	"cmp"
	"context"
	"slices"
)

// One call of Newest reads at most so much, however rarely its filter matches.
const (
	newestMessages = 5000
	newestBytes    = 32 << 20
	// A queue is read backwards in parts, which grow as long as they stay below partBytes.
	firstPart, largestPart, partBytes = 4, 128, 1 << 20
)

// Newest is the result of Client.Newest.
type Newest struct {
	Messages []Message // newest first
	// Ends are where the queues ended, in the order of Ranges. A call that gets them returns only later messages.
	Ends []int64
	// Queues are what Ranges has returned.
	Queues []QueueRange
	// Searched is how many messages were read. With Skipped there are others, which were not read or not returned.
	Searched int
	Skipped  bool
}

// tail is the part of a queue that Newest has not read yet. None of it was stored after LastStored.
type tail struct {
	QueueRange
	part int64
}

// Newest returns up to most of the newest messages of a topic that match. match may shorten a message. It reads as
// the tools do, so it leaves no group and no offset behind.
func (svc MessageService) Newest(
	ctx context.Context, topic string, after []int64, most int, match func(*Message) bool,
) (*Newest, error) {
	queues, err := svc.client.Ranges(ctx, topic)
	if err != nil {
		return nil, err
	}
	n := &Newest{Messages: []Message{}, Queues: queues}
	var tails []*tail
	for i, q := range queues {
		n.Ends = append(n.Ends, q.Max)
		if len(after) == len(queues) {
			q.Min = max(q.Min, after[i])
		}
		if q.Min < q.Max && most > 0 {
			tails = append(tails, &tail{q, firstPart})
		}
	}
	for bytes := 0; len(tails) > 0 && n.Searched < newestMessages && bytes < newestBytes; {
		next := slices.MaxFunc(tails, func(x, y *tail) int { return cmp.Compare(x.LastStored, y.LastStored) })
		if len(n.Messages) == most && n.Messages[0].Stored.UnixMilli() > next.LastStored {
			break
		}
		read, err := svc.readTail(ctx, topic, next, n, match)
		if err != nil {
			return nil, err
		}
		bytes += read
		tails = slices.DeleteFunc(tails, func(t *tail) bool { return t.Min >= t.Max })
		byTime(n.Messages)
		if len(n.Messages) > most {
			n.Messages, n.Skipped = slices.Delete(n.Messages, 0, len(n.Messages)-most), true
		}
	}
	n.Skipped = n.Skipped || len(tails) > 0
	slices.Reverse(n.Messages)
	return n, nil
}

// readTail reads the last part of a tail into n, and returns the size of its messages.
func (svc MessageService) readTail(
	ctx context.Context, topic string, t *tail, n *Newest, match func(*Message) bool,
) (bytes int, err error) {
	part := t.QueueRange
	part.Min = max(t.Min, t.Max-t.part)
	err = svc.Read(ctx, topic, part, func(m Message) error {
		n.Searched++
		bytes += max(m.size, len(m.Body))
		t.LastStored = min(t.LastStored, m.Stored.UnixMilli())
		if match(&m) {
			n.Messages = append(n.Messages, m)
		}
		return nil
	})
	t.Max = part.Min
	if 2*bytes < partBytes {
		t.part = min(2*t.part, largestPart)
	}
	return bytes, err
}
