package migration

import (
	"context"
	"maps"
	"slices"

	"raftmq/fsm/command"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"
)

// List says where topics are, and what each broker still holds.
type List struct {
	Shares  []ListedShare  `json:"shares"`
	Brokers []ListedBroker `json:"brokers,omitempty"`
}

// ListedShare is a topic's share on RocketMQ or in this cluster.
type ListedShare struct {
	Topic  string `json:"topic"`
	Broker string `json:"broker"`
	// State is open, paused, closed or hidden.
	State string `json:"state"`
	// Holds has a line for each kind of message that consumers have yet to get from the share.
	Holds []string `json:"holds,omitempty"`
}

// ListedBroker is a broker of RocketMQ, or this cluster.
type ListedBroker struct {
	Name    string `json:"name"`
	CanStop bool   `json:"canStop"`
	// Holds has a line for each kind of thing that would be lost with the broker.
	Holds []string `json:"holds,omitempty"`
}

const (
	stateOpen   = "open"
	stateHidden = "hidden"
)

func stateOf(s *api.ShareDetails) string {
	switch {
	case s.Hidden():
		return stateHidden
	case s.Topic.State == command.ShareOpen:
		return stateOpen
	}
	return string(s.Topic.State)
}

// shareHoldings reads a share, and counts what its consumers would miss if it were hidden. Stored retries and dead
// letters do not count, since their topics stay in the routes. isRead says that any share has a consumer group, and
// abandon is as in Options.
func (g *Migration) shareHoldings(
	ctx context.Context, broker, topic string, isRead, abandon bool,
) (s api.ShareDetails, h api.Holdings, err error) {
	if broker == g.own {
		err = adminclient.Operate(ctx, g.a, broker, api.GetHoldings, api.ShareRequest{Topic: topic}, &h)
	} else {
		h, err = g.host.Broker(broker).ShareHoldings(ctx, topic)
	}
	if err == nil {
		err = g.ReadShare(ctx, broker, topic, &s)
	}
	h.TakesSends = false
	h.DeadLetters = nil
	h.Unread = map[string]int64{}
	maps.Copy(h.Unread, s.Unread)
	if isRead || abandon {
		h.Unclaimed = 0
	}
	if abandon {
		h.Incomplete = false
		maps.DeleteFunc(h.Unread, func(group string, _ int64) bool { return slices.Contains(s.Stopped, group) })
	} else {
		maps.Copy(h.Unread, s.Abandoned)
	}
	return s, h, err
}

// listShares describes a topic's shares on some brokers. It counts what open shares hold only if that is asked for.
func (g *Migration) listShares(ctx context.Context, topic string, brokers []string, open bool) ([]ListedShare, error) {
	m := adminclient.NewHostedMove(g, topic, nil, false)
	if err := m.Read(ctx, brokers); err != nil {
		return nil, err
	}
	isRead := len(m.Consumers())+len(m.Broadcasters()) > 0
	var list []ListedShare
	for _, broker := range m.Holders() {
		share := ListedShare{Topic: topic, Broker: broker, State: stateOf(m.Share(broker))}
		if open || share.State != stateOpen {
			_, held, err := g.shareHoldings(ctx, broker, topic, isRead, false)
			if err != nil {
				return nil, err
			}
			share.Holds = adminclient.HoldingsText(&held)
		}
		list = append(list, share)
	}
	return list, nil
}

// List describes the shares of some topics. Without topics it describes all shares, and all brokers too.
func (g *Migration) List(ctx context.Context, topics []string) (*List, error) {
	all, err := g.Topics(ctx, "")
	if err != nil {
		return nil, err
	}
	whole := len(topics) == 0
	if whole {
		topics = all
	}
	brokers := append(g.host.BrokerNames(), g.own)
	shares := make([][]ListedShare, len(topics))
	if err := each(topics, func(i int, topic string) (err error) {
		shares[i], err = g.listShares(ctx, topic, brokers, false)
		return err
	}); err != nil {
		return nil, err
	}
	list := &List{Shares: append([]ListedShare{}, slices.Concat(shares...)...)}
	if !whole {
		return list, nil
	}
	list.Brokers = make([]ListedBroker, len(brokers))
	return list, each(brokers, func(i int, broker string) error {
		holds, err := g.brokerHoldings(ctx, broker, list.Shares)
		list.Brokers[i] = ListedBroker{Name: broker, CanStop: len(holds) == 0, Holds: holds}
		return err
	})
}

func (g *Migration) brokerHoldings(ctx context.Context, broker string, shares []ListedShare) (_ []string, err error) {
	var h api.Holdings
	if broker == g.own {
		err = adminclient.Operate(ctx, g.a, broker, api.GetHoldings, api.ShareRequest{}, &h)
	} else {
		h, err = g.host.Broker(broker).Holdings(ctx)
	}
	h.Topics = nil
	for _, s := range shares {
		if s.Broker == broker && (s.State != stateHidden || len(s.Holds) > 0) {
			h.Topics = append(h.Topics, s.Topic)
		}
	}
	return adminclient.HoldingsText(&h), err
}
