package consumequeue

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"

	"raftmq/commitlog/mappedfile"
)

// load opens every <topic>/<queue id> folder. Other files there are logged and left alone.
func (s *Set) load(point Point, low int64) error {
	topics, err := os.ReadDir(s.opts.Dir)
	if err != nil {
		return fmt.Errorf("consumequeue: %w", err)
	}
	var found []*Queue
	for _, t := range topics {
		dir := filepath.Join(s.opts.Dir, t.Name())
		if !t.IsDir() || !ValidTopic(t.Name()) {
			s.logger.Warn("ignoring a file that is not a topic folder", "path", dir)
			continue
		}
		ids, err := os.ReadDir(dir)
		if err != nil {
			return fmt.Errorf("consumequeue: %w", err)
		}
		for _, d := range ids {
			id, err := strconv.ParseInt(d.Name(), 10, 32)
			if err != nil || id < 0 || strconv.FormatInt(id, 10) != d.Name() || !d.IsDir() {
				s.logger.Warn("ignoring a file that is not a queue folder", "path", filepath.Join(dir, d.Name()))
				continue
			}
			found = append(found, newQueue(&s.opts, s.pool, t.Name(), int32(id)))
		}
	}
	return s.loadAll(found, point, low)
}

// loadAll loads queues side by side: with tens of thousands of them it is all system calls.
func (s *Set) loadAll(found []*Queue, point Point, low int64) error {
	var (
		wg   sync.WaitGroup
		mu   sync.Mutex // guards next, errs
		next int
		errs []error
	)
	take := func() *Queue {
		mu.Lock()
		defer mu.Unlock()
		if next == len(found) || len(errs) > 0 {
			return nil
		}
		next++
		return found[next-1]
	}
	for range min(len(found), 2*runtime.GOMAXPROCS(0)) {
		wg.Go(func() {
			r := &unitReader{fs: s.fs()}
			for q := take(); q != nil; q = take() {
				err := q.load(r, point.PhyOffset, low)
				if err != nil {
					mu.Lock()
					errs = append(errs, err)
					mu.Unlock()
				}
			}
		})
	}
	wg.Wait()
	for _, q := range found {
		if q.max.Load() > 0 {
			s.adopt(q)
		} else {
			s.leftovers.add(q.dir)
		}
	}
	return errors.Join(errs...)
}

// adopt adds a queue whose extent is known. No other goroutine uses the set yet.
func (s *Set) adopt(q *Queue) {
	s.queues[key{q.topic, q.id}] = q
	s.count.Add(1)
	s.total.Add(q.max.Load())
	s.raised.firsts += q.min.Load()
}

// compare checks the sums of the point, which a lost folder, file or range of units changes.
func (s *Set) compare(want Point) error {
	got := s.Point(want.PhyOffset)
	if got.Begin > want.Begin {
		// Old segments went, and files of old units with them, since the point was written.
		want.Begin, want.Firsts = got.Begin, max(got.Firsts, want.Firsts)
	}
	if got.Begin == want.Begin && got.Queues < want.Queues && got.Units-got.Firsts == want.Units-want.Firsts {
		return nil // Only queues without units are missing, as after a Drop.
	}
	if got != want {
		return fmt.Errorf("%w: %s has %+v, expected %+v", ErrDamaged, s.opts.Dir, got, want)
	}
	return nil
}

// load finds min and max among what is on disk. A file sequence is, up to power loss,
//
//	filler*  units of records below the point  units behind it, or zeroes
//
// and only the middle part is durable; Min is its first unit of a record at or behind low. A queue without a middle
// part stays empty: dispatch makes it again. Files are read, not mapped: the first use opens them.
func (q *Queue) load(r *unitReader, point, low int64) (err error) {
	defer func() {
		err = errors.Join(err, r.close())
		if err != nil && !errors.Is(err, ErrDamaged) {
			err = fmt.Errorf("consumequeue %s/%d: %w", q.topic, q.id, err)
		}
	}()
	if err := q.list(r); err != nil {
		return err
	}
	lo, hi, err := q.extent(r, point)
	if err != nil || lo == hi {
		return err
	}
	if err := q.cut(r, hi); err != nil {
		return err
	}
	first, err := gallop(lo, hi, func(n int64) (bool, error) {
		u, err := r.unit(n)
		return u.PhyOffset >= low, err
	})
	from := low
	if err == nil && first < hi {
		var u Unit
		u, err = r.unit(first)
		from = u.PhyOffset
	}
	if err != nil {
		return err
	}
	q.min.Store(first)
	q.from.Store(from)
	q.max.Store(hi)
	q.begin.Store(r.begin)
	return nil
}

// list gives the queue's files to r. Files that a crash has left too short are extended first; any
// other irregularity is ErrDamaged.
func (q *Queue) list(r *unitReader) error {
	whole, err := r.open(q)
	if err != nil || whole {
		return err
	}
	files, err := q.openFiles()
	if err == nil {
		err = files.Close()
	}
	if err == nil {
		whole, err = r.open(q)
	}
	if errors.Is(err, mappedfile.ErrLayout) || err == nil && !whole {
		return fmt.Errorf("%w: %s/%d: %w", ErrDamaged, q.topic, q.id, errors.Join(mappedfile.ErrLayout, err))
	}
	return err
}

// cut zeroes what is behind max. After a clean stop there is nothing to zero, and thousands of
// queues must not cost a sync each to find that out: units are written in order, so a zero unit at
// max means that the rest is zero too. After a power loss it may not be, if the page of max was
// lost and a later one wasn't; such units are written again, with the same bytes, before a later
// point can reach their records, so no Open takes them for what they are not.
func (q *Queue) cut(r *unitReader, max int64) error {
	if max == r.end {
		return nil
	}
	if u, err := r.unit(max); err != nil || u == (Unit{}) {
		return err
	}
	files, err := q.openFiles()
	if err != nil {
		return err
	}
	return errors.Join(files.Truncate(max*UnitSize), files.Close())
}

// gallop is search with growing steps from lo on. Where there are many queues, most are short: a
// binary search would read empty pages from the middle of each file.
func gallop(lo, hi int64, f func(int64) (bool, error)) (int64, error) {
	step := int64(1)
	for at := lo; at < hi; at, step = at+step, step*2 {
		ok, err := f(at)
		if err != nil {
			return 0, err
		}
		if ok {
			return search(lo, at, f)
		}
		lo = at + 1
	}
	return search(lo, hi, f)
}

// extent finds the middle part, [lo, hi), by searching, and looks at both ends of each file, so
// that a file with other content is not accepted.
func (q *Queue) extent(r *unitReader, point int64) (lo, hi int64, err error) {
	lo, err = gallop(r.begin, r.end, func(n int64) (bool, error) {
		u, err := r.unit(n)
		return !u.IsFiller(), err
	})
	if err != nil {
		return 0, 0, err
	}
	hi, err = gallop(lo, r.end, func(n int64) (bool, error) {
		u, err := r.unit(n)
		return !u.IsRecord() || u.End() > point, err
	})
	if err != nil || lo == hi {
		return 0, 0, err
	}
	var before Unit
	for at := lo; at < hi; at += q.inFile - at%q.inFile {
		for _, n := range [2]int64{at, min(hi, at+q.inFile-at%q.inFile) - 1} {
			u, err := r.unit(n)
			if err != nil {
				return 0, 0, err
			}
			if !u.IsRecord() || u.End() > point || u != before && u.PhyOffset < before.End() {
				return 0, 0, fmt.Errorf("%w: %s/%d: unit %d {%d %d %d} among units below physical offset %d",
					ErrDamaged, q.topic, q.id, n, u.PhyOffset, u.Size, u.TagsCode, point)
			}
			before = u
		}
	}
	return lo, hi, nil
}
