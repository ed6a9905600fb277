package messaging_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/queues"
	"raftmq/scripts/testkit"
)

func TestAPullerThatHasOffsetsInATopicIsNotNew(t *testing.T) {
	n := popNode(t)
	put := func(queueID int32, body string) {
		m := message("T", "", body)
		m.Message.QueueID = queueID
		is(t, n.send(m), nil)
		n.stored("T", queueID, m.QueueOffset)
	}
	put(1, "expired")
	put(2, "expired")
	for range 9 {
		put(3, strings.Repeat("x", 4<<20))
	}
	n.change(command.LogTrim{MinOffset: 32 << 20})
	eventually(t, "the trim", func() bool { return n.Span("T", 1).First == 1 && n.Span("T", 2).First == 1 })
	put(1, "before")
	is(t, await(func(done func(error)) { n.Offsets.Commit([]byte("g"), []byte("T"), 0, 0, done) }), nil)
	put(1, "after")
	put(2, "after")
	const clientDecides = -1
	for _, c := range []struct {
		group string
		queue int32
		from  queues.From
		want  int64
	}{
		{"g", 1, queues.FromLast, 2}, {"g", 1, queues.FromOther, clientDecides},
		{"g", 2, queues.FromLast, 1}, {"g", 2, queues.FromTime, 1}, {"g", 2, queues.FromOther, 1},
		{"new", 2, queues.FromLast, clientDecides},
	} {
		got, ok, err := n.Queues.PullStart(c.group, "T", c.queue, c.from)
		if err != nil || ok != (c.want != clientDecides) || ok && got != c.want {
			t.Errorf("%+v: offset %d, %t, error %v", c, got, ok, err)
		}
	}
}

func TestANewGroupBeginsAtAFirstMessageThatIsNotDispatched(t *testing.T) {
	n := popNode(t)
	held, release := n.raft.HoldDispatch()
	defer release()
	other := message("T", "", "other")
	other.Message.QueueID = 1
	is(t, n.send(other), nil)
	<-held
	is(t, n.send(message("T", "", "first")), nil)
	if offset, ok, err := n.Queues.PullStart("new", "T", 0, queues.FromLast); offset != 0 || !ok || err != nil {
		t.Errorf("the consumer group begins at %d, %t, error %v", offset, ok, err)
	}
}

func TestOffsetsAroundATime(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t)
		for _, pause := range []time.Duration{time.Second, 0, time.Second, time.Second} {
			n.put("T", "", "a")
			time.Sleep(pause)
		}
		middle := n.stored("T", 0, 1).StoreTimestamp
		for after, want := range map[int64][2]int64{-1: {1, 0}, 0: {1, 2}, 1: {3, 2}, 1001: {4, 3}} {
			first, err := n.Offsets.AtTime("T", 0, middle+after, false)
			is(t, err, nil)
			last, err := n.Offsets.AtTime("T", 0, middle+after, true)
			is(t, err, nil)
			equal(t, fmt.Sprintf("the first and the last offset at %+d ms", after), [2]int64{first, last}, want)
		}
	})
}
