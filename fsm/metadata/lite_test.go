package metadata

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/lite/recent"
	"raftmq/fsm/pop/inflight"
)

func TestTheConsumerGroupsOfAParentTopicAreSorted(t *testing.T) {
	tables, want := New(), strings.Split("a b c d e f g h i j k l", " ")
	for _, group := range slices.Backward(want) {
		mustChange(t, tables, command.KVPut{Namespace: GroupSettingsNamespace, Key: group, Value: `{"liteParent":"T"}`})
	}
	if got := tables.LiteGroups(); len(got) != 1 || !slices.Equal(got["T"], want) {
		t.Errorf("the consumer groups are %v", got)
	}
}

// withLiteReaders returns tables in which the consumer groups g and h each have a subscription, an offset and an
// unacknowledged message in the lite topics of T.
func withLiteReaders(t *testing.T) *Tables {
	tables := New()
	mustChange(t, tables, testSettings, command.Raise{Level: command.LevelLite}, topicOf("T", 1))
	for _, group := range []string{"g", "h"} {
		mustChange(t, tables, command.GroupPut{Group: command.DefaultGroup(group)},
			command.LiteSubscribe{Topic: "T", Group: group, Action: command.LiteAdd, Names: []string{"a"}})
		stream := inflight.StreamKey(inflight.Subscription{Topic: "T", Group: group}, 1)
		take := inflight.Take{Head: inflight.Head{Subscription: stream.Subscription}, PopTime: 1, Deadline: 2}
		picks := []inflight.Pick{{Flags: inflight.Stays, Chain: inflight.StreamChain}}
		take.Queues = []inflight.Taken{{Place: stream.Place, Next: 1, New: picks}}
		mustApplyEncoded(t, tables, take.Encode(nil, 0), nil)
	}
	return tables
}

func mustApplyEncoded(t *testing.T, tables *Tables, encoded []byte, log command.Log) {
	t.Helper()
	const head = 6
	result, err := tables.Apply(command.Command{Kind: command.Kind(encoded[0]), Payload: encoded[head:]}, log)
	if err := errors.Join(err, result.Err); err != nil {
		t.Fatal(err)
	}
}

// liteState says what a consumer group has in the lite topics of T.
type liteState struct{ subscription, offset, message bool }

func wantLiteState(t *testing.T, tables *Tables, group string, want liteState) {
	t.Helper()
	var got liteState
	of := inflight.Subscription{Topic: "T", Group: group}
	got.subscription = tables.LiteSets.IsSubscribed(of, []byte("a"))
	_, got.offset = tables.Lite.StreamOffset(of, 1)
	_, got.message = tables.Pop.Entry(inflight.StreamKey(of, 1), 0)
	if got != want {
		t.Errorf("%s has %+v, want %+v", group, got, want)
	}
}

func TestADeletedConsumerGroupKeepsNothingInLiteTopics(t *testing.T) {
	tables := withLiteReaders(t)
	mustChange(t, tables, command.GroupDelete{Group: "g"})
	wantLiteState(t, tables, "g", liteState{})
	wantLiteState(t, tables, "h", liteState{true, true, true})
}

func TestOnlyTheSubscriptionsOutlastAParentTopic(t *testing.T) {
	tables := withLiteReaders(t)
	if err := changeBeside(t, tables, queueEnds{Log: endsAt{}}, command.TopicDelete{Topic: "T"}); err != nil {
		t.Fatal(err)
	}
	wantLiteState(t, tables, "g", liteState{subscription: true})
}

// AppendTogether stores nothing, and gives the records the position at the log's end.
func (l endsAt) AppendTogether(_ []byte, _ int, complete func(position int64)) (command.Result, error) {
	complete(l.end)
	return command.Result{}, nil
}

func TestATrimForgetsAParentTopicWithItsLastLiteMessage(t *testing.T) {
	tables, host := withLiteReaders(t), netip.MustParseAddrPort("127.0.0.1:1")
	props := record.AppendEmptyLiteLink(record.AppendProperty(nil, record.PropertyLiteTopic, "a"))
	send, start := command.BeginAppend(nil)
	send = record.Append(send, &record.Message{Topic: []byte("T"), Properties: props, BornHost: host, StoreHost: host})
	noStream := func([]byte) recent.Hint { return recent.Hint{} }
	send = recent.AppendHints(command.EndAppend(send, start, 1), start, noStream)
	mustApplyEncoded(t, tables, send, endsAt{end: 100})
	for _, low := range []int64{100, 101} {
		tables.Trimmed(command.LogTrim{MinOffset: low})
		if _, known := tables.Lite.Floor("T"); known != (low == 100) {
			t.Errorf("in a log from %d on, the parent topic is known: %t", low, known)
		}
	}
}
