package migration_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"raftmq/fsm/messaging"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"
)

func TestAMoveFromRocketMQSaysThatReserveTimeBeginsToApply(t *testing.T) {
	withSite(t, version5, func(s *site) {
		differences := func(reserveTime string) string {
			s.host.Change(func(h *hostState) { h.Topics["clicks"].Attributes["reserve.time"] = reserveTime })
			return fmt.Sprint(s.plan("clicks", here).moves[0].Differences())
		}
		s.says(differences("1"), "On peer-a, messages expire after 1h")
		if got := differences("-1"); strings.Contains(got, "expire") {
			s.Errorf("a topic without a retention has the differences %s", got)
		}
	})
}

func TestAMoveToRocketMQSaysThatRetentionAndKeepUnreadEnd(t *testing.T) {
	withSite(t, version5, func(s *site) {
		var topic api.CatalogTopic
		topic.TopicConfig = messaging.NewTopic("own", 2)
		topic.Retention, topic.KeepUnread = 2*time.Hour, true
		change := api.CatalogChange{Catalog: api.Catalog{Topics: []api.CatalogTopic{topic}}}
		s.must(adminclient.Operate(s.ctx, s.admin, here, api.ChangeCatalog, change, nil))
		time.Sleep(time.Second)
		s.says(s.plan("own", there).moves[0].Differences(), "broker-a has no keep-unread", "retention of 2h")
	})
}
