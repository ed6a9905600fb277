package checker

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"raftmq/jepsen/history"
)

// popped is what happened to one stored message in one group.
type popped struct {
	deliveries []*history.Op
	acks       []*history.Op
}

// popKept: an orderly group gets a message only with or after the acknowledgement of the one before it. Invisible times
// and acknowledgements are judged by accountedFor.
func popKept(v *view) Result {
	r := Result{Name: "pop not kept", Valid: true}
	type name struct {
		group  string
		offset int64
	}
	all, again := map[name]*popped{}, 0
	for i := range v.run.Ops {
		op := &v.run.Ops[i]
		if op.Kind != history.Receive && op.Kind != history.Acknowledge || op.Batch == "" { // a pull names no batch
			continue
		}
		n := name{op.Group, op.Offset}
		m := cmp.Or(all[n], &popped{})
		if all[n] = m; op.Kind == history.Receive {
			m.deliveries = append(m.deliveries, op)
		} else {
			m.acks = append(m.acks, op)
		}
	}
	before := map[[2]string]*popped{} // by group and key
	for _, n := range slices.SortedFunc(maps.Keys(all), func(a, b name) int {
		return cmp.Or(cmp.Compare(a.offset, b.offset), cmp.Compare(a.group, b.group))
	}) {
		m := all[n]
		if len(m.deliveries) == 0 || v.inDoubt(m.deliveries[0].Value) { // its copies cannot be told apart
			continue
		}
		again += len(m.deliveries) - 1
		if key := [2]string{n.group, m.deliveries[0].Key}; key[1] != "" {
			m.checkOrder(&r, before[key])
			before[key] = m
		}
	}
	if again == 0 {
		r.problem("no message was delivered again")
	}
	r.Summary = fmt.Sprintf("%d; %d messages, %d further deliveries", r.Count, len(all), again)
	return r
}

func (m *popped) checkOrder(r *Result, before *popped) {
	for _, d := range m.deliveries {
		if before != nil && !slices.ContainsFunc(before.acks, func(a *history.Op) bool { return a.Start <= d.End }) &&
			!slices.ContainsFunc(before.deliveries, func(o *history.Op) bool { return o.Batch == d.Batch }) {
			r.problem("%s: came to %s at %v, before %s of key %s was acknowledged", d.Value, d.Process, d.End,
				before.deliveries[0].Value, d.Key)
		}
	}
}
