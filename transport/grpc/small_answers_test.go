package grpc

import (
	"bytes"
	"compress/zlib"
	"crypto/md5"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging"
	"raftmq/scripts/testkit"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	grpcgo "google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	grpcmetadata "google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
)

// smallClient is a client with the library's default limit of 4 MiB for an answer.
func (n *node) smallClient(t *testing.T, language string) *client {
	conn, err := grpcgo.NewClient("passthrough:///"+n.addr, grpcgo.WithTransportCredentials(insecure.NewCredentials()),
		withDialer)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	ctx := grpcmetadata.AppendToOutgoingContext(t.Context(), "x-mq-client-id", nextID(), "x-mq-language", language)
	return &client{pb.NewMessagingServiceClient(conn), t, ctx, conn, n, n}
}

func noise() string {
	b := make([]byte, maxSmallAnswer)
	_, _ = rand.Read(b)
	return string(b)
}

func TestALargeBodyIsCompressedForAnSDKWithSmallAnswers(t *testing.T) {
	c := newLeader(t).smallClient(t, "HTTP")
	body := strings.Repeat("b", maxSmallAnswer)
	c.send(newMessage(body))
	m := c.receive(1)[0]
	plain, err := plainBody(m, len(body))
	if digest := m.SystemProperties.BodyDigest.Checksum; err != nil || string(plain) != body ||
		digest != fmt.Sprintf("%X", md5.Sum(m.Body)) {
		t.Errorf("%d bytes with the digest %s, %v", len(plain), digest, err)
	}
}

func TestAMessageThatCannotFitFailsNoOther(t *testing.T) {
	testkit.TooSlowForRace(t)
	for language, body := range map[string]string{"HTTP": noise(), "RUST": strings.Repeat("b", maxSmallAnswer)} {
		n := newLeader(t)
		c := n.smallClient(t, language)
		id := c.send(newMessage(body))[0].MessageId
		r, err := c.tryReceive(patiently)
		if c.expect(pb.Code_MESSAGE_BODY_TOO_LARGE)(r, err); !strings.Contains(r.status.Message, id) {
			t.Errorf("%v does not name %s", r.status, id)
		}
		c.send(newMessage("small"))
		c.expect(pb.Code_OK)(c.ack(handleOf(c.receive(1)[0])))
		n.raft.Clock.Add(int64(2 * time.Hour))
		if m := n.connect(t, n).receive(1)[0]; string(m.Body) != body {
			t.Errorf("another SDK has got %d bytes", len(m.Body))
		}
	}
}

func TestNoMessagePassesOneThatCannotFit(t *testing.T) {
	n := newLeader(t)
	n.change(t, groupSettings("G", `{"consumeMessageOrderly":true}`))
	c := n.smallClient(t, "RUST")
	of := func(group string) func(*pb.Message, *pb.SystemProperties) {
		return func(_ *pb.Message, s *pb.SystemProperties) { s.MessageGroup = proto.String(group) }
	}
	var packed bytes.Buffer // a remoting producer's, so that all fit into one receive
	w := zlib.NewWriter(&packed)
	_, _ = w.Write(make([]byte, maxSmallAnswer))
	_ = w.Close()
	large := messaging.Send{Message: record.Message{
		Topic:      []byte("T"),
		QueueID:    queueOf("a", 4),
		SysFlag:    record.SysFlagCompressed,
		Body:       packed.Bytes(),
		Properties: record.AppendProperty(nil, record.PropertyShardingKey, "a"),
		BornHost:   fuzzHost,
	}}
	if err := await(t.Context(), func(done func(error)) {
		large.Done = done
		if err := n.messaging.Send(&large); err != nil {
			done(err)
		}
	}); err != nil {
		t.Fatal(err)
	}
	c.send(newMessage("behind", of("a")), newMessage("beside", of("e"))) // of the same queue
	testkit.Eventually(t, "all can be read", func() bool {
		return n.raft.Store.ReadableOffset("T", queueOf("a", 4)) == 3
	})
	if m := c.receive(1)[0]; string(m.Body) != "beside" {
		t.Errorf("%.20q has come", m.Body)
	}
}

func TestALargeTransactionCanBeChecked(t *testing.T) {
	testkit.TooSlowForRace(t)
	n := newLeader(t)
	stream, _, err := n.smallClient(t, "HTTP").settings(&pb.Settings{
		PubSub: &pb.Settings_Publishing{Publishing: &pb.Publishing{Topics: []*pb.Resource{named("T")}}},
	})
	if err == nil {
		err = n.sessions()[0].CheckTransaction(&record.Message{
			Topic:      []byte("T"),
			Body:       []byte(noise()),
			Properties: record.AppendProperty(nil, record.PropertyUniqKey, "id"),
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	command, err := stream.Recv()
	m := command.GetRecoverOrphanedTransactionCommand().GetMessage()
	if m.GetSystemProperties().GetMessageId() != "id" {
		t.Errorf("%v, %v", m, err)
	}
}
