package tier

import (
	"context"
	"errors"
	"fmt"

	"raftmq/commitlog/pace"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/objects"
)

// ErrNoSum means that the voters have not agreed on a segment's checksum yet. They do so within seconds.
var ErrNoSum = errors.New("the voters have not confirmed the segment's checksum yet")

// Offloader writes the objects of segments. It runs on the leader, one call at a time, and deletes nothing.
type Offloader struct {
	Store  *store.Store
	Tables *metadata.Tables
	// Bucket is nil on a node without --bucket.
	Bucket objects.Target
	// Generation returns the id under which this leader writes to the bucket. It returns an error unless the bucket
	// has this leader's backup of the log up to a physical offset, without a conflict (Copy-Harms-Nothing).
	Generation func(ctx context.Context, logEnd int64) (string, error)
	// Confirm returns nil when a majority of the voters has read a segment's index (Read-Back-First).
	Confirm func(ctx context.Context, segment command.TieredSegment) error

	pace pace.Copy
	// unconfirmed is the last index that the voters could not read.
	unconfirmed *command.TieredSegment
}

// Offload uploads what must be kept of the segment at a physical offset, and returns the record for its trim. A segment
// without such messages needs no bucket.
func (o *Offloader) Offload(ctx context.Context, from int64, terms command.Terms) (*command.Offload, error) {
	agreed, known := o.Tables.SegmentSum(from)
	if !known {
		return nil, ErrNoSum
	}
	ctx = objects.Throttle(ctx, o.pace.Job())
	w := newWriter(o, from, terms)
	if err := w.writeData(ctx, agreed); err != nil {
		return nil, err
	}
	result := w.offload()
	if len(result.Kept) == 0 {
		return result, nil
	}
	if err := w.writeIndex(ctx, result); err != nil {
		return nil, err
	}
	if err := o.confirm(ctx, *result.Segment); err != nil {
		return nil, err
	}
	// The volume may have been unmounted meanwhile, or another cluster may have taken the bucket over.
	generation, err := o.Generation(ctx, from+o.Store.SegmentSize())
	if err != nil {
		return nil, err
	}
	if generation != result.Segment.Generation {
		return nil, errors.New("the backup has begun a new generation during the upload")
	}
	return result, nil
}

func (o *Offloader) confirm(ctx context.Context, segment command.TieredSegment) error {
	o.unconfirmed = nil
	err := o.Confirm(ctx, segment)
	if err != nil {
		o.unconfirmed = &segment
	}
	return err
}

// begin returns the generation for the objects of a segment, or why nothing may be written now.
func (o *Offloader) begin(ctx context.Context, from int64) (generation string, err error) {
	if o.Bucket == nil {
		return "", ErrNoBucket
	}
	generation, err = o.Generation(ctx, from+o.Store.SegmentSize())
	if err != nil {
		return "", err
	}
	if err := CheckNewest(ctx, o.Bucket, o.Tables.Tier()); err != nil {
		return "", err
	}
	if o.unconfirmed == nil || CheckIndex(ctx, o.Bucket, *o.unconfirmed) != nil {
		return generation, nil
	}
	return generation, o.confirm(ctx, *o.unconfirmed) // Until the voters see this bucket, another upload is in vain.
}

// CheckNewest returns an error unless a bucket has the newest index. A bucket without it is wrong or incomplete.
func CheckNewest(ctx context.Context, bucket objects.Target, tier *metadata.Tier) error {
	if len(tier.Segments) == 0 {
		return nil
	}
	if err := CheckIndex(ctx, bucket, tier.Segments[len(tier.Segments)-1]); err != nil {
		return fmt.Errorf("the newest tiered segment cannot be read: %w", err)
	}
	return nil
}

// CheckIndex reads the index of a segment from a bucket, which may be nil.
func CheckIndex(ctx context.Context, bucket objects.Target, segment command.TieredSegment) error {
	if bucket == nil {
		return ErrNoBucket
	}
	f := indexFrame(segment)
	ctx, cancel := context.WithTimeout(ctx, requestTime+f.transferTime())
	defer cancel()
	data, err := bucket.Get(ctx, f.object, f.at, f.length)
	if err == nil {
		data, err = f.unpack(data)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", bucket.Where(f.object), err)
	}
	_, err = decodeIndex(segment, data)
	return err
}
