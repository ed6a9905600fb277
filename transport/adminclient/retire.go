package adminclient

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftmq/fsm/command"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// RetirementService empties and removes shares and broker groups.
type RetirementService struct{ client *Client }

// Retirement returns the client's RetirementService.
func (a *Client) Retirement() RetirementService { return RetirementService{a} }

// ShareHoldings says, a line for each kind, what would be lost with a topic's share in a broker group. has is false if
// the group has none.
func (svc RetirementService) ShareHoldings(
	ctx context.Context, topic, broker string,
) (lines []string, has bool, err error) {
	p, err := svc.client.Placement(ctx, topic)
	if err != nil {
		return nil, false, err
	} else if p.Group(broker) == nil {
		return nil, false, fmt.Errorf("the cluster has no broker group %.127q; allowed: %s", broker,
			strings.Join(namesOf(p), ", "))
	}
	if _, has, err = svc.client.TopicSettings(ctx, broker, topic); err != nil || !has {
		if err == nil && len(p.Shares) == 0 {
			err = NoTopic(topic)
		}
		return nil, false, err
	}
	var h api.Holdings
	if err := Operate(ctx, svc.client, broker, api.GetHoldings, api.ShareRequest{Topic: topic}, &h); err != nil {
		return nil, true, err
	}
	lines = HoldingsText(&h)
	if h.Tiered > 0 {
		lines = append(lines, fmt.Sprintf("tiered messages, consumed or not: %d", h.Tiered))
	}
	absent, err := svc.absentConsumers(ctx, p, topic, broker)
	if len(absent) > 0 {
		lines = append(lines, "consumer groups that read the topic's other shares, and never this one: "+some(absent))
	}
	return lines, true, err
}

// absentConsumers names the consumer groups that have begun with a topic, but not with one share that has had messages.
// That happens if the share's broker group was down when they began.
func (svc RetirementService) absentConsumers(
	ctx context.Context, p *api.Placement, topic, broker string,
) ([]string, error) {
	m := &Move{Topic: topic, a: svc.client, shares: map[string]*api.ShareDetails{}}
	err := m.read(ctx, union([]string{broker}, slices.Collect(maps.Keys(p.Shares))))
	if err != nil || m.shares[broker] == nil || !m.shares[broker].Topic.Used {
		return nil, err
	}
	absent := map[string]bool{}
	for _, share := range m.shares {
		for _, g := range share.Consumers {
			absent[g.GroupName] = true
		}
	}
	for _, g := range m.shares[broker].Consumers {
		delete(absent, g.GroupName)
	}
	return slices.Sorted(maps.Keys(absent)), nil
}

// HoldingsText has a line for each kind of thing that a share or a broker still holds.
func HoldingsText(h *api.Holdings) (lines []string) {
	add := func(applies bool, format string, args ...any) {
		if applies {
			lines = append(lines, fmt.Sprintf(format, args...))
		}
	}
	add(h.TakesSends, "it takes sends: close it with raftmq topic set --on, and wait for %v", command.ClosingTime)
	add(len(h.Topics) > 0, "topics: %s", some(h.Topics))
	add(h.Unclaimed > 0, "messages that no consumer group reads: %d", h.Unclaimed)
	add(len(h.Unread) > 0, "unconsumed messages and retries: %s", byGroup(h.Unread))
	add(h.InFlight > 0, "POP deliveries that are not acknowledged: %d", h.InFlight)
	add(h.Timers > 0, "timer messages that wait: %d", h.Timers)
	add(h.Delayed > 0, "delayed messages and retries that wait: %d", h.Delayed)
	add(h.Transactions > 0, "transactions that have not ended: %d", h.Transactions)
	add(len(h.DeadLetters) > 0, "dead letters: %s", byGroup(h.DeadLetters))
	add(h.Incomplete, "messages that wait, and could not all be counted")
	return lines
}

// DeleteShare deletes a topic's share in a broker group with its messages.
func (svc RetirementService) DeleteShare(ctx context.Context, topic, broker string) error {
	p, err := svc.client.Placement(ctx, topic)
	if err != nil {
		return err
	}
	open := openShares(p)
	if p.OrderedQueues != "" && (slices.Contains(open, broker) || len(p.Shares) == 1) {
		queues := map[string]int{}
		for _, name := range open {
			queues[name] = int(p.Shares[name].Write)
		}
		delete(queues, broker)
		if len(queues) == 0 && len(p.Shares) > 1 {
			queues[broker] = 0 // The topic stays ordered.
		}
		if err := svc.client.putOrder(ctx, p.Home, topic, queues); err != nil {
			return brokerResponseOf(err)
		}
	}
	if _, err := svc.client.ask(ctx, broker, remoting.RequestDeleteTopicInBroker, nil, "topic", topic,
		remoting.WholeTopicField, "true"); err != nil {
		return brokerResponseOf(err)
	}
	return svc.client.awaitPlacement(ctx, topic, func(p *api.Placement) bool { return p.Shares[broker].Topic == "" })
}

// SetBrokerGroup changes the state of a broker group. It may be repeated.
func (svc RetirementService) SetBrokerGroup(ctx context.Context, broker string, state command.BrokerGroupState) error {
	home, err := svc.client.home(ctx)
	if err != nil {
		return err
	}
	return Operate(ctx, svc.client, home, api.Retire, api.RetireRequest{BrokerGroup: broker, State: state}, nil)
}

// Vacate says, a line for each kind, what a broker group that is being retired still holds. Once its topics are gone
// it closes those for retries and dead letters, to which consumers send by their routes. So nothing arrives after an
// answer without lines.
func (svc RetirementService) Vacate(ctx context.Context, broker string) ([]string, error) {
	h, err := svc.holdings(ctx, broker, true)
	if err == nil && len(h.Topics) == 0 && len(h.GroupTopics) > 0 {
		if err = svc.changeShares(ctx, broker, h.GroupTopics, command.ShareClosed); err == nil {
			err = pause(ctx, leastPause)
		}
		if err == nil {
			h, err = svc.holdings(ctx, broker, true)
		}
	}
	return HoldingsText(h), err
}

// Reopen undoes Vacate in a broker group that is open again.
func (svc RetirementService) Reopen(ctx context.Context, broker string) error {
	h, err := svc.holdings(ctx, broker, false)
	if err != nil {
		return err
	}
	return svc.changeShares(ctx, broker, h.GroupTopics, command.ShareOpen)
}

// holdings asks a broker group until it knows its new state.
func (svc RetirementService) holdings(ctx context.Context, broker string, retiring bool) (*api.Holdings, error) {
	for {
		h := new(api.Holdings)
		if err := Operate(ctx, svc.client, broker, api.GetHoldings, api.ShareRequest{}, h); err != nil ||
			h.Retiring == retiring {
			return h, err
		} else if err := pause(ctx, routePause); err != nil {
			return h, fmt.Errorf("broker group %s has not heard of it from the home group: %w", broker, err)
		}
	}
}

func (svc RetirementService) changeShares(
	ctx context.Context, broker string, topics []string, state command.ShareState,
) error {
	return each(topics, func(_ int, topic string) error {
		c := api.ShareChange{Topic: api.CatalogTopic{State: state}}
		c.Topic.TopicName = topic
		return Operate(ctx, svc.client, broker, api.ChangeShare, c, nil)
	})
}
