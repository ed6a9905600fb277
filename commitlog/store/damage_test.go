package store

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"raftmq/commitlog"
)

// harmLog overwrites four bytes of the log, past all of its guards.
func harmLog(t *testing.T, dir string, off int64) {
	t.Helper()
	segments, err := filepath.Glob(filepath.Join(dir, commitLogDir, "*"))
	if err != nil || len(segments) == 0 {
		t.Fatal(segments, err)
	}
	f, err := os.OpenFile(segments[off/testSegment], os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt([]byte{1, 2, 3, 4}, off%testSegment); err != nil {
		t.Fatal(err)
	}
}

// peerOf serves the log of another folder.
func peerOf(t *testing.T, dir string) func(from, to int64, w io.Writer) error {
	t.Helper()
	var text []byte
	segments, err := filepath.Glob(filepath.Join(dir, commitLogDir, "*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range segments {
		b, err := os.ReadFile(s)
		if err != nil {
			t.Fatal(err)
		}
		text = append(text, b...)
	}
	return func(from, to int64, w io.Writer) error { _, err := w.Write(text[from:to]); return err }
}

// TestDamageMetLater: damage far below what Open looks at is met by who builds the queues, or by a
// reader. It is the log that is blamed and not the queue, and no damaged record is given out.
func TestDamageMetLater(t *testing.T) {
	leakCheck(t)
	cfg := quiet(t, t.TempDir())
	cfg.VerifyBytes = 1
	s := open(t, cfg)
	m := fill(t, s, 41, 200)
	victim := m.queues["T1/1"][3]
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	good := t.TempDir()
	copyDir(t, cfg.Dir, good)

	t.Run("by dispatch", func(t *testing.T) {
		cfg := cfg
		cfg.Dir = t.TempDir()
		copyDir(t, good, cfg.Dir)
		harmLog(t, cfg.Dir, victim.phy+4) // the magic number
		if err := os.RemoveAll(filepath.Join(cfg.Dir, queueDir)); err != nil {
			t.Fatal(err)
		}
		var damage *commitlog.DamageError
		if s, err := Open(cfg); !errors.As(err, &damage) || damage.Damages[0].From > victim.phy ||
			damage.Damages[0].To <= victim.phy {
			t.Fatalf("%v, %v", s, err)
		}
	})
	t.Run("by a reader", func(t *testing.T) {
		cfg := cfg
		cfg.Dir = t.TempDir()
		copyDir(t, good, cfg.Dir)
		fatal := make(chan error, 2)
		cfg.OnFatal = func(err error) { fatal <- err }
		s := open(t, cfg)
		harmLog(t, cfg.Dir, victim.phy) // the size
		var res GetResult
		s.Get(&GetRequest{Topic: []byte("T1"), QueueID: 1, Offset: 3, MaxMsgs: 1}, &res)
		if res.Status != OffsetFoundNull || len(res.Buffers) > 0 {
			t.Fatalf("%v with %d buffers", res.Status, len(res.Buffers))
		}
		var damage *commitlog.DamageError
		select {
		case err := <-fatal:
			if !errors.As(err, &damage) {
				t.Fatalf("it was not the log that was blamed: %v", err)
			}
		case <-time.After(time.Minute):
			t.Fatal("the node did not stop")
		}
		s.Close()
		if _, err := Open(cfg); !errors.As(err, &damage) {
			t.Fatalf("the next start: %v", err)
		}
	})
}

// damagedStore returns a store without peers that has two messages in A/0, of which one has a damaged body.
func damagedStore(t *testing.T, victim int) (s *Store, position int64) {
	cfg := quiet(t, t.TempDir())
	cfg.ScrubRate, cfg.Logger, cfg.Copies = 0, nil, new(peers).copies
	s = open(t, cfg)
	var positions []int64
	for index := range uint64(2) {
		appended := apply(t, s, index+1, command{topic: "A", bodies: [][]byte{body(50)}})
		positions = append(positions, appended[0].PhyOffset)
	}
	settle(t, s)
	harmLog(t, cfg.Dir, positions[victim]+100)
	return s, positions[victim]
}

func TestAReadThatFindsNewDamageReturnsNoMessage(t *testing.T) {
	s, _ := damagedStore(t, 1)
	var res GetResult
	defer res.Release()
	s.Get(&GetRequest{Topic: []byte("A"), MaxMsgs: 2}, &res)
	if res.Status != OffsetFoundNull || res.NextBeginOffset != 0 || len(split(t, &res)) > 0 || res.MaxOffset != 2 {
		t.Errorf("%v with %d messages, next %d of %d", res.Status, res.Count, res.NextBeginOffset, res.MaxOffset)
	}
}

func TestAFailedRepairOfTheOldestBytesIsReported(t *testing.T) {
	s, position := damagedStore(t, 0)
	if s.VerifyLog(position, position+1) == nil {
		t.Fatal("the damage was not found")
	}
	eventually(t, "the reason is reported", func() bool {
		damaged := s.RepairStats().Damaged
		return len(damaged) == 1 && damaged[0].Tried == errNoCopy.Error()
	})
}
