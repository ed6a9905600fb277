package messaging

import (
	"context"
	"slices"
	"sync"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/raftnode"
)

const (
	// LockLease is how long a queue stays locked after its owner's last request.
	LockLease = 60 * time.Second
	// LockQuiet is how long a new leader grants no lock if it cannot know all that the former one has granted. A client
	// counts on a lock for 30 s after its last renewal.
	LockQuiet = 30 * time.Second
	// replicatedLocks is the feature level from which the tables record the owners of queues.
	replicatedLocks = command.Level(2)
)

// QueueLocks has the leader's leases, which it measures on its own clock. Commands are proposed while mu is held, so
// the log has the order in which the leases were decided. A change that could not be proposed is not made.
type QueueLocks struct {
	s         *Service
	mu        sync.Mutex
	term      uint64 // whose leases these are, 0 for none
	leases    map[lockKey]lease
	quiet     time.Time // no lock is granted before it
	releasing int       // releases that are proposed and not applied
}

type lockKey struct {
	group string
	queue command.QueueName
}

type lease struct {
	owner    string
	until    time.Time
	recorded bool     // the owner is in the tables, or is proposed for them
	run      *lockRun // nil except for a mark
}

func (l lease) over(now time.Time) bool {
	return !now.Before(l.until) && (l.run == nil || l.run.pending == 0)
}

// key names a queue as the tables do, where this broker's own name is left out.
func (l *QueueLocks) key(group string, q command.QueueName) lockKey {
	if command.NamesBroker(q.Broker, l.s.BrokerName) {
		q.Broker = ""
	}
	return lockKey{group, q}
}

// whileLeading calls f under the lock, with the leases of this node's leadership. Those begin with a whole lease for
// each owner in the tables, since none can have renewed later than now. If the tables may lack locks of a former
// leader, a quiet time follows, unless there is no message that a consumer could be processing.
func (l *QueueLocks) whileLeading(f func(now time.Time) error) error {
	s, state := l.s, l.s.raft.State()
	l.mu.Lock()
	defer l.mu.Unlock()
	if !state.Ready || l.term > state.Term {
		return s.typed(raftnode.ErrNotLeader)
	}
	now := s.Now()
	if l.term < state.Term {
		l.term, l.leases, l.quiet = state.Term, map[lockKey]lease{}, now
		recorded, all := s.tables.QueueLocks()
		if _, end := s.store.LogRange(); !all && end > 0 {
			l.quiet = now.Add(LockQuiet)
		}
		for _, lock := range recorded {
			for _, q := range lock.Queues {
				key, found := lockKey{lock.Group, q.QueueName}, lease{lock.Owner, now.Add(LockLease), true, nil}
				if key == l.markKey(lock.Group, q.Topic) {
					found.until, found.run = now.Add(LockQuiet), &lockRun{inherited: true}
				}
				l.leases[key] = found
			}
		}
	}
	return f(now)
}

// propose proposes a change of owners. If it is not applied, the leases begin again from the tables. That happens even
// to a node that remains the leader, when a transfer of leadership has failed.
func (l *QueueLocks) propose(kind command.Kind, payload any, done func(error)) error {
	return l.s.proposeChange(kind, payload, func(err error) {
		if err != nil {
			l.mu.Lock()
			l.term = 0
			l.mu.Unlock()
		}
		done(err)
	})
}

// Lock locks or renews queues for a client of a group, on the leader. It calls done once, perhaps before it
// returns, with the queues that the client owns. A renewal is a command too, which proves that this node still leads.
func (l *QueueLocks) Lock(group, client string, queues []command.QueueName, done func([]command.QueueName, error)) {
	replicated := l.s.tables.Level() >= replicatedLocks
	var granted []command.QueueName
	early := false
	err := l.whileLeading(func(now time.Time) error {
		if now.Before(l.quiet) {
			return nil
		}
		if replicated && !l.s.tables.AllQueueLocks() {
			l.adoptLocked(now)
		}
		if early = len(queues) == 1 && l.grantEarlyLocked(l.key(group, queues[0]), client, now); early {
			granted = queues
			return nil
		}
		change := command.QueueLock{Group: group, Owner: client}
		for _, q := range queues {
			key := l.key(group, q)
			have, ok := l.leases[key]
			if ok && have.owner != client && now.Before(have.until) || !ok && l.inDoubtLocked(key, now) {
				continue
			}
			granted = append(granted, q)
			if !have.recorded {
				change.Queues = append(change.Queues, command.LockedQueue{QueueName: key.queue})
			} else if have.owner != client {
				change.Queues = append(change.Queues, command.LockedQueue{QueueName: key.queue, From: have.owner})
			}
		}
		if replicated && len(granted) > 0 {
			applied := func(err error) { done(l.confirm(group, client, granted, err)) }
			if err := l.propose(command.KindQueueLock, change, applied); err != nil {
				return err
			}
		}
		for _, q := range granted {
			l.leases[l.key(group, q)] = lease{client, now.Add(LockLease), replicated, nil}
		}
		return nil
	})
	if err != nil {
		done(nil, err)
	} else if early || !replicated || len(granted) == 0 {
		done(granted, nil)
	}
}

// confirm takes the outcome of a lock's command. It begins the leases again, before the client gets its answer, and
// returns the queues that the client still owns.
func (l *QueueLocks) confirm(
	group, client string, granted []command.QueueName, err error,
) (owned []command.QueueName, _ error) {
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	until := l.s.Now().Add(LockLease)
	for _, q := range granted {
		key := l.key(group, q)
		switch have, ok := l.leases[key]; {
		case !ok || have.owner != client: // it was released or lost meanwhile
		case l.s.tables.QueueLockOwner(group, key.queue) != client:
			l.term = 0 // the leases contradict the tables
		default:
			l.leases[key] = lease{client, until, true, nil}
			owned = append(owned, q)
		}
	}
	return owned, nil
}

// Adopt lets the tables have all locks as soon as they can, also if no client asks for a lock. Otherwise each new
// leader would have a quiet time, and the first orderly consumer could wait for a minute. It is a loop of the leader.
func (l *QueueLocks) Adopt(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for !l.s.tables.AllQueueLocks() {
		_ = l.whileLeading(func(now time.Time) error { // After an error, the next tick tries again.
			if l.s.tables.Level() >= replicatedLocks && !now.Before(l.quiet) {
				l.adoptLocked(now)
			}
			return nil
		})
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// adoptLocked proposes the locks that were granted before the feature level allowed to record them. If that fails, the
// next call tries again.
func (l *QueueLocks) adoptLocked(now time.Time) {
	var keys []lockKey
	for key, have := range l.leases {
		if !have.recorded && now.Before(have.until) {
			keys = append(keys, key)
		}
	}
	adopt := command.QueueLocksAdopt{Locks: l.byOwnerLocked(keys)}
	if err := l.propose(command.KindQueueLocksAdopt, adopt, func(error) {}); err != nil {
		l.s.Logger.Debug("could not replicate the queue locks, retrying", "error", err)
		return
	}
	for _, key := range keys {
		have := l.leases[key]
		have.recorded = true
		l.leases[key] = have
	}
}

// Unlock releases those of the queues that the client owns, on the leader. It calls done once, perhaps before it
// returns.
func (l *QueueLocks) Unlock(group, client string, queues []command.QueueName, done func(error)) {
	l.release(done, func(time.Time) (keys []lockKey) {
		for _, q := range queues {
			if have, ok := l.leases[l.key(group, q)]; ok && have.owner == client {
				keys = append(keys, l.key(group, q))
			}
		}
		return keys
	})
}

// Expire releases the locks whose owners have been silent for a whole lease. The Service calls it every 10 s, so a
// failure needs no other handling.
func (l *QueueLocks) Expire() {
	l.release(func(error) {}, func(now time.Time) (keys []lockKey) {
		for key, have := range l.leases {
			if have.over(now) {
				keys = append(keys, key)
			}
		}
		return keys
	})
}

// release ends the leases that choose returns, and calls done when the tables have none of them any more.
func (l *QueueLocks) release(done func(error), choose func(now time.Time) []lockKey) {
	var recorded []lockKey
	err := l.whileLeading(func(now time.Time) error {
		keys := choose(now)
		recorded = slices.DeleteFunc(slices.Clone(keys), func(key lockKey) bool { return !l.leases[key].recorded })
		if len(recorded) > 0 {
			unlock := command.QueueUnlock{Locks: l.byOwnerLocked(recorded)}
			if err := l.propose(command.KindQueueUnlock, unlock, func(err error) {
				l.mu.Lock()
				l.releasing--
				l.mu.Unlock()
				done(err)
			}); err != nil {
				return err
			}
			l.releasing++
		}
		for _, key := range keys {
			delete(l.leases, key)
		}
		return nil
	})
	if err != nil || len(recorded) == 0 {
		done(err)
	}
}

// byOwnerLocked gathers leases by group and owner.
func (l *QueueLocks) byOwnerLocked(keys []lockKey) (locks []command.QueueLock) {
	index := map[[2]string]int{}
	for _, key := range keys {
		owner := l.leases[key].owner
		i, ok := index[[2]string{key.group, owner}]
		if !ok {
			i, index[[2]string{key.group, owner}] = len(locks), len(locks)
			locks = append(locks, command.QueueLock{Group: key.group, Owner: owner})
		}
		locks[i].Queues = append(locks[i].Queues, command.LockedQueue{QueueName: key.queue})
	}
	return locks
}
