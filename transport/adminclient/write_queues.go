package adminclient

import (
	"cmp"
	"slices"

	"raftmq/commitlog/record"
	"raftmq/transport/remoting"
)

// WriteQueue is a queue that takes sends.
type WriteQueue struct {
	Broker string
	ID     int
}

// WholeList returns the write queues of all open shares of a route, also in broker groups that are down. They are in
// the order in which QueueOfLiteTopic counts them.
func WholeList(shares []remoting.QueueData) (queues []WriteQueue) {
	for _, share := range shares {
		for id := 0; id < int(share.WriteQueueNums) && share.Perm&remoting.PermWrite != 0; id++ {
			queues = append(queues, WriteQueue{share.BrokerName, id})
		}
	}
	slices.SortStableFunc(queues, func(x, y WriteQueue) int { return cmp.Compare(x.Broker, y.Broker) })
	return queues
}

// QueueOfLiteTopic returns the index of a lite topic's queue in a WholeList of some length. gRPC chooses the same.
func QueueOfLiteTopic(name string, queues int) int {
	index := int(record.JavaHash(name)) % queues
	return max(index, -index)
}
