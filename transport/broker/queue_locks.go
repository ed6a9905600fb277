package broker

import (
	"strconv"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/failover"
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
		if b.Failover.WayIn(r.Conn) != failover.Gateway || !b.recordsOwner(in.ConsumerGroup, in.ClientID, owned) {
			answer.Body(r, out.Encode())
			return
		}
		resp := &remoting.Command{Body: out.Encode()}
		resp.Set(remoting.LeaseField, strconv.FormatInt(messaging.LockLease.Milliseconds(), 10))
		r.Reply(resp)
	})
}

// recordsOwner reports whether the tables name a client as the owner of some queues. Every later leader then gives that
// client a whole lease.
func (b *Broker) recordsOwner(group, client string, queues []command.QueueName) bool {
	for _, q := range queues {
		if command.NamesBroker(q.Broker, b.svc.BrokerName) {
			q.Broker = "" // The tables leave this broker group's name out.
		}
		if b.cfg.Tables.QueueLockOwner(group, q) != client {
			return false
		}
	}
	return true
}
