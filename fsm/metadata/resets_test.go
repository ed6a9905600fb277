package metadata

import (
	"fmt"
	"maps"
	"testing"

	"raftmq/fsm/command"
)

func TestPendingResetFormat(t *testing.T) {
	got := BeginReset(GroupQueue{"g", "%RETRY%g", 3}, PendingReset{ID: 1700, Offset: 7, Consumers: Running})
	want := command.KVPut{Namespace: "RAFTMQ_SKIPPED_OFFSETS", Key: "g@%RETRY%g@3", Value: "1700 7 running"}
	if got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func FuzzPendingReset(f *testing.F) {
	f.Add("g@T@3", "1700 7 running")
	f.Add("g", `{"T":{}}`)
	f.Fuzz(func(t *testing.T, key, value string) {
		q, validKey := parseResetKey(key)
		reset, validValue := parsePendingReset(value)
		if !validKey || !validValue {
			return
		}
		put := BeginReset(q, reset)
		sameQueue, _ := parseResetKey(put.Key)
		sameReset, _ := parsePendingReset(put.Value)
		if sameQueue != q || sameReset != reset {
			t.Errorf("%+v and %+v are stored as %+v", q, reset, put)
		}
	})
}

func TestOnlyWellFormedKeysArePendingResets(t *testing.T) {
	tables, queue, reset := New(), GroupQueue{"g", "T", 0}, PendingReset{ID: 1, Consumers: Members}
	mustChange(t, tables, BeginReset(queue, reset))
	for i, value := range []string{"0 7 running", "1 -1 running", "1 x running", "99999999999999999999 7 running"} {
		mustChange(t, tables, command.KVPut{Namespace: SkipsNamespace, Key: fmt.Sprint("g@U@", i), Value: value})
	}
	for i := range 200 { // These are the names of consumer groups.
		mustChange(t, tables, command.KVPut{Namespace: SkipsNamespace, Key: fmt.Sprint("g", i), Value: "1 7 running"})
	}
	if got, want := tables.PendingResets(), map[GroupQueue]PendingReset{queue: reset}; !maps.Equal(got, want) {
		t.Errorf("the pending resets are %v, want %v", got, want)
	}
}

func TestLookingForAPendingResetAllocatesNothing(t *testing.T) {
	tables, group, topic := New(), []byte("g"), []byte("T")
	mustChange(t, tables, BeginReset(GroupQueue{"g", "T", 0}, PendingReset{ID: 1, Consumers: Members}))
	for queueID := range int32(2) {
		var pending bool
		allocations := testing.AllocsPerRun(100, func() { _, pending = tables.PendingReset(group, topic, queueID) })
		if allocations > 0 || pending != (queueID == 0) {
			t.Errorf("queue %d has a pending reset: %t, with %v allocations", queueID, pending, allocations)
		}
	}
}
