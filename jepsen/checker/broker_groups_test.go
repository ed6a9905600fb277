package checker

import (
	"testing"
	"time"

	"raftmq/jepsen/history"
)

func TestChecksOfBrokerGroups(t *testing.T) {
	route := func(list string) history.Op { return history.Op{Kind: history.Get, Detail: list} }
	down := history.Op{Kind: history.Fault, Fault: "home-down", Held: [2]time.Duration{time.Second, 5 * time.Second}}
	message := func(sent, consumed time.Duration) []history.Op {
		at := func(kind history.Kind, second time.Duration) history.Op {
			return history.Op{Kind: kind, Outcome: history.OK, Start: second * time.Second, End: second * time.Second}
		}
		return []history.Op{down, at(history.Send, sent), at(history.Acknowledge, consumed)}
	}
	inOutage := func(topic, list string, second time.Duration) []history.Op {
		return []history.Op{
			{Kind: history.Get, Topic: topic, Detail: "a:8 b:8"},
			{Kind: history.Fault, Fault: "home-down", Held: [2]time.Duration{0, time.Minute}},
			{Kind: history.Get, Topic: topic, Detail: list, End: second * time.Second},
		}
	}
	for i, test := range []struct {
		check string
		ops   []history.Op
		valid bool
	}{
		{"list of queues changed", []history.Op{route("a:8 b:8"), route("a:8 b:8")}, true},
		{"list of queues changed", []history.Op{route("a:8 b:8"), route("b:8")}, false},
		{"list of queues changed", inOutage("t", "b:8", 2), false},
		{"list of queues changed", inOutage("t", "b:8", 40), true},
		{"list of queues changed", inOutage("t", "a:8 b:8", 40), false},
		{"list of queues changed", inOutage("t", "b:8", 100), false},
		{"list of queues changed", inOutage(OrderedTopic, "a:8 b:8", 40), true},
		{"list of queues changed", inOutage(OrderedTopic, "b:8", 40), false},
		{"list of queues changed", nil, false},
		{"healthy group stalled", message(2, 3), true},
		{"healthy group stalled", message(0, 3), false},
		{"healthy group stalled", message(2, 6), false},
		{"shares not changed", []history.Op{{Kind: history.Put, Outcome: history.OK}}, true},
		{"shares not changed", []history.Op{{Kind: history.Put, Outcome: history.Unknown}}, false},
	} {
		if got := checkOf(test.check)(newView(&Run{Ops: test.ops})); got.Valid != test.valid {
			t.Errorf("history %d: %+v", i, got)
		}
	}
}
