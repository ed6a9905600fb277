package audit

import (
	"context"
	"testing"
	"testing/synctest"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

// smallSegments is a log of 1,000 segments of 1 MiB, which is equal on all replicas.
type smallSegments struct{ Replicas }

func (smallSegments) LogRange() (low, end int64) { return 0, 1000 << 20 }
func (smallSegments) SegmentSize() int64         { return 1 << 20 }

func (smallSegments) SegmentSum(context.Context, string, int64) (uint32, error) { return 7, nil }

func TestSmallSegmentsGetTheirSumsFastEnoughForOffloading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tables, sums := metadata.New(), 0
		if err := tables.RaiseLevel(command.Raise{Level: command.LevelTier}); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), segmentInterval*3/2)
		defer cancel()
		New(Config{
			Store:    smallSegments{},
			Tables:   tables,
			Replicas: smallSegments{},
			Members:  func() ([]Member, error) { return []Member{{"n1", true}}, nil },
			Commit: func(context.Context, ...command.Change) error {
				sums++
				return nil
			},
		}).agreeOnSegments(ctx)
		if rate := float64(sums) / segmentInterval.Seconds(); rate < 50 || rate > 100 {
			t.Errorf("%v MiB get a checksum each second", rate)
		}
	})
}
