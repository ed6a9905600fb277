package backup

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"slices"
	"sync"

	"raftmq/commitlog"
	"raftmq/fsm"
	"raftmq/fsm/objects"
)

// readAhead is how many pieces are fetched while one is used.
const readAhead = 4

// Moment is the state of a cluster at one Raft index, but for the log's bytes.
type Moment struct {
	*Manifest
	Head  []byte // of a snapshot
	Saved fsm.Saved
}

// NewMoment reads a head, and checks that it belongs to the manifest.
func NewMoment(m *Manifest, head []byte) (*Moment, error) {
	s, err := fsm.ReadSaved(head)
	if err != nil {
		return nil, err
	}
	if s.LogMin != m.LogMin || s.Position.LogEnd != m.LogEnd || s.Settings.BrokerGroupID != m.BrokerGroupID ||
		s.Settings.SegmentSize != m.SegmentSize || m.SegmentSize <= 0 {
		return nil, fmt.Errorf("the tables are of cluster %s, log [%d, %d) in segments of %d; expected %s, [%d, %d) "+
			"in segments of %d", s.Settings.BrokerGroupID, s.LogMin, s.Position.LogEnd, s.Settings.SegmentSize,
			m.BrokerGroupID, m.LogMin, m.LogEnd, m.SegmentSize)
	}
	return &Moment{m, head, s}, nil
}

// checkAgreed compares each sealed segment with the checksum on which the voters have agreed.
func (m *Moment) checkAgreed() error {
	var sum uint32
	for _, f := range m.Segments {
		if sum = commitlog.CombineSums(sum, f.sum(), f.Length); f.end()%m.SegmentSize != 0 {
			continue
		}
		segment := f.end() - m.SegmentSize
		if agreed, ok := m.Saved.Tables.SegmentSum(segment); ok && segment >= m.LogMin && sum != agreed {
			return fmt.Errorf("segment %d of %s has checksum %08x, and the voters have agreed on %08x", segment, m.Node,
				sum, agreed)
		}
		sum = 0
	}
	return nil
}

// Backup is a point that is open for reading.
type Backup struct {
	*Moment
	*reader
}

// Generation returns the BrokerGroupID that the Points with the same history have.
func (b *Backup) Generation() string { return b.chosen.BrokerGroupID }

// reader is what all points of a target share.
type reader struct {
	from objects.Target
	// Points are all points of the target, the newest last.
	Points []Point
	chosen Point
	whole  map[File]bool // what was read and found right

	mu     sync.Mutex
	listed []objects.Object // guarded by mu: the pieces, once one was not as a point says
}

// Damage is the error about an object that is missing, cut or changed.
type Damage struct {
	where, what string
	File        // the log bytes that are lost, or only a name
	reader      *reader
}

func (d *Damage) Error() string { return fmt.Sprintf("%v: %s %s", errBackup, d.where, d.what) }

func (d *Damage) Unwrap() error { return errBackup }

func (r *reader) damage(f File, format string, args ...any) error {
	return &Damage{r.from.Where(f.Name), fmt.Sprintf(format, args...), f, r}
}

// Open reads the manifest and the tables of a point.
func Open(ctx context.Context, from objects.Target, c Choice) (*Backup, error) {
	points, err := Points(ctx, from)
	if err != nil {
		return nil, err
	}
	p, err := c.among(points)
	if err != nil {
		return nil, fmt.Errorf("%s: %w; raftmq cluster restore --list shows the points", from.Where(""), err)
	}
	r := &reader{from: from, Points: points, chosen: p, whole: map[File]bool{}}
	m, err := r.moment(ctx, p)
	if err == nil && c.Point == "" {
		err = r.checkBeforeFork(ctx, p, m)
	}
	if err != nil {
		return nil, err
	}
	return &Backup{m, r}, nil
}

func (r *reader) moment(ctx context.Context, p Point) (*Moment, error) {
	load := r.loadPoint
	if p.Name == ManifestFile {
		load = r.loadManifest
	}
	m, head, err := load(ctx, p.object())
	if err != nil {
		return nil, err
	}
	m.Point = p.Name
	var moment *Moment
	if err = m.Check(); err == nil {
		moment, err = NewMoment(m, head)
	}
	if err == nil {
		err = moment.checkAgreed()
	}
	if errors.Is(err, errBackupVersion) || errors.Is(err, fsm.ErrSnapshotVersion) {
		return nil, fmt.Errorf("%s: %w", r.from.Where(p.object()), err)
	} else if err != nil {
		return nil, r.damage(File{Name: p.object()}, "cannot be used: %v", err)
	}
	return moment, nil
}

func (r *reader) loadPoint(ctx context.Context, name string) (m *Manifest, head []byte, err error) {
	f := File{Name: name, CRC32C: sumInName(name)}
	object, err := r.from.Get(ctx, name, 0, maxPoint)
	if err == nil && Sum(object) != f.CRC32C { // The bytes may have changed on their way.
		object, err = r.from.Get(ctx, name, 0, maxPoint)
	}
	if got := Sum(object); err == nil && got != f.CRC32C {
		return nil, nil, r.damage(f, "has %d bytes with checksum %s, expected %s", len(object), got, f.CRC32C)
	} else if err != nil {
		return nil, nil, r.failed(f, err)
	}
	if m, head, err = decodePoint(object); err != nil {
		return nil, nil, fmt.Errorf("%s: %w", r.from.Where(name), err)
	}
	m.Snapshot.Name = name
	return m, head, nil
}

func (r *reader) loadManifest(ctx context.Context, name string) (m *Manifest, head []byte, err error) {
	if m, err = ReadManifest(ctx, r.from, name); err == nil {
		err = m.Check()
	}
	if err == nil {
		head, err = r.get(ctx, part{File: m.Snapshot})
	}
	if d := (*Damage)(nil); errors.As(err, &d) {
		d.Length = 0 // These are no bytes of the log.
	}
	return m, head, err
}

func (r *reader) failed(f File, err error) error {
	if errors.Is(err, os.ErrNotExist) {
		return r.damage(f, "is missing")
	}
	return err
}

// part is log bytes that are in an object from a position on.
type part struct {
	File
	at int64
}

func (r *reader) check(p part, length int64, sum uint32) error {
	if length != p.Length || sum != p.sum() {
		return r.damage(p.File, "has %d bytes with checksum %08x, expected %d with %s", length, sum, p.Length, p.CRC32C)
	}
	return nil
}

// get reads a part and checks it.
func (r *reader) get(ctx context.Context, p part) ([]byte, error) {
	data, err := getWithZeros(ctx, r.from, p.Name, p.at, p.Length)
	if err != nil {
		return nil, r.failed(p.File, err)
	}
	return data, r.check(p, int64(len(data)), crc32.Checksum(data, castagnoli))
}

// split checks a part of any size, and divides it into parts that fit into memory.
func (r *reader) split(ctx context.Context, p part) (parts []part, _ error) {
	var done int64
	var total uint32
	for done < p.Length {
		data, err := r.from.Get(ctx, p.Name, p.at+done, min(p.Length-done, pieceSize))
		if err != nil {
			return nil, r.failed(p.File, err)
		} else if len(data) == 0 {
			break
		}
		n, sum := int64(len(data)), crc32.Checksum(data, castagnoli)
		parts = append(parts, part{File{p.Name, p.Offset + done, n, FormatSum(sum)}, p.at + done})
		total, done = commitlog.CombineSums(total, sum, n), done+n
	}
	return parts, r.check(p, done, total)
}

// fromAnyPiece reads a part. If its object is not right, it tries each piece with the same range of the log: a larger
// one may have replaced it, also just now. The object itself is among them, in case the bytes changed on their way.
func fromAnyPiece[T any](
	ctx context.Context, r *reader, p part, read func(context.Context, part) (T, error),
) (T, error) {
	value, first := read(ctx, p)
	if !errors.Is(first, errBackup) {
		return value, first
	}
	tried := map[string]bool{}
	for _, listAgain := range []bool{false, true} {
		list, err := r.pieces(ctx, listAgain)
		if err != nil {
			return value, err
		}
		for _, o := range list {
			if other, ok := parsePiece(o.Name); ok && other.contains(p.File) && !tried[o.Name] {
				tried[o.Name] = true
				there := part{File{o.Name, p.Offset, p.Length, p.CRC32C}, p.Offset - other.Offset}
				if value, err = read(ctx, there); !errors.Is(err, errBackup) {
					return value, err
				}
			}
		}
	}
	return value, first
}

func (r *reader) pieces(ctx context.Context, listAgain bool) (list []objects.Object, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if listAgain {
		r.listed, err = r.from.List(ctx, pieceDir)
	}
	return r.listed, err
}

// each calls use with the checked bytes of the files, in order and in parts, and fetches ahead.
func (r *reader) each(ctx context.Context, files []File, use func(offset int64, data []byte) error) error {
	type fetched struct {
		File
		data []byte
		err  error
	}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	queue := make(chan chan fetched, readAhead)
	start := func(fetch func() fetched) {
		result := make(chan fetched, 1)
		select {
		case queue <- result:
			running.Go(func() { result <- fetch() })
		case <-ctx.Done():
		}
	}
	running.Go(func() {
		defer close(queue)
		for i := 0; i < len(files) && ctx.Err() == nil; i++ {
			parts, err := []part{{File: files[i]}}, error(nil)
			if files[i].Length > pieceSize { // a segment as the import and earlier releases write it
				parts, err = fromAnyPiece(ctx, r, parts[0], r.split)
			}
			if err != nil {
				start(func() fetched { return fetched{err: err} })
				return
			}
			for _, p := range parts {
				start(func() fetched {
					data, err := fromAnyPiece(ctx, r, p, r.get)
					return fetched{p.File, data, err}
				})
			}
		}
	})
	for result := range queue {
		got := <-result
		if got.err == nil {
			got.err = use(got.Offset, got.data)
		}
		if got.err != nil {
			return got.err
		}
		r.whole[got.File] = true
	}
	return ctx.Err()
}

// CopyLog writes the log's bytes [from, to) to w, each only after its checksum was found right. Calls must not overlap.
func (b *Backup) CopyLog(ctx context.Context, from, to int64, w io.Writer) error {
	if from < b.LogMin || to > b.LogEnd || from > to {
		return fmt.Errorf("log bytes [%d, %d) are not in the backup, which has [%d, %d)", from, to, b.LogMin, b.LogEnd)
	}
	files := slices.DeleteFunc(slices.Clone(b.Segments), func(f File) bool { return !f.overlaps(from, to) })
	return b.each(ctx, files, func(offset int64, data []byte) error {
		within := func(at int64) int64 { return max(0, min(at-offset, int64(len(data)))) }
		_, err := w.Write(data[within(from):within(to)])
		return err
	})
}

// NewestWhole reads points until it finds a whole one: the newest before the damaged point, or else the newest after
// it. ok is false if there is none.
func (d *Damage) NewestWhole(ctx context.Context) (p Point, ok bool, err error) {
	r := d.reader
	at := slices.Index(r.Points, r.chosen)
	lost := map[string][]File{r.chosen.BrokerGroupID: {d.File}}
	offered := withoutUndone(r.Points)
	for _, p := range slices.Backward(slices.Concat(r.Points[at+1:], r.Points[:at])) {
		if !slices.Contains(offered, p) {
			continue
		}
		log := File{Offset: p.LogMin, Length: p.LogEnd - p.LogMin}
		if slices.ContainsFunc(lost[p.BrokerGroupID], func(f File) bool { return f.Length > 0 && log.contains(f) }) {
			continue
		}
		m, err := r.moment(ctx, p)
		if err == nil {
			err = r.checkBeforeFork(ctx, p, m)
		}
		if errors.Is(err, errForked) {
			continue
		}
		if err == nil {
			unread := slices.DeleteFunc(m.Segments, func(f File) bool { return r.whole[f] })
			err = r.each(ctx, unread, func(int64, []byte) error { return nil })
		}
		var other *Damage
		if !errors.As(err, &other) {
			return p, err == nil, err
		}
		lost[p.BrokerGroupID] = append(lost[p.BrokerGroupID], other.File)
	}
	return p, false, nil
}

// WithOffer adds to an error about damage which point can be used instead. That may take as long as reading a backup.
func WithOffer(ctx context.Context, err error) error {
	var d *Damage
	if !errors.As(err, &d) {
		return err
	}
	p, ok, failed := d.NewestWhole(ctx)
	switch {
	case failed != nil:
		return fmt.Errorf("%w\nthe search for a whole point has failed: %w", err, failed)
	case !ok:
		return fmt.Errorf("%w\nno other point is whole", err)
	}
	return fmt.Errorf("%w\nthe newest whole point is of %s; to use it, choose --point %s", err,
		p.Time.Format(TimeLayout), p.Name)
}
