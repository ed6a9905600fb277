package mqadmin

import (
	"strconv"

	"raftmq/fsm/pop/inflight"
	"raftmq/transport/remoting"
)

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
	if e, popped := a.tables.Pop.Entry(key, offset); popped {
		switch p := e.Progress(); {
		case p.Returned > 0:
			return remoting.StateRetrying
		case p.InFlight > 0:
			return remoting.StateInFlight
		case p.Unfinished > 0:
			return remoting.StateWaiting
		}
	}
	if next, _ := a.tables.Pop.Next(key); offset >= next {
		if b := a.Backlog(group, topic, queueID, max(next, 0)); !b.Unfinished && offset < b.Oldest+b.InFlight {
			return remoting.StateInFlight
		}
		return remoting.StateWaiting
	}
	if a.svc.Offsets.Skipped(group, topic, queueID, offset) {
		return remoting.StateSkipped
	}
	return remoting.StateConsumed
}
