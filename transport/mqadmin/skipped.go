package mqadmin

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop/inflight"
	"raftmq/transport/remoting"
)

// maxSkips is how many separate ranges of a queue are remembered; the oldest is forgotten first.
const maxSkips = 8

// skips are the offsets that resets have moved a group past, by topic and queue id. Each range is [from, to), and the
// ranges of a queue ascend. They are a value of metadata.SkipsNamespace.
type skips map[string]map[int32][][2]int64

func (a *Admin) skipsOf(group string) skips {
	var s skips
	if text, ok := a.svc.Tables.KV(metadata.SkipsNamespace, group); !ok || json.Unmarshal([]byte(text), &s) != nil {
		return skips{}
	}
	return s
}

// move notes that a group goes from one offset to another. What lies behind the new offset will be delivered, so it is
// no longer skipped.
func (s skips) move(topic string, queueID int32, from, to int64) {
	var kept [][2]int64
	for _, r := range s[topic][queueID] {
		if r[1] = min(r[1], from, to); r[0] < r[1] {
			kept = append(kept, r)
		}
	}
	if from < to {
		kept = append(kept, [2]int64{from, to})
	}
	if s[topic] == nil {
		s[topic] = map[int32][][2]int64{}
	}
	s[topic][queueID] = kept[max(0, len(kept)-maxSkips):]
}

// positions returns the first message that a group has not finished in each queue of a reset.
func (a *Admin) positions(group string, offsets []remoting.QueueOffset) []int64 {
	before := make([]int64, len(offsets))
	for i, o := range offsets {
		committed, _ := a.svc.Tables.ConsumerOffset(group, o.Queue.Topic, o.Queue.QueueID)
		before[i] = a.svc.Backlog(group, o.Queue.Topic, o.Queue.QueueID, committed, false).Oldest
	}
	return before
}

// noteMoves remembers which messages a group skips when it goes from its positions before to new offsets. A failure
// costs only the precision of a trace, so it does not fail the reset.
func (a *Admin) noteMoves(group string, before []int64, offsets []remoting.QueueOffset) {
	if a.svc.Tables.Level() < command.LevelSkips {
		return
	}
	a.skipping.Lock()
	defer a.skipping.Unlock()
	s := a.skipsOf(group)
	for i, o := range offsets {
		s.move(o.Queue.Topic, o.Queue.QueueID, before[i], o.Offset)
	}
	maps.DeleteFunc(s, func(topic string, queues map[int32][][2]int64) bool {
		maps.DeleteFunc(queues, func(id int32, ranges [][2]int64) bool {
			return len(ranges) == 0 || ranges[len(ranges)-1][1] <= a.svc.Span(topic, id).First
		})
		return len(queues) == 0
	})
	e := entry{namespace: metadata.SkipsNamespace, key: group}
	if text, _ := json.Marshal(s); len(s) > 0 { // it has only numbers and names
		e.value = string(text)
	}
	if err := a.putEntries(e); err != nil {
		a.svc.Logger.Warn("could not note which messages a reset has skipped", "group", group, "error", err)
	}
}

// answerState adds to the answer of GET_CONSUME_STATS how far the group is with one message, if the request names one.
func (a *Admin) answerState(cmd, resp *remoting.Command) {
	id, badQueue := strconv.ParseInt(cmd.GetString(remoting.StateQueueField), 10, 32)
	offset, badOffset := strconv.ParseInt(cmd.GetString(remoting.StateOffsetField), 10, 64)
	if badQueue == nil && badOffset == nil {
		group, topic := cmd.GetString("consumerGroup"), cmd.GetString("topic")
		resp.Set(remoting.StateField, a.stateOf(group, topic, int32(id), offset))
	}
}

func (a *Admin) stateOf(group, topic string, queueID int32, offset int64) string {
	key := inflight.KeyOf(group, topic, queueID)
	if e, popped := a.svc.Tables.Pop.Entry(key, offset); popped {
		switch p := e.Progress(); {
		case p.Returned > 0:
			return remoting.StateRetrying
		case p.InFlight > 0:
			return remoting.StateInFlight
		case p.Unfinished > 0:
			return remoting.StateWaiting
		}
	}
	if next, _ := a.svc.Tables.Pop.Next(key); offset >= next {
		if b := a.Backlog(group, topic, queueID, max(next, 0)); !b.Unfinished && offset < b.Oldest+b.InFlight {
			return remoting.StateInFlight
		}
		return remoting.StateWaiting
	}
	covers := func(r [2]int64) bool { return r[0] <= offset && offset < r[1] }
	if slices.ContainsFunc(a.skipsOf(group)[topic][queueID], covers) {
		return remoting.StateSkipped
	}
	return remoting.StateConsumed
}
