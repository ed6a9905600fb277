package metadata

import (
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
