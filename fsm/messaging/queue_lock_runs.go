package messaging

import (
	"time"

	"raftmq/fsm/command"
)

// An orderly consumer of Java 4.x locks its queues one after another, and waits for 20 s with those that it has not got
// within its first second. A commit for each is too slow for some hundred queues. So during such a run the leader
// grants free queues before their commands are applied. It first records that it does so, as the lock of a queue that
// does not exist. A leader that finds this mark may lack grants, and gives the group no further queue of the topic for
// LockQuiet.

const (
	// runAfter is how many single queues of a topic a group must lock within runTime. The run then lasts for runTime.
	runAfter  = 8
	runTime   = 2 * time.Second
	markOwner = "leader"
)

// lockRun is the state of a mark's lease.
type lockRun struct {
	locks     int  // of single queues since the lease began
	open      bool // the mark is applied
	pending   int  // grants that are not applied yet, until which the mark must stay
	inherited bool // it was found in the tables
}

// markKey is a key that no request can have, since key leaves this broker's name out.
func (l *QueueLocks) markKey(group, topic string) lockKey {
	return lockKey{group, command.QueueName{Topic: topic, Broker: l.s.BrokerName, QueueID: -1}}
}

// inDoubtLocked reports whether a queue without an owner may have been granted by a former leader.
func (l *QueueLocks) inDoubtLocked(key lockKey, now time.Time) bool {
	mark := l.leases[l.markKey(key.group, key.queue.Topic)]
	return mark.run != nil && mark.run.inherited && now.Before(mark.until)
}

// grantEarlyLocked grants a queue without waiting for its command, and reports whether that was possible.
func (l *QueueLocks) grantEarlyLocked(key lockKey, client string, now time.Time) bool {
	s := l.s
	if _, known := l.leases[key]; known || s.tables.Level() < command.LevelLockRuns || !s.tables.AllQueueLocks() {
		return false
	}
	run := l.runLocked(l.markKey(key.group, key.queue.Topic), now)
	// If a release is lost with the leader, the next one has the former owner.
	if !run.open || l.releasing > 0 || s.tables.QueueLockOwner(key.group, key.queue) != "" || !s.raft.Certain() {
		return false
	}
	if l.propose(command.KindQueueLock, lockOf(key, client), l.onceApplied(func() { run.pending-- })) != nil {
		return false
	}
	run.pending++
	l.leases[key] = lease{owner: client, until: now.Add(LockLease), recorded: true}
	return true
}

// runLocked counts the lock of a single queue, and proposes the mark when there are enough.
func (l *QueueLocks) runLocked(key lockKey, now time.Time) *lockRun {
	mark := l.leases[key]
	if mark.run == nil || mark.over(now) {
		mark = lease{owner: markOwner, until: now.Add(runTime), recorded: mark.recorded, run: &lockRun{}}
	}
	run := mark.run
	run.locks++
	if run.locks == runAfter && !run.inherited &&
		l.propose(command.KindQueueLock, lockOf(key, markOwner), l.onceApplied(func() { run.open = true })) == nil {
		mark.until, mark.recorded = now.Add(runTime), true
		time.AfterFunc(runTime+runTime/4, l.s.Locks.Expire)
	}
	l.leases[key] = mark
	return run
}

// onceApplied returns what calls f under the lock if a command is applied.
func (l *QueueLocks) onceApplied(f func()) func(error) {
	return func(err error) {
		if err == nil {
			l.mu.Lock()
			defer l.mu.Unlock()
			f()
		}
	}
}

func lockOf(key lockKey, owner string) command.QueueLock {
	return command.QueueLock{Group: key.group, Owner: owner, Queues: []command.LockedQueue{{QueueName: key.queue}}}
}
