package liteindex

import (
	"errors"
	"math"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
)

// endlessLog is a store that has all positions, for an index that reads no record.
type endlessLog struct {
	Store
	path     string
	flushErr error
}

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
