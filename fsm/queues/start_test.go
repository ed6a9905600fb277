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

func unheardFor(d time.Duration) func(string) time.Duration {
	return func(string) time.Duration { return d }
}

// shareOf returns the part of a listing that has a share of a topic.
func shareOf(topic string, starts ...command.Start) []command.ListingBucket {
	shares := []command.Share{{Topic: topic, Read: 1, Write: 1}}
	return []command.ListingBucket{{Number: command.BucketOf(topic), Sum: 1, Shares: shares, Starts: starts}}
}

// besideHome returns a node whose home group has a share of a topic, with which the consumer group "begun" has begun in
// second 40. The broker group "other" is listed too.
func besideHome(t *testing.T, topic string) *node {
	n := newNode(t)
	n.must(n.Commit(t.Context(), command.ListingCopy{
		BrokerGroup: "home",
		Home:        true,
		Head:        &command.ListingHead{BrokerGroups: []command.BrokerGroup{{Name: "home"}, {Name: "other"}}},
		Buckets:     shareOf(topic, command.Start{Topic: topic, Group: "begun", Millis: 40_000}),
	}))
	return n
}

// readerAt returns a reader whose clock shows a second.
func (n *node) readerAt(second int64, source queues.Source, unheard func(string) time.Duration) *queues.Reader {
	now := func() time.Time { return time.Unix(second, 0) }
	return queues.New(queues.Config{Source: source, Tables: n.Raft.Tables, Unheard: unheard, Now: now})
}

func TestAConsumerGroupGetsAllSinceItMayHaveBegunInAnotherShare(t *testing.T) {
	n := besideHome(t, "T")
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
		reader := n.readerAt(110, steadyQueue{}, c.unheard)
		if got, err := reader.StartOf(c.group, "T", 0, reader.Span("T", 0)); err != nil || got != c.want {
			t.Errorf("with %s, the start is %+v, %v, want %+v", name, got, err, c.want)
		}
		offset, told, err := reader.PullStart(c.group, "T", 0, queues.FromLast)
		if err != nil || told != c.want.Begun || told && offset != c.want.Offset {
			t.Errorf("with %s, a pull begins at %d (%t, %v), want %+v", name, offset, told, err, c.want)
		}
	}
}

func wantStart(t *testing.T, reader *queues.Reader, group, topic string, span queues.Span, want queues.Start) {
	t.Helper()
	if got, err := reader.StartOf(group, topic, 0, span); err != nil || got != want {
		t.Fatalf("the start of %s is %+v, %v, want %+v", group, got, err, want)
	}
}

var steadySpan = queues.Span{First: 10, End: 100}

func TestTheLeastDoubtCountsIfItCoversAMessage(t *testing.T) {
	n := besideHome(t, "T")
	for unheard, want := range map[time.Duration]queues.Start{
		0:           {Offset: 100},
		time.Second: {Offset: 98, Begun: true},
	} {
		wantStart(t, n.readerAt(99, steadyQueue{}, unheardFor(unheard)), "new", "T", steadySpan, want)
	}
}

func TestAStartLiesWithinTheCallersSpan(t *testing.T) {
	reader := besideHome(t, "T").readerAt(110, steadyQueue{}, nil)
	want := queues.Start{Offset: 50, Begun: true, Elsewhere: true}
	wantStart(t, reader, "begun", "T", queues.Span{First: 50, End: 100}, want)
}

func TestARetryTopicHasNoStartInOtherShares(t *testing.T) {
	const retries = "%RETRY%begun"
	reader := besideHome(t, retries).readerAt(110, steadyQueue{}, unheardFor(time.Hour))
	wantStart(t, reader, "begun", retries, steadySpan, queues.Start{Offset: 100})
}

func TestAShareWithoutAStartHidesNoOtherShare(t *testing.T) {
	n := besideHome(t, "T")
	n.must(n.Commit(t.Context(), command.ListingCopy{BrokerGroup: "other", Buckets: shareOf("T")}))
	reader, want := n.readerAt(110, steadyQueue{}, nil), queues.Start{Offset: 40, Begun: true, Elsewhere: true}
	for range 200 { // The shares come in any order.
		wantStart(t, reader, "begun", "T", steadySpan, want)
	}
}

// wholeQueue is a steadyQueue that has all its messages.
type wholeQueue struct {
	steadyQueue
	placed, hot bool // describe the first message
}

func (wholeQueue) MinOffset(string, int32) int64                   { return 0 }
func (q wholeQueue) PositionAt([]byte, int32, int64) (int64, bool) { return 0, q.placed }
func (q wholeQueue) Hot(int64) bool                                { return q.hot }

func TestAConsumerGroupGetsAllMessagesOfANewQueue(t *testing.T) {
	n := besideHome(t, "T")
	for source, want := range map[wholeQueue]int64{{placed: true, hot: true}: 0, {}: 0, {placed: true}: 40} {
		offset, told, err := n.readerAt(110, source, nil).PullStart("begun", "T", 0, queues.FromLast)
		if offset != want || !told || err != nil {
			t.Errorf("in %+v, a pull begins at %d (%t, %v), want %d", source, offset, told, err, want)
		}
	}
}
