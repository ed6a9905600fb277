package tier

import (
	"context"
	"sync"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/commitlog/throttle"
	"raftmq/fsm/arrivals"
	"raftmq/fsm/metadata"
	"raftmq/fsm/objects"

	"github.com/hashicorp/go-hclog"
)

// A read without its own limit of bytes gets what RocketMQ gives from memory.
const transferBytes, transferMessages = 256 << 10, 32

// SourceConfig describes a Source.
type SourceConfig struct {
	Store  *store.Store
	Tables *metadata.Tables
	// Bucket is nil on a node without --bucket. Reads of tiered messages then never end.
	Bucket objects.Target
	// CacheBytes is the memory for indexes and blocks.
	CacheBytes int64
	// Unpaced lets replays go on without rests while the log grows, so that a fetch takes no simulated time.
	Unpaced bool
	Logger  hclog.Logger
}

// Source implements queues.Source over the log and the bucket. No method waits for the bucket: a miss starts a fetch,
// and returns store.Fetching or queues.ErrFetching (Miss-Moves-Nothing). It starts nothing while no topic is tiered.
//
// Apply changes the tables before it trims the log. So a result of the store is valid if the tables' record of the tier
// is the same before and after the call.
type Source struct {
	*store.Store
	tables  *metadata.Tables
	loader  *loader
	fetches *fetches

	mu        sync.Mutex
	listeners []func(topic []byte, queueID int32, next, tagsCode int64)
}

// NewSource returns a Source. Stop ends its fetches.
func NewSource(cfg SourceConfig) *Source {
	var warnings throttle.Throttle
	failed := func(err error) {
		if allowed, suppressed := warnings.Allow(time.Now()); allowed {
			cfg.Logger.Warn("could not read tiered messages, so their readers wait", "error", err,
				"suppressed", suppressed)
		}
	}
	logEnd := func() int64 {
		_, end := cfg.Store.LogRange()
		return end
	}
	if cfg.Unpaced {
		logEnd = func() int64 { return 0 }
	}
	return &Source{
		Store:   cfg.Store,
		tables:  cfg.Tables,
		loader:  newLoader(cfg.Tables, cfg.Bucket, cfg.CacheBytes, logEnd),
		fetches: newFetches(failed),
	}
}

// Stop ends all fetches, and waits for them. The store stays open.
func (s *Source) Stop() { s.fetches.close() }

// OnArrival adds a listener for new messages and for fetched messages. Its calls may overlap.
func (s *Source) OnArrival(listener func(topic []byte, queueID int32, next, tagsCode int64)) {
	s.Store.OnArrival(listener)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listeners = append(s.listeners, listener)
}

// announce wakes the readers that wait below an offset of a queue, whatever their filters are.
func (s *Source) announce(q queueName, next int64) {
	s.mu.Lock()
	listeners := s.listeners
	s.mu.Unlock()
	for _, listener := range listeners {
		listener([]byte(q.topic), q.id, next, arrivals.AnyTag)
	}
}

// queueLife is a queue since its topic is tiered. An earlier topic of that name may have used the same offsets.
type queueLife struct {
	queueName
	since int64
}

func lifeIn(tier *metadata.Tier, topic string, queueID int32) queueLife {
	return queueLife{queueName{topic, queueID}, tier.Topics[topic].Since}
}

// Replacing also covers the time in which the log has a snapshot's state and the tables do not.
func (s *Source) Replacing() bool { return s.Store.Replacing() || s.tables.BehindLog.Load() }

// Get reads from one block or from the log. It passes a hole like messages that a filter excludes.
func (s *Source) Get(req *store.GetRequest, res *store.GetResult) {
	for {
		tier := s.tables.Tier()
		q := tier.Topics[string(req.Topic)].Queues[req.QueueID].From(req.MinFloor)
		if !q.Empty() && req.Offset < q.End && !s.Replacing() {
			s.getTiered(lifeIn(tier, string(req.Topic), req.QueueID), q, req, res)
			return
		}
		s.Store.Get(req, res)
		if s.tables.BehindLog.Load() { // The store passes over what the snapshot has trimmed.
			res.Release()
			res.Status, res.NextBeginOffset = store.OffsetFoundNull, req.Offset
			res.MinOffset, res.MaxOffset = req.Offset, req.Offset
			return
		}
		if !q.Empty() {
			res.MinOffset = min(res.MinOffset, q.First)
		}
		if tier == s.tables.Tier() {
			return
		}
	}
}

func (s *Source) getTiered(life queueLife, q metadata.TieredQueue, req *store.GetRequest, res *store.GetResult) {
	res.Release()
	res.MinOffset, res.MaxOffset = q.First, max(q.End, s.MaxOffset(life.topic, life.id))
	if req.Offset < q.First {
		res.Status, res.NextBeginOffset = store.OffsetTooSmall, q.First
		return
	}
	if hole, found := q.Holes.At(req.Offset); found {
		res.Status, res.NextBeginOffset = store.NoMatchedMessage, hole.To
		return
	}
	b := s.loader.cache.blockWith(life, req.Offset)
	if b == nil {
		s.fetchBlock(life, req.Offset)
		res.Status, res.NextBeginOffset = store.Fetching, req.Offset
		return
	}
	b.scan(req, res)
	_, logEnd := s.LogRange()
	res.BehindBytes = logEnd - b.lastPosition
	if res.NextBeginOffset == b.end() && b.end() < q.End {
		s.readAhead(life, b.place)
	}
}

// scan collects the messages of a request, as far as the block has them.
func (b *block) scan(req *store.GetRequest, res *store.GetResult) {
	mostBytes, mostMessages := req.MaxBytes, max(req.MaxMsgs, 1)
	if mostBytes == 0 {
		mostBytes, mostMessages = transferBytes, min(mostMessages, transferMessages)
	}
	res.Status, res.NextBeginOffset = store.NoMatchedMessage, req.Offset
	for _, v := range b.records[req.Offset-b.first:] {
		if res.Count >= mostMessages || res.Count > 0 && res.Bytes+len(v) > mostBytes {
			return
		}
		res.NextBeginOffset++
		if req.Match != nil && !req.Match(record.TagsCode(v.Properties())) || !req.Wants(v) {
			continue
		}
		res.Status, res.LastStored = store.Found, v.StoreTimestamp()
		res.Buffers = append(res.Buffers, v)
		res.Count++
		res.Bytes += len(v)
	}
}

// fetchBlock brings the block with an offset into the cache, and wakes its readers.
func (s *Source) fetchBlock(life queueLife, offset int64) {
	type key struct {
		queueLife
		offset int64
	}
	s.fetches.start(key{life, offset}, func(ctx context.Context) error {
		if q := s.tables.TieredQueue(life.topic, life.id).From(offset); q.First != offset || q.Empty() {
			return nil // It has expired or was given up meanwhile, which the readers find out themselves.
		}
		var previous *place
		var atOnce int64
		if b := s.loader.cache.blockWith(life, offset-1); b != nil {
			previous, atOnce = &b.place, 1
		}
		p, err := s.locate(ctx, life, offset, previous)
		if err != nil {
			return err
		}
		return s.loader.pin(ctx, p, atOnce)
	}, func() { s.announce(life.queueName, offset+1) })
}

// PositionAt gives a tiered message the position since which its topic is tiered, and downloads nothing.
func (s *Source) PositionAt(topic []byte, queueID int32, offset int64) (phyOffset int64, ok bool) {
	phyOffset, ok = s.Store.PositionAt(topic, queueID, offset)
	if tiered := s.tables.Tier().Topics[string(topic)]; offset >= 0 && offset < tiered.Queues[queueID].End {
		return tiered.Since, true
	}
	return phyOffset, ok
}

// Hot reports whether a message counts as in memory. A tiered message never does.
func (s *Source) Hot(phyOffset int64) bool {
	return s.Store.Hot(phyOffset) && !s.isTrimmed(phyOffset)
}

func (s *Source) isTrimmed(phyOffset int64) bool {
	low, _ := s.LogRange()
	return phyOffset < low && s.tables.NeedsOffload()
}

// StoreTimeAt takes the time of a tiered message from the tables or the cache, or else returns -1.
func (s *Source) StoreTimeAt(topic string, queueID int32, offset int64) int64 {
	tier := s.tables.Tier()
	q := tier.Topics[topic].Queues[queueID]
	if offset >= q.End {
		return s.Store.StoreTimeAt(topic, queueID, offset)
	}
	if q.From(offset).First != offset {
		return -1
	}
	if offset == q.End-1 {
		return q.LastMillis
	}
	if b := s.loader.cache.blockWith(lifeIn(tier, topic, queueID), offset); b != nil {
		return b.records[offset-b.first].StoreTimestamp()
	}
	return -1
}

// ReadStats has the figures of a Source since the start of the node.
type ReadStats struct {
	Requests, FailedRequests, Bytes uint64
	CacheBytes                      int64
	// Failing is how many fetches are being repeated now, and Err is the error of one of them.
	Failing int
	Err     error
}

// ReadStats never waits for the bucket.
func (s *Source) ReadStats() ReadStats {
	l := s.loader
	failing, err := s.fetches.failing()
	return ReadStats{l.reads.Load(), l.failedReads.Load(), l.readBytes.Load(), l.cache.size(), failing, err}
}
