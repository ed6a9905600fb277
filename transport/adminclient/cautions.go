package adminclient

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"raftmq/transport/api"
)

// Expiring returns a sentence about the messages that a new retention would remove at once, or "" if there are none.
func (a *Client) Expiring(ctx context.Context, topic string, retention time.Duration) string {
	if retention <= 0 {
		return ""
	}
	queues, err := a.Ranges(ctx, topic)
	messages, limit := int64(0), time.Now().Add(-retention)
	for _, q := range queues {
		first := q.Max
		if err == nil && q.Min < q.Max && q.LastStored >= limit.UnixMilli() {
			first, err = a.Offsets().At(ctx, q.Broker, topic, q.Queue, limit)
		}
		messages += max(first-q.Min, 0)
	}
	what := fmt.Sprint(messages, " messages")
	switch {
	case errors.Is(err, ErrNoTopic), err == nil && messages == 0:
		return ""
	case err != nil: // The user may change a topic without being allowed to read it.
		what = "its older messages"
	case messages == 1:
		what = "1 message"
	}
	return fmt.Sprintf("With that retention, topic %s would lose %s at once, read or not.", topic, what)
}

// Cautions returns a sentence for each way in which a change of a topic harms the messages that it has.
func (a *Client) Cautions(ctx context.Context, was, becomes api.CatalogTopic) (cautions []string) {
	if was.Retention == 0 || becomes.Retention < was.Retention {
		if text := a.Expiring(ctx, was.TopicName, becomes.Retention); text != "" {
			cautions = append(cautions, text)
		}
	}
	if was.WriteQueueNums == becomes.WriteQueueNums || !becomes.Order && becomes.MessageType != "FIFO" {
		return cautions
	}
	if text := a.overtaking(ctx, was.TopicName); text != "" {
		cautions = append(cautions, text)
	}
	return cautions
}

// Reordering returns a warning if another number of write queues would disturb the order of a FIFO or ordered topic.
// It returns "" otherwise, and also after an error, which the change itself then reports.
func (a *Client) Reordering(ctx context.Context, topic string, writeQueues int) string {
	if writeQueues == 0 {
		return ""
	}
	brokers, _ := a.holders(ctx, topic)
	for _, broker := range brokers {
		was, exists, err := a.TopicSettings(ctx, broker, topic)
		if err != nil || !exists || was.WriteQueues == writeQueues {
			continue
		}
		attributes, _ := a.Attributes(ctx, broker, topic)
		if was.Order || attributes.MessageType == "FIFO" {
			return a.overtaking(ctx, topic)
		}
	}
	return ""
}

// overtaking returns the warning for a topic whose keys move, or "" if it holds no messages.
func (a *Client) overtaking(ctx context.Context, topic string) string {
	queues, err := a.Ranges(ctx, topic)
	if err == nil && !slices.ContainsFunc(queues, func(q QueueRange) bool { return q.Min < q.Max }) {
		return ""
	}
	return fmt.Sprintf("In topic %s keys move to other queues, so new messages can overtake those that are not "+
		"consumed yet. The command raftmq topic set with --queues and --pause keeps the order.", topic)
}
