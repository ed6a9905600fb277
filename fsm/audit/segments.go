package audit

import (
	"context"
	"errors"
	"fmt"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

// Pace of agreeOnSegments: how often it looks for full segments, and how many without a checksum it
// does at a look. An old log without any checksums is completed after a while; a new segment is
// found soon after it is full.
const (
	segmentInterval = 2 * time.Second
	segmentsAtOnce  = 8
	// bytesAtOnce allows more segments if they are small, because offloading waits for their checksums.
	bytesAtOnce = 128 << 20
)

// agreeOnSegments stores the checksums of full segments in the tables, once a majority of the
// voters has applied the same bytes.
func (a *Auditor) agreeOnSegments(ctx context.Context) {
	tick := time.NewTicker(segmentInterval)
	defer tick.Stop()
	open := disagreements{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if !command.KindSegmentSum.AllowedAt(a.cfg.Tables.Level()) {
			continue // some node may be of an older raftmq
		}
		size := a.cfg.Store.SegmentSize()
		low, end := a.cfg.Store.LogRange()
		todo := max(segmentsAtOnce, bytesAtOnce/size)
		for from := (low + size - 1) / size * size; from+size <= end && todo > 0 && ctx.Err() == nil; from += size {
			if _, ok := a.cfg.Tables.SegmentSum(from); ok {
				continue
			}
			todo--
			if err := a.agreeOn(ctx, from); ctx.Err() == nil && open.isNew(from, err) {
				a.logger.Warn("no majority has confirmed a segment's checksum yet, retrying", "segment", from,
					"error", err)
			}
		}
		open.dropBefore(low)
	}
}

// disagreements are the segments whose disagreement was logged.
type disagreements map[int64]bool

// isNew records the outcome for a segment, and reports whether a disagreement has begun.
func (d disagreements) isNew(segment int64, err error) bool {
	if err == nil {
		delete(d, segment)
		return false
	}
	had := d[segment]
	d[segment] = true
	return !had
}

// dropBefore forgets segments that are gone.
func (d disagreements) dropBefore(low int64) {
	for segment := range d {
		if segment < low {
			delete(d, segment)
		}
	}
}

var errNoAgreement = errors.New("too few voters have applied the same bytes, or could be asked")

// agreeOn asks all voters for the checksum of a segment as they have applied it, and proposes the
// majority's.
func (a *Auditor) agreeOn(ctx context.Context, from int64) error {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	members, err := a.cfg.Members()
	if err != nil {
		return err
	}
	var sums []uint32
	voters := 0
	for _, s := range members {
		if !s.Voter {
			continue
		}
		voters++
		sum, err := a.cfg.Replicas.SegmentSum(ctx, s.ID, from)
		if err != nil {
			a.logger.Debug("no checksum of a segment", "node", s.ID, "segment", from, "error", err)
			continue
		}
		sums = append(sums, sum)
	}
	sum, err := agreed(sums, voters)
	if err != nil {
		return err
	}
	err = a.cfg.Commit(ctx, command.SegmentSum{From: from, Sum: sum})
	if errors.Is(err, metadata.ErrSegment) {
		return nil // trimmed meanwhile
	}
	return err
}

// agreed is the checksum that more than half of all voters have, of those that answered.
func agreed(sums []uint32, voters int) (uint32, error) {
	votes := map[uint32]int{}
	for _, sum := range sums {
		if votes[sum]++; votes[sum] > voters/2 {
			return sum, nil
		}
	}
	return 0, fmt.Errorf("%w: %d voters, %d answered with %d different checksums", errNoAgreement, voters, len(sums),
		len(votes))
}
