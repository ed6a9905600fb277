package mqadmin

import (
	"raftmq/fsm/metadata"
	"raftmq/transport/remoting"
)

// Losses returns recorded losses as answers show them.
func Losses(recorded []metadata.GroupLoss) (list []remoting.Loss) {
	for _, l := range recorded {
		list = append(list, remoting.Loss{
			Group:      l.Group,
			Topic:      l.Topic,
			Messages:   l.Messages(),
			ByDisk:     l.ByDisk,
			LastMillis: l.LastMillis,
		})
	}
	return list
}
