package grpc

import (
	"sync"
	"time"

	"raftmq/fsm/lite"
	"raftmq/transport/clientcall"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

// A notice of an eviction may be lost. The client gets no messages of that name anyway, and its next complete set
// causes the notice again.

const (
	// evictionDelay is for how long evictions are gathered, and maxEvictions how many of them are kept.
	evictionDelay = 5 * time.Millisecond
	maxEvictions  = 4096
)

// Evictions carries notices from the leader to all nodes. It is a *clientcall.Calls.
type Evictions interface {
	OnEvictions(tell func([]clientcall.Eviction))
	Evict([]clientcall.Eviction)
}

type eviction struct {
	member lite.Member
	name   string
}

type pendingEvictions struct {
	mu  sync.Mutex // Apply takes it, so no other lock is taken with it
	all []eviction
}

// evicted may run on the state machine's goroutine of the leader.
func (s *Server) evicted(m lite.Member, name string) {
	s.evictions.mu.Lock()
	defer s.evictions.mu.Unlock()
	if len(s.evictions.all) == 0 {
		time.AfterFunc(evictionDelay, func() { s.spawn(s.sendEvictions) })
	}
	if len(s.evictions.all) < maxEvictions {
		s.evictions.all = append(s.evictions.all, eviction{m, name})
	}
}

// sendEvictions leaves out a name that its member has taken back. It also leaves out a name of another share, because
// this share may have missed a takeover.
func (s *Server) sendEvictions() {
	s.evictions.mu.Lock()
	pending := s.evictions.all
	s.evictions.all = nil
	s.evictions.mu.Unlock()
	var notices []clientcall.Eviction
	for _, e := range pending {
		m := e.member
		if !s.cfg.Tables.LiteSets.Has(m, []byte(e.name)) && hasLiteTopic(s.shares(m.Topic), s.own(), e.name) {
			notices = append(notices, clientcall.Eviction{User: m.User, Client: m.Client, LiteTopic: e.name})
		}
	}
	if len(notices) > 0 {
		s.cfg.Evictions.Evict(notices)
	}
}

// tellEvicted gives notices to the clients whose telemetry stream this node has.
func (s *Server) tellEvicted(notices []clientcall.Eviction) {
	for _, notice := range notices {
		s.table.mu.RLock()
		client := s.table.all[clientKey{notice.User, notice.Client}]
		s.table.mu.RUnlock()
		if client == nil {
			continue
		}
		_ = client.tell(&pb.TelemetryCommand{ // Another node may have the stream.
			Status: statusOf(nil),
			Command: &pb.TelemetryCommand_NotifyUnsubscribeLiteCommand{
				NotifyUnsubscribeLiteCommand: &pb.NotifyUnsubscribeLiteCommand{LiteTopic: notice.LiteTopic},
			},
		})
	}
}
