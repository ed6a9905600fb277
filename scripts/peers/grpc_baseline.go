package main

import (
	"context"
	"crypto/md5"
	"crypto/tls"
	"fmt"
	"log"
	"net"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync"
	"time"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// baselineCommand is the first argument with which this program is the baseline.
const baselineCommand = "grpc-baseline"

// startBaseline starts a server that stores nothing. It shows what TLS, grpc-go and the SDK cost by themselves.
func startBaseline(ctx context.Context, c *cluster) (opener, error) {
	if _, err := (raftmq{tls: true}).secure(ctx, c.path("security")); err != nil {
		return nil, err
	}
	address := loopback(c.ports(1))
	open := func(_ context.Context, topic string, _ bool) (application, error) { return openSDK(address, topic) }
	return open, c.launch(must(os.Executable()), baselineCommand, address, c.path("security/n1"))
}

// serveBaseline does not return. Its options are those that matter for the speed of a node's gRPC server.
func serveBaseline(address, keys string) {
	debug.SetGCPercent(800) // Its tiny heap would otherwise be collected far more often than a node's heap.
	certificate := must(tls.LoadX509KeyPair(filepath.Join(keys, "node.pem"), filepath.Join(keys, "node-key.pem")))
	server := grpc.NewServer(grpc.Creds(credentials.NewServerTLSFromCert(&certificate)), grpc.NumStreamWorkers(128),
		grpc.StaticStreamWindowSize(256<<10), grpc.StaticConnWindowSize(8<<20))
	pb.RegisterMessagingServiceServer(server, &baseline{})
	log.Fatal(server.Serve(must(net.Listen("tcp", address))))
}

var (
	statusOK     = &pb.Status{Code: pb.Code_OK, Message: "OK"}
	preparedSend = &pb.SendMessageResponse{Status: statusOK, Entries: []*pb.SendResultEntry{{Status: statusOK}}}
	preparedAck  = &pb.AckMessageResponse{Status: statusOK, Entries: []*pb.AckMessageResultEntry{{Status: statusOK}}}
)

// baseline delivers the first message that it has got, once for each send.
type baseline struct {
	pb.UnimplementedMessagingServiceServer

	mu          sync.Mutex
	delivery    *pb.ReceiveMessageResponse
	undelivered int32
}

func (*baseline) QueryRoute(_ context.Context, request *pb.QueryRouteRequest) (*pb.QueryRouteResponse, error) {
	response := &pb.QueryRouteResponse{Status: statusOK}
	for id := range int32(queuesOfOneTopic) {
		response.MessageQueues = append(response.MessageQueues, &pb.MessageQueue{
			Topic:      request.Topic,
			Id:         id,
			Permission: pb.Permission_READ_WRITE,
			Broker:     &pb.Broker{Name: "baseline", Endpoints: request.Endpoints},
		})
	}
	return response, nil
}

func (*baseline) Heartbeat(context.Context, *pb.HeartbeatRequest) (*pb.HeartbeatResponse, error) {
	return &pb.HeartbeatResponse{Status: statusOK}, nil
}

func (*baseline) Telemetry(stream pb.MessagingService_TelemetryServer) error {
	for {
		command, err := stream.Recv()
		if err != nil {
			return err
		}
		if publishing := command.GetSettings().GetPublishing(); publishing != nil {
			publishing.MaxBodySize, publishing.ValidateMessageType = 4<<20, false
		}
		if err := stream.Send(command); err != nil {
			return err
		}
	}
}

func (b *baseline) SendMessage(_ context.Context, request *pb.SendMessageRequest) (*pb.SendMessageResponse, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.delivery == nil || b.delivery.GetMessage().Topic.Name != request.Messages[0].Topic.Name {
		b.delivery, b.undelivered = deliveryOf(request.Messages[0]), 0
	}
	b.undelivered++
	return preparedSend, nil
}

// deliveryOf adds to a message what a broker adds.
func deliveryOf(m *pb.Message) *pb.ReceiveMessageResponse {
	system := m.SystemProperties
	system.BodyEncoding = pb.Encoding_IDENTITY
	system.BodyDigest = &pb.Digest{Type: pb.DigestType_MD5, Checksum: fmt.Sprintf("%X", md5.Sum(m.Body))}
	system.StoreTimestamp, system.StoreHost = timestamppb.Now(), loopback(firstPort)
	system.ReceiptHandle = new("1000 1700000000000 60000 0 0 baseline 0 1000")
	system.QueueOffset, system.DeliveryAttempt = new(int64(1000)), new(int32(1))
	system.InvisibleDuration = durationpb.New(time.Minute)
	return &pb.ReceiveMessageResponse{Content: &pb.ReceiveMessageResponse_Message{Message: m}}
}

func (b *baseline) ReceiveMessage(r *pb.ReceiveMessageRequest, stream pb.MessagingService_ReceiveMessageServer) error {
	b.mu.Lock()
	delivery, count := b.delivery, min(b.undelivered, r.BatchSize)
	b.undelivered -= count
	b.mu.Unlock()
	if count == 0 {
		time.Sleep(receiveWait) // A broker would hold this receive too.
	}
	for range count {
		if err := stream.Send(delivery); err != nil {
			return err
		}
	}
	return stream.Send(&pb.ReceiveMessageResponse{Content: &pb.ReceiveMessageResponse_Status{Status: statusOK}})
}

func (*baseline) AckMessage(context.Context, *pb.AckMessageRequest) (*pb.AckMessageResponse, error) {
	return preparedAck, nil
}
