package route

import (
	"slices"
	"testing"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

func TestWhoGetsTheQueuesOfAWithdrawnShare(t *testing.T) {
	dead, healthy := Queue{"a", 2, 2, metadata.PermRead, 0}, Queue{"g1", 4, 4, 6, 0}
	for name, c := range map[string]struct {
		level        command.Level
		recorded     bool
		queues, left []Queue
	}{
		"below the level":  {command.LevelOutages, true, []Queue{healthy}, []Queue{dead}},
		"without a record": {command.LevelBroadcasters, false, []Queue{healthy}, nil},
		"with a record":    {command.LevelBroadcasters, true, []Queue{dead, healthy}, nil},
	} {
		w := newWorld(t)
		w.cfg.Down = func(brokerGroup string) bool { return brokerGroup == "a" }
		if err := w.tables.RaiseLevel(command.Raise{Level: c.level}); err != nil {
			t.Fatal(err)
		}
		list := []command.BrokerGroup{{Name: "a", ID: "id"}, {Name: "g1", ID: "id"}}
		share := command.Share{Topic: "T", Read: 2, Write: 2, Perm: 6, Optional: true, HasBroadcasters: c.recorded}
		if err := w.tables.CopyListing(command.ListingCopy{
			BrokerGroup: "a",
			Home:        true,
			Head:        &command.ListingHead{BrokerGroups: list, RecordsBroadcasters: true},
			Buckets:     []command.ListingBucket{{Number: command.BucketOf("T"), Shares: []command.Share{share}}},
		}); err != nil {
			t.Fatal(err)
		}
		got, err := w.Topic("T")
		if err != nil || len(got.Brokers) != 1 ||
			!slices.Equal(got.Queues, c.queues) || !slices.Equal(got.Left, c.left) {
			t.Errorf("%s: the route is %+v, %v", name, got, err)
		}
	}
}
