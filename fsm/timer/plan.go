package timer

import (
	"context"
	"fmt"

	"raftmq/commitlog/record"
)

// plan says what Keep does with the unfinished records that hold up a trim. The zero value copies nothing.
type plan struct {
	// copyBelow is the physical offset below which records are copied. Copying is what lets retention free a disk, so
	// it goes on while the cluster refuses messages. It then lives on the last free space, and a segment that is copied
	// in part frees nothing. So a segment is begun only if all of it fits.
	copyBelow int64
	// Messages that are due by dueMillis are delivered instead, except the recalled ones. That takes the same space.
	// Otherwise a disk that is full of timers would stay so when they are due, since it allows no other delivery.
	dueMillis int64
	recalled  recalls
}

// plan prepares the copying of the records below a physical offset.
func (s *Service) plan(ctx context.Context, to int64) (p plan, err error) {
	if p.copyBelow, err = s.fitsBelow(to, s.cfg.Room(ctx)); err != nil || s.cfg.MayStore() == nil {
		return p, err
	}
	p.dueMillis = s.cfg.Now().UnixMilli() // The clock is read before the end of the queue, as in step.
	p.recalled, err = s.recallsUpTo(ctx, p.dueMillis)
	return p, err
}

// fitsBelow returns the segment boundary, at most to, below which the copies fit into so much room. It takes no lock,
// so deliveries go on.
func (s *Service) fitsBelow(to, room int64) (int64, error) {
	q, size, progress := queue{store: s.cfg.Store}, s.cfg.Store.SegmentSize(), s.cfg.Tables.Timers()
	if room/3 > size {
		return to, nil // Keep stops before that is used.
	}
	var sum, first int64
	err := q.eachOpen(progress, q.readable(), func(e entry, v record.View) (more bool) {
		segment := v.PhyOffset() / size * size
		if segment >= to || deleted(e, v, progress) {
			return segment < to
		}
		if sum == 0 {
			first = segment
		}
		if next := sum + int64(v.Size()+Room); next <= room || segment == first {
			sum = next
			return true
		}
		to = segment
		return false
	})
	if err == nil && sum > room {
		err = fmt.Errorf("timer: copying the messages that wait in the oldest segment needs %d bytes, but a majority "+
			"of the disks has room for only %d: free some space", sum, room)
	}
	return to, err
}

// recallsUpTo returns the unfinished recalls of messages that are due by a time.
func (s *Service) recallsUpTo(ctx context.Context, millis int64) (recalls, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	progress, end, err := s.state(ctx)
	if err != nil {
		return nil, err
	}
	q, found := &s.index.queue, recalls{}
	var due []entry
	if err := q.each(progress.Floor, end, func(e entry) {
		if e.Recall && e.Millis <= millis && !progress.Finished(e.offset, e.Expiry()) {
			due = append(due, e)
		}
	}); err != nil {
		return nil, err
	}
	for _, e := range due {
		v, err := q.read(e)
		if err != nil {
			return nil, err
		}
		found.add(e.Timer, v)
		q.release()
	}
	return found, nil
}
