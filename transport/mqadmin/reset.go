package mqadmin

import (
	"context"
	"fmt"

	"raftmq/fsm/messaging"
	"raftmq/transport/answer"
	"raftmq/transport/remoting"
)

// resetOffset serves INVOKE_BROKER_TO_RESET_OFFSET. If no consumer is online, a tool older than 5.x expects a refusal,
// and then stores the offsets itself.
func (p *Processor) resetOffset(ctx context.Context, cmd *remoting.Command) *remoting.Command {
	var h remoting.ResetOffsetHeader
	if err := h.Decode(cmd); err != nil {
		return withExt(result(err))
	}
	v5 := cmd.Version >= remoting.Version5_0_0
	offsets, err := p.resetTargets(&h, v5)
	if err != nil {
		return result(err)
	}
	resp, g := encoded(p.groups.OffsetTable(h.Topic, offsets)), p.cfg.Calls.Group(h.Group)
	if p.cfg.Calls.OthersMayKnow(len(g.Members) > 0) { // whichever node got the tool's request
		g.AddOtherNodes()
	}
	move := p.groups.MoveOf(g, h.Topic, offsets)
	reset := p.svc.Offsets.Reset
	switch {
	case !move.Online && !v5:
		reset = p.svc.Offsets.ExpectReset
		resp = refusal(remoting.ResponseConsumerNotOnline,
			"Consumer not online, so can not reset offset, Group: %s Topic: %s Timestamp: %d", h.Group, h.Topic,
			h.Timestamp)
	case move.Online && !p.groups.Pops(g, h.Topic):
		resp.Remark = answer.RemarkNoCode // as 4.9.4 does
	}
	if err := reset(ctx, move); err != nil {
		return result(err)
	}
	return resp
}

// resetTargets returns the offsets that a group goes to. A queue in which it has no offset gets one, as in 5.x. For
// older tools, a group that has never consumed the topic does not exist.
func (p *Processor) resetTargets(h *remoting.ResetOffsetHeader, v5 bool) (offsets map[int32]int64, err error) {
	t, ok := p.tables.Topic(h.Topic)
	if !ok {
		return nil, fmt.Errorf("[reset-offset] reset offset failed, no topic in this broker. topic=%s", h.Topic)
	}
	if err := p.svc.Offsets.CheckHasQueueOffsets(h.Group, h.Topic); err != nil {
		return nil, err
	}
	consumed := p.tables.GroupOffsets(h.Group)[h.Topic]
	if _, ok := p.tables.Group(h.Group); len(consumed) == 0 && !(ok && v5) {
		return nil, answer.Refuse(remoting.ResponseSystemError, "THe consumer group <%s> not exist", h.Group)
	}
	offsets = map[int32]int64{}
	from, end := int32(0), t.ReadQueueNums
	if h.QueueID >= end {
		return nil, messaging.NoReadQueue(t, h.QueueID)
	} else if h.QueueID >= 0 {
		from, end = h.QueueID, h.QueueID+1
	}
	for q := from; q < end; q++ {
		span := p.svc.Span(h.Topic, q)
		to := span.End
		if h.QueueID >= 0 && h.Offset >= 0 {
			if to = h.Offset; to != span.Next(to) {
				return nil, answer.Refuse(remoting.ResponseSystemError,
					"Target offset %d not in consume queue range [%d-%d]", to, span.First, span.End)
			}
		} else if h.Timestamp >= 0 {
			if to, err = p.svc.Offsets.AtTime(h.Topic, q, h.Timestamp, false); err != nil {
				return nil, answer.Refuse(remoting.ResponseSystemBusy,
					"[reset-offset] the offset of queue %d is not known now: %v", q, err)
			}
		}
		if have, ok := consumed[q]; ok && !h.Force && h.Offset < 0 {
			to = min(to, have)
		}
		offsets[q] = to
	}
	return offsets, nil
}
