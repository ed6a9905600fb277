package consumequeue

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"

	"raftmq/commitlog/mappedfile"
)

// Queue is the units of one topic and queue id. Its methods may be called from any goroutine
// and stay safe (ErrClosed) after the set was closed or cleared.
type Queue struct {
	topic  string
	id     int32
	dir    string
	opts   *mappedfile.Options // the set's; Dir is filled in by openFiles
	inFile int64               // units in a file

	min, max atomic.Int64 // readable units are [min, max)
	begin    atomic.Int64 // the first file's first unit, at or below min
	from     atomic.Int64 // no unit from min on names a record below this physical offset

	// files is nil before the first write and while the pool has closed it. Its own end does not
	// count: after Open it is the end of the last file, and [min, max) says what is readable.
	files  atomic.Pointer[mappedfile.Queue]
	pool   *pool
	opened int         // files the pool counts; its mu guards it
	gone   atomic.Bool // it was dropped, or the set was cleared
	used   atomic.Bool
	// rw is held shared for writes and flushes, and exclusively to close the files.
	rw    sync.RWMutex
	dirty atomic.Bool // has units that no flush has covered yet; set with rw held

	meter meter

	// writing is held while units are added, and while the held ones are written. It is taken before rw.
	writing sync.Mutex
	held    atomic.Pointer[heldUnits] // nil: all units are in the files

	// The rest belongs to Batch's goroutine.
	name []byte // topic, for callbacks
	slot int    // place in the running batch, -1 when it has no unit there
}

func newQueue(opts *mappedfile.Options, pool *pool, topic string, id int32) *Queue {
	return &Queue{
		topic:  topic,
		id:     id,
		opts:   opts,
		pool:   pool,
		name:   []byte(topic),
		slot:   -1,
		dir:    filepath.Join(opts.Dir, topic, strconv.Itoa(int(id))),
		inFile: opts.FileSize / UnitSize,
	}
}

// Topic is the queue's topic.
func (q *Queue) Topic() string { return q.topic }

// ID is the queue id.
func (q *Queue) ID() int32 { return q.id }

// Min is the first queue offset that has a unit; equal to Max when there is none.
func (q *Queue) Min() int64 { return q.min.Load() }

// Max is the queue offset after the last readable unit.
func (q *Queue) Max() int64 { return q.max.Load() }

// View is a counted run of units. Units may be used until Release.
type View struct {
	Units    Units
	file     mappedfile.View
	inMemory bool // the units are held, and file is empty
}

// Release gives the view back, once.
func (v *View) Release() {
	if !v.inMemory {
		v.file.Release()
	}
}

// View returns the units from offset n on, at most max of them and at least one, as far as
// they are in one file. ErrRange when n is not in [Min, Max).
func (q *Queue) View(n int64, max int) (View, error) {
	lo, hi := q.min.Load(), q.max.Load()
	if n < lo || n >= hi || max <= 0 {
		return View{}, fmt.Errorf("%w: %s/%d offset %d, has [%d, %d)", ErrRange, q.topic, q.id, n, lo, hi)
	}
	// Not beyond max: units that a batch is still writing must not be read.
	count := min(hi-n, int64(max))
	if h := q.held.Load(); h != nil && n < h.first {
		count = min(count, h.first-n)
	} else if h != nil && n < h.end() {
		from, to := n-h.first, min(n+count, h.end())-h.first
		return View{Units: h.units[from*UnitSize : to*UnitSize], inMemory: true}, nil
	}
	for {
		files, err := q.pool.get(q)
		if err != nil {
			return View{}, err
		}
		file, err := files.View(n*UnitSize, int(count)*UnitSize)
		if errors.Is(err, mappedfile.ErrClosed) {
			continue // by the pool, just now; or for good, which get will say
		}
		if errors.Is(err, mappedfile.ErrOutOfRange) && n >= q.min.Load() {
			// it was removed while the queue was closed
			err = fmt.Errorf("%s: %w", q.path(n-n%q.inFile), fs.ErrNotExist)
		}
		if err != nil {
			return View{}, fmt.Errorf("consumequeue %s/%d: %w", q.topic, q.id, err)
		}
		b := file.Bytes
		return View{Units: Units(b[:len(b)-len(b)%UnitSize]), file: file}, nil
	}
}

// At returns unit n. ErrRange when there is none.
func (q *Queue) At(n int64) (Unit, error) {
	v, err := q.View(n, 1)
	if err != nil {
		return Unit{}, err
	}
	defer v.Release()
	return v.Units.At(0), nil
}

// Search returns the smallest n in [Min, Max] for which f(n, unit n) is true, Max when there is
// none; f must be false up to some unit and true from there on.
func (q *Queue) Search(f func(int64, Unit) (bool, error)) (int64, error) {
	return search(q.Min(), q.Max(), func(n int64) (bool, error) {
		u, err := q.At(n)
		if err != nil {
			return false, err
		}
		return f(n, u)
	})
}

// OffsetAt returns the first offset in [Min, Max] whose record begins at or after a physical offset.
func (q *Queue) OffsetAt(position int64) (int64, error) {
	if first := q.Min(); position <= q.from.Load() && first == q.Min() {
		return first, nil
	}
	return search(q.Min(), q.Max(), func(n int64) (bool, error) {
		u, err := q.At(n)
		if n < q.Min() { // The minimum was raised meanwhile.
			return false, nil
		}
		return u.PhyOffset >= position, err
	})
}

// search is sort.Search over [lo, hi) with errors.
func search(lo, hi int64, f func(int64) (bool, error)) (int64, error) {
	for lo < hi {
		mid := lo + (hi-lo)/2
		ok, err := f(mid)
		if err != nil {
			return 0, err
		}
		if ok {
			hi = mid
		} else {
			lo = mid + 1
		}
	}
	return lo, nil
}

// raiseMin is Set.RaiseMin for one queue; it returns by how much Min grew.
func (q *Queue) raiseMin(begin int64) (int64, error) {
	if begin <= q.from.Load() {
		return 0, nil // most queues of many, whose files need not be opened then
	}
	from := begin
	n, err := q.Search(func(_ int64, u Unit) (bool, error) {
		if u.PhyOffset < begin {
			return false, nil
		}
		from = u.PhyOffset // that of the unit found, in the end
		return true, nil
	})
	if err != nil {
		return 0, err
	}
	old := q.min.Load()
	if n > old {
		q.min.Store(n)
	}
	q.from.Store(from)
	return max(n-old, 0), nil
}

// path is the file of unit first.
func (q *Queue) path(first int64) string { return filepath.Join(q.dir, fileName(first*UnitSize)) }

// fileName is the name of the file that begins at byte off of the queue's address space.
func fileName(off int64) string { return fmt.Sprintf("%020d", off) }

// openFiles opens or creates the queue's folder. Set.Flush makes a new folder durable, so
// that thousands of new queues do not cost thousands of syncs in dispatch.
func (q *Queue) openFiles() (*mappedfile.Queue, error) {
	if err := os.MkdirAll(q.dir, 0o755); err != nil {
		return nil, err
	}
	o := *q.opts
	o.Dir = q.dir
	return mappedfile.Open(o)
}

// removeObsolete removes leading files that end at or below Min.
func (q *Queue) removeObsolete() (int, error) {
	min := q.min.Load()
	if q.begin.Load()/q.inFile == min/q.inFile {
		return 0, nil
	}
	q.rw.RLock()
	defer q.rw.RUnlock()
	for {
		files, err := q.pool.get(q)
		if q.gone.Load() {
			return 0, nil
		}
		if err != nil {
			return 0, err
		}
		n, err := files.DeleteBefore(min * UnitSize)
		if errors.Is(err, mappedfile.ErrClosed) {
			continue // by the pool, just now; or for good, which get will say
		}
		q.begin.Store(files.MinOffset() / UnitSize)
		if err != nil {
			return n, fmt.Errorf("consumequeue %s/%d: %w", q.topic, q.id, err)
		}
		return n, nil
	}
}

// write stores the units of offsets [first, first+len(units)) and makes them readable; with hold it may keep them in
// memory. It returns by how much Max grew. On a full disk it may be called again.
func (q *Queue) write(s *Set, units Units, first int64, hold bool) (grew int64, err error) {
	q.writing.Lock()
	defer q.writing.Unlock()
	made := q.max.Load() == 0
	if !hold || !q.holdLocked(s, units, first) {
		if err := s.makeRoom(q); err != nil {
			return 0, err
		}
		if err := q.writeHeldLocked(s); err != nil {
			return 0, err
		}
		if err := q.writeFiles(s, units, first, made); err != nil {
			return 0, err
		}
	}
	if made {
		q.min.Store(first)
		q.begin.Store(first - first%q.inFile)
		q.from.Store(units.At(0).PhyOffset)
		s.raised.Lock()
		s.raised.firsts += first
		s.raised.Unlock()
		s.count.Add(1)
	}
	end, old := first+int64(units.Len()), q.max.Load()
	if end <= old {
		return 0, nil
	}
	q.publish(units, first, made)
	return end - old, nil
}

// writeFiles writes units to the files, which a fresh queue does not have yet. q.writing is held.
func (q *Queue) writeFiles(s *Set, units Units, first int64, fresh bool) error {
	if fresh {
		if err := s.leftovers.renew(q.dir); err != nil {
			return err
		}
	}
	q.rw.RLock()
	defer q.rw.RUnlock()
	// Before the files are looked up: the pool leaves a dirty queue's alone.
	s.touch(q)
	files, err := q.pool.get(q)
	if err != nil {
		return err
	}
	if fresh {
		s.noteMade(q) // the folder is there now: a flush may sync its parent
	}
	// And after it: a flush that ran meanwhile has not included these units, and has removed the
	// mark.
	defer s.touch(q)
	if fresh && first > 0 {
		if err := q.fill(files, first); err != nil {
			return err
		}
	}
	if err := files.WriteAt(units, first*UnitSize); err != nil {
		return fmt.Errorf("consumequeue %s/%d: %w", q.topic, q.id, err)
	}
	return nil
}

// fill puts filler units before first, from the start of its file on: so a reader of the files, in
// raftmq or RocketMQ, can distinguish them from lost units.
func (q *Queue) fill(files *mappedfile.Queue, first int64) error {
	const chunk = 1024
	filler := make([]byte, 0, chunk*UnitSize)
	for range chunk {
		filler = AppendUnit(filler, Unit{Size: fillerSize})
	}
	for at := first - first%q.inFile; at < first; {
		n := min(first-at, chunk)
		if err := files.WriteAt(filler[:n*UnitSize], at*UnitSize); err != nil {
			return fmt.Errorf("consumequeue %s/%d: fill: %w", q.topic, q.id, err)
		}
		at += n
	}
	return nil
}

// flush makes durable what was written before the call.
func (q *Queue) flush() error {
	q.rw.RLock()
	defer q.rw.RUnlock()
	// Before the flush: a unit written during it makes the queue dirty again.
	q.dirty.Store(false)
	files := q.files.Load()
	if files == nil {
		return nil // cleared
	}
	if _, err := files.Flush(0); err != nil {
		return fmt.Errorf("consumequeue %s/%d: %w", q.topic, q.id, err)
	}
	return nil
}
