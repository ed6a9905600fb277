package mqadmin

import (
	"strconv"

	"raftmq/fsm/pop/inflight"
	"raftmq/transport/remoting"
)

// answerState adds to the answer of GET_CONSUME_STATS how far the group is with one message, if the request names one.
func (p *Processor) answerState(cmd, resp *remoting.Command) {
	id, badQueue := strconv.ParseInt(cmd.GetString(remoting.StateQueueField), 10, 32)
	offset, badOffset := strconv.ParseInt(cmd.GetString(remoting.StateOffsetField), 10, 64)
	if badQueue == nil && badOffset == nil {
		group, topic := cmd.GetString("consumerGroup"), cmd.GetString("topic")
		resp.Set(remoting.StateField, p.stateOf(group, topic, int32(id), offset))
	}
}

func (p *Processor) stateOf(group, topic string, queueID int32, offset int64) string {
	key := inflight.KeyOf(group, topic, queueID)
	if e, popped := p.tables.Pop.Entry(key, offset); popped {
		switch progress := e.Progress(); {
		case progress.Returned > 0:
			return remoting.StateRetrying
		case progress.InFlight > 0:
			return remoting.StateInFlight
		case progress.Unfinished > 0:
			return remoting.StateWaiting
		}
	}
	if next, _ := p.tables.Pop.Next(key); offset >= next {
		if b := p.groups.Backlog(group, topic, queueID, max(next, 0)); !b.Unfinished && offset < b.Oldest+b.InFlight {
			return remoting.StateInFlight
		}
		return remoting.StateWaiting
	}
	if p.svc.Offsets.Skipped(group, topic, queueID, offset) {
		return remoting.StateSkipped
	}
	return remoting.StateConsumed
}
