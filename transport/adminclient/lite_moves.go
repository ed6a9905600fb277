package adminclient

import (
	"fmt"
	"slices"

	"raftmq/commitlog/suggest"
	"raftmq/fsm/settings"
)

func (s plannedShare) staysLite() bool {
	return s.was.MessageType == settings.Lite && s.becomes.MessageType == settings.Lite
}

// checkLiteQueues refuses a change that moves lite topics to other shares. Names are hashed over the write queues of
// all open shares.
func (p *Plan) checkLiteQueues(t plannedTopic) error {
	if was, _, _ := p.have.topic(t.name); !was.Used || len(t.open) < 2 {
		return nil
	}
	for _, s := range t.shares {
		if s.staysLite() && slices.Contains(t.open, s.broker) && s.was.WriteQueueNums != s.becomes.WriteQueueNums {
			return fmt.Errorf("it is of type LITE, and another number of queues moves names between broker groups, "+
				"so %w: run %s", ErrNeedsPause,
				suggest.Command("topic set", t.name, "--queues", fmt.Sprint(s.becomes.WriteQueueNums), "--pause"))
		}
	}
	return nil
}

// LiteNote says what the move means for the stored messages of lite topics, or returns "".
func (m *Move) LiteNote() string {
	if m.like.MessageType != settings.Lite || len(union(m.holders(), m.To, m.Down)) < 2 {
		return ""
	}
	if len(m.Down) == 0 && !slices.ContainsFunc(m.holders(), func(b string) bool { return m.shares[b].Topic.Used }) {
		return ""
	}
	return movedNamesNote(m.Topic)
}

func movedNamesNote(topic string) string {
	return fmt.Sprintf("If a lite topic has moved to another share, its earlier messages stay in the former share. "+
		"Until they are gone, a consumer group that is new or was reset gets the two parts interleaved. To remove "+
		"them, delete a closed share with %s, or the messages of all shares with %s.",
		suggest.Command("topic delete", topic, "--on NAME"), suggest.Command("topic purge", topic))
}
