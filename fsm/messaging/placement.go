package messaging

import (
	"slices"

	"raftmq/commitlog/record"
	"raftmq/fsm/settings"
)

// Placement has the rules of a topic for a protocol that leaves the choice of the queue to the broker, and whose
// messages name their type, as gRPC does.
type Placement struct {
	Topic       string
	MessageType string // its attribute message.type
	Queues      int32  // that can be written
}

// CheckType refuses a type of message, such as FIFO, that the topic does not take.
func (p Placement) CheckType(messageType string) error {
	if p.MessageType == messageType || !slices.Contains(settings.MessageTypes, p.MessageType) {
		return nil
	}
	return failure(ErrMessageType, "the message is of type %s, but topic %s has the attribute message.type=%s",
		messageType, p.Topic, p.MessageType)
}

// Queue returns the queue of a message group, which is the one that remoting's SelectMessageQueueByHash chooses for the
// same text. Messages without a group get the same queue if they have the same random number, which is not negative.
func (p Placement) Queue(messageGroup string, random int32) int32 {
	if messageGroup != "" {
		random = record.JavaHash(messageGroup)
	}
	return max(random%p.Queues, -(random % p.Queues))
}
