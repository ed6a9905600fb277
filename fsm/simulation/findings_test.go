package simulation

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/scripts/accounted"
)

// findingsLocked returns what only the commit log shows: dead letters, transactions that were given up, and deletions.
func (w *world) findingsLocked() (found []accounted.Event) {
	low, _ := w.leaderLocked().store.LogRange()
	for r := range w.recordsLocked() {
		e, topic := accounted.Event{Message: string(r.Body()), End: w.nowLocked()}, string(r.Topic())
		group, dead := strings.CutPrefix(topic, record.DLQPrefix)
		trimmed := slices.IndexFunc(w.books.trims, func(t trim) bool { return t.to > r.PhyOffset() })
		switch {
		case dead:
			e.Kind, e.Group, e.Copy = accounted.DeadLetter, group, originOf(r)
			e.Start = time.UnixMilli(r.StoreTimestamp()).Sub(w.began)
		case topic == record.CheckMaxTopic:
			e.Kind = accounted.GiveUp
		case trimmed >= 0 && slices.Contains(topics, topic):
			if e.Kind, e.Start = accounted.Delete, w.books.trims[trimmed].at; r.PhyOffset() >= low {
				e.Outcome = accounted.Unknown
			}
		default:
			continue
		}
		found = append(found, e)
	}
	return found
}

// lostInWaitingLocked excuses the half messages and delayed messages that retention has deleted before their time. The
// product must report at least as many, as a loss of no group.
func (w *world) lostInWaitingLocked() (found []accounted.Event) {
	leader := w.leaderLocked()
	low, _ := leader.store.LogRange()
	passedOn, endedHalves, deleted := map[string]bool{}, map[string]bool{}, []record.View{}
	for r := range w.recordsLocked() {
		switch topic := string(r.Topic()); {
		case topic == record.OpHalfTopic: // its body is the queue offset of the half message
			endedHalves[string(r.Body())] = true
		case topic != record.HalfTopic && topic != record.ScheduleTopic:
			passedOn[string(r.Body())] = true
		case r.PhyOffset() < low:
			deleted = append(deleted, r)
		}
	}
	reported := map[string]int64{}
	for _, loss := range leader.tables.Losses().Of("") {
		reported[loss.Topic] = loss.Messages()
	}
	for _, r := range deleted {
		topic := string(r.Topic())
		ended := topic == record.HalfTopic && endedHalves[strconv.FormatInt(r.QueueOffset(), 10)]
		if !ended && !passedOn[string(r.Body())] && reported[topic] > 0 {
			reported[topic]--
			found = append(found,
				accounted.Event{Kind: accounted.Withdraw, Outcome: accounted.Unknown, Message: string(r.Body())})
		}
	}
	return found
}

// checkGivenUpLocked checks the number in the status: it includes each abandoned transaction whose copy is still there.
func (w *world) checkGivenUpLocked() {
	leader := w.leaderLocked()
	low, _ := leader.store.LogRange()
	var least, most int64
	for r := range w.recordsLocked() {
		if string(r.Topic()) == record.CheckMaxTopic && r.PhyOffset() >= low {
			if most++; w.books.jobs[string(r.Body())].kind == abandoned {
				least++
			}
		}
	}
	if n, _ := leader.broker.Transactions.GivenUp(); !w.checkLocked(checkAccounted, least <= n && n <= most) {
		w.failLocked(checkAccounted, "%d transactions are reported as given up, and there are %d to %d", n, least, most)
	}
}
