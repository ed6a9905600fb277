package retention

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/queues"
)

// Counter counts the messages in a range of the log that are not consumed yet. For a consumer group, these are the
// messages by which its lag would fall if the range were deleted.
type Counter struct {
	Queues *queues.Reader
	Tables *metadata.Tables
	// Reads reports whether a group reads a topic, as far as its connected members say.
	Reads func(group, topic string) bool
	// Foreign is messaging.Retries.Foreign. Without it, no group shares a retry topic.
	Foreign func(group, topic string, queueID int32, from, to int64) command.Stretches
	// Retries is messaging.Retries.Each. It is called only if a topic has a retention or was purged.
	Retries func(from, below int64, visit func(messaging.Retry)) error

	// Lite may be nil if no topic has the type LITE.
	Lite Lite

	// recording has an element from the count of losses until they are on record, so that none is counted twice.
	recording chan struct{}
	once      sync.Once
}

// lock returns when no other losses are being recorded. The caller unlocks when its own are.
func (c *Counter) lock() (unlock func()) {
	c.once.Do(func() { c.recording = make(chan struct{}, 1) })
	c.recording <- struct{}{}
	return func() { <-c.recording }
}

// Unread returns who has not consumed messages between two physical offsets, the largest loss first. Messages below
// expiredTo count as lost by age. With an error, the queues that could be read are counted.
func (c *Counter) Unread(from, expiredTo, to int64) ([]command.Loss, error) {
	n := count{Counter: c, positions: [3]int64{from, expiredTo, to}, cuts: map[queueName][3]int64{}}
	n.groups()
	n.waiting()
	n.spareExpiredRetries()
	ofLite, err := c.unreadLite(expiredTo, to)
	n.losses, n.err = append(n.losses, ofLite...), cmp.Or(n.err, err)
	slices.SortStableFunc(n.losses, func(a, b command.Loss) int { return cmp.Compare(b.Messages(), a.Messages()) })
	return n.losses, n.err
}

// unreadBelow returns who has not consumed the messages between a physical offset and new cuts of their topics.
func (c *Counter) unreadBelow(from int64, cuts metadata.Cuts) ([]command.Loss, error) {
	n := count{Counter: c, positions: [3]int64{from, from, from}, cuts: map[queueName][3]int64{}, only: cuts}
	n.groups()
	return n.losses, n.err
}

type queueName struct {
	topic string
	id    int32
}

// count is one call of Unread.
type count struct {
	*Counter
	positions [3]int64
	cuts      map[queueName][3]int64        // the queue offsets at positions
	only      metadata.Cuts                 // if it is not nil, the count ends at these and not at a position
	holes     map[string]command.TopicHoles // if it is not nil, only these messages count
	losses    []command.Loss
	err       error
}

func (n *count) groups() {
	offsets := n.Tables.AllOffsets()
	groups, _ := n.Tables.Groups()
	for _, g := range groups {
		if !record.IsSystemGroup(g.GroupName) {
			n.group(g.GroupName, offsets)
		}
	}
}

// spareExpiredRetries takes out the retries that were counted when their messages expired.
func (n *count) spareExpiredRetries() {
	cuts := n.Tables.Cuts()
	if len(cuts) == 0 || len(n.losses) == 0 {
		return
	}
	losses := map[[2]string]*command.Loss{}
	for i, l := range n.losses {
		losses[[2]string{l.Group, l.Topic}] = &n.losses[i]
	}
	n.err = cmp.Or(n.err, n.Retries(n.positions[0], n.positions[2], func(r messaging.Retry) {
		if r.In == record.ScheduleTopic {
			r.Group = ""
		}
		switch l := losses[[2]string{r.Group, r.In}]; {
		case l == nil || !cuts.HideRetry(r.Origin):
		case r.RecordOffset < n.positions[1]:
			l.ByAge = max(l.ByAge-1, 0)
		default:
			l.ByDisk = max(l.ByDisk-1, 0)
		}
	}))
	n.losses = slices.DeleteFunc(n.losses, func(l command.Loss) bool { return l.Messages() == 0 })
}

// group counts in the group's topics, its retry topics and its dead letters.
func (n *count) group(group string, all map[string]map[string]map[int32]int64) {
	offsets, retries, deadLetters := all[group], record.RetryPrefix+group, record.DLQPrefix+group
	topics := slices.AppendSeq([]string{retries}, maps.Keys(offsets))
	slices.Sort(topics)
	for _, topic := range slices.Compact(topics) {
		t, ok := n.Tables.Topic(topic)
		if !ok || topic == deadLetters || topic != retries && !n.Reads(group, topic) {
			continue
		}
		n.topic(group, topic, int32(t.ReadQueueNums), func(queue int32, s queues.Span) int64 {
			b := s.Backlog(n.Tables.Pop, group, topic, queue, offsets[topic][queue])
			if n.Foreign == nil {
				return b.Lag
			}
			return b.Lag - n.Foreign(group, topic, queue, b.Untaken, s.End).Count()
		})
	}
	if _, ok := n.Tables.Topic(deadLetters); ok {
		done := max(all[record.ResendGroup][deadLetters][0], offsets[deadLetters][0])
		settled := n.Tables.SettledDeadLetters(deadLetters)
		n.topic(group, deadLetters, 1, func(_ int32, s queues.Span) int64 {
			return command.DeadLetterQueue{Next: s.Next(done), End: s.End, Settled: settled}.Waiting().Count()
		})
	}
}

// waiting counts the messages that wait for their delay or for the end of their transaction. Timer messages are not
// among them, because they are stored again before a trim.
func (n *count) waiting() {
	settings, _ := n.Tables.Settings()
	n.topic("", record.ScheduleTopic, int32(len(settings.DelayLevels())), func(queue int32, s queues.Span) int64 {
		return s.Lag(n.Tables.DelayProgress(int(queue) + 1))
	})
	n.topic("", record.HalfTopic, 1, func(_ int32, s queues.Span) (open int64) {
		for at := n.Tables.NextOpenHalf(s.First); at < s.End; at = n.Tables.NextOpenHalf(at + 1) {
			open++
		}
		return open
	})
	n.givenUp()
}

// givenUp counts the copies of given-up transactions that are deleted before they expire. An expired copy is no loss:
// it was reported for a whole retention time, and an application may have handled it by reading the topic.
func (n *count) givenUp() {
	loss := n.lossIn("", record.CheckMaxTopic, 1, func(_ int32, s queues.Span) int64 {
		undecided, _ := n.Tables.GivenUpAmong(min(s.First, s.End), s.End)
		return undecided
	})
	if loss.ByAge = 0; loss.ByDisk > 0 {
		n.losses = append(n.losses, loss)
	}
}

// topic adds one loss. needed returns how many messages of a span are still needed.
func (n *count) topic(group, topic string, queueCount int32, needed func(queue int32, s queues.Span) int64) {
	if n.only != nil && n.only[topic] == nil {
		return
	}
	if loss := n.lossIn(group, topic, queueCount, needed); loss.Messages() > 0 {
		n.losses = append(n.losses, loss)
	}
}

func (n *count) lossIn(group, topic string, queueCount int32, needed func(int32, queues.Span) int64) command.Loss {
	loss := command.Loss{Group: group, Topic: topic}
	for queue := range queueCount {
		span := n.Queues.Span(topic, queue)
		if needed(queue, span) == 0 {
			continue
		}
		// A consumer that continues between two readings must not look like a loss, so the larger span is read last.
		between := func(first, end int64) int64 {
			if first, end = span.Next(first), span.Next(end); first == end {
				return 0
			}
			rest := needed(queue, queues.Span{Floor: span.Floor, First: end, End: span.End})
			return max(needed(queue, queues.Span{Floor: span.Floor, First: first, End: span.End})-rest, 0)
		}
		if n.holes != nil {
			for _, hole := range n.holes[topic].Queues[queue] {
				loss.ByDisk += between(hole.From, hole.To)
			}
			continue
		}
		cut, tiered := n.cut(queueName{topic, queue}), n.Tables.TieredQueue(topic, queue)
		if n.only != nil {
			if !tiered.Empty() {
				cut[0] = tiered.First
			}
			cut[1] = max(cut[0], n.only[topic].First(queue))
			cut[2] = cut[1]
		}
		// The messages in holes were counted when they were lost.
		for _, part := range (command.Stretches{{From: cut[0], To: cut[1]}}).Without(tiered.Holes) {
			loss.ByAge += between(part.From, part.To)
		}
		loss.ByDisk += between(cut[1], cut[2])
	}
	return loss
}

// cut returns where a queue is at each of the positions.
func (n *count) cut(q queueName) (offsets [3]int64) {
	offsets, known := n.cuts[q]
	for i := 0; i < len(offsets) && !known; i++ {
		var err error
		if offsets[i], err = n.Queues.OffsetAtPosition(q.topic, q.id, n.positions[i]); err != nil {
			offsets, known, n.err = [3]int64{}, true, fmt.Errorf("queue %s/%d: %w", q.topic, q.id, err)
		}
	}
	n.cuts[q] = offsets
	return offsets
}
