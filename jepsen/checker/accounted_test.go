package checker

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/jepsen/history"
	"raftmq/scripts/accounted"
)

// The rules have their tests in package accounted. This shows that each kind of operation reaches them.
func TestNotAccountedFor(t *testing.T) {
	const second = time.Second
	op := func(kind history.Kind, at time.Duration, change ...func(*history.Op)) history.Op {
		op := history.Op{Kind: kind, Start: at * second, End: at*second + ms, Outcome: history.OK, Value: "m",
			Topic: topic, Group: "g", Attempts: 1, Figures: &accounted.Figures{}, Subscription: &history.Subscription{}}
		if kind == history.Send {
			op.Group = ""
		}
		for _, f := range change {
			f(&op)
		}
		return op
	}
	wish := func(w string) func(*history.Op) { return func(op *history.Op) { op.Wish = w } }
	figures := func(f accounted.Figures) func(*history.Op) { return func(op *history.Op) { op.Figures = &f } }
	failed := func(op *history.Op) { op.Outcome = history.Fail }
	untried := func(op *history.Op) { op.Error = history.NotTried }
	unknown := func(op *history.Op) { op.Outcome = history.Unknown }
	again := func(op *history.Op) { op.Tries = 1 }
	later := func(op *history.Op) { op.Delay = 4 * second }
	one := func(op *history.Op) { op.Count, op.First, op.Offset, op.Node = 1, 1, 1, "n1" }
	pops, send, end := op(history.Subscribe, 0), op(history.Send, 1), op(history.LastReport, 20)
	pulls := op(history.Subscribe, 0, func(op *history.Op) { op.Subscription.Pulls = true })
	got, ack := op(history.Receive, 2), op(history.Acknowledge, 3)
	dead := []history.Op{op(history.Dead, 21), op(history.LastReport, 20, figures(accounted.Figures{DeadLetters: 1}))}
	trimmed := op(history.Drained, 22, one, func(op *history.Op) { op.Count, op.Group = 0, "" })
	type ops = []history.Op
	for i, c := range []struct {
		ops     ops
		nemesis string
		want    accounted.Rule
	}{
		{ops: ops{pops, send, got, ack, end}},
		{ops: ops{pulls, send, got, got, end}},
		{ops: ops{send}, want: accounted.Unjudged},
		{ops: ops{pops, send, got, ack}, want: accounted.Unjudged},
		{ops: ops{pops, send, op(history.Receive, 2, failed), end}, want: accounted.Vanished},
		{ops: ops{pops, send, got, ack, op(history.Receive, 9, again), end}, want: accounted.CameAgain},
		{ops: ops{pops, send, got, op(history.Acknowledge, 3, unknown), op(history.Receive, 9, again), end}},
		{ops: ops{pops, send, got, got, ack, end}, want: accounted.HeldTwice},
		{ops: ops{pops, send, op(history.Receive, 2, later), op(history.Receive, 3, again),
			op(history.Acknowledge, 4, again), end}, want: accounted.HeldTwice},
		{ops: ops{pops, op(history.Send, 1, later), got, ack, end}, want: accounted.Early},
		{ops: ops{pops, op(history.Send, 1, later), got, ack, end}, nemesis: "clock-step"},
		{ops: ops{pulls, send, got, op(history.Receive, 3, one), end}, want: accounted.Multiplied},
		{ops: ops{pulls, send, got, op(history.Receive, 3, one, again), end}},
		{ops: append(ops{pops, send, op(history.Receive, 2, failed)}, dead...)},
		{ops: append(ops{pops, send, op(history.Receive, 2, failed, untried)}, dead...), want: accounted.NeverFailed},
		{ops: ops{pops, send, op(history.Skip, 2, one), end}},
		{ops: ops{pops, send, op(history.Report, 2), got, ack, end}, want: accounted.WrongLag},
		{ops: ops{pulls, send, end, trimmed}, want: accounted.WrongLost},
		{ops: ops{pulls, send, op(history.LastReport, 20, figures(accounted.Figures{Lost: 1})), trimmed}},
		{ops: ops{pops, op(history.Send, 1, wish(history.WishOpen)), end}, want: accounted.LeftOpen},
		{ops: ops{pops, op(history.Send, 1, wish(history.WishOpen)), op(history.GivenUp, 21), end}},
		{ops: ops{pulls, op(history.Send, 1, wish(history.WishCommit)), op(history.Decide, 1), end},
			want: accounted.Vanished},
		{ops: ops{pulls, op(history.Send, 1, wish(history.WishRecalled)), got, end}, want: accounted.Withdrawn},
		{ops: ops{pulls, op(history.Send, 1, wish(history.WishEither)), got, end}},
	} {
		info := history.RunInfo{Nemesis: c.nemesis, Trimmed: true}
		r := checkOf("not accounted for")(newView(&Run{Ops: c.ops, Nodes: nodes, Info: info}))
		other := func(problem string) bool { return !strings.HasPrefix(problem, string(c.want)+": ") }
		if r.Valid != (c.want == "") || slices.ContainsFunc(r.Problems, other) {
			t.Errorf("history %d: want %q, found %q", i, c.want, r.Problems)
		}
	}
}
