package tier

import (
	"errors"
	"slices"
	"testing"
	"time"

	"raftmq/fsm/queues"
)

// fetched repeats a search of queue 0 of topic T once if that has started a fetch.
func (a *archive) fetched(search func(string, int32, int64) (int64, error), goal int64) int64 {
	a.t.Helper()
	offset, err := search("T", 0, goal)
	if errors.Is(err, queues.ErrFetching) {
		settle()
		offset, err = search("T", 0, goal)
	}
	a.must(err)
	return offset
}

func TestASearchFindsEachMessageAndItsSuccessor(t *testing.T) {
	withArchive(t, func(a *archive) {
		a.move(queueT, queueU, queueT, queueU)
		a.move(queueT, queueT)
		a.move(queueU, queueT)
		for _, v := range a.sent[queueT] {
			for step := range int64(2) {
				s, want := a.source(1<<20), v.QueueOffset()+step
				byTime := a.fetched(s.OffsetByTime, v.StoreTimestamp()+step)
				byPosition := a.fetched(s.OffsetAtPosition, v.PhyOffset()+step)
				if byTime != want || byPosition != want {
					a.t.Errorf("the offset is %d by time and %d by position, want %d", byTime, byPosition, want)
				}
			}
		}
	})
}

func TestASearchReadsNoBlockIfTheIndexHasTheResult(t *testing.T) {
	withArchive(t, func(a *archive) {
		a.move(queueU, queueT)
		a.move(queueU, queueT, queueT)
		a.move(queueU, queueT, queueT)
		a.move(queueT)
		a.giveUp(3, 5)
		sent := a.sent[queueT]
		for _, c := range []struct {
			name           string
			position, want int64
			read           string
		}{
			{"a block with one message", sent[0].PhyOffset(), 0, "index 0"},
			{"the beginning of a segment", segmentSize, 1, "index 1"},
			{"a block that was given up", sent[4].PhyOffset(), 3, "index 2"},
		} {
			s := a.source(1 << 20)
			if got := a.fetched(s.OffsetAtPosition, c.position); got != c.want {
				a.t.Errorf("%s: the offset is %d, want %d", c.name, got, c.want)
			}
			a.wantReads(c.read)
		}
	})
}

func TestASearchWakesItsCallerAndACachedIndexServesTheNextAtOnce(t *testing.T) {
	withArchive(t, func(a *archive) {
		a.move(queueU, queueT)
		s := a.source(1 << 20)
		arrived := arrivalsAt(s)
		a.fetched(s.OffsetAtPosition, 1)
		if got := arrived.take(); !slices.Equal(got, []string{"T/0 below 1"}) {
			a.t.Errorf("the arrivals are %q", got)
		}
		if offset, err := s.OffsetAtPosition("T", 0, segmentSize-1); offset != 1 || err != nil {
			a.t.Errorf("the second search gives %d, %v", offset, err)
		}
	})
}

func TestSearchesInATopicThatIsNotTieredAreThoseOfTheStore(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		n.topic("plain", 1, "")
		n.send("plain", 0, 3)
		n.tierSegment("T")
		time.Sleep(time.Second)
		n.send("plain", 0, 2)
		if offset, err := n.source.LastOffsetByTime("plain", 0, 1); offset != 3 || err != nil {
			t.Errorf("a time before all messages gives %d, %v, want the first offset", offset, err)
		}
		if offset, err := n.source.OffsetAtPosition("plain", 0, 1); offset != 3 || err != nil {
			t.Errorf("a position in a tiered segment gives %d, %v, want the first offset", offset, err)
		}
	})
}
