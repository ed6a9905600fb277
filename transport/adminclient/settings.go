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

// SettingService reads and changes the settings of the cluster's nodes.
type SettingService struct{ client *Client }

// Settings returns the client's SettingService.
func (a *Client) Settings() SettingService { return SettingService{a} }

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

// Preview asks each leader for its settings, and for what some changes would delete. Changes have RocketMQ's
// names and form; an empty value stands for each node's own.
func (svc SettingService) Preview(ctx context.Context, changes map[string]string) ([]Settings, error) {
	brokers, err := svc.client.allCovered(ctx)
	if err != nil {
		return nil, err
	}
	all := make([]Settings, len(brokers))
	return all, each(brokers, func(i int, broker string) error {
		all[i].Broker = broker
		req := api.SettingsRequest{Changes: changes}
		return Operate(ctx, svc.client, broker, api.GetSettings, req, &all[i].SettingsAnswer)
	})
}

// List returns the settings of all nodes.
func (svc SettingService) List(ctx context.Context) ([]Settings, error) {
	all, err := svc.Preview(ctx, nil)
	if err != nil {
		return nil, err
	}
	return all, each(all, func(i int, s Settings) error {
		var status api.NodeStatus
		if err := Operate(ctx, svc.client, s.Broker, api.GetStatus, api.Empty{}, &status); err != nil {
			return err
		}
		peers := slices.DeleteFunc(status.Peers, func(p api.PeerStatus) bool {
			return p.NodeID == s.NodeID || p.Suffrage == "none"
		})
		all[i].Followers = make([]api.SettingsAnswer, len(peers))
		return each(peers, func(k int, p api.PeerStatus) error {
			all[i].Followers[k] = svc.followerSettings(ctx, p)
			return nil
		})
	})
}

func (svc SettingService) followerSettings(ctx context.Context, p api.PeerStatus) (answer api.SettingsAnswer) {
	ctx, cancel := context.WithTimeout(ctx, followerTime)
	defer cancel()
	if c, err := svc.client.cluster.Client(ctx, p.ClientAddr); err == nil {
		if client.Call(ctx, c.Invoke, api.GetSettings, api.SettingsRequest{}, &answer) == nil {
			return answer
		}
	}
	return api.SettingsAnswer{NodeID: p.NodeID}
}

// Change sets values for all nodes. They have the form of Preview. Leaders of all releases accept it.
func (svc SettingService) Change(ctx context.Context, changes map[string]string) error {
	brokers, err := svc.client.reachAll(ctx)
	if err != nil {
		return err
	}
	var body strings.Builder
	for _, key := range slices.Sorted(maps.Keys(changes)) {
		body.WriteString(key + "=" + changes[key] + "\n")
	}
	return each(brokers, func(_ int, broker string) error {
		_, err := svc.client.ask(ctx, broker, remoting.RequestUpdateBrokerConfig, []byte(body.String()))
		return err
	})
}
