// Package queues is the one reader of what consumers and tools see of the stored messages: the span of a queue, the
// start of a new consumer group, reads by queue offset and by physical offset, and searches by time and by key. It
// hides the messages that have expired, were purged, or belong to a deleted topic.
//
// Every read tells ErrGone from ErrNotYet. Only ErrGone rests on a replicated record, so only ErrGone may move an
// offset or end a delivery (Facts-Only). Only Await and a search by key wait.
//
// Replication, repair, backups, deduplication and the delivery of timer messages need the local bytes whatever
// consumers see, so they read the store themselves. The delivery of delayed and half messages reads the Source.
package queues

import (
	"context"
	"errors"
	"fmt"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/metadata"
)

// Errors of reads.
var (
	// ErrGone means that retention, a purge or the deletion of its topic has removed the message for good.
	ErrGone = errors.New("the message has been deleted")
	// ErrExpired is the ErrGone of a message that the log still has, but that has expired or was purged.
	ErrExpired = fmt.Errorf("%w by its topic's retention or by a purge", ErrGone)
	// ErrNotYet means that the message may exist, but that this node cannot read it now. Its bytes may be under repair.
	ErrNotYet = errors.New("the message cannot be read now")
	// ErrNotDispatched is the ErrNotYet of a message that is not in its consume queue yet, so no consumer has had it.
	ErrNotDispatched = fmt.Errorf("%w, because it has not reached its queue", ErrNotYet)
	// ErrFetching is the ErrNotYet of a message in the bucket. Its download has begun, and Await waits for it.
	ErrFetching = fmt.Errorf("%w, because it is being fetched from the bucket", ErrNotYet)
	// ErrNoRecord means that no message begins at a physical offset of this node's log.
	ErrNoRecord = errors.New("no message is stored at this offset")
)

// Source has the messages. store.Store implements it, and describes the methods. tier.Source adds the bucket.
type Source interface {
	Bounds
	LogRange() (low, end int64)
	Replacing() bool
	SegmentSize() int64
	OnArrival(func(topic []byte, queueID int32, next, tagsCode int64))
	Hot(phyOffset int64) bool
	Get(req *store.GetRequest, res *store.GetResult)
	RecordAt(phyOffset int64) (rec []byte, release func(), err error)
	DamageAt(phyOffset int64) error
	Query(ctx context.Context, q store.QueryRequest) (*store.QueryResult, error)
	PositionAt(topic []byte, queueID int32, offset int64) (phyOffset int64, ok bool)
	StoreTimeAt(topic string, queueID int32, offset int64) int64
	OffsetByTime(topic string, queueID int32, millis int64) (int64, error)
	LastOffsetByTime(topic string, queueID int32, millis int64) (int64, error)
	OffsetAtPosition(topic string, queueID int32, position int64) (int64, error)
}

// Config describes a Reader.
type Config struct {
	Source Source
	Tables *metadata.Tables
	// Unheard returns for how long this leader may have missed changes of another broker group. It may be nil.
	Unheard func(brokerGroup string) time.Duration
	Now     func() time.Time
}

// Reader reads the queues of one node. Any goroutine may call its methods.
type Reader struct {
	cfg Config
	// expired is Tables.Expired. It is made once, so that a read allocates nothing.
	expired func(record.View) bool
}

// New returns a Reader.
func New(cfg Config) *Reader { return &Reader{cfg: cfg, expired: cfg.Tables.Expired} }

// notYet turns a failure of the source into ErrNotYet. While the log is being replaced, no result of the source counts.
func (r *Reader) notYet(err error) error {
	if errors.Is(err, ErrNotYet) {
		return err
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotYet, err)
	}
	if r.cfg.Source.Replacing() {
		return fmt.Errorf("%w, because the node is catching up", ErrNotYet)
	}
	return nil
}
