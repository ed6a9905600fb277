package lite

import (
	"cmp"
	"context"
	"maps"
	"sync"
	"time"

	"raftmq/commitlog/liteindex"
	"raftmq/fsm/pop/inflight"
)

// Backlog is what a consumer group has not finished in all lite topics of its parent.
type Backlog struct {
	// In a wildcard group, all lite topics count as subscribed.
	Subscribed, Others Waiting
	InFlight, Retrying int64
	// Expired counts the messages that were unfinished when their lite topics expired.
	Expired int64
}

// Messages counts the unfinished messages of all lite topics.
func (b Backlog) Messages() int64 { return b.Subscribed.Messages + b.Others.Messages }

// Waiting counts unfinished messages, and the lite topics that have them.
type Waiting struct {
	Names, Messages int64
	// OldestMillis is the store time of the oldest message, or 0. Beyond backlogReads lite topics, it may be too late.
	OldestMillis int64
}

const (
	// backlogReads bounds the streams whose records one count reads, for each of its two purposes.
	backlogReads = 2000
	// A count of more than cachedFrom streams serves for cacheFactor times as long as it took.
	cachedFrom  = 5000
	cacheFactor = 50
)

type cachedBacklog struct {
	Backlog
	until time.Time
}

type backlogCache struct {
	mu     sync.Mutex // is held during a count, so that concurrent callers share it
	counts map[inflight.Subscription]cachedBacklog
}

func (c *backlogCache) forget(of inflight.Subscription) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.counts, of)
}

// Backlog counts for a consumer group that is bound to a topic. With many lite topics, the result is some seconds old.
func (s *Service) Backlog(ctx context.Context, of inflight.Subscription) (Backlog, error) {
	settings, err := s.Binding(of)
	if err != nil {
		return Backlog{}, err
	}
	if !s.IsReady() || s.index.Failure() != nil { // A report on many consumer groups must not wait for each of them.
		return Backlog{}, ErrNotReady
	}
	if err := s.awaitAll(ctx); err != nil {
		return Backlog{}, err
	}
	c := &s.backlogs
	c.mu.Lock()
	defer c.mu.Unlock()
	began := time.Now()
	maps.DeleteFunc(c.counts, func(_ inflight.Subscription, b cachedBacklog) bool { return !began.Before(b.until) })
	if cached, ok := c.counts[of]; ok {
		return cached.Backlog, nil
	}
	b, streams, err := s.countBacklog(of, settings.LiteWildcard)
	if err == nil && streams > cachedFrom {
		if c.counts == nil {
			c.counts = map[inflight.Subscription]cachedBacklog{}
		}
		c.counts[of] = cachedBacklog{b, time.Now().Add(min(cacheFactor*time.Since(began), 30*time.Second))}
	}
	return b, err
}

func (s *Service) countBacklog(of inflight.Subscription, wildcard bool) (b Backlog, streams int, err error) {
	floor := s.floor(of.Topic)
	forFirsts, forTimes := backlogReads, backlogReads
	err = s.each(of, func(stream *liteindex.Stream) bool {
		streams++
		if lag(stream) == 0 {
			return true
		}
		reads, oldest := &forTimes, stream.TailMillis
		if stream.FirstPosition < floor && stream.Offset < stream.First+liteindex.BlockSize {
			reads = &forFirsts // The index remembers where such a stream begins, so later counts reach further.
		}
		if lag(stream) > 1 && *reads > 0 {
			*reads--
			if found, _ := s.unfinished(of.Topic, stream, 1); len(found) > 0 {
				oldest = found[0].StoredMillis
			}
		}
		w := &b.Others
		if wildcard || s.sets.IsSubscribed(of, stream.Name) {
			w = &b.Subscribed
		}
		w.Names++
		w.Messages += lag(stream)
		w.OldestMillis = min(cmp.Or(w.OldestMillis, oldest), oldest)
		return true
	})
	for _, k := range s.entries.StreamKeys() {
		if k.Subscription != of {
			continue
		}
		if stream, _ := s.byID(of, k.Stream); stream.ID != 0 {
			progress, _ := s.entries.Progress(k, stream.First)
			b.InFlight += progress.InFlight
			b.Retrying += progress.Returned
		}
	}
	b.Expired = s.state.Expired(of)
	return b, streams, err
}
