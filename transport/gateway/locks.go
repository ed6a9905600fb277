package gateway

import (
	"hash/maphash"
	"strconv"
	"time"

	"raftmq/transport/remoting"
	"raftmq/transport/signature"
)

// An orderly consumer renews its locks every 20 s and waits 1 s for the response. Without a response, Go's client stops
// consuming until the next renewal. A client relies on a lock for 30 s, but every leader keeps it for 60 s. So during
// an election the gateway may confirm a lock that was granted recently, and still sends the renewal to the next leader.
const (
	confirmLocksAfter = 700 * time.Millisecond
	// lockUse is how long a client relies on a lock, with a margin for the way of the response.
	lockUse = 35 * time.Second
	// maxLocks bounds the locks that a session remembers.
	maxLocks = 1024
)

// locks has the time until which the cluster keeps each of a client's locks.
type locks struct {
	leases map[uint64]time.Time // by lockKey
	// unlocked is when the client last asked to unlock a queue.
	unlocked time.Time
}

var lockSeed = maphash.MakeSeed()

// lockRequest is a decoded LOCK_BATCH_MQ.
type lockRequest struct {
	remoting.LockBatchRequest
	user string
}

func decodeLockRequest(r *request) (in lockRequest, ok bool) {
	if len(r.frame) > 4*bufferSize {
		return in, false
	}
	cmd := decode(r.frame)
	in.user = cmd.GetString(signature.AccessKeyField)
	err := in.Decode(cmd.Body)
	return in, err == nil
}

// lockKey is a hash, so that the memory of a lock does not depend on the length of names.
func (in *lockRequest) lockKey(queue remoting.MessageQueue) uint64 {
	return maphash.Comparable(lockSeed, struct {
		user, group, client string
		queue               remoting.MessageQueue
	}{in.user, in.ConsumerGroup, in.ClientID, queue})
}

// note forgets all locks when the client unlocks any queue.
func (l *locks) note(r *request) {
	if r.code == remoting.RequestUnlockBatchMQ {
		l.leases, l.unlocked = nil, r.arrived
	}
}

// granted takes the leader's response to a request for locks.
func (l *locks) granted(r *request, resp *remoting.Command) {
	in, ok := decodeLockRequest(r)
	if !ok || l.leases == nil || len(l.leases) >= maxLocks {
		l.leases = map[uint64]time.Time{}
	}
	for _, queue := range in.MQSet {
		delete(l.leases, in.lockKey(queue))
	}
	// The leader may carry out an unlock and a lock in either order while both are open.
	if !ok || r.arrived.Sub(l.unlocked) < DefaultClientTimeout {
		return
	}
	millis, err := strconv.ParseInt(resp.GetString(remoting.LeaseField), 10, 32)
	var out remoting.LockBatchResponse
	if err != nil || out.Decode(resp.Body) != nil {
		return
	}
	for _, queue := range out.LockOKMQSet[:min(len(out.LockOKMQSet), maxLocks)] {
		l.leases[in.lockKey(queue)] = r.arrived.Add(time.Duration(millis) * time.Millisecond)
	}
}

// appendRenewal responds to a renewal that has waited too long, if the client is certain to keep all its queues.
func (l *locks) appendRenewal(responses []byte, r *request, now time.Time) []byte {
	waited := now.Sub(r.arrived)
	if r.code != remoting.RequestLockBatchMQ || r.oneWay || waited < confirmLocksAfter || waited > time.Second {
		return responses
	}
	in, ok := decodeLockRequest(r)
	if !ok || len(in.MQSet) == 0 {
		return responses
	}
	for _, queue := range in.MQSet {
		if l.leases[in.lockKey(queue)].Before(now.Add(lockUse)) {
			return responses
		}
	}
	out := remoting.LockBatchResponse{LockOKMQSet: in.MQSet}
	responses = appendResponse(responses, r, &remoting.Command{Body: out.Encode()})
	r.oneWay = true
	return responses
}
