package inspect

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"

	"raftmq/commitlog/keyindex"
)

const (
	indexHeaderSize = keyindex.HeaderSize
	slotSize        = keyindex.SlotSize
	entrySize       = keyindex.EntrySize
	defaultSlots    = 5_000_000
	defaultIndexMax = 20_000_000

	indexPointName = "indexpoint"
)

// IndexHeader is an index file's header.
type IndexHeader = keyindex.Header

// IndexEntry is one entry.
type IndexEntry = keyindex.Entry

// IndexFile is one file of the key index.
type IndexFile struct {
	Path string // relative to the store's root
	Size int64
	IndexHeader
	Slots      int64 // hash slots; 0 when that can't be found out
	MaxEntries int64 // entry 0 included; 0 without Slots

	path string
	open bool // more may be in it than header and slots say
}

// entries is how many entries the header counts.
func (f *IndexFile) entries() int64 { return int64(max(f.Count, 1)) - 1 }

// entryAt is where entry i is.
func (f *IndexFile) entryAt(i int64) int64 {
	return indexHeaderSize + f.Slots*slotSize + i*entrySize
}

// slot is the slot of a hash (RocketMQ's IndexFile.putKey).
func (f *IndexFile) slot(hash int32) int64 { return int64(hash) % f.Slots }

// IndexFiles lists the index files, oldest first, with their headers.
func (s *Store) IndexFiles() ([]IndexFile, error) { return s.indexFiles(nil) }

func (s *Store) indexFiles(note func(Finding)) ([]IndexFile, error) {
	if note == nil {
		note = func(Finding) {}
	}
	dir := filepath.Join(s.Dir, indexDir)
	list, err := listDir(dir)
	if err != nil {
		return nil, err
	}
	var files []IndexFile
	for _, fi := range list {
		path := filepath.Join(dir, fi.Name())
		if fi.IsDir() || fi.Name() == "" || strings.Trim(fi.Name(), "0123456789") != "" {
			note(Finding{
				Kind:   KindFileName,
				Notice: true,
				File:   s.rel(path),
				Detail: "not an index file: the name is not a number",
			})
			continue
		}
		f := IndexFile{Path: s.rel(path), Size: fi.Size(), path: path}
		if err := s.readIndexHeader(&f); errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	s.sizeIndex(files)
	for i := range files {
		f := &files[i]
		switch {
		case f.Size == 0:
			note(s.unfinishedIf(allEmpty(files[i:]), Finding{Kind: KindFileEmpty, File: f.Path, Detail: "0 bytes"}))
		case f.Size < indexHeaderSize+slotSize+2*entrySize:
			note(Finding{
				Kind:   KindFileSize,
				File:   f.Path,
				Offset: f.Size,
				Detail: fmt.Sprintf("%d bytes, the header alone has %d", f.Size, indexHeaderSize),
			})
		case f.Slots > 0 && (f.Size-f.entryAt(0))%entrySize != 0:
			note(Finding{
				Kind:   KindFileSize,
				File:   f.Path,
				Offset: f.Size,
				Detail: fmt.Sprintf("%d bytes: not a header, %d slots and whole entries", f.Size, f.Slots),
			})
		}
	}
	return files, nil
}

func (s *Store) readIndexHeader(f *IndexFile) error {
	src, err := openSource(f.path)
	if err != nil {
		return err
	}
	defer src.Close()
	var b [indexHeaderSize]byte
	n, err := src.ReadAt(b[:], 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if n == len(b) {
		f.IndexHeader = keyindex.DecodeHeader(b[:])
	}
	return nil
}

// sizeIndex finds out the slot count, which no index file contains: given, that of RaftMQ's point,
// RocketMQ's default, or the one with which header, first and last entry and the last entry's slot
// agree. All files of a store have the same.
func (s *Store) sizeIndex(files []IndexFile) {
	slots := int64(s.opts.IndexSlots)
	if p := s.points.indexPoint; p != nil && slots == 0 {
		slots = int64(p.Slots)
	}
	for i := 0; i < len(files) && slots == 0; i++ {
		f := &files[i]
		if f.Size == indexHeaderSize+defaultSlots*slotSize+defaultIndexMax*entrySize {
			slots = defaultSlots
			break
		}
		src, err := openSource(f.path)
		if err != nil {
			continue
		}
		slots = findSlots(src, f)
		_ = src.Close()
	}
	for i := range files {
		f := &files[i]
		if f.Slots = slots; slots > 0 && f.Size > f.entryAt(0) {
			f.MaxEntries = (f.Size - f.entryAt(0)) / entrySize
		}
	}
}

// findSlots tries every slot count with which the rest of the file is whole entries.
func findSlots(src source, f *IndexFile) int64 {
	n := f.entries()
	size := src.Size()
	if n < 1 || (size-indexHeaderSize)%slotSize != 0 {
		return 0
	}
	w := newWindow(src)
	rest := (size - indexHeaderSize) / slotSize
	slots := rest % (entrySize / slotSize)
	if slots == 0 {
		slots = entrySize / slotSize
	}
	for ; slots < rest; slots += entrySize / slotSize {
		base := indexHeaderSize + slots*slotSize
		if base+(n+1)*entrySize > size {
			return 0
		}
		b, err := w.at(base+entrySize, entrySize)
		if err != nil || len(b) < entrySize {
			return 0
		}
		if e := keyindex.DecodeEntry(b); e.PhyOffset != f.BeginPhyOffset || e.KeyHash < 0 || e.Predecessor != 0 {
			continue
		}
		var last [entrySize]byte
		if _, err := src.ReadAt(last[:], base+n*entrySize); err != nil {
			continue
		}
		e := keyindex.DecodeEntry(last[:])
		if e.PhyOffset != f.EndPhyOffset || e.KeyHash < 0 || int64(e.Predecessor) >= n {
			continue
		}
		var slot [slotSize]byte
		if _, err := src.ReadAt(slot[:], indexHeaderSize+int64(e.KeyHash)%slots*slotSize); err != nil {
			continue
		}
		if int64(binary.BigEndian.Uint32(slot[:])) == n {
			return slots
		}
	}
	return 0
}

// IndexEntries visits the entries of a file that its header counts, from 1 on.
func (s *Store) IndexEntries(f *IndexFile, visit func(i int64, e IndexEntry) error) error {
	if f.Slots == 0 {
		return nil
	}
	src, err := openSource(f.path)
	if err != nil {
		return err
	}
	defer src.Close()
	w := newWindow(src)
	for i := int64(1); i <= f.entries(); i++ {
		b, err := w.at(f.entryAt(i), entrySize)
		if err != nil {
			return err
		}
		if len(b) < entrySize {
			return nil
		}
		if err := visit(i, keyindex.DecodeEntry(b)); err != nil {
			if errors.Is(err, ErrStop) {
				return nil
			}
			return err
		}
	}
	return nil
}

func eachSlot(w *window, f *IndexFile, visit func(slot int64, entry int32) error) error {
	const stretch = 1 << 14
	for slot := int64(0); slot < f.Slots; {
		n := min(stretch, f.Slots-slot)
		b, err := w.at(indexHeaderSize+slot*slotSize, int(n*slotSize))
		if err != nil {
			return err
		}
		if len(b) < slotSize {
			return nil
		}
		for ; len(b) >= slotSize; b = b[slotSize:] {
			if err := visit(slot, int32(binary.BigEndian.Uint32(b))); err != nil {
				return err
			}
			slot++
		}
	}
	return nil
}

// indexFileName is an index file's name as a number.
func indexFileName(path string) (n int64) {
	_, _ = fmt.Sscan(filepath.Base(path), &n)
	return n
}
