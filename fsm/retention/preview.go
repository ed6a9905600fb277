package retention

import (
	"slices"
	"sort"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
)

// Preview is what other limits would delete of the log as it is now.
type Preview struct {
	// Bytes would be deleted of the LogBytes that there are. NewestMillis is the store time of the newest of them.
	Bytes, LogBytes, NewestMillis int64
	// Begins is when the deletion would begin. It is zero if that is at once.
	Begins time.Time
	Unread []command.Loss
}

// Stricter reports whether messages can be deleted that the former limits would keep.
func (l Limits) Stricter(former Limits) bool {
	return l.FileReservedTime < former.FileReservedTime || former.Tiered && !l.Tiered ||
		l.CleanForcibly && (!former.CleanForcibly || l.CleanForciblyRatio < former.CleanForciblyRatio)
}

// Preview may be called while Run runs. With limits.Tiered, the bytes leave the disk, but the topics that outlive the
// log lose nothing. The consumers of lite topics do, because they read only the local log.
func (l *Loop) Preview(limits Limits) (p Preview, err error) {
	s, now := l.cfg.Store, l.cfg.Now().In(l.cfg.Location)
	size := s.SegmentSize()
	low, end := s.LogRange()
	boundary := func(segments int64) int64 { return max(low, (low/size+segments)*size) }
	sealed := lastSegment(end, size)/size - low/size
	horizon := l.cfg.Ages.horizon(limits.FileReservedTime)
	expired := int64(sort.Search(int(sealed), func(i int) bool {
		next := boundary(int64(i) + 1)
		millis, readErr := s.NewestBefore(next)
		if readErr != nil {
			err = readErr
		}
		return !horizon.covers(store.Stamp{PhyOffset: next - 1, Millis: millis})
	}))
	full, forced := space(s, limits)
	if !limits.CleanForcibly {
		forced = 0
	}
	expiredTo, newestBefore := boundary(expired), s.NewestBefore
	if l.expiresWhole(end, horizon) {
		expiredTo, newestBefore = end, s.StoreTimeUpTo
	}
	to := max(expiredTo, forcedTo(s, forced))
	if p.Bytes, p.LogBytes = to-low, end-low; p.Bytes == 0 || err != nil {
		return p, err
	}
	if !full && !limits.Tiered {
		p.Begins = nextHour(now, limits.DeleteWhen)
	}
	if p.NewestMillis, err = newestBefore(to); err == nil {
		p.Unread, err = l.cfg.Unread(low, expiredTo, to)
	}
	if limits.Tiered {
		keepers, terms := l.cfg.Tables.Keepers(), command.Terms{Expired: true, Reserved: limits.FileReservedTime}
		p.Unread = slices.DeleteFunc(p.Unread, func(u command.Loss) bool {
			return keepers.Offloads(u.Topic, terms) && l.cfg.Tables.LiteParent(u.Group) != u.Topic
		})
	}
	return p, err
}

// expiresWhole reports whether the last segment would be closed and deleted too.
func (l *Loop) expiresWhole(end int64, h horizon) bool {
	s := l.cfg.Store
	_, hasMessages, _ := s.NextMessage(lastSegment(end, s.SegmentSize())) // A segment that cannot be read stays open.
	if !hasMessages || l.cfg.Tables.Level() < command.LevelSegmentClose {
		return false
	}
	newest, err := s.StoreTimeUpTo(end)
	return err == nil && h.covers(store.Stamp{PhyOffset: end - 1, Millis: newest})
}

// nextHour returns when the next of some hours of the day begins, or zero if it is one of them now.
func nextHour(now time.Time, hours []int) time.Time {
	for ahead := 1; ahead <= 48 && !slices.Contains(hours, now.Hour()); ahead++ {
		at := time.Date(now.Year(), now.Month(), now.Day(), now.Hour()+ahead, 0, 0, 0, now.Location())
		if slices.Contains(hours, at.Hour()) {
			return at
		}
	}
	return time.Time{}
}
