package checker

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"raftmq/jepsen/history"
)

// OrderedTopic is a spread topic with order, whose routes the workload Spread watches beside those of its own topic.
const OrderedTopic = "spread-ordered"

const (
	// electionTime is how long a fault must have lasted before a share may leave a route.
	electionTime = 8 * time.Second
	// routeTime is how long routes may take to lose the share of a broker group that is down, or to get it back.
	routeTime = 30 * time.Second
)

// wholeList judges Whole-List in a run that changes no share. The ordered topic always has its whole list of queues.
// The other topic loses a share only in an outage, and must lose it in a long outage.
func wholeList(v *view) Result {
	r := Result{Name: "list of queues changed", Valid: true}
	whole := map[string]string{} // The first route of each topic was given before any fault.
	routes := 0
	for i := range v.run.Ops {
		op := &v.run.Ops[i]
		if op.Kind != history.Get {
			continue
		}
		routes++
		if whole[op.Topic] == "" {
			whole[op.Topic] = op.Detail
		}
		may, must := v.shareLeaves(op)
		switch all := whole[op.Topic]; {
		case op.Detail == all && must:
			r.problem("%s still gave [%s] for %s at %v, long after a broker group went down", op.Node, all, op.Topic,
				op.End)
		case op.Detail != all && (!may || op.Detail == "" || !strings.Contains(all, op.Detail)):
			r.problem("%s gave [%s] instead of [%s] for %s at %v", op.Node, op.Detail, all, op.Topic, op.End)
		}
	}
	if routes == 0 {
		r.problem("no route was seen")
	}
	r.Summary = fmt.Sprintf("%d of %d routes", r.Count, routes)
	return r
}

// shareLeaves reports whether a route may lack a share because of the faults at its time, and whether it must.
func (v *view) shareLeaves(route *history.Op) (may, must bool) {
	if route.Topic == OrderedTopic {
		return false, false
	}
	for _, f := range v.faults {
		if route.End > f.Start+electionTime && route.End < max(f.End, f.Held[1])+routeTime {
			may = true
		}
		if slices.Contains(wholeGroupFaults, f.Fault) && route.End > f.Held[0]+routeTime && route.End < f.Held[1] {
			must = true
		}
	}
	return may, must
}

// wholeGroupFaults take one broker group away, and leave the other alone.
var wholeGroupFaults = []string{"kill-all", "home-down", "home-outage", "home-pause", "cut-groups"}

// failsAlone: while one broker group is gone, the other takes sends and acknowledgements (Groups-Fail-Alone).
func failsAlone(v *view) Result {
	r := Result{Name: "healthy group stalled", Valid: true}
	judged := 0
	for _, f := range v.faults {
		if !slices.Contains(wholeGroupFaults, f.Fault) || f.Held[1]-f.Held[0] < 2*time.Second {
			continue
		}
		judged++
		for _, kind := range []history.Kind{history.Send, history.Acknowledge} {
			if !slices.ContainsFunc(v.run.Ops, func(op history.Op) bool {
				return op.Kind == kind && op.Outcome == history.OK && op.Start > f.Held[0] && op.End < f.Held[1]
			}) {
				r.problem("no %s succeeded during %s, from %v to %v", kind, f.Fault, f.Held[0], f.Held[1])
			}
		}
	}
	r.Summary = fmt.Sprintf("%d of %d faults of a whole group", r.Count, judged)
	return r
}

// reshared: the run has changed the topic's shares.
func reshared(v *view) Result {
	r := Result{Name: "shares not changed", Valid: true}
	changes, last := 0, ""
	for i := range v.run.Ops {
		if op := &v.run.Ops[i]; op.Kind == history.Put && op.Outcome == history.OK {
			changes++
		} else if op.Kind == history.Put {
			last = op.Error
		}
	}
	if changes == 0 {
		r.problem("no command has succeeded: %s", last)
	}
	r.Summary = fmt.Sprintf("%d changes", changes)
	return r
}
