package main

import (
	"fmt"
	"time"

	"raftmq/jepsen/checker"
	"raftmq/jepsen/history"
)

// clockSlack is how much later than its content a point's time may be.
const clockSlack = time.Second

// moments are times of a history.
type moments struct {
	lost     time.Duration // all nodes had stopped
	restored time.Duration // the clients of the old cluster had ended
	point    time.Duration // what the restored point says of itself
}

type verdict struct {
	acknowledged, missing int           // without timer messages
	window                time.Duration // from the first acknowledgement of a missing message to the loss
	states                string
	problems              []string
}

func (v verdict) String() string {
	return fmt.Sprintf("%d of %d messages are missing, those of the last %.1f s; violations: %s", v.missing,
		v.acknowledged, v.window.Seconds(), v.states)
}

func (v *verdict) problem(format string, args ...any) {
	v.problems = append(v.problems, fmt.Sprintf(format, args...))
}

// judge finds the moment of the point from the messages that it holds, and not from what it says. The point was made
// after the last of them began to be sent, and before the first missing one was acknowledged.
func judge(ops []history.Op, m moments) (v verdict) {
	found := map[string]history.Op{}
	for _, op := range ops {
		if op.Kind == history.Drain {
			found[op.Value] = op
		}
	}
	after, before := time.Duration(0), m.restored
	for _, op := range ops {
		if op.Kind != history.Send || op.Outcome != history.OK || op.Delay > 0 || op.Start >= m.restored {
			continue
		}
		v.acknowledged++
		stored, ok := found[op.Value]
		if !ok {
			v.missing, before = v.missing+1, min(before, op.End)
			continue
		}
		after = max(after, op.Start)
		if stored.Queue != op.Queue || stored.Offset != op.Offset || stored.Sum != op.Sum {
			v.problem("%s has another place or body than before", op.Value)
		}
	}
	if v.window = max(m.lost-before, 0); v.window > allowedLoss {
		v.problem("the messages of the last %v are missing", v.window)
	}
	if v.missing == v.acknowledged {
		v.problem("the restored topic has no message")
	}
	if m.point > before+clockSlack {
		v.problem("the point says that it is from %v, and lacks a message of %v", m.point, before)
	}
	run := &checker.Run{Ops: cut(ops, after, max(before, after), m.restored), Checks: []string{checker.Unaccounted}}
	result := checker.All(run)[0]
	v.states, v.problems = result.Summary, append(v.problems, result.Problems...)
	return v
}

// cut returns the history as the restored cluster must know it, if its point was made between two times. What had ended
// by the first one counts. What began after the second one has not happened, and the rest may have.
func cut(ops []history.Op, after, before, restored time.Duration) (kept []history.Op) {
	for _, op := range ops {
		switch {
		case op.End <= after || op.Start >= restored || op.Kind == history.Subscribe:
		case op.Start > before || op.Kind == history.Receive:
			continue
		case op.Outcome == history.OK:
			op.Outcome = history.Unknown
		}
		kept = append(kept, op)
	}
	return kept
}
