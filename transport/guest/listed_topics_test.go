package guest

import (
	"testing"

	"raftmq/fsm/command"
)

func TestDeletionNeedsNoTopicList(t *testing.T) {
	withVersions(t, func(s *site) {
		s.names.DisableTopicList()
		s.moveClicks(command.ShareOpen)
		s.create("own", "staying")
		former, next := s.start(0), s.start(1)
		s.routesAre("clicks", "broker-a=6 peer-a=6", "own", "peer-a=6")
		s.must(s.catalog.DeleteTopic(s.Context(), "clicks", true))
		s.routesAre("clicks", "broker-a=6")
		s.warns(former, "")

		former.stop()
		s.must(s.catalog.DeleteTopic(s.Context(), "own", true))
		s.routesAre("own", "peer-a=6")
		next.role.Store(&Role{Term: 2, HasLeader: true})
		s.routesAre("own", "", "staying", "peer-a=6")
	})
}
