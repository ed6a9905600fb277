package adminclient

import (
	"context"

	"raftmq/transport/api"
)

// Lag adds up api.GetLag over all shares of a topic. It never returns a partial sum, because an autoscaler would stop
// consumers for it.
func (a *Client) Lag(ctx context.Context, group, topic string) (lag int64, err error) {
	brokers, err := a.holders(ctx, topic)
	if err != nil {
		return 0, err
	}
	shares := make([]api.ShareLag, len(brokers))
	err = each(brokers, func(i int, broker string) error {
		return Operate(ctx, a, broker, api.GetLag, api.LagRequest{Group: group, Topic: topic}, &shares[i])
	})
	if err != nil {
		return 0, err
	}
	exists := false
	for _, share := range shares {
		exists = exists || share.HasTopic
		lag += share.Lag
	}
	if !exists {
		return 0, NoTopic(topic)
	}
	return lag, nil
}
