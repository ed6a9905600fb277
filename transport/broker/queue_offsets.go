package broker

import (
	"strings"

	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/remoting"
)

// queueOffset serves GET_MAX_OFFSET, GET_MIN_OFFSET and GET_EARLIEST_MSG_STORETIME. An unknown queue has the offset 0,
// and an empty one the time -1.
func (b *Broker) queueOffset(cmd *remoting.Command) func(transport.Responder) {
	var h remoting.QueueHeader
	if err := h.Decode(cmd); err != nil {
		return func(r transport.Responder) { answer.BadRequest(r, err) }
	}
	span := b.svc.Span(h.Topic, h.QueueID)
	switch cmd.Code {
	case remoting.RequestGetMaxOffset:
		return b.tellOffset(cmd, span.End)
	case remoting.RequestGetMinOffset:
		return b.tellOffset(cmd, span.First)
	}
	resp := &remoting.Command{}
	(&remoting.TimestampResponse{Timestamp: b.svc.StoreTime(h.Topic, h.QueueID, span.First)}).Encode(resp)
	return func(r transport.Responder) { r.Reply(resp) }
}

// searchOffset serves SEARCH_OFFSET_BY_TIMESTAMP with the rules of 5.x. LOWER, the default,
// satisfies 4.9's clients too: the smallest offset stored at or after the time, the max offset when
// all are older. UPPER: the largest stored at or before it.
func (b *Broker) searchOffset(cmd *remoting.Command) func(transport.Responder) {
	var h remoting.SearchOffsetHeader
	if err := h.Decode(cmd); err != nil {
		return func(r transport.Responder) { answer.BadRequest(r, err) }
	}
	if len(cmd.Get(remoting.LiteTopicField)) > 0 {
		return func(r transport.Responder) { answer.Result(r, errLiteTopic) }
	}
	offset, err := b.svc.Offsets.AtTime(h.Topic, h.QueueID, h.Timestamp, strings.EqualFold(h.BoundaryType, "upper"))
	if err != nil {
		return func(r transport.Responder) {
			r.ReplyError(remoting.ResponseSystemBusy, "the offset cannot be looked up now: "+err.Error())
		}
	}
	return b.tellOffset(cmd, offset)
}
