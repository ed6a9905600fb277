package grpc

import (
	"cmp"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

// rankedType returns the first type that applies to a message. Sent and stored messages show a transaction and a delay
// in different ways, so the caller names these.
func rankedType(system *pb.SystemProperties, transaction, delayed bool) pb.MessageType {
	switch {
	case transaction:
		return pb.MessageType_TRANSACTION
	case delayed:
		return pb.MessageType_DELAY
	case system.GetMessageGroup() != "":
		return pb.MessageType_FIFO
	case system != nil && system.Priority != nil:
		return pb.MessageType_PRIORITY
	case system.GetLiteTopic() != "":
		return pb.MessageType_LITE
	}
	return pb.MessageType_NORMAL
}

// typeOf returns the type of a producer's message by its fields, which decide how it is stored.
func typeOf(system *pb.SystemProperties) pb.MessageType {
	transaction := system.GetMessageType() == pb.MessageType_TRANSACTION
	return rankedType(system, transaction, system.GetDeliveryTimestamp() != nil)
}

// orderKey returns the text that chooses a message's share and queue, or "" if the message has no order.
func orderKey(m *pb.Message) string {
	return cmp.Or(m.GetSystemProperties().GetMessageGroup(), m.GetSystemProperties().GetLiteTopic())
}

// checkType refuses a message that a topic does not take. Only a topic of type LITE indexes lite topics.
func (t *topicInfo) checkType(kind pb.MessageType) error {
	if kind == pb.MessageType_LITE && t.Type != kind {
		return fail(pb.Code_MESSAGE_PROPERTY_CONFLICT_WITH_TYPE, "the message has a lite topic, but topic %s lacks "+
			"the attribute message.type=LITE", t.Name)
	}
	return t.placement.CheckType(kind.String())
}
