package queues

import (
	"context"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
)

// A search for an offset covers the dispatched messages. While dispatch lags, its result can be too low and is never
// too high, so a consumer that begins there skips nothing. Its error is always ErrNotYet.

// OffsetByTime returns the offset of the first message that was stored at or after a time, or the queue's end if all
// messages are older.
func (r *Reader) OffsetByTime(topic string, queueID int32, millis int64) (int64, error) {
	offset, err := r.cfg.Source.OffsetByTime(topic, queueID, millis)
	return r.Span(topic, queueID).Next(offset), r.notYet(err)
}

// LastOffsetByTime returns the offset of the last message that was stored at or before a time, or the queue's first
// offset if all messages are newer.
func (r *Reader) LastOffsetByTime(topic string, queueID int32, millis int64) (int64, error) {
	offset, err := r.cfg.Source.LastOffsetByTime(topic, queueID, millis)
	return r.Span(topic, queueID).Next(offset), r.notYet(err)
}

// OffsetAtPosition returns the offset of the first message that begins at or after a physical offset, or the queue's
// end. It reads no message.
func (r *Reader) OffsetAtPosition(topic string, queueID int32, phyOffset int64) (int64, error) {
	offset, err := r.cfg.Source.OffsetAtPosition(topic, queueID, phyOffset)
	return r.Span(topic, queueID).Next(offset), r.notYet(err)
}

// StoreTime returns when the message at an offset of a queue was stored, in Unix milliseconds. With ErrGone or
// ErrNotYet it returns -1, which stands for an unknown time in RocketMQ's responses. Reports on lag call it for many
// queues, so it uses only what is on this node, and must never cause a download.
func (r *Reader) StoreTime(topic string, queueID int32, offset int64) (millis int64, err error) {
	if offset < r.Span(topic, queueID).First {
		return -1, ErrGone
	}
	if millis = r.cfg.Source.StoreTimeAt(topic, queueID, offset); millis < 0 {
		return -1, ErrNotYet
	}
	return millis, nil
}

// EarliestStoreTime is StoreTime for the first record of the log, whether or not its message has expired.
func (r *Reader) EarliestStoreTime() (millis int64, err error) {
	low, _ := r.cfg.Source.LogRange()
	rec, release, err := r.cfg.Source.RecordAt(low)
	if err != nil {
		return -1, r.whyNoRecord(low, err)
	}
	defer release()
	return record.View(rec).StoreTimestamp(), nil
}

// Query finds messages by key. It has the errors of store.Store.Query, none of which means that a message is gone.
func (r *Reader) Query(ctx context.Context, q store.QueryRequest) (*store.QueryResult, error) {
	q.Skip = r.expired
	return r.cfg.Source.Query(ctx, q)
}

// UnsearchedUntil returns the store time of a topic's newest tiered message, or 0. Query finds no tiered message.
func (r *Reader) UnsearchedUntil(topic string) (millis int64) {
	for id := range r.cfg.Tables.Tier().Topics[topic].Queues {
		if q := r.cfg.Tables.TieredQueue(topic, id); !q.Empty() {
			millis = max(millis, q.LastMillis)
		}
	}
	return millis
}
