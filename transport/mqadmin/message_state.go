package mqadmin

import (
	"strconv"

	"raftmq/fsm/messaging"
	"raftmq/fsm/pop/inflight"
	"raftmq/transport/remoting"
)

// withState adds to the answer of GET_CONSUME_STATS how far the group is with one message, if the request names one.
func (p *Processor) withState(cmd, resp *remoting.Command) *remoting.Command {
	id, badQueue := strconv.ParseInt(cmd.GetString(remoting.StateQueueField), 10, 32)
	offset, badOffset := strconv.ParseInt(cmd.GetString(remoting.StateOffsetField), 10, 64)
	if badQueue != nil || badOffset != nil {
		return resp
	}
	group, topic := cmd.GetString("consumerGroup"), cmd.GetString("topic")
	if !p.tables.IsBoundTo(group, topic) {
		resp.Set(remoting.StateField, p.stateOf(group, topic, int32(id), offset))
		return resp
	}
	place, err := p.svc.LitePlaceOf(group, topic, int32(id), offset)
	if err != nil {
		return result(err)
	}
	resp.Set(remoting.StateField, p.liteStateOf(place))
	return resp
}

// stateOfEntry returns "" unless a message was popped and is not finished.
func (p *Processor) stateOfEntry(key inflight.Key, offset int64) string {
	e, popped := p.tables.Pop.Entry(key, offset)
	switch progress := e.Progress(); {
	case !popped:
	case progress.Returned > 0:
		return remoting.StateRetrying
	case progress.InFlight > 0:
		return remoting.StateInFlight
	case progress.Unfinished > 0:
		return remoting.StateWaiting
	}
	return ""
}

func (p *Processor) liteStateOf(place messaging.LitePlace) string {
	if place.Gone {
		return remoting.StateExpired
	}
	if place.Key.Stream == 0 {
		return remoting.StateFiltered
	}
	if state := p.stateOfEntry(place.Key, place.Offset); state != "" {
		return state
	}
	if next, _ := p.tables.Pop.Next(place.Key); place.Offset < next || p.svc.Lite.Passed(place.Key, place.Offset) {
		return remoting.StatePassed
	}
	return remoting.StateWaiting
}

func (p *Processor) stateOf(group, topic string, queueID int32, offset int64) string {
	key := inflight.KeyOf(group, topic, queueID)
	if state := p.stateOfEntry(key, offset); state != "" {
		return state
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
