package store

import (
	"os"
	"time"

	"raftmq/commitlog/pace"
	"raftmq/commitlog/platform"
)

// To free the blocks and the cached pages of a whole segment can stall the disk for a second, and all nodes delete a
// segment at the same moment. So the cleaner keeps a deleted segment open, and truncates it step by step. The segment
// has no name by then, so a crash leaves nothing behind.
const (
	shrinkStep = 1 << 20
	// shrinkRound is how long the cleaner's other work waits for the shrinking.
	shrinkRound = time.Second
	// smallSegment is the size up to which a segment is freed at once.
	smallSegment = 16 << 20
	// shrinkMargin is how many percent the disk must be below the ratios at which messages are lost or refused.
	shrinkMargin = 5
)

// shrinking is a deleted segment that still takes space.
type shrinking struct {
	file *os.File
	pace pace.Copy
}

// mayShrinkSlowly reports whether nothing waits for the space of deleted segments.
func (s *Store) mayShrinkSlowly() bool {
	if s.cfg.ForcedCleaningRatio == nil || s.cfg.SegmentSize <= smallSegment {
		return false
	}
	limit := min(s.cfg.ForcedCleaningRatio(), s.cfg.DiskWarningRatio) - shrinkMargin
	space := s.Space() // The files of the queues and the key index are deleted after the segments.
	for _, disk := range []Disk{space.CommitLog, space.ConsumeQueue, space.Index} {
		if disk.Ratio() > float64(limit)/100 || s.isTight(disk) {
			return false
		}
	}
	return s.Flags().Writeable()
}

// removeFirstSlowly deletes the segment at an offset, and leaves it to shrink to free its space.
func (s *Store) removeFirstSlowly(segment int64) (removed int, err error) {
	file, openErr := os.OpenFile(s.log.SegmentPath(segment), os.O_WRONLY, 0)
	removed, err = s.log.DeleteBefore(segment + s.cfg.SegmentSize)
	switch {
	case openErr != nil:
	case platform.IsLastReference(file): // A view, a hard link or another program would lose its bytes.
		s.cleaner.shrinking.Store(&shrinking{file: file})
	default:
		_ = file.Close() // Nothing was written.
	}
	return removed, err
}

// shrink frees space of the deleted segment for at most shrinkRound. It returns false if there is no such segment.
func (s *Store) shrink() bool {
	segment := s.cleaner.shrinking.Load()
	if segment == nil {
		return false
	}
	more := true
	for began := time.Now(); more && time.Since(began) < shrinkRound; {
		more = s.mayShrinkSlowly() && segment.step()
		segment.pace.Note(shrinkStep, s.log.MaxOffset())
		segment.pace.Job().Rest(s.stop, shrinkStep)
	}
	if !more {
		s.endShrinking()
	}
	return true
}

// step truncates the segment, and reports whether a further step must follow.
// After an error, closing the file frees the rest.
func (s *shrinking) step() bool {
	info, err := s.file.Stat()
	if err != nil || info.Size() <= shrinkStep {
		return false
	}
	size := min(info.Size()-shrinkStep, platform.Describe(info).DiskBytes) // A closed segment ends with a hole.
	return s.file.Truncate(size) == nil
}

func (s *Store) endShrinking() {
	if segment := s.cleaner.shrinking.Load(); segment != nil {
		_ = segment.file.Close() // Nothing of it is needed.
		s.cleaner.shrinking.Store(nil)
	}
}
