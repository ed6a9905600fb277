package broker

import (
	"raftmq/fsm/command"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/remoting"
)

// lockQueues serves LOCK_BATCH_MQ and UNLOCK_BATCH_MQ on the leader.
func (b *Broker) lockQueues(r transport.Responder, cmd *remoting.Command) {
	var in remoting.LockBatchRequest
	if err := in.Decode(cmd.Body); err != nil {
		answer.BadRequest(r, err)
		return
	}
	queues := make([]command.QueueName, len(in.MQSet))
	for i, q := range in.MQSet {
		queues[i] = command.QueueName{Topic: q.Topic, Broker: q.BrokerName, QueueID: q.QueueID}
	}
	if cmd.Code == remoting.RequestUnlockBatchMQ {
		b.svc.Locks.Unlock(in.ConsumerGroup, in.ClientID, queues, func(err error) { answer.Result(r, err) })
		return
	}
	b.svc.Locks.Lock(in.ConsumerGroup, in.ClientID, queues, func(owned []command.QueueName, err error) {
		if err != nil {
			answer.Result(r, err)
			return
		}
		var out remoting.LockBatchResponse
		for _, q := range owned {
			queue := remoting.MessageQueue{BrokerName: q.Broker, QueueID: q.QueueID, Topic: q.Topic}
			out.LockOKMQSet = append(out.LockOKMQSet, queue)
		}
		answer.Body(r, out.Encode())
	})
}
