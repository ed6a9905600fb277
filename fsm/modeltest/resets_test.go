package modeltest

import (
	"maps"
	"slices"
)

// emptyCaches does to a group's consumers the worst that a stock client does at a reset: it empties its cache, and
// keeps the end of its old pull as its offset. resume lets the consumers commit and pull at those offsets.
func (w *world) emptyCaches(group, topic string, on int) (resume func(resetPlan)) {
	before := map[*consumer]map[queue]*pulledQueue{}
	for _, c := range w.members[group] {
		before[c] = maps.Clone(c.queues)
		c.release(topic, []int{on})
	}
	return func(plan resetPlan) {
		if plan.forward { // Such a reset is only for consumers that pop.
			return
		}
		for c, queues := range before {
			for id, to := range plan.to {
				q := queue{on, topic, id}
				if old := queues[q]; old != nil && old.next != to {
					c.queues[q] = &pulledQueue{next: old.next, outdated: true}
				}
			}
		}
	}
}

// followReset is what Java's 4.x does when its pull is moved. It commits its old offset once more, drops the queue, and
// later asks for the stored offset.
func (w *world) followReset(c *consumer, q queue) {
	from := c.queues[q]
	w.note("moved by a reset", c.group, q, "from", from.next)
	w.commitIn(c, q.on)
	c.cache = slices.DeleteFunc(c.cache, func(r *received) bool { return r.from == from })
	delete(c.queues, q)
}

// awaitsReset reports whether a pulled message comes again, because a new leader repeats the move of a reset.
func (w *world) awaitsReset(group string, r *received) bool {
	return w.cluster[r.on].svc.Resets.IgnoresCommit([]byte(group), r.stored.Topic, r.stored.QueueID)
}
