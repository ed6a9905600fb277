package e2e

import (
	"crypto/rand"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"go.yaml.in/yaml/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
)

// onHost runs a command of raftmq on the host.
func (e *engine) onHost(args ...string) (string, error) {
	out, err := exec.Command(e.bin, args...).CombinedOutput()
	return string(out), err
}

// stockRoundTrip has stock clients on the host send a message to a topic, and receive it and the earlier ones.
func (e *engine) stockRoundTrip(topic string, nameServers []string, earlier ...string) (body string) {
	t := e.t
	e.made++
	names, group := primitive.NewPassthroughResolver(nameServers), fmt.Sprint("host", e.made)
	p, err := rocketmq.NewProducer(producer.WithNsResolver(names), producer.WithInstanceName(group))
	if err == nil {
		err = p.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer p.Shutdown()
	body = "from " + group
	eventually(t, 2*time.Minute, "a send to "+topic, func() bool {
		_, err := p.SendSync(t.Context(), primitive.NewMessage(topic, []byte(body)))
		return err == nil
	})
	box := &inbox{}
	_, stop := startPush(t, names, group, pushInstance(group), topic, consumer.MessageSelector{}, box.add)
	defer stop()
	box.await(t, append(slices.Clone(earlier), body))
	return body
}

// grpcSend asks an endpoint on the host for a route, and sends a message to the address in it, as the SDKs do.
func (e *engine) grpcSend(topic, endpoint string) (body string) {
	t := e.t
	service := func(address string) pb.MessagingServiceClient {
		conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithNoProxy(),
			grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		return pb.NewMessagingServiceClient(conn)
	}
	ctx := metadata.AppendToOutgoingContext(t.Context(), "x-mq-client-id", "host", "x-mq-language", "GO")
	asked, name := netip.MustParseAddrPort(endpoint), &pb.Resource{Name: topic}
	route, err := service(endpoint).QueryRoute(ctx, &pb.QueryRouteRequest{Topic: name, Endpoints: &pb.Endpoints{
		Scheme:    pb.AddressScheme_IPv4,
		Addresses: []*pb.Address{{Host: asked.Addr().String(), Port: int32(asked.Port())}},
	}})
	if len(route.GetMessageQueues()) == 0 {
		t.Fatalf("gRPC route at %s: %v, %v", endpoint, route, err)
	}
	broker := route.MessageQueues[0].Broker.Endpoints.Addresses[0]
	body = "over gRPC to " + endpoint
	message := &pb.Message{Topic: name, Body: []byte(body)}
	message.SystemProperties = &pb.SystemProperties{MessageId: rand.Text()}
	sent, err := service(fmt.Sprint(broker.Host, ":", broker.Port)).SendMessage(ctx,
		&pb.SendMessageRequest{Messages: []*pb.Message{message}})
	if sent.GetStatus().GetCode() != pb.Code_OK {
		t.Fatalf("gRPC send at %s: %v, %v", endpoint, sent, err)
	}
	return body
}

// TestImageWithoutArguments follows docs/getting-started/containers.md: one node behind published ports, its volume in
// a new container, and what Testcontainers does.
func TestImageWithoutArguments(t *testing.T) {
	e := newEngine(t)
	if e == nil {
		return
	}
	volume := t.TempDir()
	if err := os.Mkdir(filepath.Join(volume, "lost+found"), 0o700); err != nil {
		t.Fatal(err)
	}
	first := e.create("3f2a9c0d11be", "172.29.76.2")
	first.start(volume)
	first.publish(":9876", "9876")
	first.publish(":9879", "9879")
	e.awaitPage("http://localhost:9879/health/ready")
	e.awaitPage("http://localhost:9879/ui/")
	first.must(e.bin, "topic", "create", "orders")
	e.awaitPage("http://localhost:9879/v1/topics/orders")
	kept := []string{e.grpcSend("orders", "127.0.0.1:9876")}
	kept = append(kept, e.stockRoundTrip("orders", []string{"127.0.0.1:9876"}, kept...))
	e.stop(first)

	second := e.create("b77e01c4a5d2", "172.29.76.3")
	second.start(volume)
	address := second.publish("127.0.0.1:0", "9886")
	e.awaitPage("http://" + second.publish("127.0.0.1:0", "9879") + "/health/ready")
	eventually(t, 2*time.Minute, "a command says that the node does not know its published port", func() bool {
		out, err := e.onHost("topic", "describe", "orders", "--timeout=2s", "--name-servers", address)
		return err != nil && strings.Contains(out, "routes name 127.0.0.1:9886, which does not answer from here") &&
			strings.Contains(out, "raftmq node advertise")
	})
	kept = append(kept, e.grpcSend("orders", address))
	second.must(e.bin, "node", "advertise", address)
	e.stockRoundTrip("orders", []string{address}, kept...)
	second.must(e.bin, "topic", "describe", "orders")
}

// composeService is what the engine needs of a service of compose.yaml.
type composeService struct {
	Hostname    string
	Environment map[string]string
	Healthcheck struct{ Test []string }
	Ports       []string
	Networks    map[string]map[string]string
}

// TestCompose: the nodes of compose.yaml serve the host and a neighbouring container at once.
func TestCompose(t *testing.T) {
	e := newEngine(t)
	if e == nil {
		return
	}
	var file struct{ Services map[string]composeService }
	text, err := os.ReadFile(filepath.Join(packagingFiles, "files", "compose.yaml"))
	if err == nil {
		err = yaml.Unmarshal(text, &file)
	}
	if err != nil {
		t.Fatal(err)
	}
	var nodes []*container
	var healthChecks [][]string
	for _, s := range file.Services {
		env := []string{"RAFTMQ_MAPPED_FILE_SIZE_COMMIT_LOG=16MiB",
			fmt.Sprint("RAFTMQ_RAFT_HEARTBEAT_TIMEOUT=", heartbeatTimeout()),
			fmt.Sprint("RAFTMQ_RAFT_ELECTION_TIMEOUT=", heartbeatTimeout())}
		for name, value := range s.Environment {
			env = append(env, name+"="+value)
		}
		c := e.create(s.Hostname, s.Networks["raftmq"]["ipv4_address"])
		c.start(t.TempDir(), env...)
		for _, ports := range s.Ports {
			i := strings.LastIndexByte(ports, ':')
			c.publish(ports[:i], ports[i+1:])
		}
		nodes = append(nodes, c)
		healthChecks = append(healthChecks, append([]string{e.bin}, s.Healthcheck.Test[2:]...)) // after CMD raftmq
	}
	for i, c := range nodes {
		eventually(t, 2*time.Minute, "a healthy container", func() bool {
			return c.command(healthChecks[i]...).Run() == nil
		})
	}
	nameServers := func(side string) string {
		_, rest, _ := strings.Cut(string(text), side)
		return strings.Fields(rest)[0]
	}
	outside, inside := nameServers("on the host:"), nameServers("of network raftmq:")
	neighbour := e.create("app", "172.29.76.50")
	neighbour.must(e.bin, "cluster", "wait", "--timeout=2m", "--name-servers", inside)
	neighbour.must("sh", "-c", `echo neighbour | "$0" produce --topic orders --name-servers "$1"`, e.bin, inside)
	fromHost := e.stockRoundTrip("orders", strings.Split(outside, ";"), "neighbour")
	if got := neighbour.must(e.bin, "consume", "--topic=orders", "--group=app", "--from=first", "--max=2",
		"--name-servers", inside); !strings.Contains(got, fromHost) {
		t.Errorf("the neighbour has received %q", got)
	}
	eventually(t, 2*time.Minute, "the status on the host finds all nodes", func() bool {
		out, err := e.onHost("cluster", "status")
		return err == nil && strings.Contains(out, "127.0.0.1:9896") && !strings.Contains(out, "routes name")
	})
	e.awaitPage("http://localhost:9879/v1/cluster")
	e.stop(nodes...)
}
