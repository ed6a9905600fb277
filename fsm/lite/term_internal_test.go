package lite

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"raftmq/fsm/pop"
	"raftmq/fsm/pop/inflight"
)

func TestARunOfEqualEventsIsNotedOnce(t *testing.T) {
	var leader term
	of := inflight.Subscription{Topic: "T", Group: "g"}
	for _, stream := range []int64{1, 1, 2, 2, 2, 1} {
		leader.Moved(of, stream)
	}
	want := []event{{of: of, stream: 1}, {of: of, stream: 2}, {of: of, stream: 1}}
	if !slices.Equal(leader.inbox, want) {
		t.Errorf("the events are %v, want %v", leader.inbox, want)
	}
}

func TestNoCallJoinsATermWhoseLoopsAreEnding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		var s Service
		s.term.Store(&term{ctx: ended})
		if _, err := s.leading(t.Context()); !errors.Is(err, pop.ErrReleased) {
			t.Errorf("got %v, want %v", err, pop.ErrReleased)
		}
	})
}
