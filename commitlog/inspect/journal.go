package inspect

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"raftmq/commitlog"
	"raftmq/commitlog/consumequeue"
	"raftmq/commitlog/keyindex"
	"raftmq/commitlog/mappedfile"
)

// JournalRecord is one record of RaftMQ's apply journal.
type JournalRecord struct {
	File   string // relative to the store's root
	Offset int64  // in the file
	commitlog.JournalRecord
}

const journalSize = commitlog.JournalRecordSize

// pointErrors are the errors of reading the point files when the store was opened.
type pointErrors struct {
	recovery    error // fs.ErrNotExist when it is missing
	queues      error
	queuePoint  consumequeue.Point
	queuePoints bool
	index       error
	indexPoint  *keyindex.Point
}

func (s *Store) readPoints() {
	if s.Format != RaftMQ {
		return
	}
	b, err := os.ReadFile(filepath.Join(s.Dir, recoveryPointName))
	if err == nil {
		s.point, err = commitlog.DecodePoint(b)
	}
	if err != nil {
		s.point = commitlog.Point{}
	}
	s.points.recovery = err
	b, s.points.queues = os.ReadFile(filepath.Join(s.Dir, queuePointName))
	if s.points.queues == nil && allZero(b) {
		s.points.queues = fs.ErrNotExist // made, and no point written yet
	}
	if s.points.queues == nil {
		s.points.queuePoint, s.points.queuePoints = consumequeue.DecodePointFile(b)
	}
	s.points.indexPoint, s.points.index = keyindex.ReadPoint(mappedfile.OS{}, filepath.Join(s.Dir, indexPointName))
}

// Points are the contents of RaftMQ's point files; nil where there is none, or none that verifies.
func (s *Store) Points() (log *RecoveryPoint, queues *QueuePoint, index *IndexPoint) {
	if s.Format != RaftMQ {
		return nil, nil, nil
	}
	if p := s.point; s.points.recovery == nil {
		log = &RecoveryPoint{p.RaftIndex, p.RaftTerm, p.LogEnd, p.JournalEnd, p.Base, p.Resetting}
	}
	if p := s.points.queuePoint; s.points.queuePoints {
		queues = &QueuePoint{p.PhyOffset, p.Units, p.Queues}
	}
	if p := s.points.indexPoint; p != nil {
		index = &IndexPoint{p.PhyOffset(), int64(p.Slots), int64(p.Entries), len(p.Files)}
	}
	return log, queues, index
}

// RecoveryPoint is RaftMQ's: everything up to RaftIndex is durable in log and journal.
type RecoveryPoint struct {
	RaftIndex  uint64 `json:"raftIndex"`
	RaftTerm   uint64 `json:"raftTerm"`
	LogEnd     int64  `json:"logEnd"`
	JournalEnd int64  `json:"journalEnd"`
	Base       int64  `json:"base"`
	Resetting  bool   `json:"resetting,omitempty"`
}

// QueuePoint is that of RaftMQ's consume queues.
type QueuePoint struct {
	PhysicalOffset int64 `json:"physicalOffset"`
	Units          int64 `json:"units"`
	Queues         int64 `json:"queues"`
}

// IndexPoint is that of RaftMQ's key index: the keys of records below PhysicalOffset are durable in it.
type IndexPoint struct {
	PhysicalOffset int64 `json:"physicalOffset"`
	Slots          int64 `json:"slots"`
	MaxEntries     int64 `json:"maxEntries"`
	Files          int   `json:"files"`
}

// journalFile is one file of the journal.
type journalFile struct {
	path string
	from int64 // journal position of its first byte
	size int64
}

// journalFiles lists them; what does not belong there goes to note, which may be nil.
func (s *Store) journalFiles(note func(Finding)) ([]journalFile, error) {
	dir := filepath.Join(s.Dir, filepath.FromSlash(journalDir))
	list, err := listDir(dir)
	if err != nil {
		return nil, err
	}
	if note == nil {
		note = func(Finding) {}
	}
	var files []journalFile
	var sizes []int64
	for _, fi := range list {
		path := filepath.Join(dir, fi.Name())
		from := nameOffset(fi.Name())
		if from < 0 || fi.IsDir() {
			note(Finding{
				Kind:   KindFileName,
				File:   s.rel(path),
				Detail: "not a journal file: the name is not a 20-digit offset",
			})
			continue
		}
		files = append(files, journalFile{path, from, fi.Size()})
		sizes = append(sizes, fi.Size())
	}
	slices.SortFunc(files, func(a, b journalFile) int { return cmpInt(a.from, b.from) })
	usual := usualSize(sizes, 0)
	for i, f := range files {
		switch {
		case f.size == 0:
			empty := Finding{Kind: KindFileEmpty, File: s.rel(f.path), Detail: "0 bytes"}
			note(s.unfinishedIf(allEmpty(files[i:]), empty))
		case f.size != usual || f.size%journalSize != 0:
			note(Finding{
				Kind:   KindFileSize,
				File:   s.rel(f.path),
				Offset: f.size,
				Detail: fmt.Sprintf("%d bytes, journal files have %d", f.size, usual),
			})
		}
		if i > 0 && f.from > files[i-1].from+usual {
			note(Finding{
				Kind:   KindFileGap,
				File:   s.rel(f.path),
				Length: f.from - files[i-1].from - usual,
				Detail: fmt.Sprintf("journal positions %d to %d are missing", files[i-1].from+usual, f.from),
			})
		}
	}
	return files, nil
}

// Journal visits the journal's records in order. visit gets an error with a record that does not
// verify, and decides: to return it ends the walk, nil continues. Space that was not written yet
// ends it.
func (s *Store) Journal(visit func(JournalRecord, error) error) error {
	files, err := s.journalFiles(nil)
	if err != nil {
		return err
	}
	c := journalCursor{s: s, files: files}
	defer c.close()
	for {
		r, damage, ok, err := c.next()
		if err != nil || !ok {
			return err
		}
		if err := visit(r, damage); err != nil {
			if errors.Is(err, ErrStop) {
				return nil
			}
			return err
		}
	}
}

// journalCursor reads one record after the other.
type journalCursor struct {
	s     *Store
	files []journalFile
	i     int
	src   *fileSource
	w     *window
	pos   int64
}

func (c *journalCursor) close() {
	if c.src != nil {
		_ = c.src.Close()
		c.src = nil
	}
}

// next returns the next record, or with damage the place of one that does not verify. ok is false at the
// end: nothing but zeroes follows.
func (c *journalCursor) next() (r JournalRecord, damage error, ok bool, err error) {
	for {
		if c.src == nil {
			if c.i == len(c.files) {
				return r, nil, false, nil
			}
			c.src, err = openSource(c.files[c.i].path)
			if errors.Is(err, fs.ErrNotExist) {
				c.src, c.i = nil, c.i+1
				continue
			}
			if err != nil {
				return r, nil, false, err
			}
			if c.w == nil {
				c.w = newWindow(c.src)
			} else {
				c.w.reset(c.src)
			}
			c.pos = 0
		}
		b, err := c.w.at(c.pos, journalSize)
		if err != nil {
			return r, nil, false, err
		}
		if len(b) == 0 {
			c.close()
			c.i++
			continue
		}
		r.JournalRecord, damage = commitlog.DecodeJournalRecord(b)
		if errors.Is(damage, commitlog.ErrJournalBlank) {
			// Zeroes end the journal, unless something follows them.
			more, err := c.anything()
			if err != nil || !more {
				return r, nil, false, err
			}
			damage = errors.New("damaged journal record: zeroes, followed by more records")
		}
		r.File, r.Offset = c.s.rel(c.files[c.i].path), c.pos
		c.pos += journalSize
		return r, damage, true, nil
	}
}

// anything reports whether a byte behind the cursor is not zero, in this file or a later one.
func (c *journalCursor) anything() (bool, error) {
	first, err := c.w.firstByte(c.pos, c.w.size)
	if err != nil || first < c.w.size {
		return err == nil, err
	}
	for _, f := range c.files[c.i+1:] {
		src, err := openSource(f.path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return false, err
		}
		w := newWindow(src)
		first, err := w.firstByte(0, src.size)
		_ = src.Close()
		if err != nil || first < src.size {
			return err == nil, err
		}
	}
	return false, nil
}
