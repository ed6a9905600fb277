package adminclient

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/settings"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// probeTime is how long probe waits for a leader.
const probeTime = 2 * time.Second

// probe returns an error if the leader of a broker group does not respond soon.
func (a *Client) probe(ctx context.Context, broker string) error {
	ctx, cancel := client.WithPatience(ctx, probeTime)
	defer cancel()
	err := Operate(ctx, a, broker, api.GetPlacement, api.PlacementRequest{}, nil)
	if _, silent := errors.AsType[*Unreached](err); silent {
		return err
	}
	return nil
}

// isDown waits until a broker group responds, or until the cluster has declared it down. So an election does not count
// as an outage, and neither does a broker group that only the cluster or only this tool cannot reach.
func (a *Client) isDown(ctx context.Context, broker string) (bool, error) {
	for {
		silence := a.probe(ctx, broker)
		if silence == nil {
			return false, nil
		}
		p, err := a.Placement(ctx, "")
		if err != nil {
			return false, silence
		}
		if g := p.Group(broker); g != nil && g.Down {
			return true, nil
		}
	}
}

// readServing reads the shares of a Move, and finds those that must be closed without their broker groups.
func (m *Move) readServing(ctx context.Context, p *api.Placement, o MoveOptions) error {
	serving := slices.Clone(m.To)
	for _, broker := range slices.Sorted(maps.Keys(p.Shares)) {
		if slices.Contains(m.To, broker) {
			continue
		}
		down, err := m.a.isDown(ctx, broker)
		switch {
		case err != nil:
			return err
		case !down:
			serving = append(serving, broker)
		case !o.Anyway || o.Pause:
			return fmt.Errorf("broker group %s is down, so its messages of topic %s cannot be consumed first; --yes "+
				"without --pause closes its share anyway, and new messages then overtake them", broker, m.Topic)
		default:
			m.Down = append(m.Down, broker)
		}
	}
	return m.read(ctx, union(serving))
}

// surveyDown completes survey with what the directory has about the shares whose broker groups are down.
func (m *Move) surveyDown(p *api.Placement) {
	// Routes remove closed shares from an ordered topic's list, but only the home group can add a share to it.
	m.homeDown = slices.Contains(m.Down, m.home) && slices.Equal(union(m.From, m.To), m.From)
	for _, broker := range m.Down {
		s := p.Shares[broker]
		if s.State != command.ShareClosed {
			m.From = union(m.From, []string{broker})
		}
		if m.like.TopicName == "" {
			m.like = topicLike(s)
		}
	}
}

// closesDown reports whether the topic has taken sends in a broker group that is down, or takes none at all because an
// interrupted command has closed that share. A pause could not end then.
func (m *Move) closesDown() bool {
	tookSends := func(broker string) bool { return slices.Contains(m.From, broker) }
	return len(m.Down) > 0 && len(m.From) == 0 || slices.ContainsFunc(m.Down, tookSends)
}

// topicLike returns the settings for a new share of a topic that is known only from the directory.
func topicLike(s command.Share) api.CatalogTopic {
	t := api.CatalogTopic{Topic: settings.Topic{MessageType: s.MessageType, Standby: s.Standby}}
	t.TopicConfig = command.TopicConfig{
		TopicName:       s.Topic,
		ReadQueueNums:   s.Read,
		WriteQueueNums:  s.Write,
		Perm:            s.Perm,
		TopicFilterType: remoting.FilterSingleTag,
		TopicSysFlag:    s.SysFlag,
	}
	if s.State != command.ShareOpen { // The state has hidden the permission.
		t.Perm |= remoting.PermWrite
	}
	window := s.Attribute(record.DedupAttribute)
	t.DedupWindow, _ = record.ParseDedupWindow(window) // It is 0 if the attribute is absent.
	return t
}

// chooseServing chooses the broker group of a new topic among those that respond.
func (a *Client) chooseServing(ctx context.Context, p *api.Placement, topic string) []string {
	for {
		chosen := emptiest(p, topic, 0)
		g := p.Group(chosen[0])
		if g.Down || g.Name == p.From || a.probe(ctx, g.Name) == nil {
			return chosen
		}
		g.Down = true
	}
}
