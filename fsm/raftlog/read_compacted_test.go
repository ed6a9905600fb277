package raftlog

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"
)

// heldFS holds one read back, and notes when a file is closed.
type heldFS struct {
	types.VFS
	hold    *atomic.Bool
	reading chan struct{}
	release chan struct{}
	closed  func()
}

type heldFile struct {
	types.WritableFile
	fs heldFS
}

func (v heldFS) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := v.VFS.Create(dir, name, size)
	return heldFile{f, v}, err
}

func (f heldFile) ReadAt(b []byte, at int64) (int, error) {
	if f.fs.hold.CompareAndSwap(true, false) {
		close(f.fs.reading)
		<-f.fs.release
	}
	return f.WritableFile.ReadAt(b, at)
}

func (f heldFile) Close() error {
	err := f.WritableFile.Close()
	f.fs.closed()
	return err
}

// TestReadOfAnEntryThatIsCompacted: the leader reads an old entry for a follower that lags, and compaction removes its
// segment meanwhile. That is no damage.
func TestReadOfAnEntryThatIsCompacted(t *testing.T) {
	t.Parallel()
	closed := make(chan struct{})
	held := heldFS{
		hold:    &atomic.Bool{},
		reading: make(chan struct{}),
		release: make(chan struct{}),
		closed:  sync.OnceFunc(func() { close(closed) }),
	}
	cfg := Config{Dir: t.TempDir(), SegmentBytes: 1 << 20, CacheBytes: 1}
	cfg.ensureDefaults()
	cfg.wrapVFS = func(v types.VFS) types.VFS {
		held.VFS = v
		return held
	}
	s, err := openLog(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	last := uint64(0)
	store := func(n int) {
		for range n {
			last++
			if err := s.StoreLog(&raft.Log{Index: last, Term: 1, Data: make([]byte, 100<<10)}); err != nil {
				t.Fatal(err)
			}
		}
	}
	store(15) // the first segment is full
	held.hold.Store(true)
	got := make(chan error, 1)
	go func() { got <- s.GetLog(3, &raft.Log{}) }()
	<-held.reading
	store(12) // and the second
	if err := s.DeleteRange(1, 12); err != nil {
		t.Fatal(err)
	}
	<-closed
	close(held.release)
	if err := <-got; !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("%v, want %v", err, raft.ErrLogNotFound)
	}
}
