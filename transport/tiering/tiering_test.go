package tiering

import (
	"errors"
	"maps"
	"math"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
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

func TestNothingIsReportedWithoutTieredStorage(t *testing.T) {
	r := plainReporter()
	r.HasBucket = false
	var s api.NodeStatus
	r.AddStatus(&s)
	topic, topics := r.Topic(t.Context(), "A"), maps.Collect(r.Topics)
	if s.Tiered != nil || len(s.Warnings) > 0 || topic != nil || len(topics) > 0 {
		t.Errorf("the status has %+v and %q, and the topics have %+v and %+v", s.Tiered, s.Warnings, topic, topics)
	}
}

func TestTheLeadersStatusNamesWhoHoldsTheMostTieredMessages(t *testing.T) {
	r, want := tieredReporter(t), api.TierStatus{On: true, Segments: 3, ObjectBytes: 1500, SecondsWithoutBucket: 90}
	names := func(holder *api.Holder) {
		t.Helper()
		var s api.NodeStatus
		r.AddStatus(&s)
		if want.Holder = holder; !reflect.DeepEqual(s.Tiered, &want) {
			t.Errorf("the status is %+v, want %+v", s.Tiered, want)
		}
	}
	commit(t, r, "g", "A", 9, 14, 14)
	names(&api.Holder{Topic: "B", Messages: 42, Tiered: 30})
	commit(t, r, "g", "B", 10, 10, 10)
	names(&api.Holder{Topic: "A", Group: "g", Messages: 5, Tiered: 1})
	commit(t, r, "g", "A", 10)
	names(nil)

	commit(t, r, "h", "A", 0)
	r.Leads = func() bool { return false }
	r.Outlook = func() *retention.Outlook { return &retention.Outlook{WithoutBucket: math.Inf(1)} }
	want.SecondsWithoutBucket = -1
	names(nil)
}

func TestTheMetricsOfTieredStorage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := tieredReporter(t)
		r.Reads = func() tier.ReadStats {
			return tier.ReadStats{Requests: 11, FailedRequests: 12, Bytes: 13, CacheBytes: 14, Failing: 15}
		}
		for seconds, stall := range map[float64]*retention.Stall{0: nil, 60: {Since: time.Now().Add(-time.Minute)}} {
			r.Stalled = func() *retention.Stall { return stall }
			got := map[string]float64{}
			r.Metrics(func(name, _ string, value float64) { got["gauge "+name] = value },
				func(name, _ string, value float64) { got["counter "+name] = value })
			want := map[string]float64{
				"gauge tier_enabled":                     1,
				"gauge tier_segments":                    3,
				"gauge tier_object_bytes":                1500,
				"gauge tier_offload_stalled_seconds":     seconds,
				"gauge tier_disk_without_bucket_seconds": 90,
				"gauge tier_failing_reads":               15,
				"gauge tier_cache_bytes":                 14,
				"counter tier_read_requests_total":       11,
				"counter tier_read_failures_total":       12,
				"counter tier_read_bytes_total":          13,
			}
			if !maps.Equal(got, want) {
				t.Errorf("the metrics are %v, want %v", got, want)
			}
		}
	})
}

func TestAStallIsAWarningOnlyBeyondItsNormalTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := tieredReporter(t)
		for want, lasts := range []time.Duration{normalStall, normalStall + time.Millisecond} {
			stall := &retention.Stall{Since: time.Now().Add(-lasts), Err: tier.ErrNoSum}
			r.Stalled = func() *retention.Stall { return stall }
			var s api.NodeStatus
			r.AddStatus(&s)
			if len(s.Warnings) != want {
				t.Errorf("a stall of %v has the warnings %q", lasts, s.Warnings)
			}
		}
	})
}

func TestTieredStorageMayBeOffWhileNoTopicOutlivesTheLog(t *testing.T) {
	r := plainReporter()
	off := command.KVPut{Namespace: metadata.SettingsNamespace, Key: metadata.TieredStorageSetting, Value: "false"}
	must(t, r.Tables.PutSettings(messagingtest.Settings()))
	must(t, r.Tables.RaiseLevel(command.Raise{Level: command.LevelTier}))
	must(t, r.Tables.PutKV(off))
	var s api.NodeStatus
	r.AddStatus(&s)
	if len(s.Warnings) > 0 {
		t.Errorf("the warnings are %q", s.Warnings)
	}
}
