package tier

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

// errChanging refuses a loss that is not the loss that the operator has seen.
var errChanging = errors.New("the bucket has changed since it was verified, as it does while it is copied")

// AcceptLoss gives up the messages of lost objects, and counts them by topic. Of a damaged data object, it gives up
// only the damaged blocks. It changes nothing unless each object is still lost, in a bucket that has this leader's
// newest restore point before and after these reads.
func (v *Verifier) AcceptLoss(ctx context.Context, names []string, dryRun bool) (map[string]int64, error) {
	if err := v.checkOwnBucket(ctx); err != nil {
		return nil, err
	}
	l := &loss{Inspector: v.Inspector, tier: v.tables.Tier(), offsets: map[queueName]command.Stretches{}}
	if err := inspectEach(ctx, names, l.addObject); err != nil {
		return nil, err
	}
	if err := l.addSegments(ctx); err != nil {
		return nil, err
	}
	if err := v.checkOwnBucket(ctx); err != nil {
		return nil, err
	}
	drop, messages := l.command(), map[string]int64{}
	for topic, holes := range drop.Holes {
		messages[topic] = holes.Messages()
	}
	if dryRun || len(names) == 0 {
		return messages, nil
	}
	if err := v.GiveUp(ctx, drop); err != nil {
		return nil, err
	}
	for _, name := range names {
		v.note(name, nil)
	}
	return messages, nil
}

func (v *Verifier) checkOwnBucket(ctx context.Context) error {
	if v.bucket == nil {
		return ErrNoBucket
	}
	if _, err := v.Generation(ctx, 0); err != nil {
		return fmt.Errorf("nothing is given up while the backup does not work, because %s may be the wrong place: %w",
			v.bucket.Where(""), err)
	}
	return nil
}

// loss collects what some objects had.
type loss struct {
	*Inspector
	tier *metadata.Tier

	mu       sync.Mutex // guards the rest during the calls of addObject
	offsets  map[queueName]command.Stretches
	segments []int64 // whose index is lost
}

func (l *loss) add(queue queueName, from, to int64) {
	if from < to {
		l.offsets[queue] = l.offsets[queue].With(command.Stretches{{From: from, To: to}})
	}
}

func (l *loss) addObject(ctx context.Context, name string) error {
	blocks, fault, err := l.checkNamed(ctx, name)
	if err != nil {
		return err
	}
	o, number, _ := parseName(name)
	if _, known := o.rowIn(l.tier); !known || fault == nil || !fault.Lost || fault.Object != name {
		return fmt.Errorf("%.200s is not lost: %w", name, errChanging)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if number == 0 {
		l.segments = append(l.segments, o.segment)
	}
	for _, p := range blocks {
		l.add(p.queue, p.first, p.end())
	}
	return nil
}

// addSegments adds the messages of each series of rows whose indexes are lost.
func (l *loss) addSegments(ctx context.Context) error {
	slices.Sort(l.segments)
	rows, lastKept := l.tier.Segments, -1
	for i := range len(rows) + 1 {
		if i < len(rows) && l.hasSegment(rows[i].From) {
			continue
		}
		if i > lastKept+1 {
			if err := l.addBetween(ctx, lastKept, i); err != nil {
				return err
			}
		}
		lastKept = i
	}
	return nil
}

func (l *loss) hasSegment(from int64) bool {
	_, found := slices.BinarySearch(l.segments, from)
	return found
}

// addBetween adds all messages between two rows. Their indexes say where each queue ends and continues.
func (l *loss) addBetween(ctx context.Context, rowBefore, rowAfter int) error {
	before, err := l.neighbour(ctx, rowBefore)
	if err != nil {
		return err
	}
	after, err := l.neighbour(ctx, rowAfter)
	if err != nil {
		return err
	}
	for name, topic := range l.tier.Topics {
		if topic.Since > l.tier.Segments[rowAfter-1].From {
			continue
		}
		for id, q := range topic.Queues {
			queue, from, to := queueName{name, id}, q.First, q.End
			if before != nil && before.segment.From >= topic.Since {
				from = before.queue(queue).end
			}
			if after != nil {
				to = after.queue(queue).beginning()
			}
			l.add(queue, from, to)
		}
	}
	return nil
}

// beginning returns the offset below which the queue's messages are in earlier segments.
func (q indexedQueue) beginning() int64 {
	if len(q.blocks) == 0 {
		return q.end
	}
	return q.blocks[0].first
}

// neighbour returns nil beyond the first and the last row.
func (l *loss) neighbour(ctx context.Context, row int) (*contents, error) {
	if row < 0 || row == len(l.tier.Segments) {
		return nil, nil
	}
	c, fault, err := l.open(ctx, l.tier.Segments[row])
	if fault != nil {
		return nil, fmt.Errorf("the lost messages cannot be determined, because %s", fault)
	}
	return c, err
}

// command leaves out the messages that have expired or were given up before.
func (l *loss) command() command.TierDrop {
	drop := command.TierDrop{Segments: l.segments, Holes: map[string]command.TopicHoles{}}
	for queue, offsets := range l.offsets {
		q := l.tables.TieredQueue(queue.topic, queue.id)
		holes := offsets.Within(q.First, q.End).Without(q.Holes)
		if len(holes) == 0 {
			continue
		}
		if _, begun := drop.Holes[queue.topic]; !begun {
			since := l.tier.Topics[queue.topic].Since
			drop.Holes[queue.topic] = command.TopicHoles{Since: since, Queues: map[int32]command.Stretches{}}
		}
		drop.Holes[queue.topic].Queues[queue.id] = holes
	}
	return drop
}
