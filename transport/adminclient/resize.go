package adminclient

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftmq/fsm/command"
	"raftmq/transport/api"
)

// presentShares names the broker groups in which a topic takes sends, or took them before it was paused.
func presentShares(p *api.Placement, topic string) ([]string, error) {
	if hasOnlyNames(p) {
		return namesOf(p), nil
	}
	if len(p.Shares) == 0 {
		return nil, fmt.Errorf("topic %s %w", topic, ErrNoTopic)
	}
	isClosed := func(broker string) bool { return p.Shares[broker].State == command.ShareClosed }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p.Shares)), isClosed), nil
}

func settingsOf(t api.CatalogTopic) TopicSettings {
	return TopicSettings{
		ReadQueues:  int(t.ReadQueueNums),
		WriteQueues: int(t.WriteQueueNums),
		Perm:        int(t.Perm),
		Order:       t.Order,
		FilterType:  t.TopicFilterType,
		SysFlag:     int(t.TopicSysFlag),
	}
}

// Result returns the topic's settings after the Move.
func (m *Move) Result() TopicSettings {
	is := m.queues.of(settingsOf(m.like))
	if m.a.cluster.Several() {
		is.On = strings.Join(m.To, ",")
	}
	return is
}

// resizes reports whether the Move changes the number of queues in any share.
func (m *Move) resizes() bool {
	for _, s := range m.shares {
		if was := settingsOf(s.Topic); m.queues.of(was) != was {
			return true
		}
	}
	return false
}

// checkHidden refuses to remove queues with messages that no consumer group will have read when the pause ends.
func (m *Move) checkHidden(ctx context.Context, anyway bool) error {
	for broker, s := range m.shares {
		if anyway || len(s.Consumers) > 0 && len(s.Abandoned) == 0 {
			continue
		}
		was := settingsOf(s.Topic)
		if err := m.a.checkHidden(ctx, broker, m.Topic, was, m.queues.of(was)); err != nil {
			return err
		}
	}
	return nil
}

// resize changes the number of queues in all shares, at the end of a pause.
func (m *Move) resize(ctx context.Context) error {
	if !m.resizes() {
		return nil
	}
	for _, broker := range m.holders() {
		wanted := m.queues.of(settingsOf(m.shares[broker].Topic))
		if _, err := m.a.putTopic(ctx, broker, &m.queues, wanted, false); err != nil {
			return brokerResponseOf(err)
		}
	}
	return nil
}
