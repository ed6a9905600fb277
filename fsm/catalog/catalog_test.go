package catalog

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"strings"
	"testing"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/messagingtest"
	"raftmq/fsm/metadata"
	"raftmq/fsm/raftnode"
	"raftmq/fsm/settings"
)

func newCatalog(t *testing.T, level command.Level) (Catalog, *messagingtest.Raft) {
	raft := messagingtest.Open(t, messagingtest.Settings(), store.Config{})
	s := raft.Service()
	raft.Lead(1)
	must(t, s.Commit(t.Context(), command.Raise{Level: level}))
	return Catalog{Tables: raft.Tables, Commit: s.Commit, Now: s.Now}, raft
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func topic(name, attributes string) TopicChange {
	return TopicChange{TopicConfig: messaging.NewTopic(name, 4), Attributes: metadata.ParseAttributes(attributes)}
}

func orderlyGroup(name string) (g GroupChange) {
	g.GroupConfig, g.ConsumeMessageOrderly = command.DefaultGroup(name), new(true)
	return g
}

// TestALeaderChangeLeavesNoHalfOfAChange loses the first entry of each change, and then every entry after the first.
func TestALeaderChangeLeavesNoHalfOfAChange(t *testing.T) {
	c, raft := newCatalog(t, command.Newest)
	ctx, tables, commit := t.Context(), c.Tables, c.Commit
	c.Commit = func(ctx context.Context, changes ...command.Change) error {
		defer raft.Lose.Store(&raftnode.ErrLeadershipLost)
		return commit(ctx, changes...)
	}
	full := topic("T", "+message.type=FIFO,+dedup.window=2m")
	full.Values, full.Ordered = settings.Values{settings.Standby: "false"}, new(true)
	for i, step := range []struct {
		change func() error
		done   func() bool
	}{
		{func() error { return c.PutTopics(ctx, full, topic("%RETRY%g", ""), topic("%DLQ%g", "")) }, func() bool {
			got, _ := tables.DescribeTopic("T")
			_, last := tables.Topic("%DLQ%g")
			return last && len(got.Attributes()) == 2 && got.Standby == "false" && got.OrderedQueues == "peer-a:4"
		}},
		{func() error { return c.PutGroups(ctx, orderlyGroup("g")) }, func() bool {
			_, exists := tables.Group("g")
			return exists && tables.GroupExtensions("g").ConsumeMessageOrderly != nil
		}},
		{func() error { return c.ChangeSettings(ctx, map[string]string{"a": "1", "b": "2"}) }, func() bool {
			return len(tables.ChangedSettings()) == 2
		}},
		{func() error { return c.DeleteGroup(ctx, "g", GroupDeletion{Offsets: true, Topics: true}) }, func() bool {
			_, retries := tables.Topic("%RETRY%g")
			_, dead := tables.Topic("%DLQ%g")
			return !retries && !dead && tables.GroupExtensions("g").ConsumeMessageOrderly == nil
		}},
		{func() error { return c.DeleteTopic(ctx, "T", false) }, func() bool {
			_, exists := tables.Topic("T")
			_, chosen := tables.TopicStandby("T")
			return !exists && !chosen && tables.MessageType("T") == ""
		}},
	} {
		before, _ := tables.Export()
		raft.Lose.Store(&raftnode.ErrLeadershipLost)
		err := step.change()
		if after, _ := tables.Export(); !errors.Is(err, messaging.ErrOutcomeUnknown) || !bytes.Equal(after, before) {
			t.Fatalf("step %d with a lost entry: error %v, and the tables are\n%s", i, err, after)
		}
		raft.Lose.Store(nil)
		if err := step.change(); err != nil || !step.done() {
			t.Fatalf("step %d is not whole; its error is %v", i, err)
		}
	}
}

func TestATopicKeepsWhatAChangeDoesNotName(t *testing.T) {
	c, _ := newCatalog(t, command.Newest)
	first := topic("T", "+message.type=FIFO,+queue.type=SimpleCQ,+dedup.window=2m")
	first.Values, first.Ordered = settings.Values{settings.Standby: "true"}, new(true)
	must(t, c.PutTopics(t.Context(), first))
	must(t, c.PutTopics(t.Context(), topic("T", "+message.type=DELAY,-dedup.window")))
	got, _ := c.Tables.DescribeTopic("T")
	if !maps.Equal(got.Attributes(), map[string]string{"message.type": "DELAY", "queue.type": "SimpleCQ"}) ||
		got.Standby != "true" || !got.Order {
		t.Fatalf("the topic is %+v", got)
	}
	if text, _ := c.Tables.KV(metadata.AttributesNamespace, "T"); text != "message.type=DELAY,queue.type=SimpleCQ" {
		t.Fatalf("earlier releases would read %q", text)
	}
	last := topic("T", "")
	last.Values, last.Ordered = settings.Values{settings.Standby: "auto"}, new(false)
	must(t, c.PutTopics(t.Context(), last))
	if got, _ := c.Tables.DescribeTopic("T"); got.Standby != "" || got.Order {
		t.Fatalf("the topic is %+v", got)
	}
}

func TestOneBadTopicRefusesTheWholeList(t *testing.T) {
	c, _ := newCatalog(t, command.LevelUsers)
	with := func(change func(*TopicChange)) TopicChange {
		t := topic("T", "")
		change(&t)
		return t
	}
	for want, bad := range map[string]TopicChange{
		"illegal characters":         topic("a/b", ""),
		"conflict with system topic": topic("TBW102", ""),
		"unsupported key: x":         topic("T", "+x=1"),
		"allowed are":                topic("T", "+message.type=MIXED"),
		"nonexistent key":            topic("T", "-message.type"),
		"it begins with + or -":      topic("T", "message.type=FIFO"),
		"it needs feature level 5":   topic("T", "+dedup.window=2m"),
		"needs feature level 5: run": with(func(t *TopicChange) { t.Values = settings.Values{"standby": "true"} }),
		"between 0 and 65535":        with(func(t *TopicChange) { t.ReadQueueNums = settings.MaxQueues + 1 }),
		"perm 16":                    with(func(t *TopicChange) { t.Perm = 16 }),
		"topicFilterType":            with(func(t *TopicChange) { t.TopicFilterType = "" }),
	} {
		err := c.PutTopics(t.Context(), topic("good", ""), bad)
		if _, stored := c.Tables.Topic("good"); stored || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want %q; the first topic is stored: %t", err, want, stored)
		}
	}
}

func TestClientsWriteNoNamespaceOfTheBroker(t *testing.T) {
	for _, namespace := range []string{metadata.AttributesNamespace, metadata.StandbyNamespace, metadata.SkipsNamespace,
		metadata.GroupSettingsNamespace, metadata.SettingsNamespace, metadata.RemovedNamespace, ""} {
		if CheckKey(namespace, "k") == nil {
			t.Errorf("namespace %q may be written", namespace)
		}
	}
	must(t, CheckKey(metadata.OrderNamespace, "T"))
}
