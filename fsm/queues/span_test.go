package queues

import (
	"slices"
	"testing"

	"raftmq/fsm/metadata"
)

// queue is one queue with the floor of its topic.
type queue struct{ first, end, floor int64 }

func (q queue) MinOffset(string, int32) int64 { return q.first }
func (q queue) MaxOffset(string, int32) int64 { return q.end }

func TestLag(t *testing.T) {
	for _, tt := range []struct {
		name                 string
		queue                queue
		committed, next, lag int64
	}{
		{"behind", queue{0, 10, 0}, 4, 4, 6},
		{"without a commit", queue{0, 10, 0}, 0, 0, 10},
		{"beyond the end", queue{0, 10, 0}, 12, 10, 0},
		{"messages have expired", queue{7, 10, 0}, 4, 7, 3},
		{"the topic was created again", queue{0, 55, 50}, 0, 50, 5},
		{"its files are gone too", queue{0, 0, 50}, 0, 50, 0},
	} {
		s := spanAbove(tt.queue, "T", 0, tt.queue.floor, tt.queue.floor)
		if next, lag := s.Next(tt.committed), s.Lag(tt.committed); next != tt.next || lag != tt.lag {
			t.Errorf("%s: next offset %d and lag %d, want %d and %d", tt.name, next, lag, tt.next, tt.lag)
		}
	}
}

// topic has some queues, and notes for which of them the first offset is looked up.
type topic struct {
	queues []queue
	looked []int32
}

func (t *topic) MaxOffset(_ string, id int32) int64 { return t.queues[id].end }

func (t *topic) MinOffset(_ string, id int32) int64 {
	t.looked = append(t.looked, id)
	return t.queues[id].first
}

func TestOnlyQueuesWithMessagesAreFilled(t *testing.T) {
	bounds := &topic{queues: []queue{{}, {first: 5, end: 5}, {first: 5, end: 6}}}
	filled := FilledOf(bounds, metadata.New())
	for range 2 {
		if got := filled("T", 3); !slices.Equal(got, []int32{2}) {
			t.Errorf("the queues %v are filled", got)
		}
	}
	if !slices.Equal(bounds.looked, []int32{1, 2}) {
		t.Errorf("the queues %v were looked at, want each used queue once", bounds.looked)
	}
}
