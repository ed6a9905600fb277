package messaging

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"sync"
	"unique"

	"raftmq/fsm/metadata"
)

// mostTieredRetries bounds the memory of tieredRetries to about 16 MiB.
const mostTieredRetries = 1 << 19

// ErrManyTieredRetries means that Retries.Each has left out some tiered retries, and will do so until others are
// consumed or expire.
var ErrManyTieredRetries = errors.New("the bucket has too many unconsumed retries to count them all")

// tieredRetries remembers the unconsumed retries in the bucket, so that no round of retention downloads them again.
type tieredRetries struct {
	mu     sync.Mutex
	queues map[offsetKey]*notedQueue
}

// notedQueue has the retries among the messages [from, to) of a queue.
type notedQueue struct {
	since    int64 // metadata.TieredTopic.Since, which tells this topic from an earlier topic of that name
	from, to int64
	retries  []notedRetry
}

type notedRetry struct {
	offset, phyOffset, millis int64
	names                     unique.Handle[retryNames]
}

type retryNames struct{ group, topic string }

// each visits the tiered retries that it knows or can read now. After a miss it goes on, so all queues fetch at once.
func (t *tieredRetries) each(s *Service, scans []retryScan, visit func(Retry)) (incomplete error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	room := mostTieredRetries - t.followLocked(s.tables.Tier(), scans)
	for _, scan := range scans {
		q := t.queues[scan.key()]
		if q == nil {
			continue
		}
		before := len(q.retries)
		err := q.extend(s, &scan, before+room)
		incomplete = cmp.Or(incomplete, err)
		room -= len(q.retries) - before
		q.each(&scan, visit)
	}
	return incomplete
}

func (r *retryScan) key() offsetKey { return offsetKey{r.group, r.topic, r.id} }

// followLocked keeps exactly the queues with unconsumed tiered messages, and returns how many retries they have noted.
func (t *tieredRetries) followLocked(tier *metadata.Tier, scans []retryScan) (noted int) {
	former := t.queues
	t.queues = map[offsetKey]*notedQueue{}
	for _, scan := range scans {
		if scan.first >= scan.tiered.End {
			continue
		}
		q, since := former[scan.key()], tier.Topics[scan.topic].Since
		if q == nil || q.since != since || scan.first < q.from {
			q = &notedQueue{since: since}
		}
		q.from, q.to = scan.first, max(q.to, scan.first)
		q.retries = slices.DeleteFunc(q.retries, func(r notedRetry) bool { return r.offset < q.from })
		t.queues[scan.key()] = q
		noted += len(q.retries)
	}
	return noted
}

// extend reads on to the end of the queue's tiered part, until it has noted about limit retries.
func (q *notedQueue) extend(s *Service, scan *retryScan, limit int) (err error) {
	for err == nil && q.to < scan.tiered.End {
		if len(q.retries) >= limit {
			return ErrManyTieredRetries
		}
		end := min(q.to+countBatch, scan.tiered.End)
		q.to, err = scan.read(s, q.to, end, math.MaxInt64, func(r Retry) {
			names := unique.Make(retryNames{r.Group, string(r.Topic)})
			q.retries = append(q.retries, notedRetry{r.Offset, r.RecordOffset, r.Millis, names})
		})
		if q.to < end {
			break
		}
	}
	return err
}

func (q *notedQueue) each(scan *retryScan, visit func(Retry)) {
	var topic []byte
	for _, r := range q.retries {
		_, lost := scan.tiered.Holes.At(r.offset)
		if lost || r.offset >= scan.tiered.End || !scan.isUnconsumed(r.offset) {
			continue
		}
		names := r.names.Value()
		topic = append(topic[:0], names.topic...)
		origin := metadata.Origin{Topic: topic, Millis: r.millis, RecordOffset: r.phyOffset}
		visit(Retry{origin, names.group, scan.topic, scan.id, r.offset})
	}
}
