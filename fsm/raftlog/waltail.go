package raftlog

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"time"

	"raftmq/commitlog/platform"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// raft-wal treats anything invalid at the end of its last file as a write that a crash has torn,
// and continues before it; a flipped bit in an entry that was synced and acknowledged long ago
// makes it drop all that follows. So the last file is read before raft-wal opens it:
//
//	file    32 bytes head | batch … | zeros, as the file was allocated
//	batch   frame … | commit frame
//	frame   u8 type (1 entry, 2 index, 3 commit) | 3 zeros | u32 length | payload | zeros up to 8 bytes
//
// A commit frame has the CRC-32C of the batch before it in place of a length, of the first batch with the head.
//
// (raft-wal 0.4, segment/format.go; little-endian.) Each batch is synced before the next is begun.
// So a batch that is bad with a whole one behind it is damaged, not torn; so is one that has all
// its frames and whose sectors were all written. What is left is torn: it was never acknowledged,
// is made zeros, and raft-wal begins there.
const (
	walHead       = 32
	walMagic      = 0x58eb6b0d
	frameHead     = 8
	frameEntry    = 1
	frameIndex    = 2
	frameCommit   = 3
	sectorBytes   = 512
	maxWALEntry   = 64 << 20
	laterBatches  = 64 // candidates for a later batch's begin that are tried for each end
	walFileSuffix = ".wal"
)

// checkWAL checks the files of a raft-wal log that no process has open, and completes what a kill
// or a full disk has interrupted. applied is the last entry that this node has applied, as far as
// the caller knows: a log that does not reach it is left as it is. lazy: what is torn at the end is
// cut in any case, as in that mode later batches prove nothing.
func checkWAL(dir string, applied uint64, lazy bool, logger hclog.Logger) error {
	files, err := filepath.Glob(filepath.Join(dir, "*"+walFileSuffix))
	if err != nil {
		return fmt.Errorf("raftlog: %w", err)
	}
	meta := filepath.Join(dir, metadb.FileName)
	if _, err := os.Stat(meta); errors.Is(err, os.ErrNotExist) {
		if len(files) > 0 {
			return damaged("%s is gone, and %d log files are there", meta, len(files))
		}
		return nil
	}
	state, err := listWAL(dir, nil)
	if err != nil {
		return err
	}
	if err := nameSegments(dir, state.Segments); err != nil {
		return err
	}
	for i, info := range state.Segments {
		path := filepath.Join(dir, segment.FileName(info))
		if !info.SealTime.IsZero() || i < len(state.Segments)-1 {
			if err := checkSealed(path, info); err != nil {
				return err
			}
			continue
		}
		end, err := checkTail(path, info, applied, lazy, logger)
		if err != nil {
			return err
		}
		if end.index > 0 {
			if err := completeRotation(dir, end, applied, logger); err != nil {
				return err
			}
		}
	}
	// raft-wal syncs the folder only after the first write to a file that it has made itself in this process.
	return syncPath(dir)
}

// listWAL reads raft-wal's list of files, and replaces it by what change makes of it.
func listWAL(dir string, change func(*types.PersistentState)) (state types.PersistentState, err error) {
	err = guarded(func() (err error) {
		var db metadb.BoltMetaDB
		defer func() { err = errors.Join(err, db.Close()) }()
		if state, err = db.Load(dir); err != nil || change == nil {
			return err
		}
		change(&state)
		return db.CommitState(state)
	})
	if err != nil {
		return state, asDamage(fmt.Errorf("raftlog: open %s: %w", filepath.Join(dir, metadb.FileName), err))
	}
	return state, nil
}

// completeRotation lists the last file as full and names the next one. raft-wal does so after it has written the
// file's index, in the background. When the process ends between the two, raft-wal opens the file again as the last
// one and refuses every entry, since the file is sealed.
func completeRotation(dir string, end tailEnd, applied uint64, logger hclog.Logger) error {
	state, err := listWAL(dir, func(state *types.PersistentState) {
		full := &state.Segments[len(state.Segments)-1]
		full.SealTime, full.IndexStart, full.MaxIndex = time.Now(), uint64(end.index), end.last
		state.Segments = append(state.Segments, types.SegmentInfo{
			ID:         state.NextSegmentID,
			BaseIndex:  end.last + 1,
			MinIndex:   end.last + 1,
			SizeLimit:  full.SizeLimit,
			Codec:      full.Codec,
			CreateTime: time.Now(),
		})
		state.NextSegmentID++
	})
	if err != nil {
		return err
	}
	next := state.Segments[len(state.Segments)-1]
	_, err = checkTail(filepath.Join(dir, segment.FileName(next)), next, applied, false, logger)
	return err
}

// checkSealed looks whether a file is there with its head and as long as its index. Its entries are
// checked by their own checksums when they are read.
func checkSealed(path string, info types.SegmentInfo) error {
	f, err := os.Open(path)
	if err != nil {
		return asDamage(fmt.Errorf("raftlog: %w", err))
	}
	defer f.Close()
	fi, err := f.Stat()
	if err != nil {
		return fmt.Errorf("raftlog: %w", err)
	}
	if need := int64(info.IndexStart) + 4*int64(info.MaxIndex-info.BaseIndex+1); fi.Size() < need {
		return damaged("%s has %d bytes, its entries and their index take %d", path, fi.Size(), need)
	}
	var head [walHead]byte
	if _, err := f.ReadAt(head[:], 0); err != nil {
		return asDamage(fmt.Errorf("raftlog: read %s: %w", path, err))
	}
	return checkWALHead(path, head[:], info)
}

func readWALHead(b []byte) (magic, base, id uint64) {
	return binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:]), binary.LittleEndian.Uint64(b[16:])
}

func checkWALHead(path string, b []byte, info types.SegmentInfo) error {
	magic, base, id := readWALHead(b)
	if magic != walMagic || base != info.BaseIndex || id != info.ID {
		return damaged("the head of %s says %#x, entry %d, file %d instead of %#x, entry %d, file %d", path, magic,
			base, id, uint64(walMagic), info.BaseIndex, info.ID)
	}
	return nil
}

// tailEnd is where the whole batches of the last file end.
type tailEnd struct {
	offset  int64
	batches int
	last    uint64 // the last entry in them, or the one before the file
	index   int64  // where the entries' offsets begin, if the last batch has them: no entry may follow then
}

// checkTail finds out whether the last file ends with what was written to it last, and gives it its whole size.
func checkTail(path string, info types.SegmentInfo, applied uint64, lazy bool, logger hclog.Logger) (tailEnd, error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) {
		// A file is listed before it is created. If it had entries, they were applied, and the
		// caller will notice that they are missing.
		if info.BaseIndex <= applied {
			return tailEnd{}, nil
		}
		f, err = os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o644)
	}
	if err != nil {
		return tailEnd{}, fmt.Errorf("raftlog: %w", err)
	}
	defer f.Close()
	fi, err := f.Stat()
	if err != nil {
		return tailEnd{}, fmt.Errorf("raftlog: %w", err)
	}
	end, err := wholeBatches(f, info.BaseIndex)
	if err != nil {
		return end, fmt.Errorf("raftlog: read %s: %w", path, err)
	}
	short := fi.Size() < int64(info.SizeLimit)
	if end.batches > 0 {
		var head [walHead]byte
		if _, err := f.ReadAt(head[:], 0); err != nil {
			return end, fmt.Errorf("raftlog: read %s: %w", path, err)
		}
		if err := checkWALHead(path, head[:], info); err != nil {
			return end, err
		}
		// The file's size is durable with the first batch, which may have come to the disk alone. Earlier builds also
		// wrote to files that a kill or a full disk had left without their size: such a file grows with each batch.
		if short && end.batches > 1 && fi.Size() != end.offset && !lazy {
			return end, damaged("%s was cut: it has %d bytes and was made with %d", path, fi.Size(), info.SizeLimit)
		}
	}
	rest, err := tornRest(f, end.offset, fi.Size(), lazy)
	if err != nil {
		return end, err
	}
	if end.last < applied { // what is left there was acknowledged
		return tailEnd{}, nil
	}
	if err := cutTorn(f, end.offset, rest, logger); err != nil {
		return end, err
	}
	if short {
		if err := reserve(f, int64(info.SizeLimit)); err != nil {
			return end, fmt.Errorf("raftlog: reserve %d bytes for %s: %w", info.SizeLimit, path, err)
		}
	}
	// What a killed process has written and not synced is in the log from here on, and will be acknowledged.
	if err := f.Sync(); err != nil {
		return end, fmt.Errorf("raftlog: sync %s: %w", path, err)
	}
	return end, nil
}

// reserve sets a file's size, and reserves the disk space where the file system supports that.
func reserve(f *os.File, size int64) error {
	err := platform.Extend(f, size)
	if errors.Is(err, errors.ErrUnsupported) {
		return f.Truncate(size)
	}
	return err
}

// tornRest is how many bytes a crash has left behind the whole batches: ErrDamaged when it cannot be that.
func tornRest(f *os.File, from, size int64, lazy bool) (int64, error) {
	rest, err := dataBehind(f, from, size)
	if err != nil {
		return 0, fmt.Errorf("raftlog: read %s: %w", f.Name(), err)
	}
	if why := notTorn(rest, from); why != "" && !lazy {
		return 0, damaged("%s at offset %d, %d bytes before its end: %s", f.Name(), from, len(rest), why)
	}
	return int64(len(rest)), nil
}

// cutTorn makes zeros of what a crash has left.
func cutTorn(f *os.File, from, n int64, logger hclog.Logger) error {
	if n == 0 {
		return nil
	}
	logger.Info("the end of the Raft log was torn by a crash before it was acknowledged, and is cut",
		"file", f.Name(), "offset", from, "bytes", n)
	if err := errors.Join(zeroOut(f, from, n), f.Sync()); err != nil {
		return fmt.Errorf("raftlog: cut the torn end of %s: %w", f.Name(), err)
	}
	return nil
}

// wholeBatches reads batches from the file's begin on as long as they are whole. base is the file's first entry.
func wholeBatches(f io.ReaderAt, base uint64) (end tailEnd, err error) {
	end.last = base - 1
	r := bufio.NewReaderSize(io.NewSectionReader(f, 0, 1<<62), 256<<10)
	buf := make([]byte, 64<<10)
	if _, err := io.ReadFull(r, buf[:walHead]); err != nil {
		return end, notEnd(err)
	}
	at, sum := int64(walHead), crc32.Checksum(buf[:walHead], castagnoli)
	entries, index := uint64(0), int64(0) // of the batch
	for {
		head := buf[:frameHead]
		if _, err := io.ReadFull(r, head); err != nil {
			return end, notEnd(err)
		}
		kind, size, ok := frame(head)
		if !ok {
			return end, nil
		}
		at += frameHead
		switch kind {
		case frameCommit:
			if binary.LittleEndian.Uint32(head[4:]) != sum {
				return end, nil
			}
			end = tailEnd{offset: at, batches: end.batches + 1, last: end.last + entries, index: index}
			entries, index, sum = 0, 0, 0
			continue
		case frameIndex:
			index = at
		case frameEntry:
			entries++
		}
		sum = crc32.Update(sum, castagnoli, head)
		for left := size; left > 0; {
			n, err := io.ReadFull(r, buf[:min(left, len(buf))])
			sum = crc32.Update(sum, castagnoli, buf[:n])
			if err != nil {
				return end, notEnd(err)
			}
			left -= n
		}
		at += int64(size)
	}
}

// frame reads a frame's head; size is the payload's, padded. Not ok: there is none.
func frame(head []byte) (kind byte, size int, ok bool) {
	kind = head[0]
	if kind < frameEntry || kind > frameCommit || head[1]|head[2]|head[3] != 0 {
		return 0, 0, false
	}
	if kind == frameCommit {
		return kind, 0, true
	}
	n := binary.LittleEndian.Uint32(head[4:])
	if n > maxWALEntry {
		return 0, 0, false
	}
	return kind, (int(n) + frameHead - 1) / frameHead * frameHead, true
}

func notEnd(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return nil
	}
	return err
}

// dataBehind reads [from, size) of the file up to the last byte that is not zero, rounded up to a
// frame head. Holes are not read: most of a new file is one.
func dataBehind(f *os.File, from, size int64) ([]byte, error) {
	end, holes := from, true
	buf, zeros := make([]byte, 256<<10), make([]byte, 256<<10)
	for at := from; at < size; {
		if holes {
			next, err := platform.NextData(f, at)
			switch {
			case errors.Is(err, io.EOF):
				at = size
				continue
			case err != nil:
				holes = false
			default:
				at = next
			}
		}
		n, err := f.ReadAt(buf[:min(int64(len(buf)), size-at)], at)
		if !bytes.Equal(buf[:n], zeros[:n]) {
			end = at + int64(len(bytes.TrimRight(buf[:n], "\x00")))
		}
		at += int64(n)
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		if n == 0 {
			break
		}
	}
	if end == from {
		return nil, nil
	}
	end = min(from+(end-from+frameHead-1)/frameHead*frameHead, size)
	rest := make([]byte, end-from)
	_, err := f.ReadAt(rest, from)
	return rest, notEnd(err)
}

// notTorn returns why the bytes after the complete batches, b at offset at of the file, cannot be
// the rest of a write that a crash has torn; "" when they can.
func notTorn(b []byte, at int64) string {
	var ends []int // of commit frames, or what looks like one
	for i := 0; i+frameHead <= len(b); i += frameHead {
		if kind, _, ok := frame(b[i : i+frameHead]); ok && kind == frameCommit {
			ends = append(ends, i)
		}
	}
	for i := range ends {
		begin := ends[i] + frameHead
		sum, from := uint32(0), begin
		for _, end := range ends[i+1 : min(i+1+laterBatches, len(ends))] {
			sum, from = crc32.Update(sum, castagnoli, b[from:end]), end
			if end > begin && binary.LittleEndian.Uint32(b[end+4:]) == sum {
				return fmt.Sprintf("a batch of entries is damaged, and the later batch at offset "+
					"%d is intact", at+int64(begin))
			}
		}
	}
	// The last one: a write that a crash has torn lacks sectors.
	if len(ends) == 0 || ends[len(ends)-1]+frameHead != len(b) || framesEnd(b) != len(b) || missesSector(b, at) {
		return ""
	}
	return "the last batch of entries is damaged although all of its sectors were written"
}

// framesEnd is where the frames from b's begin on end with the first commit frame, 0 when they do not.
func framesEnd(b []byte) int {
	for i := 0; i+frameHead <= len(b); {
		kind, size, ok := frame(b[i : i+frameHead])
		if !ok {
			return 0
		}
		i += frameHead + size
		if kind == frameCommit {
			return i
		}
	}
	return 0
}

// missesSector reports whether a sector of the file has nothing in it from b, which begins at offset at.
func missesSector(b []byte, at int64) bool {
	for i := 0; i < len(b); {
		n := min(sectorBytes-int((at+int64(i))%sectorBytes), len(b)-i)
		if len(bytes.TrimRight(b[i:i+n], "\x00")) == 0 {
			return true
		}
		i += n
	}
	return false
}

func zeroOut(f *os.File, from, n int64) error {
	zeros := make([]byte, 256<<10)
	for n > 0 {
		k := min(n, int64(len(zeros)))
		if _, err := f.WriteAt(zeros[:k], from); err != nil {
			return err
		}
		from, n = from+k, n-k
	}
	return nil
}
