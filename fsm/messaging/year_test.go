package messaging_test

import (
	"fmt"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/pop"
	"raftmq/scripts/testkit"
)

// TestAYearOfOneLeader moves the clocks in steps of three days, past 2³² milliseconds, a leap day and a new year. In
// each step a timer message becomes due, and an unacknowledged message is redelivered.
func TestAYearOfOneLeader(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newTimerNode(t)
		n.change(command.Raise{Level: command.Newest})
		pass := func(d time.Duration) {
			n.raft.Clock.Add(int64(d))
			n.raft.StoreClock.Add(int64(d))
			time.Sleep(2 * time.Second)
		}
		const day = 24 * time.Hour
		req := receiveOf("popping")
		req.FromFirst = true
		var times []int64
		for offset := range int64(123) {
			body := fmt.Sprint("m", offset)
			times = append(times, n.Now().UnixMilli())
			n.put("T", "TIMER_DELAY_SEC=172800,UNIQ_KEY="+body, body)
			pass(day)
			n.read(offset, 0).ends(messaging.NothingNew, offset)
			pass(day)
			n.read(offset, patience).ends(messaging.Found, offset+1, body)
			first := n.receive(req, body)
			pass(day)
			second := n.receive(req, body)
			stale, err := n.Pop.Ack(t.Context(), req.Group, req.Topic, []pop.Handle{second.Handle})
			if err != nil || stale[0] || second.Attempt != first.Attempt+1 {
				t.Fatalf("the redelivery of %s is %+v; its acknowledgement: %v, %v", body, second, stale, err)
			}
		}
		for want, millis := range times {
			got, err := n.Offsets.AtTime("T", 0, millis+day.Milliseconds(), false)
			if err != nil || got != int64(want) {
				t.Errorf("the search by time finds the offset %d, want %d: %v", got, want, err)
			}
		}
	})
}
