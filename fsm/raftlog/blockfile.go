package raftlog

import (
	"errors"
	"io"
	"os"
	"sync"
	"unsafe"

	"raftmq/commitlog/platform"

	"github.com/hashicorp/raft-wal/types"
)

const (
	// blockBytes is the alignment of direct I/O, in the file and in memory.
	blockBytes = 4096
	// blockBuffer is the most that one system call writes.
	blockBuffer = 1 << 20
	// clearPiece is marked as unwritten in one step.
	clearPiece = 1 << 20
)

var blockBuffers = sync.Pool{New: func() any {
	b := make([]byte, blockBuffer+blockBytes)
	return (*[blockBuffer]byte)(b[-uintptr(unsafe.Pointer(&b[0]))%blockBytes:])
}}

// blockFile appends to a file of the Raft log in whole blocks, with direct I/O where the file system supports it. Each
// write is synced at once and rarely read again, so the page cache would only cost CPU time and memory.
//
// A write repeats the bytes before it in its first block, as the page cache would, and fills its last block with zeros.
// So nothing but zeros may follow it in the file.
type blockFile struct {
	types.WritableFile

	// mu keeps reads, which use the page cache, apart from writes, which invalidate it.
	mu     sync.RWMutex
	direct *os.File // nil: writes use the page cache
	end    int64    // of the last write
	last   [blockBytes]byte
}

// openDirect opens f once more, for direct writes. It returns nil where they cannot be used.
func openDirect(f types.WritableFile) *os.File {
	if file, ok := f.(platform.Descriptor); ok {
		return platform.OpenDirect(file, blockBytes)
	}
	return nil
}

// ReadAt implements types.WritableFile.
func (f *blockFile) ReadAt(b []byte, at int64) (int, error) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.WritableFile.ReadAt(b, at)
}

// WriteAt implements types.WritableFile.
func (f *blockFile) WriteAt(b []byte, at int64) (n int, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if head := at % blockBytes; at != f.end { // the log was opened again, or a write has failed
		f.end = 0
		if n, err := f.WritableFile.ReadAt(f.last[:head], at-head); int64(n) < head {
			return 0, errors.Join(io.ErrUnexpectedEOF, notEnd(err))
		}
		f.end = at
	}
	buf := blockBuffers.Get().(*[blockBuffer]byte)
	defer blockBuffers.Put(buf)
	for n < len(b) {
		head := copy(buf[:], f.last[:f.end%blockBytes])
		size := copy(buf[head:], b[n:])
		used := int64(head + size)
		clear(buf[used:wholeBlocks(used)])
		if err := f.writeLocked(buf[:wholeBlocks(used)], f.end-int64(head)); err != nil {
			return n, err
		}
		copy(f.last[:], buf[used-used%blockBytes:used])
		n, f.end = n+size, f.end+int64(size)
	}
	return n, nil
}

// writeZeros overwrites the blocks that begin in [from, to).
func (f *blockFile) writeZeros(from, to int64) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	buf := blockBuffers.Get().(*[blockBuffer]byte)
	defer blockBuffers.Put(buf)
	for at := wholeBlocks(from); at < to; at += blockBuffer {
		zeros := buf[:min(blockBuffer, wholeBlocks(to)-at)]
		clear(zeros)
		if err := f.writeLocked(zeros, at); err != nil {
			return err
		}
	}
	return nil
}

func (f *blockFile) writeLocked(blocks []byte, at int64) error {
	var w io.WriterAt = f.WritableFile
	if f.direct != nil {
		w = f.direct
	}
	_, err := w.WriteAt(blocks, at)
	return err
}

// dataSync makes the content durable, and of the file's attributes only what that needs. Direct writes need it too:
// they may be in the disk's cache.
func (f *blockFile) dataSync() error {
	err := f.call(platform.DataSync)
	if errors.Is(err, errors.ErrUnsupported) {
		return f.WritableFile.Sync()
	}
	return err
}

// markUnwritten makes the first n bytes read as zeros, durably, without writing them. The file keeps its blocks.
// errors.ErrUnsupported: the file system cannot do that.
//
// A file system may also discard the blocks on the device, and the log's writes wait meanwhile: so it goes in pieces.
func (f *blockFile) markUnwritten(n int64) error {
	for at := int64(0); at < n; at += clearPiece {
		err := f.call(func(file platform.Descriptor) error {
			return platform.ZeroRange(file, at, min(clearPiece, n-at))
		})
		if err != nil {
			return err
		}
	}
	return f.WritableFile.Sync()
}

// call makes a system call with the file's descriptor.
func (f *blockFile) call(call func(platform.Descriptor) error) error {
	if file, ok := f.WritableFile.(platform.Descriptor); ok {
		return call(file)
	}
	return errors.ErrUnsupported
}

// Close implements types.WritableFile.
func (f *blockFile) Close() error {
	err := f.WritableFile.Close()
	if f.direct != nil {
		err = errors.Join(err, f.direct.Close())
	}
	return err
}

// wholeBlocks rounds n up to a multiple of blockBytes.
func wholeBlocks(n int64) int64 { return (n + blockBytes - 1) / blockBytes * blockBytes }
