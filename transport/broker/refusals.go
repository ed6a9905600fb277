package broker

import (
	"raftmq/fsm/messaging"
	"raftmq/transport"
	"raftmq/transport/answer"
)

func refusalOf(err error) *answer.Refusal { return answer.Of(transport.Responder{}, err) }

// checkGroup refuses a name that no new group may get.
func (b *Broker) checkGroup(name string) *answer.Refusal {
	_, exists := b.svc.Tables.Group(name)
	if err := messaging.CheckGroupName(name); err != nil && !exists {
		return refusalOf(err)
	}
	return nil
}

// bounds are a queue's first and next offset, as consumers see them.
func (b *Broker) bounds(topic string, queueID int32) (minOffset, maxOffset int64) {
	s := b.svc.Span(topic, queueID)
	return s.First, s.End
}
