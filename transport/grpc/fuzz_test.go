package grpc

import (
	"bytes"
	"context"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/lite"
	"raftmq/fsm/messaging"
	"raftmq/fsm/pop"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

var fuzzHost = netip.MustParseAddrPort("10.0.0.1:9876")

// FuzzMessage: what is accepted can be stored, and a consumer gets the same id, tag and user properties. So no text of
// a producer becomes a property of the broker.
func FuzzMessage(f *testing.F) {
	f.Add(appendPayload(nil, newMessage("body", func(m *pb.Message, s *pb.SystemProperties) {
		m.UserProperties, s.Tag, s.Keys = map[string]string{"a": "b"}, proto.String("tag"), []string{"key"}
		s.DeliveryTimestamp, s.MessageType = timestamp(1), pb.MessageType_TRANSACTION
	})))
	f.Add(appendPayload(nil, newMessage("", func(m *pb.Message, s *pb.SystemProperties) {
		m.Body, s.BodyEncoding, s.BornHost = gzipped([]byte("body")), pb.Encoding_GZIP, "host"
	})))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		sent := &pb.Message{}
		if proto.Unmarshal(encoded, sent) != nil || !record.ValidTopic(sent.GetTopic().GetName()) {
			return
		}
		stored, err := toRecord(sent, 1<<10, time.Now())
		if err != nil {
			if code := failureOf(err).code; code/10000 != 4 && code != pb.Code_NOT_IMPLEMENTED {
				t.Fatalf("%s: %v", code, err)
			}
			return
		}
		stored.BornHost, stored.StoreHost = fuzzHost, fuzzHost
		got, err := fromRecord(&stored, sent.Topic)
		maps.DeleteFunc(sent.UserProperties, func(name, value string) bool {
			return value == "" || name == record.PropertyShardingKey || name == propertyTraceContext
		})
		if a, b := got.SystemProperties, sent.SystemProperties; err != nil || stored.Validate() != nil ||
			a.MessageId != b.MessageId || a.GetTag() != b.GetTag() ||
			!maps.Equal(got.UserProperties, sent.UserProperties) {
			t.Fatalf("sent %v\ngot %v, %v", sent, got, err)
		}
	})
}

// FuzzStoredMessage: whatever a remoting producer has stored can be sent to a consumer.
func FuzzStoredMessage(f *testing.F) {
	f.Add([]byte("KEYS\x01a b\x02TIMER_DELIVER_MS\x01-5\x02\xff\x01\xff"), []byte("body"), int32(0))
	f.Add([]byte("DLQ_ORIGIN_TOPIC\x01\xc3"), []byte("\x78\x9c\x03\x00\x00\x00\x00\x01"), int32(0x301))
	f.Fuzz(func(t *testing.T, properties, body []byte, sysFlag int32) {
		stored := record.Message{Properties: properties, Body: body, SysFlag: sysFlag, StoreHost: fuzzHost}
		m, _ := fromRecord(&stored, nil)
		if _, err := proto.Marshal(m); err != nil || m.SystemProperties.MessageId == "" {
			t.Fatalf("%v, %v", m, err)
		}
	})
}

func FuzzTexts(f *testing.F) {
	f.Add("MQv2-HMAC-SHA1 Credential=key//Rocketmq, SignedHeaders=x-mq-date-time, Signature=AB")
	s := newLeader(f)
	f.Add(s.transactionID(s.own(), 3, 70))
	f.Add(s.transactionID("b", 3, 70))
	f.Add(pop.Handle{Offset: 3, PopTime: 4, Invisible: 5}.Text("broker"))
	f.Fuzz(func(t *testing.T, text string) {
		if c := parseAuthorization(text); !strings.Contains(text, c.AccessKey) || strings.Contains(c.AccessKey, "/") {
			t.Fatalf("%+v", c)
		}
		if _, phyOffset, ok := parseTransactionID(text); ok && phyOffset < 0 {
			t.Fatalf("offset %d", phyOffset)
		}
		if _, _, err := s.parseHandle(text); err != nil && statusOf(err).Code != pb.Code_INVALID_RECEIPT_HANDLE {
			t.Fatal(err)
		}
	})
}

// FuzzFieldCount: decoding makes no more structures and no more elements than were counted before it.
func FuzzFieldCount(f *testing.F) {
	full := newMessage("body", func(m *pb.Message, s *pb.SystemProperties) {
		m.UserProperties, s.Keys = map[string]string{"a": "b", "c": ""}, []string{"", "k"}
	})
	requests := []proto.Message{
		&pb.SendMessageRequest{Messages: []*pb.Message{full, {}}},
		&pb.TelemetryCommand{Command: &pb.TelemetryCommand_Settings{Settings: consumerSettings("T", 0)}},
		&pb.AckMessageRequest{Group: named("G"), Entries: []*pb.AckMessageEntry{{}, {MessageId: "1"}}},
		&pb.ReceiveMessageRequest{MessageQueue: &pb.MessageQueue{AcceptMessageTypes: make([]pb.MessageType, 9)}},
		&pb.QueryRouteRequest{Endpoints: &pb.Endpoints{Addresses: []*pb.Address{{Host: "h"}, {}}}},
	}
	for i, request := range requests {
		encoded := appendPayload(nil, request)
		f.Add(uint8(i), encoded)
		f.Add(uint8(i), encoded[:len(encoded)-1])
		f.Add(uint8(i+1), append(protowire.AppendTag(encoded, 1, protowire.StartGroupType), encoded...))
	}
	f.Fuzz(func(t *testing.T, i uint8, encoded []byte) {
		request := requests[int(i)%len(requests)].ProtoReflect().New()
		var counted, decoded fieldCount
		within := counted.add(encoded, request.Descriptor())
		if err := decodeRequest(encoded, request.Interface()); err == nil && !within {
			t.Fatalf("a request with %+v was decoded", counted)
		}
		if decoded.addDecoded(request); decoded.fields > counted.fields || decoded.structures > counted.structures {
			t.Fatalf("%+v were counted, and %+v decoded", counted, decoded)
		}
	})
}

func (c *fieldCount) addDecoded(m protoreflect.Message) {
	m.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		one := func(value protoreflect.Value) {
			if c.fields++; field.Message() != nil {
				c.structures++
				c.addDecoded(value.Message())
			}
		}
		switch {
		case field.IsMap():
			c.fields += value.Map().Len()
		case field.IsList():
			for i := range value.List().Len() {
				one(value.List().Get(i))
			}
		default:
			one(value)
		}
		return true
	})
}

// FuzzForwarded: no request makes the leader panic, and no answer the node that has asked.
func FuzzForwarded(f *testing.F) {
	names := slices.Sorted(maps.Keys(operations))
	stored := record.Message{Topic: []byte("T"), BornHost: fuzzHost, StoreHost: fuzzHost}
	handles := &receipts{Group: "G", Topic: "T", Handles: []pop.Handle{{PopTime: 1}}}
	for _, payload := range []any{
		handles,
		(*binaryReceipts)(handles),
		&change{receipts: *handles, Asked: 2, Attempt: 2, Client: clientKey{ID: "c"}},
		&sightings{{clientKey: clientKey{ID: "c"}, Ago: time.Second}},
		&leaving{consumer{Group: "G", ClientID: "c"}, true},
		&take{Group: "G", Topic: "T", Max: 1, Invisible: time.Minute},
		&consumer{Group: "G", Filters: map[string]filter{"T": {Expression: "a"}}},
		&pb.SendMessageRequest{Messages: []*pb.Message{newMessage("body")}},
		&pb.EndTransactionRequest{Topic: named("T"), TransactionId: "0-0", Resolution: 1},
		&taken{{record: record.Append(nil, &stored)}},
		&taken{{at: 1, size: 2}},
	} {
		for i := range names {
			f.Add(uint8(i), appendPayload(nil, payload))
		}
	}
	n := newLeader(f)
	f.Fuzz(func(t *testing.T, i uint8, payload []byte) {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		request := append(protowire.AppendString(nil, fuzzHost.String()), payload...)
		if _, _, err := n.serveForwarded(ctx, names[int(i)%len(names)], request); err != nil {
			t.Fatal(err)
		}
		_ = decodeAnswer(payload, &taken{})
		_ = decodeAnswer(payload, &binaryStale{})
		_ = decodePayload(payload, &taken{})
	})
}

// TestForwardedFormat holds what passes between nodes, which may run different releases.
func TestForwardedFormat(t *testing.T) {
	for want, payload := range map[string]any{
		"\x01G\x01T\x0f7 1 2 0 0 - 3 7": &binaryReceipts{Group: "G", Topic: "T",
			Handles: []pop.Handle{{QueueID: 3, Offset: 7, PopTime: 1, Invisible: 2}}},
		"\x00\x01": &binaryStale{false, true},
		`{"name":"T","queues":4,"readable":true,"writable":true,"type":2}`: &topicInfo{"T", 4, true, true, 2,
			nil, messaging.Placement{Queues: 4}},
		`{"name":"T","shares":[{"brokerGroup":"b","readable":true,"write":4}]}`: &topicInfo{
			Name: "T", Shares: []share{{"b", true, 4}}},
		`{"orderly":true,"deliveries":17}`: &groupInfo{Orderly: true, Deliveries: 17},
		`{"orderly":false,"deliveries":0,"retry":{"delays":[1,2],"multiplier":2}}`: &groupInfo{
			Retry: command.RetryPolicy{Delays: []time.Duration{1, 2}, Multiplier: 2}},

		`{"group":"G","topic":"T","filter":{"sql":true,"expression":"e"},"max":1,"invisible":2,"wait":3,` +
			`"attemptId":"a","user":"u","clientId":"c","push":true}`: &take{
			"G", "T", filter{true, "e"}, 1, 2, 3, "a", "u", "c", true, false, false, false, 0, time.Now(), "b"},
		`{"group":"G","push":true,"filters":{"T":{}},"clientId":"c","language":9,"user":"u",` +
			`"limit":1,"partial":true,"receiving":"T"}`: &consumer{
			"G", true, map[string]filter{"T": {}}, "c", 9, "u", 1, true, "T", 0},
		`{"group":"G","clientId":"c","language":0,"final":true}`: &leaving{consumer{Group: "G", ClientID: "c"}, true},
		`{"group":"G","topic":"T","client":{"id":"c"},"action":"add","names":["a"],` +
			`"start":{"From":3,"Value":7},"regains":true}`: &liteSync{
			"G", "T", clientKey{ID: "c"}, command.LiteAdd, []string{"a"}, lite.Start{From: lite.FromOffset, Value: 7},
			true},
		`{"stays":true}`: &staying{true},
		`[{"user":"u","id":"c","ago":1,"left":true}]`: &sightings{{clientKey{"u", "c"}, 1, true}},
		`{"group":"G","topic":"T","handles":[{"Retry":false,"Ordered":false,"QueueID":0,"Offset":1,"PopTime":0,` +
			`"Invisible":0}],"invisible":2}`: &receipts{"G", "T", []pop.Handle{{Offset: 1}}, 2, "b"},

		`{"group":"G","topic":"T","handles":null,"failed":true,"suspend":true,"asked":3,"attempt":2,` +
			`"client":{"id":"c"}}`: &change{
			receipts{Group: "G", Topic: "T"}, true, true, 3, 2, clientKey{ID: "c"}},

		"\x0f1 0 0 0 0 - 0 1\x02\x01r": &taken{{handle: pop.Handle{Offset: 1}, attempt: 2, record: []byte("r")}},

		"\x0f1 0 0 0 0 - 0 1\x02\x00\x03\x04": &taken{{handle: pop.Handle{Offset: 1}, attempt: 2, at: 3, size: 4}},
	} {
		if got := appendPayload(nil, payload); !bytes.Equal(got, []byte(want)) {
			t.Errorf("got  %q\nwant %q", got, want)
		}
	}
}
