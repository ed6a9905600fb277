package gateway

import (
	"bytes"
	"time"

	"raftmq/transport/remoting"
)

// maxRegistrationBytes bounds the registration of one session. A node accepts no larger heartbeat of a user.
const maxRegistrationBytes = 2 << 20

// registration is what tells a new leader the client's producer groups, consumer groups and subscriptions: the last
// heartbeat, and the requests to unregister that have followed it. They carry the client's own signatures. If they do
// not fit into memory, the new leader learns about the client from its next heartbeat.
type registration struct {
	pool   *pool
	frames [][]byte
	bytes  int
	at     time.Time // of the heartbeat
}

// note keeps a copy of a request if it changes the registration.
func (reg *registration) note(r *request) {
	switch {
	case r.kind == callResponse:
		return
	case r.code == remoting.RequestHeartBeat:
		reg.clear()
		reg.at = r.arrived
	case r.code != remoting.RequestUnregisterClient || len(reg.frames) == 0:
		return
	}
	cost := costOf(len(r.frame))
	if reg.bytes+cost > maxRegistrationBytes || !reg.pool.tryTake(cost) {
		reg.clear()
		return
	}
	reg.frames = append(reg.frames, bytes.Clone(r.frame))
	reg.bytes += cost
}

// current returns the frames, unless a node would have forgotten the heartbeat by now.
func (reg *registration) current() [][]byte {
	if time.Since(reg.at) >= idleTimeout {
		reg.clear()
	}
	return reg.frames
}

func (reg *registration) clear() {
	reg.pool.give(reg.bytes)
	reg.frames, reg.bytes = nil, 0
}
