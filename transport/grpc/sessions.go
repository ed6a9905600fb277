package grpc

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"raftmq/transport"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

const (
	// maxSessions bounds the clients on one connection. The clients of a Python or Node.js process share theirs.
	maxSessions = 1024
	// maxKeptBytes bounds, for each user, what its sessions keep beyond the connections that have brought it. Each
	// counts with its subscriptions and sessionOverhead.
	maxKeptBytes    = 64 << 20
	sessionOverhead = 1 << 10
)

// clientKey names a client in the whole cluster. A client chooses its id, so no user can speak for another's client.
type clientKey struct {
	User string `json:"user,omitempty"` // empty if calls need no permissions
	ID   string `json:"id"`
}

// sessionTable has the clients that call this node. Its lock is taken before that of a session.
type sessionTable struct {
	mu  sync.RWMutex // also guards connection.sessions
	all map[clientKey]*session
}

// session returns what the node knows about a client that calls on this connection.
func (c *connection) session(ctx context.Context, key clientKey) (*session, error) {
	t := &c.server.table
	t.mu.RLock()
	s := c.sessions[key]
	t.mu.RUnlock()
	if s != nil {
		return s, nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if c.sessions == nil {
		return nil, transport.ErrConnClosed
	}
	if s = t.all[key]; s == nil {
		s = t.renameLocked(c, key)
	}
	if c.sessions[key] == nil && len(c.sessions) >= maxSessions {
		return nil, fail(pb.Code_TOO_MANY_REQUESTS, "this connection has %d clients, which is the limit", maxSessions)
	}
	if s == nil {
		s = newSession(c.server, key, header(ctx, "x-mq-language"))
	}
	t.all[key], c.sessions[key] = s, s
	s.mu.Lock()
	defer s.mu.Unlock()
	s.connections[c] = struct{}{}
	return s, nil
}

// renameLocked finds a client of a connection that has got or lost its user, because access control was turned on or
// off. It keeps its session, with its stream and its messages.
func (t *sessionTable) renameLocked(c *connection, key clientKey) *session {
	for old, s := range c.sessions {
		if old.ID == key.ID && (old.User == "" || key.User == "") {
			s.mu.Lock()
			defer s.mu.Unlock()
			for other := range s.connections {
				delete(other.sessions, old)
				other.sessions[key] = s
			}
			delete(t.all, old)
			s.user = key.User
			return s
		}
	}
	return nil
}

// forget removes a session if a condition holds, which is asked with the session's lock held.
func (t *sessionTable) forget(s *session, condition func() bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.left || !condition() {
		return
	}
	key := clientKey{s.user, s.clientID}
	delete(t.all, key)
	for c := range s.connections {
		delete(c.sessions, key)
	}
	clear(s.connections)
	s.left = true
	s.setConsumer(s.consumer, s.payer) // which drops its filters
}

// ended takes the end of a connection. That is not the end of its consumers: a balancer may open one for each call.
func (c *connection) ended() {
	c.access.Close()
	t, now := &c.server.table, time.Now()
	t.mu.Lock()
	sessions := c.sessions
	c.sessions = nil
	var cutOff []*session
	for _, s := range sessions {
		s.mu.Lock()
		s.seen = s.seenLocked(now)
		if delete(s.connections, c); len(s.connections) == 0 && s.announcedFrom == c.conn.RemoteAddr() {
			cutOff = append(cutOff, s)
		}
		s.mu.Unlock()
	}
	t.mu.Unlock()
	for _, s := range sessions {
		t.forget(s, func() bool { return len(s.connections) == 0 && !s.consumes })
	}
	for _, s := range cutOff {
		s.cutOff(c.generation.leaving, c.conn.RemoteAddr())
	}
}

// end forgets a client that has said that it is shutting down. Other consumers get the messages that it has not
// acknowledged.
func (s *session) end(ctx context.Context) {
	s.server.table.forget(s, func() bool { return true })
	s.registerProducer()
	s.release(ctx)
}

// sessions lists the clients of this node.
func (s *Server) sessions() []*session {
	s.table.mu.RLock()
	defer s.table.mu.RUnlock()
	return slices.Collect(maps.Values(s.table.all))
}

// tidy forgets the consumers that no longer call this node, and what exceeds maxKeptBytes.
func (s *Server) tidy(now time.Time) {
	kept := map[string]int64{}
	for _, one := range s.sessions() {
		s.table.forget(one, func() bool {
			if !one.paidFor() {
				if kept[one.user] += sessionOverhead + one.consumer.filterBytes(); kept[one.user] > maxKeptBytes {
					one.setConsumer(consumer{}, one.payer)
				}
			}
			return len(one.connections) == 0 && len(one.held) == 0 &&
				(now.Sub(one.seen) > maxSilence || kept[one.user] > maxKeptBytes)
		})
	}
}

// paidFor reports whether the subscriptions count for a connection that is still open. The caller holds mu.
func (s *session) paidFor() bool {
	for c := range s.connections {
		if c.filterBytes == s.payer {
			return true
		}
	}
	return false
}
