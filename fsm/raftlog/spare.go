package raftlog

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"raftmq/commitlog/pace"
	"raftmq/commitlog/platform"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// A write into a new file costs a commit of the file system's journal, and that waits for what all
// other files on the disk have in the page cache. So segments of the Raft log that compaction has
// emptied become its next ones. In between they are spares:
//
//	BASE-ID.wal → BASE-ID.wal.spare, made zeros and synced → BASE-ID.wal of the next segment
//
// A spare has nothing in it when it is used: what is behind the end of the last segment is zeros,
// as in a file that was just allocated, for this version and for earlier ones, which ignore spares.
//
// Writing those zeros doubles what the log writes. That is worth it while batches are small, and each
// sync counts. With large batches the disk's bandwidth is the limit: then the file system only marks
// the spare's blocks as unwritten.
//
// No entry waits for the new name to be durable; the folder is synced in the background. After a
// power cut the file may have the name that it had before. Its head says which segment it is, so
// that nameSegments finds it.
const spareSuffix = ".spare"

// maxSpares Bounds the disk space that spares take: one compaction empties that many segments.
const maxSpares = 3

type spare struct {
	name    string
	size    int64 // the last batch of a segment may have made it larger than it was created
	written int64 // up to where its blocks have content
}

// spareFS is the file system of raft-wal, which keeps emptied segments.
type spareFS struct {
	types.VFS
	dir     string
	size    int64        // of a segment
	direct  bool         // each write is synced, so it may bypass the page cache
	batch   atomic.Int64 // moving average of the bytes of a write
	filled  atomic.Int64 // how far the last segment is written
	noSpace func()       // Config.NoSpace
	logger  hclog.Logger
	wake    chan struct{}
	stop    chan struct{}
	done    chan struct{}

	mu      sync.Mutex // guards what follows
	emptied []spare    // still with their entries
	ready   []spare    // zeros, and durable so
	wanted  bool       // the last segment is half full, and no spare was there
	renamed bool       // since the last sync of the folder
	err     error      // of the folder's sync: entries may be in a file that has lost its name
}

func newSpareFS(vfs types.VFS, dir string, size int, direct bool, logger hclog.Logger) (*spareFS, error) {
	v := &spareFS{
		VFS:    vfs,
		dir:    dir,
		size:   int64(size),
		direct: direct,
		logger: logger,
		wake:   make(chan struct{}, 1),
		stop:   make(chan struct{}),
		done:   make(chan struct{}),
	}
	// What an earlier process has left may have any content.
	left, err := filepath.Glob(filepath.Join(dir, "*"+spareSuffix))
	if err != nil {
		return nil, fmt.Errorf("raftlog: %w", err)
	}
	for _, path := range left {
		if err := v.keepLocked(filepath.Base(path)); err != nil {
			return nil, err
		}
	}
	signal(v.wake)
	go v.run()
	return v, nil
}

// keepLocked takes a file that is named as a spare, or removes it.
func (v *spareFS) keepLocked(name string) error {
	path := filepath.Join(v.dir, name)
	fi, err := os.Stat(path)
	if err != nil {
		return fmt.Errorf("raftlog: %w", err)
	}
	if fi.Size() < v.size || fi.Size() > wholeBlocks(2*v.size) || len(v.emptied)+len(v.ready) >= maxSpares {
		if err := os.Remove(path); err != nil {
			return fmt.Errorf("raftlog: %w", err)
		}
		return nil
	}
	v.emptied = append(v.emptied, spare{name: name, size: fi.Size()})
	return nil
}

// Delete implements types.VFS.
func (v *spareFS) Delete(dir, name string) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	path := filepath.Join(dir, name)
	if err := os.Rename(path, path+spareSuffix); err != nil {
		return fmt.Errorf("raftlog: %w", err)
	}
	defer signal(v.wake)
	return v.keepLocked(name + spareSuffix)
}

// Create implements types.VFS.
func (v *spareFS) Create(dir, name string, size uint64) (types.WritableFile, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.ready) == 0 || int64(size) != v.size {
		f, err := v.VFS.Create(dir, name, size)
		if v.madeRoom(err) {
			_ = os.Remove(filepath.Join(dir, name)) // It may exist without its blocks.
			f, err = v.VFS.Create(dir, name, size)
		}
		if err != nil {
			return nil, err
		}
		return &segmentFile{blockFile: v.blocks(f), fs: v, created: true}, nil
	}
	next, path := v.ready[0], filepath.Join(dir, name)
	if _, err := os.Lstat(path); !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("raftlog: create %s: %w", path, errors.Join(os.ErrExist, err))
	}
	if err := os.Rename(filepath.Join(dir, next.name), path); err != nil {
		return nil, fmt.Errorf("raftlog: %w", err)
	}
	v.ready, v.renamed = v.ready[1:], true
	signal(v.wake)
	f, err := v.VFS.OpenWriter(dir, name)
	if err != nil {
		return nil, err
	}
	return &segmentFile{blockFile: v.blocks(f), fs: v, allocated: next.written}, nil
}

// madeRoom reports whether err is a lack of space, and is worth another try.
func (v *spareFS) madeRoom(err error) bool {
	if v.noSpace == nil || !platform.IsDiskFull(err) {
		return false
	}
	v.noSpace()
	return true
}

// OpenWriter implements types.VFS.
func (v *spareFS) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := v.VFS.OpenWriter(dir, name)
	if err != nil {
		return nil, err
	}
	return &segmentFile{blockFile: v.blocks(f), fs: v}, nil
}

func (v *spareFS) blocks(f types.WritableFile) *blockFile {
	b := &blockFile{WritableFile: f}
	if v.direct {
		b.direct = openDirect(f)
	}
	return b
}

// largeBatch is the size from which writing zeros first costs more than the commit of the journal that it saves.
const largeBatch = 16 << 10

// largeBatches reports whether recent writes were large.
func (v *spareFS) largeBatches() bool { return v.batch.Load() >= largeBatch }

// prepare has a spare made if there is none.
func (v *spareFS) prepare() {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.ready)+len(v.emptied) == 0 {
		v.wanted = true
		signal(v.wake)
	}
}

func (v *spareFS) failure() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.err
}

// run syncs the folder and makes spares.
func (v *spareFS) run() {
	defer close(v.done)
	for {
		select {
		case <-v.wake:
		case <-v.stop:
			return
		}
		for v.syncNames(); v.makeSpare(); v.syncNames() {
		}
	}
}

// syncNames makes the segments' names durable.
func (v *spareFS) syncNames() {
	v.mu.Lock()
	renamed := v.renamed
	v.renamed = false
	v.mu.Unlock()
	if !renamed {
		return
	}
	if err := syncPath(v.dir); err != nil {
		v.mu.Lock()
		v.err = errors.Join(v.err, err)
		v.mu.Unlock()
	}
}

// newSpare is the name of a spare that was no segment before.
const newSpare = "new" + walFileSuffix + spareSuffix

// makeSpare makes one emptied segment, or a new file if none is there and one is wanted, a spare that can be used.
func (v *spareFS) makeSpare() bool {
	v.mu.Lock()
	next, create := spare{name: newSpare, size: v.size}, len(v.emptied) == 0
	if !create {
		next = v.emptied[0]
	}
	needed := !create || v.wanted && len(v.ready) == 0
	v.wanted = false
	v.mu.Unlock()
	if !needed {
		return false
	}
	written, err := v.clear(next, create)
	if errors.Is(err, os.ErrClosed) {
		return false
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.emptied = slices.DeleteFunc(v.emptied, func(s spare) bool { return s == next })
	if err == nil {
		next.written = written
		v.ready = append(v.ready, next)
		return true
	}
	v.logger.Warn("cannot prepare a file for the next segment of the Raft log", "file", next.name, "error", err)
	if err := os.Remove(filepath.Join(v.dir, next.name)); err != nil && !errors.Is(err, os.ErrNotExist) {
		v.logger.Warn("cannot remove an emptied segment of the Raft log", "file", next.name, "error", err)
	}
	return true
}

// clearRate is the bytes of zeros per second that are written while no spare is urgent. All nodes fill their segments
// at the same moment, so at full speed the zeros would delay the commits on a majority.
const clearRate = 8 << 20

// late reports whether a spare that lacks so many zeros is urgent. A new spare is begun when the last segment is half
// full, and is to be ready when three quarters are.
func (v *spareFS) late(lacking int64) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return len(v.ready) == 0 && lacking/4 > v.size*3/4-v.filled.Load()
}

// clear makes a file zeros, durably, and returns how many it wrote. os.ErrClosed when it was interrupted.
func (v *spareFS) clear(s spare, create bool) (written int64, err error) {
	var file types.WritableFile
	if create {
		file, err = v.VFS.Create(v.dir, s.name, uint64(s.size))
	} else {
		file, err = v.VFS.OpenWriter(v.dir, s.name)
	}
	if err != nil {
		return 0, err
	}
	f := v.blocks(file)
	defer func() { err = errors.Join(err, f.Close()) }()
	if v.largeBatches() {
		if err := f.markUnwritten(s.size); !errors.Is(err, errors.ErrUnsupported) {
			return 0, err
		}
	}
	var at int64
	job := pace.Job{Rate: clearRate, Late: func() bool { return v.late(s.size - at) }}
	for ; at < s.size; at += pace.Slice {
		if at > 0 {
			job.Rest(v.stop, pace.Slice)
		}
		select {
		case <-v.stop:
			return 0, os.ErrClosed
		default:
		}
		v.syncNames()
		if err := f.writeZeros(at, min(at+pace.Slice, s.size)); err != nil {
			return 0, err
		}
		if err := f.dataSync(); err != nil {
			return 0, err
		}
	}
	return s.size, nil
}

// close ends the background work.
func (v *spareFS) close() error {
	close(v.stop)
	<-v.done
	v.syncNames()
	return v.failure()
}

// segmentFile is a segment that is written to, from its begin to its end.
type segmentFile struct {
	*blockFile
	fs      *spareFS
	created bool // and not synced yet: its name must become durable, too
	// allocated is up to where the file has blocks with content: a write there needs no commit of
	// the journal.
	allocated int64
}

// allocateAhead is how much of a new file small writes find allocated. A commit waits for these zeros.
const allocateAhead = 128 << 10

// WriteAt implements types.WritableFile.
func (f *segmentFile) WriteAt(b []byte, at int64) (int, error) {
	end := at + int64(len(b))
	f.fs.filled.Store(end)
	if end > f.fs.size/2 && at <= f.fs.size/2 {
		f.fs.prepare()
	}
	f.fs.batch.Add((int64(len(b)) - f.fs.batch.Load()) / 32)
	n, err := f.blockFile.WriteAt(b, at)
	if f.fs.madeRoom(err) { // The last batch of a segment reaches beyond what is allocated.
		n, err = f.blockFile.WriteAt(b, at)
	}
	if err != nil || end <= f.allocated || len(b) >= largeBatch || f.fs.largeBatches() {
		return n, err
	}
	f.allocated = min(end+allocateAhead, f.fs.size)
	return n, f.writeZeros(end, f.allocated)
}

// Sync implements types.WritableFile.
func (f *segmentFile) Sync() error {
	if err := f.fs.failure(); err != nil {
		return err
	}
	if !f.created {
		return f.dataSync()
	}
	err := f.WritableFile.Sync()
	f.created = err != nil
	return err
}

// nameSegments gives listed segments the names that a power cut has taken back.
func nameSegments(dir string, segments []types.SegmentInfo) error {
	type id struct{ magic, base, id uint64 }
	listed, missing := map[string]bool{}, map[id]string{}
	for _, info := range segments {
		name := segment.FileName(info)
		listed[name] = true
		_, err := os.Lstat(filepath.Join(dir, name))
		if errors.Is(err, os.ErrNotExist) {
			missing[id{walMagic, info.BaseIndex, info.ID}] = name
		} else if err != nil {
			return fmt.Errorf("raftlog: %w", err)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("raftlog: %w", err)
	}
	for _, e := range files {
		if listed[e.Name()] || !strings.HasSuffix(strings.TrimSuffix(e.Name(), spareSuffix), walFileSuffix) {
			continue
		}
		path := filepath.Join(dir, e.Name())
		var head [walHead]byte
		if err := readHead(path, head[:]); err != nil {
			return fmt.Errorf("raftlog: %w", err)
		}
		magic, base, number := readWALHead(head[:])
		if name, ok := missing[id{magic, base, number}]; ok {
			if err := os.Rename(path, filepath.Join(dir, name)); err != nil {
				return fmt.Errorf("raftlog: %w", err)
			}
		}
	}
	return nil
}

// readHead reads a file's first bytes, as far as there are any.
func readHead(path string, b []byte) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	_, err = io.ReadFull(f, b)
	return errors.Join(notEnd(err), f.Close())
}

// signal wakes the loop that waits for c, once for any number of signals.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
