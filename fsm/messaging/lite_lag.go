package messaging

import (
	"raftmq/fsm/lite"
	"raftmq/fsm/pop/inflight"
)

// LiteBacklog counts what a bound consumer group has not finished in the lite topics of its parent.
func (s *Service) LiteBacklog(group, parent string) (lite.Backlog, error) {
	b, err := s.Lite.Backlog(s.ctx, inflight.Subscription{Topic: parent, Group: group})
	return b, s.LiteError(err)
}
