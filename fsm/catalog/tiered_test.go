package catalog

import (
	"hash/crc32"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/settings"
)

func TestANewShareNeedsTheTieredStorageOfItsTopic(t *testing.T) {
	for key, attributes := range map[string]string{
		settings.KeepUnread: "keep.unread=true",
		settings.Retention:  "reserve.time=8760",
	} {
		c, _ := newCatalog(t, command.LevelTier)
		c.LogRetention = func() time.Duration { return time.Hour }
		share := command.Share{Topic: "T", Read: 4, Write: 4, Perm: 6, Attributes: attributes}
		bucket := command.ListingBucket{Number: uint8(crc32.ChecksumIEEE([]byte("T"))), Shares: []command.Share{share}}
		list := []command.BrokerGroup{{Name: "h", ID: "1"}, {Name: "peer-a", ID: "2"}}
		head := command.ListingHead{BrokerGroups: list}
		must(t, c.Commit(t.Context(),
			command.ListingCopy{BrokerGroup: "h", Home: true, Head: &head, Buckets: []command.ListingBucket{bucket}}))
		if err := c.PutTopics(t.Context(), topic("T", "")); settings.KeyOf(err) != key {
			t.Errorf("%s without tiered storage: %v", attributes, err)
		}
		must(t, c.ChangeSettings(t.Context(), map[string]string{metadata.TieredStorageSetting: "true"}))
		must(t, c.PutTopics(t.Context(), topic("T", "")))
		if c.Tables.Keepers().Keeping("T") == (metadata.Keeping{}) {
			t.Errorf("the share has not inherited %s", attributes)
		}
	}
}
