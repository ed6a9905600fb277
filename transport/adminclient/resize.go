package adminclient

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"raftmq/fsm/command"
	"raftmq/fsm/settings"
	"raftmq/transport/api"
)

// presentShares names the broker groups in which a topic takes sends, or took them before it was paused.
func presentShares(p *api.Placement, topic string) ([]string, error) {
	if hasOnlyNames(p) {
		return namesOf(p), nil
	}
	if len(p.Shares) == 0 {
		return nil, NoTopic(topic)
	}
	isClosed := func(broker string) bool { return p.Shares[broker].State == command.ShareClosed }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p.Shares)), isClosed), nil
}

// resized returns a share with the queues that it has after the Move.
func (m *Move) resized(t api.CatalogTopic) api.CatalogTopic {
	t.ReadQueueNums = cmp.Or(int32(m.options.ReadQueues), t.ReadQueueNums)
	t.WriteQueueNums = cmp.Or(int32(m.options.WriteQueues), t.WriteQueueNums)
	return t
}

// Result returns the topic's settings after the Move.
func (m *Move) Result() TopicSettings {
	is := settingsOf(m.resized(m.like).TopicConfig)
	if m.a.cluster.Several() {
		is.On = strings.Join(m.To, ",")
	}
	return is
}

// resizes reports whether the Move changes the number of queues in any share.
func (m *Move) resizes() bool {
	for _, s := range m.shares {
		if m.resized(s.Topic) != s.Topic {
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
		if err := m.a.checkHidden(ctx, broker, s.Topic.TopicConfig, m.resized(s.Topic).ReadQueueNums); err != nil {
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
		change := api.CatalogChange{Hide: true, Only: []string{settings.ReadQueues, settings.WriteQueues}}
		change.Topics = []api.CatalogTopic{m.resized(m.shares[broker].Topic)} // Release 0.4 stores it whole.
		var refusals []api.CatalogRefusal
		err := Operate(ctx, m.a, broker, api.ChangeCatalog, change, &refusals)
		if err := firstRefusal(refusals, err); err != nil {
			return brokerResponseOf(err)
		}
	}
	return nil
}
