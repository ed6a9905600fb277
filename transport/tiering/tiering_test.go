package tiering

import (
	"errors"
	"strings"
	"testing"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/messagingtest"
	"raftmq/fsm/metadata"
	"raftmq/fsm/retention"
	"raftmq/fsm/tier"
	"raftmq/transport/api"
)

func TestWarnings(t *testing.T) {
	raft := messagingtest.Open(t, messagingtest.Settings(), store.Config{})
	svc := raft.Service()
	raft.Lead(1)
	var stall *retention.Stall
	var reads tier.ReadStats
	limits := retention.Limits{FileReservedTime: time.Hour}
	r := &Reporter{
		Tables:    raft.Tables,
		Bounds:    raft.Store,
		HasBucket: true,
		Leads:     func() bool { return true },
		Limits:    func() retention.Limits { return limits },
		Outlook:   new(retention.Watch).Outlook,
		Stalled:   func() *retention.Stall { return stall },
		Reads:     func() tier.ReadStats { return reads },
	}
	warns := func(want string, after ...command.Change) {
		t.Helper()
		for _, change := range after {
			if err := svc.Commit(t.Context(), change); err != nil {
				t.Fatal(err)
			}
		}
		var s api.NodeStatus
		r.AddStatus(&s)
		if got := strings.Join(s.Warnings, "\n"); (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("the warnings are %q, want %q", got, want)
		}
	}
	warns("", command.Raise{Level: command.LevelTier - 1}, command.TopicPut{Topic: messaging.NewTopic("long", 1)},
		command.KVPut{Namespace: metadata.AttributesNamespace, Key: "long", Value: "reserve.time=9"})
	limits.Tiered = true
	warns("waits for feature level 8")
	warns("", command.Raise{Level: command.LevelTier})
	warns("keep-unread of long", raft.Tables.SettingChanges(metadata.TieredStorageSetting, "false")...)
	warns("", raft.Tables.SettingChanges(metadata.TieredStorageSetting, "true")...)
	stall = &retention.Stall{Since: time.Now(), Err: errors.Join(errors.New("n2"), errors.New("n3"))}
	warns("")
	stall.Since = stall.Since.Add(-time.Minute)
	warns("so the disk fills (" + manualPage + "): n2; n3")
	reads = tier.ReadStats{Failing: 1, Err: tier.ErrDamaged}
	warns("tiered messages cannot be read")
	r.HasBucket = false
	warns("it has no --bucket")
}
