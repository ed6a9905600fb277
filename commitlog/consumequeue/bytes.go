package consumequeue

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"raftmq/commitlog/mappedfile"
)

const (
	// A range of up to exactUnits is added up unit by unit. A longer one is estimated from sampledChunks pages of units
	// at equal distances, so that Bytes takes a bounded time.
	exactUnits    = 100_000
	sampledChunks = 128
	// pieceUnits is how many units a piece has at most, and so how many are read again after a trim.
	pieceUnits = 16 << 10
)

// piece is the size of the records of units [first, end).
type piece struct {
	first, end, bytes int64
	estimated         bool
}

// extent is the size of the records of units [first, end), in pieces without gaps.
type extent struct {
	first, end, bytes int64
	pieces            []piece
	estimates         int // how many pieces are estimated
}

func (e *extent) add(p piece) {
	e.end, e.bytes = p.end, e.bytes+p.bytes
	if p.estimated {
		e.estimates++
	} else if n := len(e.pieces) - 1; n >= 0 && !e.pieces[n].estimated && p.end-e.pieces[n].first <= pieceUnits {
		e.pieces[n].end, e.pieces[n].bytes = p.end, e.pieces[n].bytes+p.bytes
		return
	}
	e.pieces = append(e.pieces, p)
}

// meter keeps a queue's size. Writes add to it, so the files are read only after a start and after a trim.
type meter struct {
	mu    sync.Mutex
	known bool
	extent
	// newest is the physical offset of the last record that was written since the start.
	newest atomic.Int64
}

// publish counts units that begin at an offset, and makes them readable. made says that they are the queue's first.
// Both happen under the meter's lock, so that every counted unit can be read.
func (q *Queue) publish(units Units, first int64, made bool) {
	m := &q.meter
	m.mu.Lock()
	defer m.mu.Unlock()
	m.newest.Store(units.At(units.Len() - 1).PhyOffset)
	q.max.Store(first + int64(units.Len()))
	if made {
		m.known, m.extent = true, extent{first: first, end: first}
	}
	if !m.known || first != m.end {
		return
	}
	for i := range units.Len() {
		m.add(piece{first: m.end, end: m.end + 1, bytes: recordSize(units.At(i))})
	}
}

func recordSize(u Unit) int64 {
	if !u.IsRecord() {
		return 0
	}
	return int64(u.Size)
}

// Bytes returns how many bytes of the log the queue's records take. After a start, the size of a long queue is an
// estimate until Measure has ended.
func (q *Queue) Bytes() (bytes int64, exact bool, err error) {
	size, err := q.size()
	return size.Bytes, size.Exact, err
}

// Size is what Bytes returns, for the units below End.
type Size struct {
	End, Bytes int64
	Exact      bool
}

func (e *extent) size() Size { return Size{End: e.end, Bytes: e.bytes, Exact: e.estimates == 0} }

// SizeBelow leaves out the records that begin at or after a physical offset. It reads their units, so that offset
// should be an end that the log has had a moment ago. It must not be below the end of the log at the start.
func (q *Queue) SizeBelow(position int64) (size Size, err error) {
	defer mappedfile.CatchFault(mappedfile.ArmFault(), &err)
	if size, err = q.size(); err != nil || q.meter.newest.Load() < position {
		return size, err
	}
	for size.End > q.Min() {
		u, err := q.At(size.End - 1)
		if err != nil || u.PhyOffset < position {
			return size, err
		}
		size.End--
		size.Bytes -= recordSize(u)
	}
	return size, nil
}

func (q *Queue) size() (Size, error) {
	m, from, end := &q.meter, q.Min(), q.Max()
	if from >= end {
		return Size{End: end, Exact: true}, nil
	}
	m.mu.Lock()
	old := m.extent
	if m.known && old.first == from && old.end >= end {
		m.mu.Unlock()
		return old.size(), nil
	}
	old.pieces = slices.Clone(old.pieces)
	m.mu.Unlock()

	e := extent{first: from, end: from}
	for _, p := range old.pieces {
		if p.first >= from {
			if err := q.extend(&e, p.first); err != nil {
				return Size{End: end}, err
			}
			e.add(p)
		}
	}
	if err := q.extend(&e, end); err != nil {
		return Size{End: end}, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.known, m.extent = true, e
	return e.size(), nil
}

// extend reads the units from the end of an extent up to an offset, or a sample of them.
func (q *Queue) extend(e *extent, to int64) (err error) {
	perUnit, estimated := 0.0, to-e.end > exactUnits
	if estimated {
		bytes, err := q.measure(e.end, to)
		if err != nil {
			return err
		}
		perUnit = float64(bytes) / float64(to-e.end)
	}
	for e.end < to && err == nil {
		p := piece{first: e.end, end: min(to, e.end+pieceUnits), estimated: estimated}
		if estimated {
			p.bytes = int64(perUnit * float64(p.end-p.first))
		} else {
			p.bytes, err = q.measure(p.first, p.end)
		}
		e.add(p)
	}
	return err
}

// Measure makes the size exact, so that Bytes reads no file. It calls goOn after each piece that it has read.
func (q *Queue) Measure(goOn func() bool) error {
	if _, exact, err := q.Bytes(); exact || err != nil {
		return err
	}
	m := &q.meter
	m.mu.Lock()
	pieces := slices.Clone(m.pieces)
	m.mu.Unlock()
	for _, p := range pieces {
		if !p.estimated {
			continue
		}
		bytes, err := q.measure(p.first, p.end)
		if err != nil {
			return err
		}
		m.mu.Lock()
		i, found := slices.BinarySearchFunc(m.pieces, p, func(a, b piece) int { return cmp.Compare(a.first, b.first) })
		if found && m.pieces[i] == p { // A trim may have dropped it.
			m.pieces[i] = piece{first: p.first, end: p.end, bytes: bytes}
			m.bytes, m.estimates = m.bytes+bytes-p.bytes, m.estimates-1
		}
		m.mu.Unlock()
		if !goOn() {
			break
		}
	}
	return nil
}

// measure reads the size of units [from, to). It maps a file only for units that a plain read does not find.
func (q *Queue) measure(from, to int64) (bytes int64, err error) {
	defer mappedfile.CatchFault(mappedfile.ArmFault(), &err)
	r := unitReader{fs: cmp.Or[mappedfile.FS](q.opts.FS, mappedfile.OS{}), q: q}
	defer func() { err = errors.Join(err, r.close()) }()
	runs, length := int64(1), to-from
	if length > exactUnits {
		runs, length = sampledChunks, chunkUnits
	}
	stride := (to - from) / runs
	for run := range runs {
		start := from + run*stride + (stride-length)/2
		for n := start; n < start+length; n++ {
			u, err := r.unit(n)
			if err != nil || !u.IsRecord() {
				u, err = q.At(n)
			}
			if err != nil {
				return 0, err
			}
			bytes += recordSize(u)
		}
	}
	if runs > 1 {
		bytes = int64(float64(bytes) / float64(runs*length) * float64(to-from))
	}
	return bytes, nil
}
