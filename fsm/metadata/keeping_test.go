package metadata

import (
	"errors"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
)

func attributesOf(topic, attributes string) command.KVPut {
	return command.KVPut{Namespace: AttributesNamespace, Key: topic, Value: attributes}
}

func mustCommit(t *testing.T, tables *Tables, group, topic string, offset int64) {
	t.Helper()
	offsets := []command.ConsumerOffset{{Group: group, Topic: topic, Offset: offset}}
	if err := tables.CommitOffsets(command.OffsetsCommit{Offsets: offsets}); err != nil {
		t.Fatal(err)
	}
}

func TestOnlyApplicationsAndResendsHoldUnreadMessages(t *testing.T) {
	tables := tieredTables(t)
	for _, step := range []struct {
		group             string
		committed, oldest int64
		holder            string
	}{
		{record.SystemGroupPrefix + "tool", 1, 0, ""},
		{"h", 7, 7, "h"},
		{"a", 8, 7, "h"},
		{"g", 7, 7, "g"},
		{record.ResendGroup, 6, 6, record.ResendGroup},
	} {
		mustCommit(t, tables, step.group, "T", step.committed)
		if oldest, holder := tables.Keepers().OldestUnread("T", 0); oldest != step.oldest || holder != step.holder {
			t.Errorf("%q holds offset %d after %+v", holder, oldest, step)
		}
	}
}

func TestKeepUnreadCountsFromItsFeatureLevelOn(t *testing.T) {
	tables := New()
	mustChange(t, tables, testSettings, command.Raise{Level: command.LevelTier - 1}, topicOf("T", 1))
	for _, step := range []struct {
		change command.Change
		want   bool
	}{
		{attributesOf("T", "keep.unread=true"), false},
		{command.Raise{Level: command.LevelTier}, true},
		{attributesOf("T", "keep.unread=false"), false},
	} {
		mustChange(t, tables, step.change)
		if tables.KeepsUnread() != step.want {
			t.Errorf("after %+v, unread messages are kept: %t", step.change, !step.want)
		}
	}
}

func TestRetriesAndDeadLettersInheritTheStrongestSettings(t *testing.T) {
	tables := tieredTables(t)
	for topic, attributes := range map[string]string{
		"A": "reserve.time=2", "B": "reserve.time=5", "C": "keep.unread=true", "D": "",
	} {
		mustChange(t, tables, topicOf(topic, 1), attributesOf(topic, attributes))
		mustCommit(t, tables, "g", topic, 0)
	}
	mustCommit(t, tables, "h", "A", 0)
	mustChange(t, tables, attributesOf("%DLQ%h", "reserve.time=1"))
	for topic, want := range map[string]struct {
		hours  time.Duration
		unread bool
	}{"%DLQ%g": {5, true}, "%RETRY%g": {5, true}, "%RETRY%h": {3, false}, "%DLQ%h": {1, false}, "D": {3, false}} {
		got := tables.Keepers().Keeping(topic)
		if got.Effective(3*time.Hour) != want.hours*time.Hour || got.Unread != want.unread {
			t.Errorf("%s has %+v, want %d hours and keep-unread=%t", topic, got, want.hours, want.unread)
		}
	}
	terms := command.Terms{Expired: true, Reserved: 2 * time.Hour}
	for topic, want := range map[string]bool{"A": false, "B": true, "C": true, "D": false} {
		if got := tables.Keepers().Offloads(topic, terms); got != want {
			t.Errorf("%s moves to the bucket after two hours: %t", topic, got)
		}
	}
}

// mustPop gives a consumer group unacknowledged messages in queue T/0.
func mustPop(t *testing.T, tables *Tables, group string, offsets ...int64) inflight.Key {
	t.Helper()
	key := inflight.KeyOf(group, "T", 0)
	if err := tables.Pop.Adopt(key, offsets, 1000); err != nil {
		t.Fatal(err)
	}
	return key
}

func TestAPoppedMessageIsUnreadUntilItIsAcknowledged(t *testing.T) {
	tables := tieredTables(t)
	mustPop(t, tables, "g", 4, 6)
	mustCommit(t, tables, "g", "T", 7)
	if oldest, holder := tables.Keepers().OldestUnread("T", 0); oldest != 4 || holder != "g" {
		t.Errorf("%q holds offset %d", holder, oldest)
	}
}

func TestDeadLettersWaitForAResendOnlyBesideOtherReaders(t *testing.T) {
	tables := tieredTables(t)
	wantHeld := func(when string, wantOldest int64, wantHolder string) {
		t.Helper()
		if oldest, holder := tables.Keepers().OldestUnread("%DLQ%g", 0); oldest != wantOldest || holder != wantHolder {
			t.Errorf("%s, %q holds offset %d", when, holder, oldest)
		}
	}
	wantHeld("without readers", 0, "")
	mustCommit(t, tables, "audit", "%DLQ%g", 5)
	wantHeld("beside another reader", 0, record.ResendGroup)
	mustCommit(t, tables, "g", "%DLQ%g", 3)
	wantHeld("with its own consumer group", 3, "g")
}

func TestConsumerGroupsAndSettingsOfOtherSharesKeepMessages(t *testing.T) {
	_, b := twoGroups(t)
	mustChange(t, b, command.Raise{Level: command.LevelTier}, topicOf("T", 1), command.ListingCopy{
		BrokerGroup: "a",
		Home:        true,
		Head:        &command.ListingHead{BrokerGroups: []command.BrokerGroup{{Name: "a"}, {Name: "b"}}},
		Buckets: []command.ListingBucket{{
			Number: command.BucketOf("T"),
			Shares: []command.Share{{Topic: "T", Attributes: "keep.unread=true,reserve.time=5"}},
			Starts: []command.Start{{Topic: "T", Group: "elsewhere"}},
		}},
	})
	mustCommit(t, b, "here", "T", 7)
	if oldest, holder := b.Keepers().OldestUnread("T", 0); oldest != 0 || holder != "elsewhere" {
		t.Errorf("%q holds offset %d", holder, oldest)
	}
	want := Keeping{Retention: 5 * time.Hour, Unread: true, Inherited: true}
	if got := b.Keepers().Keeping("%DLQ%here"); got != want {
		t.Errorf("the dead letters have %+v, want %+v", got, want)
	}
}

func TestNeitherDeletedTopicsNorTimerMessagesMoveToTheBucket(t *testing.T) {
	tables := tieredTables(t)
	mustChange(t, tables, topicOf(record.TimerTopic, 1))
	for topic, want := range map[string]bool{"T": true, "deleted": false, record.TimerTopic: false} {
		if got := tables.Keepers().Offloads(topic, command.Terms{}); got != want {
			t.Errorf("%s moves to the bucket: %t", topic, got)
		}
	}
}

func TestOnlyAPurgeCutsUnreadMessagesOff(t *testing.T) {
	for name, c := range map[string]struct {
		cut  command.Cut
		want error
	}{
		"consumed messages":             {command.Cut{Firsts: []int64{4}}, nil},
		"an unread message":             {command.Cut{Firsts: []int64{5}}, ErrCutOutdated},
		"a purge of new messages":       {command.Cut{Firsts: []int64{9}, PurgedTo: 100}, nil},
		"a purge at the same log's end": {command.Cut{Firsts: []int64{9}, PurgedMillis: 100}, nil},
	} {
		tables := New()
		mustChange(t, tables, testSettings, command.Raise{Level: command.LevelTier}, topicOf("T", 1),
			attributesOf("T", "keep.unread=true"))
		mustCommit(t, tables, "g", "T", 4)
		c.cut.Version = 1
		cut := command.TopicsCut{Cuts: map[string]command.Cut{"T": c.cut}}
		if err := changeBeside(t, tables, queueEnds{next: map[int32]int64{0: 9}}, cut); !errors.Is(err, c.want) {
			t.Errorf("the cut of %s has the result %v, want %v", name, err, c.want)
		}
	}
}
