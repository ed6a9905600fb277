package gateway

import (
	"net"
	"sync/atomic"
	"time"

	"raftmq/commitlog/platform/tcpinfo"
	"raftmq/transport/remoting"
)

// A firewall may forget a link while new connections work. Closing a link that is only slow would lose its one-way
// sends, so all times in this file count from the link's last progress.

// samplePause is the least time between two samples of a link's progress, each of which takes a system call.
const samplePause = 250 * time.Millisecond

// progress knows when a link has last moved any bytes.
type progress struct {
	// bytes counts what was read, and what was written of large requests. A dead link takes small writes for hours.
	bytes atomic.Uint64

	// These are guarded by session.mu. silentAt is when the leader was last found silent.
	sample                       uint64
	sampledAt, movedAt, silentAt time.Time
}

// sampleProgressLocked notes whether the session's link has moved since the last sample.
func (s *session) sampleProgressLocked(now time.Time, leaderResponds bool) {
	if !s.link.usable() {
		return
	}
	p := &s.link.progress
	if !leaderResponds {
		p.silentAt = now
	}
	if now.Sub(p.sampledAt) < samplePause {
		return
	}
	sample := p.bytes.Load() + deliveredBytes(s.link.conn)
	if sample != p.sample {
		p.movedAt = now
	}
	p.sample, p.sampledAt = sample, now
}

// deliveredBytes shows the progress of a slow link whose socket goes on draining long after the last write.
func deliveredBytes(conn net.Conn) uint64 {
	if secure, ok := conn.(secureConn); ok {
		conn = secure.socket
	}
	return tcpinfo.Delivered(conn)
}

// standstillLocked returns for how long a request has been under way without any progress of its link.
func (s *session) standstillLocked(r *request, now time.Time) time.Duration {
	return min(now.Sub(r.readAt), now.Sub(s.link.openedAt), now.Sub(s.link.progress.movedAt))
}

// isStuckLocked reports whether a request shows that its link is dead. The link gets the time that Go's client gives a
// direct connection. It gets only stallTimeout if the leader responds and other requests wait for the memory.
func (s *session) isStuckLocked(r *request, now time.Time) bool {
	if r.kind != send && !r.isHeartbeat() || s.link.receiving.Load() {
		return false
	}
	standstill := s.standstillLocked(r, now)
	if r.pool.waiting.Load() > 0 && now.Sub(s.link.progress.silentAt) >= stallTimeout {
		return standstill >= stallTimeout
	}
	return standstill >= idleTimeout+remoting.TransferTime(s.open.bytes) // A proxy's buffers can hide progress.
}
