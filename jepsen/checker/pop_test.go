package checker

import (
	"strings"
	"testing"
	"time"

	"raftmq/jepsen/history"
)

func TestPopKept(t *testing.T) {
	op := func(kind history.Kind, offset int64, tries int, second time.Duration, batch string) history.Op {
		return history.Op{
			Kind:    kind,
			Group:   "g",
			Key:     "k",
			Outcome: history.OK,
			Offset:  offset,
			Tries:   tries,
			Start:   second * time.Second,
			End:     second * time.Second,
			Delay:   4 * time.Second,
			Batch:   "pop " + batch,
		}
	}
	const got, ack = history.Receive, history.Acknowledge
	unanswered := op(ack, 1, 1, 6, "")
	unanswered.Outcome = history.Unknown
	for want, more := range map[string][]history.Op{
		"":                  {unanswered, op(got, 1, 2, 9, "c"), op(got, 3, 0, 9, "c")},
		"was acknowledged":  {op(got, 2, 1, 5, "c")},
		"of key k was ackn": {op(got, 3, 0, 7, "c"), op(ack, 2, 0, 8, "")},
	} {
		ops := append([]history.Op{op(got, 1, 0, 0, "a"), op(got, 2, 0, 0, "a"), op(got, 1, 1, 5, "b")}, more...)
		if want == "" {
			ops = append(ops, op(got, 2, 1, 9, "c"))
		}
		r := checkOf("pop not kept")(newView(&Run{Ops: ops}))
		if r.Count != min(len(want), 1) || !strings.Contains(strings.Join(r.Problems, ""), want) {
			t.Errorf("want %q, found %q", want, r.Problems)
		}
	}
	if r := popKept(newView(&Run{})); r.Valid {
		t.Error("a run without a redelivery counts as a proof")
	}
}
