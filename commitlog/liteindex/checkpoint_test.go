package liteindex

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"

	"github.com/hashicorp/go-hclog"
)

// endlessLog is a store that has all positions, for an index that reads no record.
type endlessLog struct {
	Store
	path     string
	flushErr error
}

// partialLog has only some of these positions.
type partialLog struct {
	Store
	low, end int64
}

func (l partialLog) LogRange() (low, end int64) { return l.low, l.end }

func (endlessLog) LogRange() (low, end int64)          { return 0, math.MaxInt64 }
func (endlessLog) Checksum(_, _ int64) (uint32, error) { return 0, nil }
func (l endlessLog) FlushLog() error                   { return l.flushErr }
func (l endlessLog) LiteIndexPath() string             { return l.path }

func newSaver(t *testing.T, flushErr error) *saver {
	log := endlessLog{path: filepath.Join(t.TempDir(), "checkpoint"), flushErr: flushErr}
	x := New(Config{Store: log, Logger: hclog.NewNullLogger()})
	x.t = newTable(1000)
	return &saver{Index: x, first: 1000}
}

// resumesAt returns the position that the next start would get from the checkpoint, or NotLoaded.
func (s *saver) resumesAt() int64 {
	next := saver{Index: New(s.cfg), first: s.first}
	_ = next.load()
	return next.To()
}

func TestACheckpointIsWrittenWheneverTheLogHasGrownEnough(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSaver(t, nil)
		go s.saveRegularly(t.Context())
		first, second := s.first+leastGrowth, s.first+2*leastGrowth
		for _, step := range []struct{ to, want int64 }{
			{first - 1, NotLoaded}, {first, first}, {second - 1, first}, {second, second},
		} {
			_ = builder{s.Index}.Commit(step.to)
			time.Sleep(11 * time.Second)
			if got := s.resumesAt(); got != step.want {
				t.Errorf("with the index at %d, the checkpoint is at %d, want %d", step.to, got, step.want)
			}
		}
	})
}

func TestNoCheckpointIsAheadOfTheDurableLog(t *testing.T) {
	s := newSaver(t, errors.New("the disk fails"))
	s.save(t.Context())
	if got := s.resumesAt(); got != NotLoaded {
		t.Errorf("the checkpoint is at %d", got)
	}
}

func TestACheckpointIsWrittenOnlyIfItWouldSaveTime(t *testing.T) {
	s := newSaver(t, nil)
	log := s.cfg.Store
	writes := func(s *saver, low int64) bool {
		_ = os.Remove(log.LiteIndexPath())
		s.cfg.Store = partialLog{log, low, 2000}
		s.save(t.Context())
		_, err := os.Stat(log.LiteIndexPath())
		return err == nil
	}
	wantEqual(t, "for an index at the beginning of the log", writes(s, 1000), false)
	wantEqual(t, "for an index within the log", writes(s, 999), true)
	next := &saver{Index: New(s.cfg), first: s.first}
	wantEqual(t, "the error of the next start", next.load(), nil)
	wantEqual(t, "for the same position again", writes(s, 999), false)
	wantEqual(t, "for the position that was loaded", writes(next, 999), false)
}

func TestACheckpointIsUsedOnlyIfTheLogHasItsLastRecord(t *testing.T) {
	s := newSaver(t, nil)
	log := s.cfg.Store
	_ = builder{s.Index}.Commit(1100)
	s.save(t.Context())
	for _, c := range []struct{ low, end, want int64 }{
		{1000, 1100, 1100}, {1001, 1100, NotLoaded}, {1000, 1099, NotLoaded},
	} {
		s.cfg.Store = partialLog{log, c.low, c.end}
		wantEqual(t, fmt.Sprintf("the start with the log [%d, %d)", c.low, c.end), s.resumesAt(), c.want)
	}
}

func TestACheckpointHasNoChangeThatFollowsItsCapture(t *testing.T) {
	for name, change := range map[string]func(*table, Place){
		"a new name":      func(x *table, _ Place) { addNames(x, "T", 9, 1) },
		"an end":          func(x *table, at Place) { x.remove(at) },
		"a message":       func(x *table, at Place) { x.chunk(at).extend(at.row(), 70, 7000, 0) },
		"an offset":       func(x *table, _ Place) { x.addNote(record.LiteNote{Group: 1, Stream: 1, Offset: 5}) },
		"a trim":          func(x *table, at Place) { x.prune(x.chunk(at), 4000) },
		"an exact offset": func(x *table, at Place) { x.chunk(at).raiseFirst(at.row(), 5, 500) },
	} {
		s := newSaver(t, nil)
		at := addStream(s.t, 1, 70)
		c, before := s.capture(), s.t.chunk(at).encode()
		change(s.t, at)
		wantEqual(t, "the chunk after "+name, s.take(c, 0), before)
	}
}

func TestAFailedCheckpointLeavesNoWorkForLaterChanges(t *testing.T) {
	s := newSaver(t, errDisk)
	at := addStream(s.t, 1, 1)
	wantEqual(t, "the error", s.write(t.Context()), errDisk)
	wantEqual(t, "the chunk is still wanted", s.t.chunk(at).wanted != nil, false)
}

func TestALargeCheckpointIsPacedAndSyncedInPiecesUnlessTheNodeStops(t *testing.T) {
	file, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if file.Sync() == nil {
		t.Skip("the test recognizes a sync by its error")
	}
	synctest.Test(t, func(t *testing.T) {
		s := newSaver(t, nil)
		stopped, stop := context.WithCancel(t.Context())
		stop()
		piece := 1<<20 - len(head{}.encode())
		for _, c := range []struct {
			ctx   context.Context
			bytes int
			syncs bool
			rest  time.Duration
		}{
			{t.Context(), piece - 1, false, 62 * time.Millisecond},
			{t.Context(), piece, true, 62 * time.Millisecond},
			{stopped, piece, false, 0},
		} {
			captured := &capture{chunks: []*chunk{{}, {}}}
			captured.encoded = [][]byte{make([]byte, c.bytes-100), make([]byte, 100)}
			began := time.Now()
			size, err := s.writeTo(c.ctx, file, captured)
			got := []any{size, err != nil, time.Since(began).Truncate(time.Millisecond)}
			wantEqual(t, "the size, the sync and the rest", got, []any{c.bytes, c.syncs, c.rest})
		}
	})
}
