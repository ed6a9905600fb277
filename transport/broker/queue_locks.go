package broker

import (
	"time"

	"raftmq/fsm/command"
	"raftmq/membership/clients"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/remoting"
)

// replicatedLocks is the feature level from which the tables record the owners of queues.
const replicatedLocks = command.Level(2)

// beginLocks starts the registry's leases for this leadership, with the owners in the tables. No
// locks are granted for a while if the tables may lack locks of a former leader, unless there is no
// message that a consumer could be processing. It returns false unless this node leads.
func (b *Broker) beginLocks() bool {
	s := b.cfg.Raft.State()
	if !s.Ready {
		return false
	}
	b.locks.Lock()
	defer b.locks.Unlock()
	switch {
	case b.locks.term == s.Term:
		return true
	case b.locks.term > s.Term:
		return false // s is stale
	}
	quiet := time.Duration(clients.LockQuiet)
	recorded, all := b.cfg.Tables.QueueLocks()
	if _, end := b.cfg.Store.LogRange(); all || end == 0 {
		quiet = 0
	}
	var owners []clients.Lock
	for _, l := range recorded {
		for _, q := range l.Queues {
			owners = append(owners, clients.Lock{Group: l.Group, Owner: l.Owner, Queue: b.lockedQueue(q.QueueName)})
		}
	}
	b.cfg.Groups.BeginLockTerm(quiet, owners)
	b.locks.term = s.Term
	return true
}

// lockQueues serves LOCK_BATCH_MQ on the leader (AdminBrokerProcessor.lockBatchMQ). Each request
// that locks or renews a queue proposes a command, which proves that this node is still the leader;
// one that only renews names no queues.
func (b *Broker) lockQueues(r transport.Responder, cmd *remoting.Command) {
	var in remoting.LockBatchRequest
	if err := in.Decode(cmd.Body); err != nil {
		answer.BadRequest(r, err)
		return
	}
	if !b.beginLocks() {
		answer.Refused(r, b.unavailable())
		return
	}
	b.adoptLocks()
	proposed := false
	record := func(locked []clients.Queue, take []clients.Lock) error {
		proposed = true
		lock := command.QueueLock{Group: in.ConsumerGroup, Owner: in.ClientID}
		for _, l := range take {
			lock.Queues = append(lock.Queues, command.LockedQueue{QueueName: b.queueName(l.Queue), From: l.From})
		}
		return b.proposeTable(command.KindQueueLock, lock, func(err error) { b.locked(r, &in, locked, err) })
	}
	if b.cfg.Tables.Level() < replicatedLocks {
		record = nil
	}
	locked, err := b.cfg.Groups.LockQueues(in.ConsumerGroup, in.ClientID, lockQueuesOf(in.MQSet), record)
	switch {
	case err != nil:
		answer.Refused(r, refusalOf(err, 0))
	case !proposed:
		replyLocked(r, locked)
	}
}

// locked answers when the command of a request has been applied.
func (b *Broker) locked(r transport.Responder, in *remoting.LockBatchRequest, locked []clients.Queue, err error) {
	if err != nil {
		b.resetLocks()
		answer.Refused(r, refusalOf(err, 0))
		return
	}
	owned, agree := b.cfg.Groups.ExtendLocks(in.ConsumerGroup, in.ClientID, locked, func(q clients.Queue) string {
		return b.cfg.Tables.QueueLockOwner(in.ConsumerGroup, b.queueName(q))
	})
	if !agree {
		b.resetLocks()
	}
	replyLocked(r, owned)
}

// resetLocks restarts the leases from the tables at the next request, since a command was not
// applied: that happens even to a leader that remains one, when a transfer of leadership has
// failed.
func (b *Broker) resetLocks() {
	b.locks.Lock()
	b.locks.term = 0
	b.locks.Unlock()
}

func replyLocked(r transport.Responder, locked []clients.Queue) {
	var out remoting.LockBatchResponse
	for _, q := range locked {
		out.LockOKMQSet = append(out.LockOKMQSet, remoting.MessageQueue{
			BrokerName: q.BrokerName,
			QueueID:    q.QueueID,
			Topic:      q.Topic,
		})
	}
	answer.Body(r, out.Encode())
}

// unlockQueues serves UNLOCK_BATCH_MQ on the leader.
func (b *Broker) unlockQueues(r transport.Responder, cmd *remoting.Command) {
	var in remoting.LockBatchRequest
	if err := in.Decode(cmd.Body); err != nil {
		answer.BadRequest(r, err)
		return
	}
	if !b.beginLocks() {
		answer.Refused(r, b.unavailable())
		return
	}
	proposed := false
	err := b.cfg.Groups.UnlockQueues(in.ConsumerGroup, in.ClientID, lockQueuesOf(in.MQSet),
		func(gone []clients.Lock) error {
			proposed = true
			return b.proposeTable(command.KindQueueUnlock, command.QueueUnlock{Locks: b.byOwner(gone)},
				func(err error) {
					if err != nil {
						b.resetLocks()
						answer.Refused(r, refusalOf(err, 0))
						return
					}
					answer.Success(r)
				})
		})
	switch {
	case err != nil:
		answer.Refused(r, refusalOf(err, 0))
	case !proposed:
		answer.Success(r)
	}
}

// adoptLocks stores locks in the tables that were granted before locks were replicated. If that
// fails, the next request retries it.
func (b *Broker) adoptLocks() {
	if b.cfg.Tables.Level() < replicatedLocks || b.cfg.Tables.AllQueueLocks() {
		return
	}
	if _, err := b.cfg.Groups.RecordLocks(func(all []clients.Lock) error {
		return b.proposeTable(command.KindQueueLocksAdopt, command.QueueLocksAdopt{Locks: b.byOwner(all)}, b.recorded)
	}); err != nil {
		b.logger.Debug("could not replicate the queue locks, retrying at the next request", "error", err)
	}
}

// expireLocks releases the locks of owners that have been silent for the length of a lease.
func (b *Broker) expireLocks() {
	if !b.beginLocks() {
		return
	}
	if err := b.cfg.Groups.ExpireLocks(func(gone []clients.Lock) error {
		return b.proposeTable(command.KindQueueUnlock, command.QueueUnlock{Locks: b.byOwner(gone)}, b.recorded)
	}); err != nil {
		b.logger.Debug("could not release expired queue locks, retrying", "error", err)
	}
}

// recorded handles the outcome of a command that no request waits for.
func (b *Broker) recorded(err error) {
	if err != nil {
		b.resetLocks()
	}
}

// byOwner gathers locks by group and owner.
func (b *Broker) byOwner(locks []clients.Lock) (out []command.QueueLock) {
	type key struct{ group, owner string }
	at := map[key]int{}
	for _, l := range locks {
		k := key{l.Group, l.Owner}
		i, ok := at[k]
		if !ok {
			i = len(out)
			at[k] = i
			out = append(out, command.QueueLock{Group: l.Group, Owner: l.Owner})
		}
		out[i].Queues = append(out[i].Queues, command.LockedQueue{QueueName: b.queueName(l.Queue)})
	}
	return out
}

// queueName and lockedQueue turn a queue as clients name it into the tables' form, and back.
func (b *Broker) queueName(q clients.Queue) command.QueueName {
	name := command.QueueName{Topic: q.Topic, Broker: q.BrokerName, QueueID: q.QueueID}
	if name.Broker == b.cfg.BrokerName {
		name.Broker = ""
	}
	return name
}

func (b *Broker) lockedQueue(q command.QueueName) clients.Queue {
	if q.Broker == "" {
		q.Broker = b.cfg.BrokerName
	}
	return clients.Queue{Topic: q.Topic, BrokerName: q.Broker, QueueID: q.QueueID}
}

func lockQueuesOf(set []remoting.MessageQueue) []clients.Queue {
	queues := make([]clients.Queue, len(set))
	for i, q := range set {
		queues[i] = clients.Queue{Topic: q.Topic, BrokerName: q.BrokerName, QueueID: q.QueueID}
	}
	return queues
}
