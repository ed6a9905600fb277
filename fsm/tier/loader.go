package tier

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/objects"

	"golang.org/x/sync/semaphore"
	"golang.org/x/sync/singleflight"
)

const (
	// mostRequests is how many reads of the bucket run at once.
	mostRequests = 32
	// A read may take requestTime, and a further second for each slowestRate bytes. So a request that hangs does not
	// outlast an outage by much. After each patientEvery timeouts, one read gets patientTime, for a very slow bucket.
	requestTime  = 5 * time.Second
	slowestRate  = 128 << 10
	patientEvery = 16
	patientTime  = time.Minute
)

// ErrNoBucket is the error of a node without --bucket in a broker group with tiered storage.
var ErrNoBucket = errors.New("this node has no --bucket")

// loader reads frames through the cache. Its methods wait, and concurrent calls share one request for a frame.
type loader struct {
	tables *metadata.Tables
	from   objects.Target
	cache  *cache
	pace   *replayPace

	flights  singleflight.Group
	requests *semaphore.Weighted
	// Pinned blocks take at most half of the cache if readers wait for them, and a quarter if they are read ahead.
	awaited, ahead budget

	reads, failedReads, readBytes atomic.Uint64
	timeouts                      atomic.Int64 // since the last patient read
}

// budget bounds the memory of blocks from their request until their first read.
type budget struct {
	*semaphore.Weighted
	bytes int64
}

func newBudget(bytes int64) budget { return budget{semaphore.NewWeighted(bytes), bytes} }

func (b budget) cost(p place) int64 { return min(p.memory()+entryOverhead, b.bytes) }

func newLoader(tables *metadata.Tables, from objects.Target, cacheBytes int64, logEnd func() int64) *loader {
	return &loader{
		tables:   tables,
		from:     from,
		cache:    newCache(cacheBytes),
		pace:     newReplayPace(logEnd),
		requests: semaphore.NewWeighted(mostRequests),
		awaited:  newBudget(cacheBytes / 2),
		ahead:    newBudget(cacheBytes / 4),
	}
}

// download returns the checked, compressed bytes of a frame, past the cache.
func (l *loader) download(ctx context.Context, f frame) ([]byte, error) {
	if l.from == nil {
		return nil, ErrNoBucket
	}
	if err := l.requests.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer l.requests.Release(1)
	ctx, cancel := context.WithTimeout(ctx, l.timeLimit(f))
	defer cancel()
	data, err := l.from.Get(ctx, f.object, f.at, f.length)
	l.reads.Add(1)
	l.readBytes.Add(uint64(len(data)))
	if err == nil {
		err = f.check(data)
	} else if ctx.Err() != nil {
		l.timeouts.Add(1)
	}
	if err != nil {
		l.failedReads.Add(1)
		return nil, fmt.Errorf("%s: %w", l.from.Where(f.object), err)
	}
	return data, nil
}

func (l *loader) timeLimit(f frame) time.Duration {
	if l.timeouts.Load() < patientEvery {
		return requestTime + f.transferTime()
	}
	l.timeouts.Store(0)
	return patientTime + f.transferTime()
}

func (e extent) transferTime() time.Duration {
	return time.Duration(e.length) * time.Second / slowestRate
}

// load returns the cached value of a frame. If there is none, keep decodes the frame and puts it into the cache.
func load[T any](ctx context.Context, l *loader, f frame, keep func(packed []byte) (T, error)) (T, error) {
	if cached, found := l.cache.get(f).(T); found {
		return cached, nil
	}
	value, err, _ := l.flights.Do(f.object+"@"+strconv.FormatInt(f.at, 10), func() (any, error) {
		packed, err := l.download(ctx, f)
		if err != nil {
			return nil, err
		}
		if segments := l.tables.Tier().Segments; len(segments) > 0 {
			l.cache.dropBelow(segments[0].From) // Otherwise expired messages would fill the whole cache.
		}
		return keep(packed)
	})
	typed, _ := value.(T)
	return typed, err
}

func (l *loader) index(ctx context.Context, segment command.TieredSegment) (*index, error) {
	f := indexFrame(segment)
	return load(ctx, l, f, func(packed []byte) (*index, error) {
		plain, err := decompress(packed)
		if err != nil {
			return nil, err
		}
		x, err := decodeIndex(segment, plain)
		if err == nil {
			l.cache.put(f, x, x.memory(), nil)
		}
		return x, err
	})
}

func (l *loader) page(ctx context.Context, f frame) ([]byte, error) {
	return load(ctx, l, f, func(packed []byte) ([]byte, error) {
		plain, err := decompress(packed)
		if err != nil {
			return nil, err
		}
		l.cache.put(f, plain, int64(len(plain)), nil)
		return plain, nil
	})
}

// block loads a block. If release is not nil, the block is pinned, and release is called once in every case.
// atOnce is as in replayPace.inTurn.
func (l *loader) block(ctx context.Context, p place, atOnce int64, release func()) (*block, error) {
	b, err := load(ctx, l, p.frame(), func(packed []byte) (*block, error) {
		b, err := l.pace.inTurn(ctx, atOnce, func() (*block, error) {
			plain, err := decompress(packed)
			if err != nil {
				return nil, err
			}
			return decodeBlock(p, plain)
		})
		if err == nil {
			l.cache.put(p.frame(), b, p.memory(), release)
			release = nil
		}
		return b, err
	})
	if release != nil {
		release()
	}
	return b, err
}

// pin loads a block for a waiting reader, as soon as the cache has room for it.
func (l *loader) pin(ctx context.Context, p place, atOnce int64) error {
	cost := l.awaited.cost(p)
	if err := l.awaited.Acquire(ctx, cost); err != nil {
		return err
	}
	_, err := l.block(ctx, p, atOnce, func() { l.awaited.Release(cost) })
	return err
}
