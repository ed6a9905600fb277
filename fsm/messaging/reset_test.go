package messaging_test

import (
	"fmt"
	"strings"
	"testing"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
)

// TestAResetDoesWhatItsPlanSays: m0 to m9 are in two message groups in turn, and the consumer holds m0 for ever.
func TestAResetDoesWhatItsPlanSays(t *testing.T) {
	type effect = messaging.ResetEffect
	for _, c := range []struct {
		to   messaging.ResetTarget
		want effect
		then string
	}{
		{messaging.ResetTarget{Skip: 1}, effect{To: 1, Skipped: 1, Forward: true}, "m2 m4 m6 m8"},
		{messaging.ResetTarget{Skip: 2}, effect{To: 3, Skipped: 2, Forward: true}, "m4 m6 m8"},
		{messaging.ResetTarget{Skip: 9}, effect{To: 10, Skipped: 5, Forward: true}, ""},
		{messaging.ResetTarget{Offset: 5, Forward: true}, effect{To: 5, Skipped: 3, Forward: true}, "m6 m8"},
		{messaging.ResetTarget{Offset: 6}, effect{To: 6, Skipped: 3, Repeated: 2}, "m6 m7 m8 m9"},
		{messaging.ResetTarget{}, effect{Repeated: 5}, "m0 m1 m2 m3 m4 m5 m6 m7 m8 m9"},
	} {
		n, req := popNode(t), receiveOf("g")
		for i := range 10 {
			n.put("T", fmt.Sprint("__SHARDINGKEY=", i%2), fmt.Sprint("m", i))
		}
		n.stored("T", 0, 9)
		n.Pop.FollowGroup(&req, false)
		n.drain(req, func(body string) bool { return body != "m0" })
		got := n.Offsets.PlanReset("g", "T", 0, c.to)
		move := messaging.Move{Group: "g", Offsets: messaging.Offsets{"T": {0: got.To}}, Forward: got.Forward}
		is(t, n.Offsets.Reset(t.Context(), move), nil)
		if then := strings.Join(n.drain(req, func(string) bool { return true }), " "); got != c.want || then != c.then {
			t.Errorf("%+v: the plan is %+v, and then come %q", c.to, got, then)
		}
	}
}

func TestOnlyASkipDropsWhatAConcurrentConsumerHolds(t *testing.T) {
	for to, skipped := range map[messaging.ResetTarget]int64{{Offset: 3}: 1, {Skip: 3}: 3} {
		n, req := popNode(t), receiveOf("g")
		for _, body := range []string{"a", "b", "c", "d"} {
			n.put("T", "", body)
		}
		n.stored("T", 0, 3)
		n.receive(req, "a")
		n.receive(req, "b")
		e := n.Offsets.PlanReset("g", "T", 0, to)
		move := messaging.Move{Group: "g", Offsets: messaging.Offsets{"T": {0: e.To}}, Forward: e.Forward}
		is(t, n.Offsets.Reset(t.Context(), move), nil)
		if lag := n.Backlog("g", "T", 0, e.To, false).Lag; e.Skipped != skipped || e.Repeated != 0 || lag != 4-skipped {
			t.Errorf("%+v: the plan is %+v, and the lag %d", to, e, lag)
		}
	}
}

func TestAResetNeedsOffsetsThatExist(t *testing.T) {
	n := popNode(t)
	n.change(command.GroupPut{Group: command.DefaultGroup("g")})
	n.stored("T", 0, n.put("T", "", "only").QueueOffset)
	is(t, n.Offsets.CheckReset("g", "T", map[int32]int64{0: 1, 3: 0}), nil)
	is(t, n.Offsets.CheckReset("other", "T", nil), messaging.ErrInvalid)
	is(t, n.Offsets.CheckReset("g", "other", nil), messaging.ErrInvalid)
	for _, offsets := range []map[int32]int64{{0: 2}, {0: -1}, {4: 0}, {-1: 0}} {
		is(t, n.Offsets.CheckReset("g", "T", offsets), messaging.ErrInvalid)
	}
	is(t, n.Offsets.Reset(t.Context(), messaging.Move{Group: "g", Offsets: messaging.Offsets{"T": {0: 1}}}), nil)
	if offset, _ := n.raft.Tables.ConsumerOffset("g", "T", 0); offset != 1 || !n.Offsets.Skipped("g", "T", 0, 0) {
		t.Errorf("the group is at %d, or the message does not count as skipped", offset)
	}
}
