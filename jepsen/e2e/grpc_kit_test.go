package e2e

import (
	"cmp"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"raftmq/jepsen/cluster"

	sdk "github.com/apache/rocketmq-clients/golang/v5"
	sdkkeys "github.com/apache/rocketmq-clients/golang/v5/credentials"
)

// logSDK moves the log of the gRPC SDK out of the user's home folder.
var logSDK = sync.OnceFunc(func() {
	_ = os.Setenv(sdk.CLIENT_LOG_ROOT, binDir)
	sdk.ResetLogger()
})

// grpcUser is an application that uses Apache's gRPC SDK with its defaults, which include TLS. Its topic and its group
// are named after the test.
type grpcUser struct {
	t           *testing.T
	name        string
	endpoints   string
	balancer    string // if not empty, its clients have this address instead
	credentials sdkkeys.SessionCredentials
	env         []string // of its commands
}

func newGRPCUser(t *testing.T, nodes ...*cluster.Node) *grpcUser {
	logSDK()
	var addrs []string
	for _, n := range nodes {
		addrs = append(addrs, n.Addrs.Client)
	}
	return &grpcUser{t: t, name: topicName(t), endpoints: strings.Join(addrs, ";")}
}

func (u *grpcUser) config() *sdk.Config {
	return &sdk.Config{Endpoint: cmp.Or(u.balancer, u.endpoints), ConsumerGroup: u.name, Credentials: &u.credentials}
}

// raftmq runs a command against the user's nodes, and returns what it has printed.
func (u *grpcUser) raftmq(args ...string) string {
	u.t.Helper()
	args = append(args, "--name-servers", u.endpoints, "--timeout", "1m")
	cmd := exec.CommandContext(u.t.Context(), serverBin(u.t), args...)
	cmd.Env = append(os.Environ(), u.env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		u.t.Fatalf("raftmq %v: %v\n%s", args, err, out)
	}
	return string(out)
}

func (u *grpcUser) withTopic(flags ...string) *grpcUser {
	u.raftmq(append([]string{"topic", "create", u.name}, flags...)...)
	return u
}

type sdkClient interface {
	Start() error
	GracefulStop() error
	SetRequestTimeout(time.Duration)
}

// start starts a client that ends with the test. Its requests may take long, because the machine may be busy.
func (u *grpcUser) start(client sdkClient, err error) {
	u.t.Helper()
	if err == nil {
		client.SetRequestTimeout(20 * time.Second)
		err = client.Start()
	}
	if err != nil {
		u.t.Fatal(err)
	}
	u.t.Cleanup(func() { go func() { _ = client.GracefulStop() }() }) // a push consumer waits for its receive
}

func (u *grpcUser) producer(options ...sdk.ProducerOption) sdk.Producer {
	u.t.Helper()
	p, err := sdk.NewProducer(u.config(), append(options, sdk.WithTopics(u.name))...)
	u.start(p, err)
	return p
}

func (u *grpcUser) subscription() map[string]*sdk.FilterExpression {
	return map[string]*sdk.FilterExpression{u.name: sdk.SUB_ALL}
}

func (u *grpcUser) simpleConsumer() sdk.SimpleConsumer {
	u.t.Helper()
	c, err := sdk.NewSimpleConsumer(u.config(), sdk.WithSimpleSubscriptionExpressions(u.subscription()))
	u.start(c, err)
	return c
}

func (u *grpcUser) pushConsumer(consume func(*sdk.MessageView) sdk.ConsumerResult) {
	u.t.Helper()
	u.start(sdk.NewPushConsumer(u.config(), sdk.WithPushSubscriptionExpressions(u.subscription()),
		sdk.WithPushMessageListener(&sdk.FuncMessageListener{Consume: consume})))
}

// pushInto starts a push consumer that puts all bodies into an inbox.
func (u *grpcUser) pushInto(box *inbox) {
	u.pushConsumer(func(m *sdk.MessageView) sdk.ConsumerResult {
		box.mu.Lock()
		defer box.mu.Unlock()
		if box.got == nil {
			box.got = map[string]int{}
		}
		box.got[string(m.GetBody())]++
		return sdk.SUCCESS
	})
}

func (u *grpcUser) message(body string) *sdk.Message {
	return &sdk.Message{Topic: u.name, Body: []byte(body)}
}

func (u *grpcUser) send(p sdk.Producer, m *sdk.Message) *sdk.SendReceipt {
	u.t.Helper()
	receipts, err := p.Send(u.t.Context(), m)
	if err != nil {
		u.t.Fatal(err)
	}
	return receipts[0]
}

// receive waits for one message, which is then invisible for an hour.
func (u *grpcUser) receive(c sdk.SimpleConsumer) *sdk.MessageView {
	u.t.Helper()
	for ctx := withTimeout(u.t, 2*time.Minute); ; time.Sleep(20 * time.Millisecond) {
		messages, err := c.Receive(ctx, 1, time.Hour)
		if len(messages) > 0 {
			return messages[0]
		} else if ctx.Err() != nil {
			u.t.Fatalf("no message came: %v", err)
		}
	}
}
