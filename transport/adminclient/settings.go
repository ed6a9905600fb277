package adminclient

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// followerTime is how long a follower may take to say its settings.
const followerTime = 2 * time.Second

// Settings are those of one broker group.
type Settings struct {
	Broker string
	// SettingsAnswer is the leader's.
	api.SettingsAnswer
	// Followers has the answers of the other members. One that did not answer has no settings.
	Followers []api.SettingsAnswer
}

// PreviewSettings asks each leader for its settings, and for what some changes would delete. Changes have RocketMQ's
// names and form; an empty value stands for each node's own.
func (a *Client) PreviewSettings(ctx context.Context, changes map[string]string) ([]Settings, error) {
	brokers, err := a.cluster.BrokerNames(ctx)
	if err != nil {
		return nil, err
	}
	all := make([]Settings, len(brokers))
	return all, each(brokers, func(i int, broker string) error {
		all[i].Broker = broker
		req := api.SettingsRequest{Changes: changes}
		return Operate(ctx, a, broker, api.GetSettings, req, &all[i].SettingsAnswer)
	})
}

// Settings returns the settings of all nodes.
func (a *Client) Settings(ctx context.Context) ([]Settings, error) {
	all, err := a.PreviewSettings(ctx, nil)
	if err != nil {
		return nil, err
	}
	return all, each(all, func(i int, s Settings) error {
		var status api.NodeStatus
		if err := Operate(ctx, a, s.Broker, api.GetStatus, api.Empty{}, &status); err != nil {
			return err
		}
		peers := slices.DeleteFunc(status.Peers, func(p api.PeerStatus) bool {
			return p.NodeID == s.NodeID || p.Suffrage == "none"
		})
		all[i].Followers = make([]api.SettingsAnswer, len(peers))
		return each(peers, func(k int, p api.PeerStatus) error {
			all[i].Followers[k] = a.followerSettings(ctx, p)
			return nil
		})
	})
}

func (a *Client) followerSettings(ctx context.Context, p api.PeerStatus) (answer api.SettingsAnswer) {
	ctx, cancel := context.WithTimeout(ctx, followerTime)
	defer cancel()
	if c, err := a.cluster.Client(ctx, p.ClientAddr); err == nil {
		if client.Call(ctx, c.Invoke, api.GetSettings, api.SettingsRequest{}, &answer) == nil {
			return answer
		}
	}
	return api.SettingsAnswer{NodeID: p.NodeID}
}

// ChangeSettings sets values for all nodes. They have the form of PreviewSettings. Leaders of all releases accept it.
func (a *Client) ChangeSettings(ctx context.Context, changes map[string]string) error {
	brokers, err := a.reachAll(ctx)
	if err != nil {
		return err
	}
	var body strings.Builder
	for _, key := range slices.Sorted(maps.Keys(changes)) {
		body.WriteString(key + "=" + changes[key] + "\n")
	}
	return each(brokers, func(_ int, broker string) error {
		_, err := a.ask(ctx, broker, remoting.RequestUpdateBrokerConfig, []byte(body.String()))
		return err
	})
}
