package importer

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/record"
)

// An entry of DLedger's log, big-endian (DLedgerEntryCoder):
//
//	0  magic 4, 4 size 4 (of all), 8 index 8, 16 term 8, 24 position 8, 32 channel 4, 36 chain CRC 4, 40 body CRC 4
//	44 body length 4
//	48 body: one message as in a commit log
//
// A file ends with a blank entry of magic -1, or with zeros.
const (
	entryHead  = 48
	blankMagic = -1
	maxEntry   = 64 << 20
)

// errEntry says that the bytes at a place are no entry.
var errEntry = errors.New("damaged entry")

// dledger reads a DLedger log as a commit log. Messages get other physical offsets, since the heads of the entries go,
// and so other offset message ids; their queue offsets and unique keys stay.
type dledger struct {
	dir       string   // dledger-<id>
	files     []string // sorted by name, which is the position
	from      int64    // position of the first file
	committed int64    // an index that the log has reached, -1 if none is known
}

// findDLedger looks for a log in the folders. It returns nil if there is none.
func findDLedger(dirs ...string) (*dledger, error) {
	var found []*dledger
	for _, dir := range slices.Compact(dirs) {
		names, err := os.ReadDir(dir)
		if err != nil {
			return nil, err
		}
		for _, e := range names {
			if ok, _ := filepath.Match("dledger-*", e.Name()); !ok {
				continue
			}
			d, err := openDLedger(filepath.Join(dir, e.Name()))
			if err != nil {
				return nil, err
			}
			if len(d.files) > 0 {
				found = append(found, d)
			}
		}
	}
	switch len(found) {
	case 0:
		return nil, nil
	case 1:
		return found[0], nil
	}
	return nil, fmt.Errorf("%s and %s both hold a DLedger log: move away the one that does not belong to the "+
		"broker's dLegerSelfId", found[0].dir, found[1].dir)
}

func openDLedger(dir string) (*dledger, error) {
	d := &dledger{dir: dir, committed: -1}
	files, err := os.ReadDir(filepath.Join(dir, "data"))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	for i, f := range files {
		path := filepath.Join(dir, "data", f.Name())
		from, err := strconv.ParseInt(f.Name(), 10, 64)
		if err != nil {
			return nil, fmt.Errorf("%s is not a file of DLedger's log: move it away", path)
		}
		if i == 0 {
			d.from = from
		}
		d.files = append(d.files, path)
	}
	// DLedger writes its checkpoint now and then; without it the consume queues still say how far the log must reach.
	if checkpoint, err := setting.ReadBrokerConf(filepath.Join(dir, "checkpoint")); err == nil {
		_ = checkpoint.Read("committedIndex", into(&d.committed, func(s string) (int64, error) {
			return strconv.ParseInt(s, 10, 64)
		}))
	}
	return d, nil
}

// dledgerWalk is one pass over the log.
type dledgerWalk struct {
	segmentSize int64
	at          int64 // physical offset of the next record
	// visit gets each record with its new physical offset in it, and the one that it had.
	visit func(rec record.View, was int64) error

	index int64 // of the last entry, -1 before the first
	body  []byte
}

// walk visits the messages. A damaged entry at the log's end is returned as torn if it was not committed.
func (d *dledger) walk(ctx context.Context, w dledgerWalk) (torn, err error) {
	w.index = -1
	for _, path := range d.files {
		before := w.index
		err := w.file(ctx, path)
		if torn != nil && w.index != before {
			return nil, damagedDLedger(torn)
		}
		if errors.Is(err, errEntry) && torn == nil {
			torn = err
		} else if err != nil && !errors.Is(err, errEntry) {
			return nil, err
		}
	}
	if w.index < d.committed {
		return nil, damagedDLedger(errors.Join(torn, fmt.Errorf("%s ends with entry %d, and entry %d was committed",
			d.dir, w.index, d.committed)))
	}
	return torn, nil
}

func damagedDLedger(err error) error {
	return fmt.Errorf("%w: the log is damaged. Import the store of another member", err)
}

func (w *dledgerWalk) file(ctx context.Context, path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	from, _ := strconv.ParseInt(filepath.Base(path), 10, 64) // openDLedger has checked it
	in := bufio.NewReaderSize(file, 1<<20)
	for at := int64(0); ctx.Err() == nil; at += entryHead + int64(len(w.body)) {
		index, err := w.entry(in)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil && w.index >= 0 && index != w.index+1 {
			err = damagedDLedger(fmt.Errorf("it is entry %d and follows entry %d", index, w.index))
		}
		if err == nil {
			w.index = index
			err = w.messages(from + at + entryHead)
		}
		if err != nil {
			return fmt.Errorf("%s: the entry at byte %d: %w", path, at, err)
		}
	}
	return ctx.Err()
}

// entry reads the next entry's body and checks its messages. It returns io.EOF at the file's end.
func (w *dledgerWalk) entry(in io.Reader) (index int64, err error) {
	var head [entryHead]byte
	if _, err := io.ReadFull(in, head[:]); errors.Is(err, io.ErrUnexpectedEOF) {
		return 0, io.EOF
	} else if err != nil {
		return 0, err
	}
	magic, size := int32(binary.BigEndian.Uint32(head[:])), int64(binary.BigEndian.Uint32(head[4:]))
	length := int64(binary.BigEndian.Uint32(head[44:]))
	if magic == 0 || magic == blankMagic {
		return 0, io.EOF
	}
	if size != entryHead+length || size > maxEntry {
		return 0, fmt.Errorf("%w: it has %d bytes and a body of %d", errEntry, size, length)
	}
	w.body = slices.Grow(w.body[:0], int(length))[:length]
	if _, err := io.ReadFull(in, w.body); errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return 0, fmt.Errorf("%w: the file ends inside it", errEntry)
	} else if err != nil {
		return 0, err
	}
	for rest := w.body; len(rest) > 0; {
		n, err := record.Check(rest, true)
		if err != nil {
			return 0, fmt.Errorf("%w: %v", errEntry, err)
		}
		rest = rest[n:]
	}
	return int64(binary.BigEndian.Uint64(head[8:])), nil
}

// messages visits the messages of an entry; one that a leader writes at the begin of its term has none.
func (w *dledgerWalk) messages(was int64) error {
	for rest := w.body; len(rest) > 0; {
		rec := record.View(rest[:record.View(rest).Size()])
		size := int64(len(rec))
		if size+record.BlankMinSize > w.segmentSize {
			return fmt.Errorf("a message of %d bytes does not fit a segment of %d", size, w.segmentSize)
		}
		if room := w.segmentSize - w.at%w.segmentSize; size+record.BlankMinSize > room {
			w.at += room
		}
		record.PatchOffsets(rec, rec.QueueOffset(), w.at)
		if err := w.visit(rec, was); err != nil {
			return err
		}
		w.at, was, rest = w.at+size, was+size, rest[size:]
	}
	return nil
}
