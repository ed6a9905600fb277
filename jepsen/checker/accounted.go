package checker

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftmq/jepsen/history"
	"raftmq/scripts/accounted"
)

// Unaccounted is the check of the invariant Accounted-For. Each of its problems begins with an accounted.Rule.
const Unaccounted = "not accounted for"

// accountedFor gives the history to package accounted.
func accountedFor(v *view) Result {
	r := Result{Name: Unaccounted, Valid: true}
	t := translation{view: v, pulls: map[string]bool{}, firstCopy: map[string]int64{}}
	t.clocksHold = !strings.Contains(v.run.Info.Nemesis, "clock")
	for i := range v.run.Ops {
		if op := &v.run.Ops[i]; op.Kind == history.Subscribe {
			t.pulls[op.Group] = op.Subscription.Pulls
		}
	}
	if len(t.pulls) == 0 {
		r.problem("%s: no group has subscribed", accounted.Unjudged)
	}
	for i := range v.run.Ops {
		t.translate(&v.run.Ops[i])
	}
	verdict := accounted.Check(t.events)
	// Only a few problems are shown, so each rule gets one before any gets a second. A message that is missing explains
	// a wrong figure, so it comes before that.
	var first, further []accounted.Violation
	slices.SortStableFunc(verdict.Violations, func(a, b accounted.Violation) int {
		return min(len(b.Message), 1) - min(len(a.Message), 1)
	})
	for _, found := range verdict.Violations {
		if slices.ContainsFunc(first, func(f accounted.Violation) bool { return f.Rule == found.Rule }) {
			further = append(further, found)
		} else {
			first = append(first, found)
		}
	}
	for _, found := range append(first, further...) {
		r.problem("%v", found)
	}
	r.Summary = fmt.Sprintf("%d, %d groups: %v", r.Count, len(t.pulls), verdict.States)
	return r
}

// translation turns operations into events.
type translation struct {
	*view
	events     []accounted.Event
	pulls      map[string]bool  // of each group that has subscribed
	firstCopy  map[string]int64 // of each value that was pulled
	clocksHold bool
}

var outcomes = map[history.Outcome]accounted.Outcome{
	history.OK:      accounted.OK,
	history.Unknown: accounted.Unknown,
	history.Fail:    accounted.Refused,
}

func (t *translation) add(e accounted.Event, kind accounted.Kind, outcome accounted.Outcome) {
	e.Kind, e.Outcome = kind, outcome
	t.events = append(t.events, e)
}

func (t *translation) translate(op *history.Op) {
	e := accounted.Event{Start: op.Start, End: op.End, Message: op.Value, Topic: op.Topic, Group: op.Group}
	if _, subscribed := t.pulls[op.Group]; op.Group != "" && !subscribed {
		return // it only probes
	}
	switch op.Kind {
	case history.Send:
		t.send(op, e)
	case history.Decide: // the end of a transaction has no answer
		t.add(e, accounted.Commit, accounted.Unknown)
	case history.GivenUp:
		e.Start = 0
		t.add(e, accounted.GiveUp, accounted.OK)
	case history.Subscribe:
		s := op.Subscription
		e.Tags, e.FromEnd, e.Pulls = s.Tags, s.FromEnd, s.Pulls
		t.add(e, accounted.Subscribe, accounted.OK)
	case history.Receive:
		t.receive(op, e)
	case history.Acknowledge:
		if e.Copy, e.Attempt = op.Offset, t.attempt(op); t.inDoubt(op.Value) {
			t.add(e, accounted.Consume, accounted.Unknown)
		} else {
			t.add(e, accounted.Consume, outcomes[op.Outcome])
		}
	case history.Dead:
		e.Start, e.Copy = 0, op.Offset
		t.add(e, accounted.DeadLetter, accounted.OK)
	case history.Skip:
		e.Count = op.Count
		t.add(e, accounted.Skip, outcomes[op.Outcome])
	case history.Report, history.LastReport:
		e.Figures, e.Drained = *op.Figures, op.Kind == history.LastReport
		t.add(e, accounted.Report, accounted.OK)
	}
}

func (t *translation) send(op *history.Op, e accounted.Event) {
	e.Tag, e.Copies = op.Tag, op.Attempts-op.Refused+t.standbyRetries(op)
	if t.inDoubt(op.Value) {
		e.Copies += len(t.faults)
	}
	if op.Delay > 0 {
		if e.Due = 1; t.clocksHold {
			e.Due = max(op.Start+op.Delay-delayEarly, 1)
		}
	}
	e.Transaction = op.Wish == history.WishCommit || op.Wish == history.WishRollback || op.Wish == history.WishOpen
	t.add(e, accounted.Send, outcomes[op.Outcome])
	switch {
	case op.Wish == history.WishRollback, op.Wish == history.WishRecalled && t.clocksHold:
		t.add(e, accounted.Withdraw, accounted.OK)
	case op.Wish == history.WishRecalled, op.Wish == history.WishEither:
		t.add(e, accounted.Withdraw, accounted.Unknown)
	}
	switch {
	case !t.run.Info.Trimmed:
	case slices.ContainsFunc(t.run.Nodes, func(node string) bool { return t.expired(node, op) }):
		e.End = t.run.Ops[len(t.run.Ops)-1].End
		t.add(e, accounted.Delete, accounted.OK)
	case op.Offset < 0 || e.Copies > 1: // it is not known where a copy is
		t.add(e, accounted.Delete, accounted.Unknown)
	}
}

// attempt is the number of a delivery, or 0 if it has reached the group's limit, where it may stay.
func (t *translation) attempt(op *history.Op) int {
	const defaultLimit = 16
	if op.Tries+1 >= cmp.Or(t.run.Info.Tries, defaultLimit) {
		return 0
	}
	return op.Tries + 1
}

func (t *translation) receive(op *history.Op, e accounted.Event) {
	pulled := t.pulls[op.Group]
	switch {
	case pulled:
		// A retry does not say which copy it was made of.
		first, known := t.firstCopy[op.Value]
		if e.Copy = op.Offset<<16 | int64(op.Queue); !known {
			t.firstCopy[op.Value] = e.Copy
		} else if op.Tries > 0 {
			e.Copy = first
		}
	case t.inDoubt(op.Value): // its copies cannot be told apart
		e.Copy = op.Offset
	default:
		if e.Copy, e.Attempt = op.Offset, t.attempt(op); t.clocksHold && op.Delay > 0 {
			e.Until = op.Start + op.Delay - time.Millisecond
		}
	}
	t.add(e, accounted.Deliver, accounted.OK)
	switch e.Start = e.End; {
	case op.Outcome == history.Fail && op.Error != history.NotTried:
		t.add(e, accounted.Fail, accounted.OK)
	case op.Outcome == history.OK && pulled: // its offset is committed some time later
		t.add(e, accounted.Consume, accounted.Unknown)
	}
}
