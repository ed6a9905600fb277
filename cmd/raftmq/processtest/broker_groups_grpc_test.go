package processtest

import (
	"context"
	"crypto/hmac"
	"crypto/sha1"
	"errors"
	"flag"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/scripts/testkit"
	"raftmq/transport/client"
	"raftmq/transport/clientcall"
	"raftmq/transport/keys"
	"raftmq/transport/remoting"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/durationpb"
)

var spreadReceives = flag.Int("spread-receives", 0, "run TestSpreadReceiveLatency with so many waiting receives")

// grpcUser makes gRPC calls about the topic T, signed if it has keys.
type grpcUser struct {
	pb.MessagingServiceClient
	ctx context.Context
}

func dialGRPC(t *testing.T, n *groupNode, id string, as client.Credentials) grpcUser {
	conn, err := grpc.NewClient("passthrough:///"+n.addr(), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithNoProxy(), grpc.WithDefaultCallOptions(grpc.WaitForReady(true)))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(func() {
		cancel()
		_ = conn.Close()
	})
	now, mac := time.Now().Format(time.RFC3339), hmac.New(sha1.New, []byte(as.SecretKey))
	mac.Write([]byte(now))
	return grpcUser{pb.NewMessagingServiceClient(conn), metadata.AppendToOutgoingContext(ctx, "x-mq-client-id", id,
		"x-mq-date-time", now, "authorization",
		fmt.Sprintf("MQv2-HMAC-SHA1 Credential=%s, Signature=%x", as.AccessKey, mac.Sum(nil)))}
}

var topicT = &pb.Resource{Name: "T"}

func (u grpcUser) send(body string, kind pb.MessageType) (*pb.SendMessageResponse, error) {
	return u.SendMessage(u.ctx, &pb.SendMessageRequest{Messages: []*pb.Message{{Topic: topicT, Body: []byte(body),
		SystemProperties: &pb.SystemProperties{MessageId: body, MessageType: kind}}}})
}

// receive waits for one message. A failure is the code 0.
func (u grpcUser) receive(group, topic string) (m *pb.Message, code pb.Code) {
	stream, err := u.ReceiveMessage(u.ctx, &pb.ReceiveMessageRequest{Group: &pb.Resource{Name: group}, BatchSize: 1,
		MessageQueue:      &pb.MessageQueue{Topic: &pb.Resource{Name: topic}},
		InvisibleDuration: durationpb.New(time.Hour), LongPollingTimeout: durationpb.New(time.Minute)})
	for err == nil {
		var part *pb.ReceiveMessageResponse
		if part, err = stream.Recv(); part.GetStatus() != nil {
			code = part.GetStatus().Code
		} else if part.GetMessage() != nil {
			m = part.GetMessage()
		}
	}
	if !errors.Is(err, io.EOF) {
		return nil, 0
	}
	return m, code
}

// securedGroups are the groups a and b of one node each, with access control.
type securedGroups struct {
	*groupsCluster
	dir string
}

func startSecuredGroups(t *testing.T, flags ...string) securedGroups {
	c := securedGroups{&groupsCluster{t: t, flags: append(flags, "--tls-mode=permissive")}, t.TempDir()}
	mustRunRaftmq(t, "", "security", "init", filepath.Join(c.dir, "s"), "--node=a1=127.0.0.1", "--node=b1=127.0.0.1")
	for _, name := range []string{"a", "b"} {
		c.launch(name, 1, "--security-dir", filepath.Join(c.dir, "s", name+"1"))
	}
	return c
}

func (c securedGroups) credentials(file string) client.Credentials {
	credentials, err := keys.ReadCredentials(filepath.Join(c.dir, file+".yml"))
	if err != nil {
		c.t.Fatal(err)
	}
	return client.Credentials(credentials)
}

// user creates a user with some permissions.
func (c securedGroups) user(name string, permissions ...string) client.Credentials {
	for _, line := range append([]string{"user create --output " + filepath.Join(c.dir, name+".yml")}, permissions...) {
		mustRunRaftmq(c.t, "", append(strings.Fields(line), name, c.at("a"), "--timeout=120s", "--credentials",
			filepath.Join(c.dir, "s", "tools.yml"))...)
	}
	return c.credentials(name)
}

// call repeats a remoting request on new connections until it succeeds. That connection stays open.
func (c securedGroups) call(
	n *groupNode, as client.Credentials, onRequest func(*remoting.Command) *remoting.Command, code int32, body string,
	fields ...string,
) {
	c.t.Helper()
	c.await(func() string {
		ctx, cancel := context.WithTimeout(client.With(c.t.Context(), client.Options{Credentials: as}), 30*time.Second)
		defer cancel()
		conn, err := client.Dial(ctx, n.addr())
		if err != nil {
			return err.Error()
		}
		conn.OnRequest(onRequest)
		cmd := &remoting.Command{Code: code, Body: []byte(body)}
		for field := range slices.Chunk(fields, 2) {
			cmd.Set(field[0], field[1])
		}
		if cmd, err = conn.Invoke(ctx, cmd); err != nil || cmd.Code != remoting.ResponseSuccess {
			_ = conn.Close()
			return fmt.Sprintf("request %d at %s: %+v, %v", code, n.id, cmd, err)
		}
		c.t.Cleanup(func() { _ = conn.Close() })
		return ""
	})
}

// TestClientsOfAnotherGroup: the topic is in b. Its gRPC clients and a replier are connected to a, the requester to b.
func TestClientsOfAnotherGroup(t *testing.T) {
	t.Parallel()
	c := startSecuredGroups(t, "--transaction-timeout=100ms", "--transaction-check-interval=200ms",
		"--transaction-check-max=1000")
	a, b := c.nodes[0], c.nodes[1]
	c.call(b, c.credentials("s/tools"), nil, remoting.RequestUpdateAndCreateTopic, "", "topic", "T", "defaultTopic",
		"TBW102", "readQueueNums", "2", "writeQueueNums", "2", "perm", "6", "topicFilterType", "SINGLE_TAG", "order",
		"false")
	appKeys := c.user("app", "acl set --topic * --group * --allow pub,sub")
	app := dialGRPC(t, a, "app", appKeys)
	other := dialGRPC(t, a, "other", c.user("other", "acl set --group * --allow sub"))
	is := func(want pb.Code) func(interface{ GetStatus() *pb.Status }, error) {
		return func(r interface{ GetStatus() *pb.Status }, err error) {
			if t.Helper(); err != nil || r.GetStatus().GetCode() != want {
				t.Fatalf("%v, %v; want %s", r.GetStatus(), err, want)
			}
		}
	}

	// A remoting producer of that group at a is never asked: it would answer to a.
	var misdirected atomic.Bool
	c.call(a, appKeys, func(*remoting.Command) *remoting.Command { misdirected.Store(true); return nil },
		remoting.RequestHeartBeat, `{"clientID":"old","producerDataSet":[{"groupName":"T"}]}`)
	stream, err := app.Telemetry(app.ctx)
	if err != nil {
		t.Fatal(err)
	}
	_ = stream.Send(&pb.TelemetryCommand{Command: &pb.TelemetryCommand_Settings{Settings: &pb.Settings{
		PubSub: &pb.Settings_Publishing{Publishing: &pb.Publishing{Topics: []*pb.Resource{topicT}}}}}})
	is(pb.Code_OK)(stream.Recv())
	c.await(func() string {
		if r, err := app.QueryRoute(app.ctx, &pb.QueryRouteRequest{Topic: topicT}); len(r.GetMessageQueues()) == 0 {
			return fmt.Sprint(r, err)
		}
		return ""
	})
	is(pb.Code_UNAUTHORIZED)(other.send("forbidden", pb.MessageType_NORMAL))
	sent, err := app.send("open", pb.MessageType_TRANSACTION)
	is(pb.Code_OK)(sent, err)
	end := &pb.EndTransactionRequest{Topic: topicT, MessageId: "open", Resolution: pb.TransactionResolution_COMMIT}
	for range 3 { // after the first check without an answer, other producers are asked too
		command, err := stream.Recv()
		if end.TransactionId = command.GetRecoverOrphanedTransactionCommand().GetTransactionId(); err != nil ||
			end.TransactionId != sent.Entries[0].TransactionId {
			t.Fatalf("%v, %v; sent %v", command, err, sent)
		}
	}
	is(pb.Code_UNAUTHORIZED)(other.EndTransaction(other.ctx, end))
	is(pb.Code_OK)(app.EndTransaction(app.ctx, end))

	m, code := app.receive("G", "T")
	if _, refused := other.receive("G", "T"); string(m.GetBody()) != "open" || refused != pb.Code_UNAUTHORIZED {
		t.Fatalf("%v, %s; the other user got %s", m, code, refused)
	}
	deadLetter := &pb.ForwardMessageToDeadLetterQueueRequest{Group: &pb.Resource{Name: "G"}, Topic: topicT,
		ReceiptHandle: m.SystemProperties.GetReceiptHandle()}
	is(pb.Code_UNAUTHORIZED)(other.ForwardMessageToDeadLetterQueue(other.ctx, deadLetter))
	is(pb.Code_OK)(app.ForwardMessageToDeadLetterQueue(app.ctx, deadLetter))
	c.await(func() string { // b refuses by its copy of the users, because the dead letter is of T
		if _, code := other.receive("H", "%DLQ%G"); code != pb.Code_UNAUTHORIZED {
			return "a dead letter of T: " + code.String()
		}
		return ""
	})
	c.await(func() string {
		if m, code := app.receive("H", "%DLQ%G"); string(m.GetBody()) != "open" {
			return "no dead letter: " + code.String()
		}
		return ""
	})
	if misdirected.Load() {
		t.Error("a remoting producer at another group was asked")
	}

	replies := make(chan string, 100)
	send := func(topic, properties string) []string {
		return []string{"producerGroup", "p", "topic", topic, "defaultTopic", "TBW102", "defaultTopicQueueNums", "1",
			"queueId", "0", "sysFlag", "0", "bornTimestamp", "1", "flag", "0", "properties", properties}
	}
	c.call(b, appKeys, func(cmd *remoting.Command) *remoting.Command {
		replies <- string(cmd.Body)
		return &remoting.Command{}
	}, remoting.RequestSendMessage, "question", send("T", "REPLY_TO_CLIENT\x01asker\x02CORRELATION_ID\x01c")...)
	address, _ := clientcall.TagReplyAddress([]byte("asker"), "app")
	c.call(a, appKeys, nil, remoting.RequestSendReplyMessage, "answer", send("DefaultCluster_REPLY_TOPIC",
		"MSG_TYPE\x01reply\x02REPLY_TO_CLIENT\x01"+address+"\x02CORRELATION_ID\x01c\x02TTL\x013000")...)
	if len(replies) == 0 || <-replies != "answer" {
		t.Error("the requester has not got its reply")
	}
}

// TestSpreadReceiveLatency measures the time from the start of a send until one of the receives has its message, which
// wait on a topic in four groups.
func TestSpreadReceiveLatency(t *testing.T) {
	if *spreadReceives == 0 {
		t.Skip("a measurement: -spread-receives 1000")
	}
	c := startGroups(t, []int{1, 1, 1, 1})
	for _, n := range c.nodes {
		c.putShare(n.group, "T", 4)
	}
	const messages = 300
	arrived, sender := make(chan string, messages), dialGRPC(t, c.nodes[0], "sender", client.Credentials{})
	ctx, cancel := context.WithCancel(t.Context())
	var receivers sync.WaitGroup
	defer receivers.Wait()
	defer cancel()
	for i, n := range c.nodes {
		u := dialGRPC(t, n, n.id, client.Credentials{})
		u.ctx = metadata.NewOutgoingContext(ctx, metadata.Pairs("x-mq-client-id", n.id))
		receives := (*spreadReceives + i) / len(c.nodes)
		for range receives {
			receivers.Go(func() {
				for ctx.Err() == nil {
					if m, _ := u.receive("G", "T"); m != nil {
						arrived <- string(m.Body)
					}
				}
			})
		}
		waiting := regexp.MustCompile(fmt.Sprintf(`grpc_waiting_receives\S* %d\n`, receives))
		testkit.Eventually(t, "all receives wait", func() bool {
			return waiting.Match(httpPage(t, n.port, "/metrics"))
		})
	}
	var times []time.Duration
	for i := range messages {
		time.Sleep(20 * time.Millisecond)
		begin := time.Now()
		if r, err := sender.send(strconv.Itoa(i), pb.MessageType_NORMAL); r.GetStatus().GetCode() != pb.Code_OK {
			t.Fatal(r, err)
		} else if got := <-arrived; got != strconv.Itoa(i) {
			t.Fatalf("message %s came instead of %d", got, i)
		}
		times = append(times, time.Since(begin))
	}
	slices.Sort(times)
	t.Logf("%d waiting receives: median %v, 99 %% %v, longest %v", *spreadReceives, times[messages/2],
		times[messages*99/100], times[messages-1])
}
