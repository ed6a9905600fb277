package workload

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha1"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strconv"
	"time"

	"raftmq/commitlog/record"
	"raftmq/jepsen/checker"
	"raftmq/jepsen/cluster"
	"raftmq/jepsen/history"
	"raftmq/transport/client"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// These clients use Apache's generated code without its SDK, which hides its attempts and chooses the message ids.

const (
	grpcTimeout   = 3 * time.Second  // as the SDKs have it
	grpcInvisible = 10 * time.Second // the shortest that is allowed
	// copyProperty numbers the stored copies of messages, because a retry does not say which one it was made of.
	copyProperty = "copy"
)

// grpcClient calls one node, whether or not that leads, and takes the next node after an error.
type grpcClient struct {
	cluster *cluster.Cluster
	name    string
	addrs   []string
	next    int
	conn    *grpc.ClientConn
}

// call makes one call, which returns its status. An error with ErrRefused means that no node was reached.
func (c *grpcClient) call(
	ctx context.Context, timeout time.Duration, f func(context.Context, pb.MessagingServiceClient) (*pb.Status, error),
) (pb.Code, error) {
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(ctx, "x-mq-client-id", c.name), timeout)
	defer cancel()
	if err := c.connect(ctx); err != nil {
		c.Close()
		return 0, fmt.Errorf("%w: %w", ErrRefused, err)
	}
	status, err := f(signed(ctx), pb.NewMessagingServiceClient(c.conn))
	code := status.GetCode()
	if err == nil && code != pb.Code_OK && code != pb.Code_MESSAGE_NOT_FOUND && code != pb.Code_INVALID_RECEIPT_HANDLE {
		err = fmt.Errorf("workload: %s: %s", code, status.GetMessage())
	}
	if err != nil {
		c.Close()
	}
	return code, err
}

// signed adds the signature of the context's user to a call, if the context has a user.
func signed(ctx context.Context) context.Context {
	user := client.OptionsOf(ctx).Credentials
	if user.AccessKey == "" {
		return ctx
	}
	now := time.Now().UTC().Format("20060102T150405Z")
	mac := hmac.New(sha1.New, []byte(user.SecretKey))
	mac.Write([]byte(now))
	authorization := fmt.Sprintf("MQv2-HMAC-SHA1 Credential=%s, SignedHeaders=x-mq-date-time, Signature=%x",
		user.AccessKey, mac.Sum(nil))
	return metadata.AppendToOutgoingContext(ctx, "x-mq-date-time", now, "authorization", authorization)
}

func (c *grpcClient) addr() string { return c.addrs[c.next%len(c.addrs)] }

func (c *grpcClient) connect(ctx context.Context) (err error) {
	if c.conn != nil {
		return nil
	}
	c.conn, err = grpc.NewClient("passthrough:///"+c.addr(), grpc.WithContextDialer(c.cluster.DialGRPC),
		grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	c.conn.Connect()
	for state := c.conn.GetState(); state != connectivity.Ready; state = c.conn.GetState() {
		if state == connectivity.TransientFailure || !c.conn.WaitForStateChange(ctx, state) {
			return fmt.Errorf("no connection to %s", c.addr())
		}
	}
	return nil
}

// Close ends the connection. A further call goes to the next node.
func (c *grpcClient) Close() {
	if c.conn != nil {
		_ = c.conn.Close()
	}
	c.conn, c.next = nil, c.next+1
}

type grpcSender struct {
	grpcClient
	w *Queue
}

func (s *grpcSender) Send(ctx context.Context, batch ...*Message) (Ack, error) {
	m, cfg := batch[0], &s.w.cfg
	if m.copy == 0 || cfg.Kind != checker.GRPCDedup { // a dedup window wants the same bytes, and stores one copy
		m.copy = s.w.copies.Add(1)
	}
	m.UniqKey = cmp.Or(m.UniqKey, fmt.Sprint(s.name, "-", m.copy))
	ack, system := Ack{Queue: -1, Node: s.addr()}, &pb.SystemProperties{MessageId: m.UniqKey}
	if m.Key != "" {
		queue := record.JavaHash(m.Key) % int32(cfg.Queues)
		ack.Queue, system.MessageGroup = max(queue, -queue), &m.Key
	}
	if m.Delay > 0 {
		system.DeliveryTimestamp = timestamppb.New(m.dueTime())
	}
	request := &pb.SendMessageRequest{Messages: []*pb.Message{{
		Topic:            &pb.Resource{Name: cfg.Topic},
		UserProperties:   map[string]string{copyProperty: strconv.FormatInt(m.copy, 10)},
		SystemProperties: system,
		Body:             m.Body,
	}}}
	_, err := s.call(ctx, cmp.Or(cfg.SendTimeout, grpcTimeout),
		func(ctx context.Context, c pb.MessagingServiceClient) (*pb.Status, error) {
			response, err := c.SendMessage(ctx, request)
			for _, entry := range response.GetEntries() {
				ack.Offset, ack.RecallHandle = entry.Offset, entry.RecallHandle
			}
			return response.GetStatus(), err
		})
	return ack, err
}

func (s *grpcSender) recall(ctx context.Context, m *Message, handle string) (wish string) {
	request := &pb.RecallMessageRequest{Topic: &pb.Resource{Name: s.w.cfg.Topic}, RecallHandle: handle}
	for handle != "" && time.Now().Before(m.due) {
		code, _ := s.call(ctx, grpcTimeout, func(ctx context.Context, c pb.MessagingServiceClient) (*pb.Status, error) {
			response, err := c.RecallMessage(ctx, request)
			return response.GetStatus(), err
		})
		if code == pb.Code_OK {
			return history.WishRecalled
		}
		if !sleep(ctx, 20*time.Millisecond) {
			break
		}
	}
	return history.WishEither
}

// grpcConsumer is a simple consumer.
type grpcConsumer struct {
	grpcClient
	popWorker
	group, topic *pb.Resource
	queues       int64
}

func (w *Queue) newGRPCConsumer(
	ctx context.Context, addrs []string, name, group string, first int, ordered bool,
) (Consumer, error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	c := &grpcConsumer{
		grpcClient: grpcClient{cluster: w.cluster, name: name, addrs: addrs, next: first},
		popWorker:  w.popWorker(group, ordered),
		group:      &pb.Resource{Name: group},
		topic:      &pb.Resource{Name: w.cfg.Topic},
		queues:     int64(w.cfg.Queues),
	}
	running := &popConsumer{stop: cancel, done: make(chan struct{})}
	if err := c.setUp(ctx); err != nil {
		cancel()
		return nil, err
	}
	go func() {
		defer close(running.done)
		defer c.Close()
		for c.consume(ctx, popPoll) == nil || sleep(ctx, 50*time.Millisecond) {
		}
	}()
	return running, nil
}

// setUp creates the group, and receives once, which fixes where a new group begins.
func (c *grpcConsumer) setUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	settings := fmt.Sprintf(`"consumeMessageOrderly":%t,"retryMaxTimes":1000`, c.ordered)
	if err := CreateGroup(ctx, c.addrs, c.group.Name, settings); err != nil {
		return err
	}
	for {
		if err := c.consume(ctx, 0); err == nil || !sleep(ctx, 50*time.Millisecond) {
			return err
		}
	}
}

// consume receives once and works on what it gets. As the SDKs do, it drops an answer that is not complete.
func (c *grpcConsumer) consume(ctx context.Context, wait time.Duration) error {
	var batch []popped
	began, timeout := c.rec.Now(), wait+grpcTimeout
	_, err := c.call(ctx, timeout, func(call context.Context, s pb.MessagingServiceClient) (*pb.Status, error) {
		stream, err := s.ReceiveMessage(call, &pb.ReceiveMessageRequest{
			Group:              c.group,
			MessageQueue:       &pb.MessageQueue{Topic: c.topic},
			BatchSize:          16,
			InvisibleDuration:  durationpb.New(grpcInvisible),
			LongPollingTimeout: durationpb.New(wait),
		})
		var status *pb.Status
		for err == nil {
			var part *pb.ReceiveMessageResponse
			if part, err = stream.Recv(); part.GetMessage() != nil {
				batch = append(batch, c.popped(ctx, part.GetMessage()))
			}
			status = cmp.Or(status, part.GetStatus())
		}
		if errors.Is(err, io.EOF) {
			err = nil
		}
		return status, err
	})
	if err != nil {
		return err
	}
	return c.work(began, batch)
}

// popped describes a message. Its offset names the stored copy, and in an orderly group it ascends along each queue.
func (c *grpcConsumer) popped(ctx context.Context, m *pb.Message) popped {
	system := m.SystemProperties
	op := history.Op{
		Kind:    history.Receive,
		Process: c.name,
		Group:   c.group.Name,
		Outcome: history.OK,
		Value:   ValueOf(m.Body),
		UniqKey: system.MessageId,
		Topic:   c.topic.Name,
		Queue:   -1,
		Size:    len(m.Body),
		Sum:     crc32.ChecksumIEEE(m.Body),
		Tries:   int(system.GetDeliveryAttempt()) - 1,
		Delay:   grpcInvisible,
	}
	if op.Offset, _ = strconv.ParseInt(m.UserProperties[copyProperty], 10, 64); c.ordered {
		op.Offset, op.Key = system.GetQueueOffset()*c.queues+int64(system.QueueId), system.GetMessageGroup()
		op.Queue = -2 // these offsets must not be compared with the numbers of copies
	}
	return popped{
		op:       op,
		giveBack: func() { c.giveBack(ctx, system.GetReceiptHandle()) },
		ack:      func() (string, error) { return c.acknowledge(ctx, system.GetReceiptHandle()) },
	}
}

func (c *grpcConsumer) giveBack(ctx context.Context, handle string) {
	_, _ = c.call(ctx, grpcTimeout, func(ctx context.Context, s pb.MessagingServiceClient) (*pb.Status, error) {
		response, err := s.ChangeInvisibleDuration(ctx, &pb.ChangeInvisibleDurationRequest{
			Group:             c.group,
			Topic:             c.topic,
			ReceiptHandle:     handle,
			InvisibleDuration: durationpb.New(200 * time.Millisecond),
		})
		return response.GetStatus(), err
	})
}

func (c *grpcConsumer) acknowledge(ctx context.Context, handle string) (stale string, err error) {
	code, err := c.call(ctx, grpcTimeout, func(ctx context.Context, s pb.MessagingServiceClient) (*pb.Status, error) {
		response, err := s.AckMessage(ctx, &pb.AckMessageRequest{
			Group:   c.group,
			Topic:   c.topic,
			Entries: []*pb.AckMessageEntry{{ReceiptHandle: handle}},
		})
		return response.GetStatus(), err
	})
	if code != pb.Code_OK {
		stale = code.String()
	}
	return stale, err
}
