package metadata

import (
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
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
