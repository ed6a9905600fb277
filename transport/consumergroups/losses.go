package consumergroups

import (
	"raftmq/fsm/metadata"
	"raftmq/transport/api"
)

// groupLosses adds up the recorded losses of a group.
func (gs *Groups) groupLosses(group string) (sum api.GroupLosses) {
	recent := gs.svc.Now().Add(-api.LossIsRecent).UnixMilli()
	for _, l := range gs.tables.Losses().Of(group) {
		sum.AddLosses(api.GroupLosses{
			Lost:           l.Messages(),
			LostByDisk:     l.ByDisk,
			LastLossMillis: l.LastMillis,
			LostRecently:   l.LastMillis >= recent,
		})
	}
	return sum
}

// Losses returns recorded losses as answers show them.
func Losses(recorded []metadata.GroupLoss) (list []api.Loss) {
	for _, l := range recorded {
		list = append(list, api.Loss{
			Group:      l.Group,
			Topic:      l.Topic,
			Messages:   l.Messages(),
			ByDisk:     l.ByDisk,
			LastMillis: l.LastMillis,
		})
	}
	return list
}
