package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/pace"
	"raftmq/scripts/testkit"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"
)

// waitForSpares waits until all emptied segments of s can be used.
func waitForSpares(t *testing.T, s *Log) {
	t.Helper()
	spares := s.backing.(*segmentLog).spares
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		spares.mu.Lock()
		ready := len(spares.emptied) == 0
		spares.mu.Unlock()
		if ready {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal("emptied segments do not become spares")
		}
	}
}

// spareSteps fills and compacts segments, so that each is used several times, with batches that end
// anywhere, on sector boundaries too.
func spareSteps(t *testing.T, s *Log, m *crashModel) error {
	next := uint64(1)
	for round := range uint64(12) {
		for range 4 {
			logs := crashEntries(next, next+round%3, round+1)
			next += round%3 + 1
			if err := m.step(func() error { return s.StoreLogs(logs) }, func(entries map[uint64]uint64) {
				for _, l := range logs {
					entries[l.Index] = l.Term
				}
			}); err != nil {
				return err
			}
		}
		from, to := uint64(1), next-2
		if round%3 == 2 { // a conflict
			from, to, next = next-2, next-1, next-2
		}
		if err := m.step(func() error { return s.DeleteRange(from, to) }, func(entries map[uint64]uint64) {
			maps.DeleteFunc(entries, func(i, _ uint64) bool { return from <= i && i <= to })
		}); err != nil {
			return err
		}
		waitForSpares(t, s)
	}
	return nil
}

// powerFS knows what of each file is on the disk, and what only in the page cache.
type powerFS struct {
	types.VFS
	take func(what string)

	mu    *sync.Mutex
	files map[uint64]*powerInode // by inode
}

type powerInode struct {
	names   []string // under which it was opened
	durable []byte
	dirty   map[int]bool // sectors
}

func (v powerFS) inode(dir, name string) (*powerInode, error) {
	path := filepath.Join(dir, name)
	fi, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	number := fi.Sys().(*syscall.Stat_t).Ino
	f := v.files[number]
	if f == nil {
		f = &powerInode{durable: make([]byte, fi.Size()), dirty: map[int]bool{}}
		v.files[number] = f
	}
	f.names = append(f.names, name)
	return f, nil
}

func (v powerFS) wrap(dir, name string, f types.WritableFile, err error) (types.WritableFile, error) {
	if err != nil {
		return nil, err
	}
	inode, err := v.inode(dir, name)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return powerFile{f, v, inode}, nil
}

func (v powerFS) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := v.VFS.Create(dir, name, size)
	return v.wrap(dir, name, f, err)
}

func (v powerFS) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := v.VFS.OpenWriter(dir, name)
	return v.wrap(dir, name, f, err)
}

type powerFile struct {
	types.WritableFile
	fs    powerFS
	inode *powerInode
}

func (f powerFile) WriteAt(b []byte, at int64) (int, error) {
	f.fs.mu.Lock()
	n, err := f.WritableFile.WriteAt(b, at)
	if more := int(at) + n - len(f.inode.durable); more > 0 {
		f.inode.durable = append(f.inode.durable, make([]byte, more)...)
	}
	for i := at / sectorBytes; i*sectorBytes < at+int64(n); i++ {
		f.inode.dirty[int(i)] = true
	}
	f.fs.mu.Unlock()
	f.fs.take(fmt.Sprintf("%d bytes written at %d of %s", n, at, f.inode.names))
	return n, err
}

func (f powerFile) Sync() error {
	f.fs.mu.Lock()
	_, err := f.WritableFile.ReadAt(f.inode.durable, 0)
	clear(f.inode.dirty)
	f.fs.mu.Unlock()
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return err
}

// image writes what a power cut leaves into to: any sector that was not synced may be there or not,
// and with it a file's last name.
func (v powerFS) image(from, to string, random *rand.Rand) error {
	if err := os.MkdirAll(to, 0o755); err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	for _, e := range entries {
		path, name := filepath.Join(from, e.Name()), e.Name()
		b, err := os.ReadFile(path)
		fi, statErr := os.Stat(path)
		if err := errors.Join(err, statErr); errors.Is(err, os.ErrNotExist) {
			return errRenamed
		} else if err != nil {
			return err
		}
		if f := v.files[fi.Sys().(*syscall.Stat_t).Ino]; f != nil && strings.Contains(name, walFileSuffix) {
			for i := range f.dirty {
				if random.IntN(2) == 0 {
					copy(b[i*sectorBytes:min((i+1)*sectorBytes, len(b))], f.durable[i*sectorBytes:])
				}
			}
			if at := slices.Index(f.names, name); at > 0 && random.IntN(2) == 0 {
				_, now := os.Lstat(filepath.Join(from, f.names[at-1]))
				_, here := os.Lstat(filepath.Join(to, f.names[at-1]))
				if errors.Is(now, os.ErrNotExist) && errors.Is(here, os.ErrNotExist) { // else it was given again, later
					name = f.names[at-1]
				}
			}
		}
		if err := os.WriteFile(filepath.Join(to, name), b, 0o644); err != nil {
			return err
		}
	}
	return nil
}

var errRenamed = errors.New("a file got another name meanwhile")

// TestPowerLossAtEveryWriteOfTheRaftLog: whatever the disk has of the last writes, and of the
// names, the log opens with all that was acknowledged and with nothing that was compacted or cut.
func TestPowerLossAtEveryWriteOfTheRaftLog(t *testing.T) {
	t.Parallel()
	type image struct {
		what, dir     string
		before, after map[uint64]uint64
	}
	var images []image
	root := imageDir(t)
	m := &crashModel{before: map[uint64]uint64{}, after: map[uint64]uint64{}}
	cfg := crashConfig(t.TempDir())
	random := rand.New(rand.NewPCG(1, 2))
	cfg.wrapVFS = func(v types.VFS) types.VFS {
		p := powerFS{VFS: v, mu: &sync.Mutex{}, files: map[uint64]*powerInode{}}
		p.take = func(what string) {
			m.mu.Lock()
			defer m.mu.Unlock()
			for range 2 {
				dir := filepath.Join(root, fmt.Sprint(len(images)))
				err := errRenamed
				for errors.Is(err, errRenamed) {
					from, to := filepath.Join(cfg.Dir, "wal"), filepath.Join(dir, "wal")
					err = errors.Join(os.RemoveAll(dir), p.image(from, to, random))
				}
				if err != nil {
					t.Error(err)
				}
				images = append(images, image{what, dir, m.before, m.after})
			}
		}
		return p
	}
	s, err := openLog(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(spareSteps(t, s, m), s.Close()); err != nil {
		t.Fatal(err)
	}
	if len(images) < 100 {
		t.Fatalf("%d images", len(images))
	}
	for i := 0; i < len(images); i += testkit.Stride(5) {
		im := images[i]
		if err := checkCrashed(im.dir, im.before, im.after); err != nil {
			t.Errorf("image %d, %s: %v", i, im.what, err)
		}
	}
}

// TestEmptiedSegmentsAreUsedAgain: they have nothing in them by then, whatever an earlier process has left in them, and
// take no more disk space than maxSpares of them.
func TestEmptiedSegmentsAreUsedAgain(t *testing.T) {
	t.Parallel()
	cfg := crashConfig(t.TempDir())
	dir := filepath.Join(cfg.Dir, "wal")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	inodes := map[uint64]bool{}
	for i := range maxSpares + 2 {
		path := filepath.Join(dir, fmt.Sprintf("%d%s%s", i, walFileSuffix, spareSuffix))
		if err := os.WriteFile(path, bytes.Repeat([]byte{frameCommit, 0, 0, 0}, crashSegment/4), 0o644); err != nil {
			t.Fatal(err)
		}
		fi, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		inodes[fi.Sys().(*syscall.Stat_t).Ino] = true
	}
	s, err := openLog(cfg)
	if err != nil {
		t.Fatal(err)
	}
	waitForSpares(t, s)
	for i := uint64(1); i <= 20; i += 2 {
		if err := s.StoreLogs(crashEntries(i, i+1, 1)); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.DeleteRange(1, 19); err != nil {
		t.Fatal(err)
	}
	waitForSpares(t, s)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	spares, err := filepath.Glob(filepath.Join(dir, "*"+spareSuffix))
	if err != nil || len(spares) == 0 || len(spares) > maxSpares {
		t.Fatalf("%d spares: %v", len(spares), err)
	}
	for _, path := range spares {
		b, err := os.ReadFile(path)
		if err != nil || len(b) < crashSegment || len(bytes.Trim(b, "\x00")) > 0 {
			t.Errorf("%s has %d bytes, and not only zeros: %v", path, len(b), err)
		}
		fi, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		delete(inodes, fi.Sys().(*syscall.Stat_t).Ino)
	}
	if len(inodes) == maxSpares+2 {
		t.Error("the files that were there were not used")
	}
}

// TestSparesOfLargeBatchesAreEmpty: files that were not overwritten with zeros bring no old entries back either. All
// batches have one size here, so an old one would continue the log without a gap.
func TestSparesOfLargeBatchesAreEmpty(t *testing.T) {
	t.Parallel()
	cfg := crashConfig(t.TempDir())
	cfg.SegmentBytes = 64 * largeBatch
	data := func(i uint64) []byte { return bytes.Repeat([]byte{byte(i)}, 8*largeBatch) }
	next := uint64(1)
	for range 4 {
		s, err := openLog(cfg)
		if err != nil {
			t.Fatal(err)
		}
		first, last := s.Bounds()
		if last != next-1 {
			t.Fatalf("the log ends with entry %d, expected %d", last, next-1)
		}
		for i := max(first, 1); i <= last; i++ {
			var l raft.Log
			if err := s.GetLog(i, &l); err != nil || !bytes.Equal(l.Data, data(i)) {
				t.Fatalf("entry %d differs: %v", i, err)
			}
		}
		for end := next + 29; next < end; next++ {
			err := s.StoreLog(&raft.Log{Index: next, Term: 1, Data: data(next)})
			if err := errors.Join(err, s.DeleteRange(1, next-min(next, 5))); err != nil {
				t.Fatal(err)
			}
			waitForSpares(t, s)
		}
		if !s.backing.(*segmentLog).spares.largeBatches() {
			t.Error("the batches do not count as large")
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// Time is simulated, so it passes only while the zeros rest.
func TestZerosRestUnlessTheSpareIsUrgent(t *testing.T) {
	const segment, entry = 8 * pace.Slice, largeBatch / 2
	for percent, urgent := range map[int]bool{51: false, 80: true} {
		synctest.Test(t, func(t *testing.T) {
			cfg := crashConfig(t.TempDir())
			cfg.SegmentBytes = segment
			s, err := openLog(cfg)
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			for i := range uint64(segment * percent / 100 / entry) {
				if err := s.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: make([]byte, entry)}); err != nil {
					t.Fatal(err)
				}
			}
			readyAfter := func(rests time.Duration) bool {
				time.Sleep(rests * pace.Slice * time.Second / clearRate)
				synctest.Wait()
				v := s.backing.(*segmentLog).spares
				v.mu.Lock()
				defer v.mu.Unlock()
				return len(v.ready) > 0
			}
			if got := readyAfter(1); got != urgent {
				t.Errorf("segment %d %% full: the spare is ready after one rest: %t", percent, got)
			}
			if !readyAfter(7) {
				t.Errorf("segment %d %% full: the spare is not ready after all rests", percent)
			}
		})
	}
}
