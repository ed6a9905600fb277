package modeltest

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// saved is a backup, with all that was known at its time.
type saved struct {
	backups []*backup // by broker group
	*model
	setup
	at time.Time
}

func (w *world) backUp(step) {
	w.need(w.all()...)
	w.catchUp()
	w.saved = &saved{nil, w.model.clone(), w.setup.clone(), time.Now()}
	for _, b := range w.cluster {
		w.saved.backups = append(w.saved.backups, b.backUp())
	}
}

// restore makes a new cluster from the last backup, or from one of this moment. All consumers start again.
func (w *world) restore(s step) {
	if w.saved == nil {
		w.backUp(s)
	}
	w.goBack(true)
}

// goBack gives the cluster and the model the state of the backup. A restore marks the tables.
func (w *world) goBack(marked bool) {
	w.heal(nil)
	w.dropBucket()
	w.note("restore", "marked", marked)
	w.model, w.setup = w.saved.model.clone(), w.saved.setup.clone()
	clear(w.members)
	clear(w.last)
	w.liteSynced = time.Time{}
	for identity, i := range w.ids {
		if int(i) >= len(w.messages) {
			delete(w.ids, identity)
		}
	}
	for _, b := range w.cluster {
		b.follow()
	}
	for _, b := range w.cluster[len(w.saved.backups):] { // It has joined since.
		b.close()
	}
	w.cluster = w.cluster[:len(w.saved.backups)]
	for on, b := range w.cluster {
		b.restore(w.saved.backups[on], marked)
		w.resume(on, w.saved.at)
		w.restarted(on, w.saved.at)
	}
	w.saved = nil
	w.pass(promptly) // what has become due meanwhile
}

// rollBack takes the cluster back to the last backup while its consumers keep running: by a restore, or by putting the
// data folders back, which leaves no mark. Before that, the consumers get messages that the backup does not have.
func (w *world) rollBack(s step) {
	w.topic(s[2])
	if w.saved == nil {
		w.backUp(s)
	}
	w.heal(nil)
	w.sendPlain(step{"send", s[2], s[3], "x"})
	for _, g := range groups {
		w.consume(step{"consume", g, "oldest", s[4]})
	}
	running, marked := w.survivors(), s[1] == "restore"
	w.goBack(marked)
	for _, g := range groups {
		w.members[g] = running[g]
		for _, c := range running[g] {
			w.reconnect(c)
		}
	}
	for _, g := range groups {
		for _, topic := range slices.Sorted(maps.Keys(w.accounts[g].topics)) {
			w.rebalance(g, topic)
		}
	}
	if marked {
		return
	}
	// The producers may overtake the consumers. The consumers return before the leader has read the backup.
	if s[1] == "overtaken" {
		w.sendPlain(step{"send", s[2], s[3], "x"})
		w.sendPlain(step{"send", s[2], s[3], "x"})
	}
	for _, g := range groups {
		w.fetchOnly(step{"fetch", g, "oldest", "1"})
		for _, c := range w.members[g] {
			w.commit(c)
		}
	}
	w.proveRollback()
}

// proveRollback lets each leader find a restore point of the lost history, and waits until it has lowered the stored
// offsets. The messages that were stored since the start may then come again.
func (w *world) proveRollback() {
	for on, b := range w.cluster {
		point := fmt.Sprint("before term ", b.term)
		w.must(on, func(b *brokerGroup) error { return b.svc.Rollback.HistoryChecked(ctx, point) })
	}
	for _, c := range slices.Concat(slices.Collect(maps.Values(w.members))...) {
		for _, from := range c.queues {
			from.servedBy = nil // Its next pull is judged again.
		}
	}
	doubts := func(b *brokerGroup) bool {
		_, doubted := b.node.Tables.DoubtedOffsets()
		return doubted
	}
	for began := time.Now(); slices.ContainsFunc(w.cluster, doubts); w.pass(promptly) {
		// The leader needs many reads in a row. Without a repair, it could try for longer than longRetention.
		if time.Since(began) > time.Minute {
			w.failReads(step{"unreadable", "0"})
		}
	}
	for on, b := range w.cluster {
		for _, o := range b.node.Tables.AppendOffsets(nil) {
			if slices.Contains(groups, o.Group) {
				w.repeatNewMessages(o.Group, queue{on, o.Topic, o.QueueID})
			}
		}
	}
}

// repeatNewMessages notes that a consumer group may again get what a queue has stored since the rollback.
func (w *world) repeatNewMessages(group string, q queue) {
	for _, m := range w.cluster[q.on].scan(q, 0) {
		if m.PhyOffset >= w.cluster[q.on].restoredTo {
			w.takeOver(group, []id{w.identify(&m)})
			w.loseOrder(group, q.topic)
		}
	}
}

// survivors returns the consumers whose applications have not changed since the backup.
func (w *world) survivors() map[string][]*consumer {
	running := maps.Clone(w.members)
	same := func(a, b subscription) bool { return a.version == b.version && a.reached == b.reached }
	maps.DeleteFunc(running, func(group string, _ []*consumer) bool {
		return w.apps[group] != w.saved.apps[group] ||
			!maps.EqualFunc(w.accounts[group].topics, w.saved.accounts[group].topics, same)
	})
	return running
}

// reconnect lets a consumer go on with the offsets and the receipt handles that it has from before a rollback. Its
// listener has finished its cache meanwhile. The messages that it has passed are not owed again.
func (w *world) reconnect(c *consumer) {
	w.note("consumer through a rollback", c.group, c.client)
	for _, r := range c.cache {
		if r.from == nil && int(r.id) >= len(w.messages) && r.on < len(w.cluster) {
			c.lost = append(c.lost, r)
		}
	}
	c.cache, c.greeted = nil, [maxBrokerGroups]bool{}
	for q, from := range c.queues {
		gone := q.on >= len(w.cluster) || q.id >= w.cluster[q.on].readQueues(q.topic)
		if gone || from.outdated {
			delete(c.queues, q)
			continue
		}
		from.pending = nil
		w.repeatRewound(c.group, q, from.next)
		passed, behind := w.split(q, from.next)
		w.takeOver(c.group, slices.Concat(passed, behind))
		w.loseOrder(c.group, q.topic)
		for _, m := range w.cluster[q.on].scan(q, 0)[:len(passed)] {
			if m.PhyOffset < w.cluster[q.on].restoredTo {
				w.accounts[c.group].of[w.identify(&m)].owed = false
			}
		}
	}
}

// repeatRewound notes that a consumer continues below the restored offset of its consumer group, because a reset after
// the backup has moved it there.
func (w *world) repeatRewound(group string, q queue, next int64) {
	stored, _ := w.cluster[q.on].node.Tables.ConsumerOffset(group, q.topic, q.id)
	for _, m := range w.cluster[q.on].scan(q, next) {
		if m.QueueOffset < stored {
			w.accounts[group].of[w.identify(&m)].copies++
		}
	}
}

// acknowledgeLost acknowledges the messages that were lost in a rollback. Other messages may have their offsets now,
// and must not be finished by that.
func (w *world) acknowledgeLost(c *consumer) {
	for _, r := range c.lost {
		if r.on >= len(w.cluster) {
			continue
		}
		err := w.callBack(r, func(b *brokerGroup) error {
			_, err := b.ack(c.group, r.topic, r.handle)
			return err
		})
		w.note("acknowledgement of a lost message", c.group, err)
	}
	c.lost = nil
}
