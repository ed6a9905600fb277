package consumequeue

import (
	"cmp"
	"errors"
	"sync"

	"raftmq/commitlog/mappedfile"
)

// A range of up to exactUnits is added up unit by unit. A longer one is estimated from sampledChunks pages of units at
// equal distances, so that measuring a queue takes a bounded time.
const (
	exactUnits    = 100_000
	sampledChunks = 128
)

// extent is the size of the records of units [first, end).
type extent struct {
	first, end, bytes int64
	// renewAt is the middle of the range that was estimated, or 0 if the size is exact. The error of an estimate stays
	// when units are subtracted, so the queue is measured again when it begins there.
	renewAt int64
}

// meter keeps a queue's size. Writes add to it, so the files are read only after a start and after a trim.
type meter struct {
	mu    sync.Mutex
	known bool
	extent
}

// wrote counts units that begin at an offset. made says that they are the queue's first.
func (m *meter) wrote(units Units, first int64, made bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if made {
		m.known, m.extent = true, extent{first: first, end: first}
	}
	if !m.known || first != m.end {
		return
	}
	for i := range units.Len() {
		m.bytes += recordSize(units.At(i))
	}
	m.end += int64(units.Len())
}

func (m *meter) load() (extent, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.extent, m.known
}

func recordSize(u Unit) int64 {
	if !u.IsRecord() {
		return 0
	}
	return int64(u.Size)
}

// Bytes returns how many bytes of the log the queue's records take, from an offset on.
func (q *Queue) Bytes(from int64) (int64, error) {
	from = max(from, q.Min())
	e, known := q.meter.load()
	end := q.Max()
	switch {
	case from >= end:
		return 0, nil
	case !known:
		e = extent{first: from, end: from}
	case e.first != from:
		e = q.trimmed(e, from)
	case e.end >= end:
		return e.bytes, nil
	}
	end = max(end, e.end) // A write may have been counted that Max does not show yet.
	more, err := q.measure(e.end, end)
	if err != nil {
		return 0, err
	}
	if end-e.end > exactUnits && e.renewAt == 0 {
		e.renewAt = (e.end + end) / 2
	}
	e.end, e.bytes = end, e.bytes+more
	q.meter.mu.Lock()
	defer q.meter.mu.Unlock()
	q.meter.known, q.meter.extent = true, e
	return e.bytes, nil
}

// trimmed returns the part of an extent that begins at an offset, by subtracting the units before it. It returns an
// empty extent if their files are gone, or if measuring the rest reads less.
func (q *Queue) trimmed(e extent, from int64) extent {
	rest := e.end - from
	if rest > exactUnits {
		rest = sampledChunks * chunkUnits
	}
	if from > e.first && from-e.first <= min(rest, exactUnits) && (e.renewAt == 0 || from < e.renewAt) {
		if gone, err := q.measure(e.first, from); err == nil && gone < e.bytes {
			e.first, e.bytes = from, e.bytes-gone
			return e
		}
	}
	return extent{first: from, end: from}
}

// Measure brings the size up to date that Bytes has last returned, so that the next call reads no file.
func (q *Queue) Measure() error {
	e, _ := q.meter.load()
	_, err := q.Bytes(e.first)
	return err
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
