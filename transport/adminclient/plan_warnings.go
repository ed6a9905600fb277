package adminclient

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"raftmq/fsm/settings"
)

// Warnings is what a user is told about a change, in whole sentences.
type Warnings struct {
	// Cautions say how the change harms messages that are stored. A person is asked first.
	Cautions []string `json:"cautions,omitempty"`
	// Notes say what may surprise about the new settings.
	Notes []string `json:"notes,omitempty"`
}

// Warnings must be called before Apply, because it counts the messages that the change removes.
func (p *Plan) Warnings(ctx context.Context) (w Warnings) {
	for _, t := range p.topics {
		w.Cautions = append(w.Cautions, p.a.cautions(ctx, t)...)
		for _, s := range t.shares {
			for _, note := range s.notes() {
				if !slices.Contains(w.Notes, note) {
					w.Notes = append(w.Notes, note)
				}
			}
		}
	}
	w.Notes = append(w.Notes, p.liteNotes(ctx)...)
	return w
}

func (s plannedShare) notes() []string {
	notes := settings.OfTopics.Notes(&s.was, &s.becomes)
	switch t := s.becomes; {
	case t.WriteQueueNums > t.ReadQueueNums:
		notes = append(notes, fmt.Sprintf("Consumers do not read the messages of queues %d to %d of topic %s until it "+
			"has %d read queues.", t.ReadQueueNums, t.WriteQueueNums-1, t.TopicName, t.WriteQueueNums))
	case t.WriteQueueNums == 0:
		notes = append(notes, fmt.Sprintf("Topic %s has no write queue, so it takes no messages.", t.TopicName))
	}
	return notes
}

func (s plannedShare) shortensRetention() bool {
	return s.exists() && s.becomes.Retention > 0 && (s.was.Retention == 0 || s.becomes.Retention < s.was.Retention)
}

func (s plannedShare) dropsRetention() bool { return s.was.Retention > 0 && s.becomes.Retention == 0 }

func (s plannedShare) dropsKeepUnread() bool { return s.was.KeepUnread && !s.becomes.KeepUnread }

// movesOrderedKeys leaves lite topics to checkLiteQueues, because they keep their order across the queues of a share.
func (s plannedShare) movesOrderedKeys() bool {
	hasOrder := s.becomes.Order || settings.KeepsOrder(s.becomes.MessageType) && !s.staysLite()
	return s.exists() && hasOrder && s.was.WriteQueueNums != s.becomes.WriteQueueNums
}

// cautions returns a sentence for each way in which the change of a topic harms the messages that it has.
func (a *Client) cautions(ctx context.Context, t plannedTopic) (cautions []string) {
	if i := slices.IndexFunc(t.shares, plannedShare.shortensRetention); i >= 0 {
		if text := a.expiring(ctx, t.name, t.shares[i].becomes); text != "" {
			cautions = append(cautions, text)
		}
	}
	if slices.ContainsFunc(t.shares, plannedShare.dropsRetention) {
		if _, tiered := a.listedSize(ctx, t.name); tiered != nil && tiered.Messages > 0 {
			cautions = append(cautions, fmt.Sprintf("Without its retention, topic %s expires after "+
				"file-reserved-time, so it can lose its %d tiered messages at once.", t.name, tiered.Messages))
		}
	}
	if slices.ContainsFunc(t.shares, plannedShare.dropsKeepUnread) && a.holdsMessages(ctx, t.name) {
		cautions = append(cautions, fmt.Sprintf("Without keep-unread, topic %s at once loses the unread messages, "+
			"retries and dead letters that are past their retention.", t.name))
	}
	if slices.ContainsFunc(t.shares, plannedShare.movesOrderedKeys) && a.holdsMessages(ctx, t.name) {
		cautions = append(cautions, fmt.Sprintf("In topic %s keys move to other queues, so new messages can overtake "+
			"those that are not consumed yet. The command raftmq topic set with --queues and --pause keeps the order.",
			t.name))
	}
	if slices.ContainsFunc(t.shares, plannedShare.endsLite) {
		cautions = append(cautions, fmt.Sprintf("Without the type LITE, new messages of topic %s join no lite topic, "+
			"so the consumer groups that are bound to it never get them.", t.name))
	}
	return cautions
}

// holdsMessages also reports true if the queues cannot be read.
func (a *Client) holdsMessages(ctx context.Context, topic string) bool {
	queues, err := a.Ranges(ctx, topic)
	return err != nil || slices.ContainsFunc(queues, func(q QueueRange) bool { return q.Min < q.Max })
}

// expiring returns a sentence about the messages that a new retention would remove at once, or "" if there are none.
func (a *Client) expiring(ctx context.Context, topic string, becomes settings.Topic) string {
	queues, err := a.Ranges(ctx, topic)
	messages, limit := int64(0), time.Now().Add(-becomes.Retention)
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
	if becomes.KeepUnread {
		return fmt.Sprintf("With that retention, topic %s would lose %s, except for what is unread.", topic, what)
	}
	return fmt.Sprintf("With that retention, topic %s would lose %s at once, read or not.", topic, what)
}
