package tiering

import (
	"maps"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/messagingtest"
	"raftmq/fsm/metadata"
	"raftmq/fsm/queues"
	"raftmq/fsm/retention"
	"raftmq/fsm/tier"
	"raftmq/transport/api"
)

// evenQueues has the offsets [10, 14) of each queue in the log.
type evenQueues struct{}

func (evenQueues) MinOffset(string, int32) int64 { return 10 }
func (evenQueues) MaxOffset(string, int32) int64 { return 14 }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// plainReporter is that of a leader without tiered storage.
func plainReporter() *Reporter {
	return &Reporter{
		Tables:    metadata.New(),
		Bounds:    evenQueues{},
		HasBucket: true,
		Leads:     func() bool { return true },
		Limits:    func() retention.Limits { return retention.Limits{} },
		Outlook:   func() *retention.Outlook { return &retention.Outlook{WithoutBucket: 90} },
		Stalled:   func() *retention.Stall { return nil },
		Reads:     func() tier.ReadStats { return tier.ReadStats{} },
		Size:      func(string) (tier.Size, error) { return tier.Size{Messages: 30, Bytes: 3000}, nil },
	}
}

// tieredReporter has three tiered topics with ten messages in each of three queues. A and B keep unread messages.
func tieredReporter(t *testing.T) *Reporter {
	r, settings := plainReporter(), messagingtest.Settings()
	put := func(namespace, key, value string) {
		must(t, r.Tables.PutKV(command.KVPut{Namespace: namespace, Key: key, Value: value}))
	}
	must(t, r.Tables.PutSettings(settings))
	must(t, r.Tables.RaiseLevel(command.Raise{Level: command.LevelTier}))
	put(metadata.SettingsNamespace, metadata.TieredStorageSetting, "true")
	var low int64
	attributes := map[string]string{"A": "keep.unread=true", "B": "keep.unread=true", "C": "reserve.time=9"}
	for topic := range attributes {
		must(t, r.Tables.PutTopic(command.TopicPut{Topic: messaging.NewTopic(topic, 3)}))
		put(metadata.AttributesNamespace, topic, attributes[topic])
		o := &command.Offload{From: low, Segment: &command.TieredSegment{From: low, ObjectBytes: 500}}
		o.Kept = map[string][]command.QueuePart{topic: {{To: 10}, {QueueID: 1, To: 10}, {QueueID: 2, To: 10}}}
		o.Terms.Settings = r.Tables.ChangedSettings()
		low += settings.SegmentSize
		must(t, r.Tables.Offload(command.LogTrim{MinOffset: low, Offload: o}, o.From, low+1))
	}
	return r
}

// commit stores the offsets of a consumer group, from queue 0 on.
func commit(t *testing.T, r *Reporter, group, topic string, offsets ...int64) {
	for id, offset := range offsets {
		o := command.ConsumerOffset{Group: group, Topic: topic, QueueID: int32(id), Offset: offset}
		must(t, r.Tables.CommitOffsets(command.OffsetsCommit{Offsets: []command.ConsumerOffset{o}}))
	}
}

func TestEachQueueCountsForItsSlowestConsumerGroup(t *testing.T) {
	r := tieredReporter(t)
	commit(t, r, "g", "A", 13, 8, 14)
	commit(t, r, "h", "A", 14, 4, 9)
	commit(t, r, "g", "B", 14, 14, 14)
	holders := map[string][]api.Holder{
		"A": {{Topic: "A", Group: "h", Messages: 15, Tiered: 7}, {Topic: "A", Group: "g", Messages: 1}},
	}
	var names string
	for topic, got := range r.Topics {
		names += topic
		want := api.TopicTier{Messages: 30, Bytes: 3000, Holders: holders[topic]}
		if alone := r.Topic(t.Context(), topic); !reflect.DeepEqual(got, want) || !reflect.DeepEqual(alone, &want) {
			t.Errorf("%s has %+v in the list and %+v alone, want %+v", topic, got, alone, want)
		}
	}
	r.Topics(func(topic string, _ api.TopicTier) bool {
		names += " " + topic
		return false
	})
	if names != "ABC A" {
		t.Errorf("a whole list and an abandoned list have the topics %s", names)
	}
}

func TestOnlyASingleTopicWaitsForItsSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, known := tieredReporter(t), time.Now().Add(queues.FetchWait*3/2)
		r.Size = func(string) (tier.Size, error) {
			if time.Now().Before(known) {
				return tier.Size{Messages: 30, Bytes: 1}, queues.ErrFetching
			}
			return tier.Size{Messages: 30, Bytes: 3000}, nil
		}
		if got := maps.Collect(r.Topics)["C"]; got.Messages != 30 || got.Bytes != -1 {
			t.Errorf("the list has %+v, want 30 messages of unknown size", got)
		}
		for _, want := range []int64{-1, 3000} {
			if got := r.Topic(t.Context(), "C"); got.Messages != 30 || got.Bytes != want {
				t.Errorf("the topic has %+v, want 30 messages and %d bytes", got, want)
			}
		}
	})
}

func TestATopicOutlivesTheLogOnlyByItsOwnSettings(t *testing.T) {
	r := tieredReporter(t)
	commit(t, r, "g", "A", 0)
	must(t, r.Tables.PutTopic(command.TopicPut{Topic: messaging.NewTopic("%DLQ%g", 1)}))
	for reserved, want := range map[time.Duration]string{9*time.Hour - 1: "A B C", 9 * time.Hour: "A B"} {
		if got := strings.Join(r.Outliving(reserved), " "); got != want {
			t.Errorf("%s outlive %v, want %s", got, reserved, want)
		}
	}
}

func TestAQueueThatIsOnlyReadStillHoldsMessages(t *testing.T) {
	r, shrunk := tieredReporter(t), messaging.NewTopic("B", 3)
	shrunk.WriteQueueNums = 1
	must(t, r.Tables.PutTopic(command.TopicPut{Topic: shrunk}))
	want := []api.Holder{{Topic: "B", Messages: 42, Tiered: 30}}
	if got := r.Topic(t.Context(), "B").Holders; !reflect.DeepEqual(got, want) {
		t.Errorf("the holders are %+v, want %+v", got, want)
	}
}
