package api

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// TierStatus describes the tiered storage of a broker group, as one node sees it.
type TierStatus struct {
	// On is false after tiered storage was turned off. The tiered messages stay readable.
	On bool `json:"on"`
	// Segments of the log are only in the bucket. ObjectBytes is the size of their objects when they were written.
	Segments    int   `json:"segments"`
	ObjectBytes int64 `json:"objectBytes"`
	// SecondsWithoutBucket is how long this node's disk would take messages if no segment left it, at the rate of the
	// last ten minutes. It is -1 if nothing was written in that time.
	SecondsWithoutBucket int64 `json:"secondsWithoutBucket"`
	// Holder keeps the most tiered messages from expiring. Only the leader names it.
	Holder *Holder `json:"holder,omitempty"`
}

// TopicTier describes the messages that a topic has only in the bucket.
type TopicTier struct {
	Messages int64 `json:"messages"`
	// Bytes is their size before compression, or -1 while it cannot be read from the bucket.
	Bytes int64 `json:"bytes"`
	// Holders is set if the topic keeps unread messages. The holder of the most tiered messages comes first.
	Holders []Holder `json:"holders,omitempty"`
}

// Holder is a consumer group that has not finished the oldest unread message in some queues of a topic with
// keep-unread. Group is empty for a topic that keeps everything because it has no consumer group.
type Holder struct {
	Topic string `json:"topic"`
	Group string `json:"group,omitempty"`
	// Messages counts from that message to the end of those queues. Tiered of them are in the bucket.
	Messages int64 `json:"messages"`
	Tiered   int64 `json:"tiered"`
}

// Add adds the figures of another queue or share of the topic.
func (t *TopicTier) Add(other TopicTier) {
	t.Messages += other.Messages
	if t.Bytes < 0 || other.Bytes < 0 {
		t.Bytes = -1
	} else {
		t.Bytes += other.Bytes
	}
	for _, h := range other.Holders {
		i := slices.IndexFunc(t.Holders, func(known Holder) bool { return known.Group == h.Group })
		if i < 0 {
			t.Holders = append(t.Holders, h)
			continue
		}
		t.Holders[i].Messages += h.Messages
		t.Holders[i].Tiered += h.Tiered
	}
	slices.SortFunc(t.Holders, Holder.Compare)
}

// Compare sorts the holder of more messages first.
func (h Holder) Compare(other Holder) int {
	return cmp.Or(cmp.Compare(other.Tiered, h.Tiered), cmp.Compare(other.Messages, h.Messages),
		cmp.Compare(h.Topic, other.Topic), cmp.Compare(h.Group, other.Group))
}

func (h Holder) String() string {
	who := "consumer group " + h.Group + " holds the oldest unread message of " + h.Topic
	if h.Group == "" {
		who = h.Topic + " has no consumer group, so it keeps all messages"
	}
	return fmt.Sprintf("%s (%d held, %d of them tiered)", who, h.Messages, h.Tiered)
}

// SomeNames lists the first few of some names, and counts the others.
func SomeNames(names []string) string {
	const most = 20
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}
