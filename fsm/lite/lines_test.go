package lite

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/liteindex"
	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
)

// freePlace has no stream. Each other place has the stream of its own number.
const freePlace = 9

func newLines() *lines {
	idAt := func(p liteindex.Place) int64 {
		if p == freePlace {
			return 0
		}
		return int64(p)
	}
	return &lines{idAt: idAt, byTopic: map[string]map[string]*groupLines{}}
}

func memberOf(topic, group, client string) Member {
	of := inflight.Subscription{Topic: topic, Group: group}
	return Member{Subscription: of, LiteMember: command.LiteMember{Client: client}}
}

// lineWith returns a member's line after it was offered some streams, and has lost its signal.
func lineWith(ls *lines, m Member, streams ...int64) *line {
	l, _ := ls.use(m)
	for _, id := range streams {
		stream := liteindex.Stream{ID: id, Place: liteindex.Place(id)}
		ls.offer(m.Subscription, []command.LiteMember{m.LiteMember}, &stream)
	}
	takeSignal(l)
	return l
}

func takeSignal(l *line) bool {
	select {
	case <-l.ready:
		return true
	default:
		return false
	}
}

func claimAll(ls *lines, l *line) (streams []int64) {
	for id, ok := ls.claimNext(l); ok; id, ok = ls.claimNext(l) {
		streams = append(streams, id)
	}
	return streams
}

func TestOnlyOneReceiveOfAConsumerGroupClaimsAStream(t *testing.T) {
	ls := newLines()
	x := lineWith(ls, memberOf("T", "g", "x"), 1, 2, freePlace)
	y := lineWith(ls, memberOf("T", "g", "y"), 2, 3)
	stranger := lineWith(ls, memberOf("T", "other", "x"), 2)
	if got := fmt.Sprint(claimAll(ls, x), claimAll(ls, y), claimAll(ls, stranger)); got != "[1 2] [3] [2]" {
		t.Errorf("the claims are %s", got)
	}
	ls.release(x, []int64{2})
	if got := claimAll(ls, lineWith(ls, y.Member, 1, 2)); !slices.Equal(got, []int64{2}) {
		t.Errorf("the claims after the release of stream 2 are %v", got)
	}
}

func TestAnOutdatedLineWakesAReceiveToFillIt(t *testing.T) {
	ls := newLines()
	outdated, other := lineWith(ls, memberOf("T", "g", "x")), lineWith(ls, memberOf("T", "other", "x"))
	ls.outdate(outdated.Subscription)
	for l, want := range map[*line]bool{outdated: true, other: false} {
		_, mustFill := ls.use(l.Member)
		if woken := takeSignal(l); woken != want || mustFill != want {
			t.Errorf("the line of %s has a signal: %t, and must be filled: %t", l.Group, woken, mustFill)
		}
	}
}

func TestUnusedLinesLeaveNothingBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ls := newLines()
		for i := range 10 {
			lineWith(ls, memberOf("T", "g", fmt.Sprint(i)), 1)
		}
		lineWith(ls, memberOf("T", "left", "x"), 1)
		lineWith(ls, memberOf("left", "g", "x"), 1)
		time.Sleep(time.Millisecond)
		full, emptied := lineWith(ls, memberOf("T", "g", "x"), 2), lineWith(ls, memberOf("T", "g", "y"), 3)
		claimAll(ls, emptied)
		time.Sleep(time.Minute)

		kept := ls.tidy(time.Minute)
		if len(kept) != 2 || !slices.Contains(kept, full) || !slices.Contains(kept, emptied) {
			t.Errorf("%d lines are kept, want those of x and y", len(kept))
		}
		got := fmt.Sprint(slices.Collect(maps.Keys(ls.byTopic)), ls.groupsOf(nil, "T"), len(full.group.byMember))
		if got != "[T] [g] 2" {
			t.Errorf("the topics, the consumer groups and the number of lines are %s", got)
		}
		if emptied.streams.waiting != nil || !slices.Equal(claimAll(ls, full), []int64{2}) {
			t.Error("the empty line has kept its memory, or the other line has lost its stream")
		}
	})
}
