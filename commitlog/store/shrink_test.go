package store

import (
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"raftmq/commitlog/platform"
)

func TestDeletedSegmentsAreFreedStepByStep(t *testing.T) {
	const segment, segments = 2 * smallSegment, 3
	for name, c := range map[string]struct {
		filling string // the folder whose disk is close to forced cleaning
		// keep makes a further reference to the first segment, and returns how to get its size.
		keep       func(t *testing.T, path string) func() (os.FileInfo, error)
		wantShrunk int64
	}{
		"enough space":      {"", nil, segments},
		"a disk that fills": {commitLogDir, nil, 0},
		"a separate disk of the queues that fills": {queueDir, nil, 0},
		"a hard link": {"", func(t *testing.T, path string) func() (os.FileInfo, error) {
			link := filepath.Join(t.TempDir(), "link")
			if err := os.Link(path, link); err != nil {
				t.Fatal(err)
			}
			return func() (os.FileInfo, error) { return os.Stat(link) }
		}, segments - 1},
		"another reader": {"", func(t *testing.T, path string) func() (os.FileInfo, error) {
			file, err := os.Open(path)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = file.Close() })
			return file.Stat
		}, segments - 1},
	} {
		t.Run(name, func(t *testing.T) {
			var s *Store
			var halved atomic.Int64
			var counted *shrinking
			cfg := testConfig(t, t.TempDir())
			cfg.FS, cfg.SegmentSize, cfg.MessageIndexEnable = lazyFS{}, segment, false
			cfg.Disk = func(path string) Disk {
				free := int64(50 << 40)
				if filepath.Base(path) == c.filling {
					free = 19 << 40
				}
				return Disk{Total: 100 << 40, Free: free, Usable: free}
			}
			cfg.ForcedCleaningRatio = func() int { // The cleaner asks before each step.
				if deleted := s.cleaner.shrinking.Load(); deleted != nil && deleted != counted {
					if info, err := deleted.file.Stat(); err == nil && info.Size() <= segment/2 && s.Cleaning() {
						counted = deleted
						halved.Add(1)
					}
				}
				return 85
			}
			s = open(t, cfg)
			apply(t, s, 1, command{topic: "T", bodies: [][]byte{[]byte("x")}})
			for i := range int64(segments) {
				err := errors.Join(s.BeginEntry(uint64(i+2), 1), s.log.CloseSegment(i*segment), s.EndEntry())
				if err != nil {
					t.Fatal(err)
				}
			}
			s.Publish()
			if err := s.FlushAll(); err != nil {
				t.Fatal(err)
			}
			var kept func() (os.FileInfo, error)
			if c.keep != nil {
				kept = c.keep(t, s.log.SegmentPath(0))
			}
			if err := s.Trim(segments * segment); err != nil {
				t.Fatal(err)
			}
			awaitCleaned(t, s)
			eventually(t, "the space to be free", func() bool { return !s.Cleaning() })
			// A background reader may hold a segment at the moment of its deletion, and then frees it at once.
			if got := halved.Load(); got > c.wantShrunk || got == 0 && c.wantShrunk > 0 && !platform.Portable {
				t.Errorf("%d segments were freed in steps, want %d", got, c.wantShrunk)
			}
			if kept == nil {
				return
			}
			if info, err := kept(); err != nil || info.Size() != segment {
				t.Errorf("the other reference has lost its bytes: %+v, %v", info, err)
			}
		})
	}
}
