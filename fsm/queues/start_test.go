package queues_test

import (
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/queues"
)

// steadyQueue has the offsets [10, 100). Each offset is the second in which its message was stored.
type steadyQueue struct{ queues.Source }

func (steadyQueue) MinOffset(string, int32) int64 { return 10 }
func (steadyQueue) MaxOffset(string, int32) int64 { return 100 }
func (steadyQueue) Replacing() bool               { return false }

func (steadyQueue) OffsetByTime(_ string, _ int32, millis int64) (int64, error) {
	return (millis + 999) / 1000, nil
}

func TestAConsumerGroupGetsAllSinceItMayHaveBegunInAnotherShare(t *testing.T) {
	n := newNode(t)
	n.must(n.Commit(t.Context(), command.ListingCopy{
		BrokerGroup: "home",
		Home:        true,
		Head:        &command.ListingHead{BrokerGroups: []command.BrokerGroup{{Name: "home", ID: "1"}}},
		Buckets: []command.ListingBucket{{
			Number: command.BucketOf("T"),
			Sum:    1,
			Shares: []command.Share{{Topic: "T", Read: 1, Write: 1}},
			Starts: []command.Start{{Topic: "T", Group: "begun", Millis: 40_000}},
		}},
	}))
	unheardFor := func(d time.Duration) func(string) time.Duration { return func(string) time.Duration { return d } }
	for name, c := range map[string]struct {
		group   string
		unheard func(string) time.Duration
		want    queues.Start
	}{
		"a listed start":      {"begun", unheardFor(time.Hour), queues.Start{Offset: 40, Begun: true, Elsewhere: true}},
		"no measure of doubt": {"new", nil, queues.Start{Offset: 100}},
		"a recent response":   {"new", unheardFor(time.Second), queues.Start{Offset: 100}},
		"a short silence":     {"new", unheardFor(1001 * time.Millisecond), queues.Start{Offset: 100, Begun: true}},
		"a longer silence":    {"new", unheardFor(30 * time.Second), queues.Start{Offset: 80, Begun: true}},
		"an old silence":      {"new", unheardFor(105 * time.Second), queues.Start{Offset: 10, Begun: true}},
	} {
		now := func() time.Time { return time.Unix(110, 0) }
		reader := queues.New(queues.Config{Source: steadyQueue{}, Tables: n.Raft.Tables, Unheard: c.unheard, Now: now})
		if got, err := reader.StartOf(c.group, "T", 0, reader.Span("T", 0)); err != nil || got != c.want {
			t.Errorf("with %s, the start is %+v, %v, want %+v", name, got, err, c.want)
		}
		offset, told, err := reader.PullStart(c.group, "T", 0, queues.FromLast)
		if err != nil || told != c.want.Begun || told && offset != c.want.Offset {
			t.Errorf("with %s, a pull begins at %d (%t, %v), want %+v", name, offset, told, err, c.want)
		}
	}
}
