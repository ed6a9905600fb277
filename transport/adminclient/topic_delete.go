package adminclient

import (
	"context"

	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// DeleteTopic deletes a topic: on the brokers first, so that none of them registers it again with a name server that
// has forgotten it. (In RaftMQ both are one.)
func (a *Client) DeleteTopic(ctx context.Context, topic string) error {
	if _, err := a.Ranges(ctx, topic); err != nil {
		return err
	}
	p, err := a.Placement(ctx, topic)
	if err != nil {
		return err
	}
	if p.OrderedQueues != "" { // A send may create the topic again in another group than the list names.
		if err := a.putOrder(ctx, p.Home, topic, nil); err != nil && !answered(err, remoting.ResponseNoPermission) {
			return brokerResponseOf(err)
		}
	}
	for _, broker := range namesOf(p) {
		if _, has := p.Shares[broker]; !has && !hasOnlyNames(p) {
			continue
		} else if _, err := a.ask(ctx, broker, remoting.RequestDeleteTopicInBroker, nil, "topic", topic,
			remoting.WholeTopicField, "true"); err != nil {
			return brokerResponseOf(err)
		}
	}
	if !hasOnlyNames(p) {
		return a.awaitPlacement(ctx, topic, func(p *api.Placement) bool { return len(p.Shares) == 0 })
	}
	cmd := &remoting.Command{Code: remoting.RequestDeleteTopicInNameServer}
	cmd.Set("topic", topic)
	return a.atNameServers(ctx, cmd)
}
