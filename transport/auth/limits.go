package auth

import (
	"context"
	"fmt"
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/phrase"
	"raftmq/transport"

	"golang.org/x/sync/semaphore"
)

// What one user may hold on one node, so that no user can take the node from the others. Administrators and nodes have
// no limits. docs/operations/access-control.md states them.
const (
	maxUserConns = 20_000
	// maxReading bounds the read buffers of a user's connections. Above half of it they shrink after each request.
	maxReading = 256 << 20
	// maxUnderWay bounds the requests that wait for a worker, the leader or a client. None counts as less than
	// minUnderWay.
	maxUnderWay = 64 << 20
	minUnderWay = 32 << 10
	// maxGroupBytes bounds the places of a user's clients in groups, with their subscriptions.
	maxGroupBytes = 64 << 20
	// maxParked bounds parked pulls. Each parkedUnit bytes of a filter expression count as one more.
	maxParked  = 50_000
	parkedUnit = 256
	// maxNew bounds the topics, groups and queues that do not exist and that a user uses within newWindow.
	maxNew    = 10_000
	newWindow = time.Hour

	// roomWait is how long a connection waits for other ones of its user to give bytes back.
	roomWait = 3 * time.Second
)

// connectionLimits divides a node's limit of connections, 0 for none. Connections without a user and those of ordinary
// users leave room for administrators and nodes.
func connectionLimits(node int) (unauthenticated, oneUser, allUsers int) {
	if node == 0 {
		node = 1 << 30
	}
	unauthenticated = min(node/4, maxUnauthenticatedConns)
	return unauthenticated, min(node/2, maxUserConns), node - unauthenticated - min(node/4, max(16, node/16))
}

// usage is what one user holds on this node.
type usage struct {
	name              string
	conns, parked     atomic.Int64
	reading, underWay budget
	decoding          sync.Mutex // one body at a time

	mu    sync.Mutex
	since time.Time           // guarded by mu
	fresh map[uint64]struct{} // guarded by mu: hashes of the new names since then
}

// usageOf returns nil for a user without limits.
func (a *Access) usageOf(u *user) *usage {
	if u.super || u.node {
		return nil
	}
	known, ok := a.usages.Load(u.name)
	if !ok {
		fresh := &usage{name: u.name}
		fresh.reading.free, fresh.underWay.free = semaphore.NewWeighted(maxReading), semaphore.NewWeighted(maxUnderWay)
		known, _ = a.usages.LoadOrStore(u.name, fresh)
	}
	return known.(*usage)
}

// forgetDeletedUsers drops the usage of each deleted user that has no connection left.
func (a *Access) forgetDeletedUsers() {
	for name, u := range a.usages.Range {
		if u.(*usage).conns.Load() == 0 && a.isDeleted(name.(string)) {
			a.usages.CompareAndDelete(name, u)
		}
	}
}

// isDeleted reports whether a user who has once signed in does not exist any more.
func (a *Access) isDeleted(name string) bool {
	_, _, exists := a.cfg.Tables.User(name)
	return !exists && name != NodeUser
}

// budget is a number of bytes that connections take and give back.
type budget struct {
	free *semaphore.Weighted
	used atomic.Int64
}

// take reports whether it got n bytes, at once or within wait.
func (b *budget) take(n int, wait time.Duration) bool {
	ok := b.free.TryAcquire(int64(n))
	if !ok && wait > 0 {
		ctx, cancel := context.WithTimeout(context.Background(), wait)
		defer cancel()
		ok = b.free.Acquire(ctx, int64(n)) == nil
	}
	if ok {
		b.used.Add(int64(n))
	}
	return ok
}

func (b *budget) give(n int) {
	b.used.Add(-int64(n))
	b.free.Release(int64(n))
}

// OverLimit counts and logs that a user has reached a limit on this node, and returns the remark of the refusal.
func (a *Access) OverLimit(user, limit string) (remark string) {
	remark = fmt.Sprintf(phrase.AccessDenied+"user %s has reached the limit of %s on this node", user, limit)
	a.stats.limited.Add(1)
	if ok, before := a.refused.first(remark, a.cfg.Now()); ok {
		a.logger.Warn("a user has reached a limit", "user", user, "limit", limit, "not-logged-before", before)
	}
	return remark
}

// countAs makes the connection one of a user's, or returns why the user may have no further one. to may be nil.
func (s *Session) countAs(to *usage) (problem string) {
	if to == s.usage {
		return ""
	}
	a := s.access
	s.leave()
	if to == nil {
		return ""
	}
	own, all := to.conns.Add(1), a.userConns.Add(1)
	s.usage = to
	_, oneUser, allUsers := connectionLimits(a.cfg.MaxConns)
	switch {
	case !a.Enforces():
		return ""
	case own > int64(oneUser):
		problem = fmt.Sprintf("%d connections", oneUser)
	case all > int64(allUsers):
		problem = fmt.Sprintf("%d connections of all users", allUsers)
	default:
		return ""
	}
	s.leave()
	s.surplus = true
	return a.OverLimit(to.name, problem)
}

// leave gives back what the connection holds of its user's limits.
func (s *Session) leave() {
	if s.usage == nil {
		return
	}
	s.usage.conns.Add(-1)
	s.access.userConns.Add(-1)
	s.usage.reading.give(s.reserved)
	s.usage, s.reserved = nil, 0
}

// Reading implements transport.Guard. A frame's whole size is taken before it is read, so that connections which have
// begun one never wait for each other.
func (s *Session) Reading(buffer, frame int) (allowed int) {
	const small = transport.SmallReadBuffer
	if s.surplus { // its refusal has been written
		_ = s.conn.Close()
		return buffer
	}
	if s.usage == nil {
		s.pending.holds(buffer)
		return buffer
	}
	b := &s.usage.reading
	needed, wanted := max(frame, small), max(buffer, frame, small)
	if wanted > needed && b.used.Load() > maxReading/2 {
		wanted = needed
	}
	if more := wanted - small - s.reserved; more > 0 && !b.take(more, 0) {
		wanted = needed
		if more = needed - small - s.reserved; more > 0 && !s.access.Enforces() {
			return buffer
		} else if more > 0 && !b.take(more, roomWait) {
			s.access.OverLimit(s.usage.name, fmt.Sprintf("%d MiB of requests that are being read", maxReading>>20))
			return 0
		}
	}
	if less := s.reserved - (wanted - small); less > 0 {
		b.give(less)
	}
	s.reserved = wanted - small
	return wanted
}

// PopWeight is added to the size of a waiting pop's expression, so that it counts as five pulls. One user can then have
// half of the pops that may wait.
const PopWeight = 4 * parkedUnit

// Hold counts a request as under way with its bytes. It returns how many to Release, or LimitReached.
func (a *Access) Hold(s *Signer, bytes int) (held int, err error) {
	if s == nil || s.usage == nil || !a.Enforces() {
		return 0, nil
	}
	if held = max(bytes, minUnderWay); !s.usage.underWay.take(held, roomWait) {
		limit := fmt.Sprintf("%d requests or %d MiB under way", maxUnderWay/minUnderWay, maxUnderWay>>20)
		return 0, &LimitReached{a.OverLimit(s.usage.name, limit)}
	}
	return held, nil
}

// Release undoes Hold.
func (a *Access) Release(s *Signer, held int) {
	if held > 0 {
		s.usage.underWay.give(held)
	}
}

// Decode calls a function that decodes a body. A user with limits decodes one body at a time.
func (s *Session) Decode(decode func()) {
	if s.usage != nil {
		s.usage.decoding.Lock()
		defer s.usage.decoding.Unlock()
	}
	decode()
}

// Park counts a pull with a filter expression of some bytes as parked, or returns a Refusal. Unpark must follow.
func (a *Access) Park(s *Signer, expression int) error {
	if s == nil || s.usage == nil {
		return nil
	}
	if s.usage.parked.Add(int64(1+expression/parkedUnit)) > maxParked && a.Enforces() {
		a.Unpark(s, expression)
		return &Refusal{a.OverLimit(s.usage.name, fmt.Sprintf("%d waiting pulls", maxParked))}
	}
	return nil
}

// Unpark undoes Park.
func (a *Access) Unpark(s *Signer, expression int) {
	if s != nil && s.usage != nil {
		s.usage.parked.Add(-int64(1 + expression/parkedUnit))
	}
}

// Member returns the user of a request that puts its connection into groups, and how many bytes the places of that
// user's clients in groups may take, 0 for any number.
func (a *Access) Member(cmd Request, c *transport.Conn) (name string, limit int) {
	q, ok := a.asker(cmd)
	switch {
	case !ok:
		return a.UserOf(c), 0
	case q.user.super || !a.Enforces():
		return q.user.name, 0
	}
	return q.user.name, maxGroupBytes
}

var nameSeed = maphash.MakeSeed()

// newName is something that does not exist and that a request makes the cluster store: a topic or group, or an offset
// or lock of a queue.
type newName struct {
	group, topic, broker string
	queue                int32
}

// uses counts a new name, and refuses the request if the user has used too many.
func (q *Question) uses(name newName) {
	u, now, hash := q.access.usageOf(q.user), q.access.cfg.Now(), maphash.Comparable(nameSeed, name)
	u.mu.Lock()
	defer u.mu.Unlock()
	if now.Sub(u.since).Abs() >= newWindow {
		u.since, u.fresh = now, map[uint64]struct{}{}
	}
	if _, known := u.fresh[hash]; known || len(u.fresh) < maxNew {
		u.fresh[hash] = struct{}{}
		return
	}
	q.Refusal = q.access.OverLimit(u.name, fmt.Sprintf("%d new topics, groups and queues per hour", maxNew))
}

// UsesTopic counts a topic that does not exist.
func (q *Question) UsesTopic(name []byte) {
	if q.Decided() {
		return
	}
	if _, ok := q.access.cfg.Tables.TopicBytes(name); !ok {
		q.uses(newName{topic: string(name)})
	}
}

// UsesGroup counts a group that does not exist.
func (q *Question) UsesGroup(name []byte) {
	if q.Decided() {
		return
	}
	if _, ok := q.access.cfg.Tables.GroupBytes(name); !ok {
		q.uses(newName{group: string(name)})
	}
}

// UsesQueue counts a group's offset or lock of a queue that this broker does not have. broker may be "" for this one.
func (q *Question) UsesQueue(group, topic []byte, broker string, id int32) {
	if q.UsesGroup(group); q.Decided() {
		return
	}
	t, ok := q.access.cfg.Tables.TopicBytes(topic)
	if ok && broker != "" {
		s, _ := q.access.cfg.Tables.Settings()
		ok = command.NamesBroker(broker, s.BrokerName)
	}
	if !ok || id < 0 || id >= max(t.ReadQueueNums, t.WriteQueueNums) {
		q.uses(newName{string(group), string(topic), broker, id})
	}
}
