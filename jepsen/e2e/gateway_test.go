package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"raftmq/jepsen"
	"raftmq/jepsen/cluster"
	"raftmq/transport/remoting"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

// Stock clients without TLS work through a gateway with nodes that require TLS and a user. The producer never retries,
// so each send that the gateway does not carry through a change of the leader fails the test.
func TestGatewayWithStockClients(t *testing.T) {
	long(t)
	t.Parallel()
	c, err := cluster.New(cluster.Config{Dir: t.TempDir(), Binary: serverBin(t), Gateways: 1,
		Flags: append(jepsen.DefaultFlags(), "--standby-names")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	security, gateway := filepath.Join(c.Dir(), "security"), c.Gateways()[0]
	create := c.LocalCommand(t.Context(), "security", "init", security)
	for _, n := range c.Nodes() {
		create.Args = append(create.Args, "--node", n.ID+"=127.0.0.1")
		n.Flags = []string{"--security-dir", filepath.Join(security, n.ID)}
	}
	gateway.Flags = []string{"--tls-ca", security + "/ca.pem", "--client-timeout", "30s"}
	if err := errors.Join(create.Run(), c.StartAll()); err != nil {
		t.Fatal(err)
	}
	u := newGRPCUser(t, c.Nodes()...)
	u.env = []string{"RAFTMQ_CREDENTIALS=" + security + "/tools.yml", "RAFTMQ_TLS_CA=" + security + "/ca.pem"}
	u.raftmq("cluster", "wait")
	u.withTopic("--queues", "2")
	_, secret, _ := strings.Cut(u.raftmq("user", "create", "app"), "secretKey: ")
	user := primitive.Credentials{AccessKey: "app", SecretKey: strings.Fields(secret)[0]}
	u.raftmq("acl", "set", "app", "--topic", u.name, "--group", u.name, "--allow", "pub,sub")
	eventually(t, time.Minute, "the gateway is ready", func() bool {
		return strings.Contains(gatewayPage(t, gateway, "/health/ready"), `"ok":true`)
	})

	stranger := invoke(t, dial(t, gateway.Broker), sendRequest(u.name, 0, "stranger", ""))
	if stranger.Code != remoting.ResponseNoPermission {
		t.Errorf("a send without a signature: %d %s", stranger.Code, stranger.Remark)
	}

	names := primitive.NewPassthroughResolver(c.NameServersOf(0))
	var consumed sync.Map
	startPush(t, names, u.name, u.name, u.name, consumer.MessageSelector{},
		func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
			consumed.Store(string(messages[0].Body), nil)
			return consumer.ConsumeSuccess, nil
		}, consumer.WithCredentials(user))
	p := newProducer(t, c, producer.WithNsResolver(names), producer.WithCredentials(user), producer.WithRetry(0))
	sent := map[int]int64{} // by queue
	sendAndConsume := func(when string) {
		for i := range 4 {
			body := fmt.Sprint(when, i)
			r, err := p.SendSync(t.Context(), primitive.NewMessage(u.name, []byte(body)))
			if err != nil || r.QueueOffset != sent[r.MessageQueue.QueueId] ||
				r.MessageQueue.BrokerName != cluster.BrokerGroup {
				t.Fatalf("%s: %v, %v", when, r, err)
			}
			sent[r.MessageQueue.QueueId]++
			eventually(t, time.Minute, body+" is consumed", func() bool { _, ok := consumed.Load(body); return ok })
		}
	}
	sendAndConsume("at first")
	u.raftmq("cluster", "transfer")
	sendAndConsume("after a transfer")
	if err := c.Node(strings.Fields(u.raftmq("cluster", "leader"))[0]).Pause(); err != nil {
		t.Fatal(err)
	}
	sendAndConsume("with a frozen leader")

	u.balancer, u.credentials.AccessKey, u.credentials.AccessSecret = gateway.NameServer, "app", user.SecretKey
	u.send(u.producer(), u.message("over gRPC"))
	_, repeated, _ := strings.Cut(gatewayPage(t, gateway, "/metrics"), "\nraftmq_gateway_repeated_requests_total ")
	if repeated == "" || repeated[0] == '0' {
		t.Errorf("repeated requests: %.20q", repeated)
	}
}

func gatewayPage(t *testing.T, g *cluster.Gateway, path string) string {
	resp, err := http.Get("http://" + g.HTTP + path)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

func TestTransferWithForward(t *testing.T) {
	long(t)
	t.Parallel()
	c := startCluster(t, cluster.Config{Flags: steadyFlags()})
	u := newGRPCUser(t, c.Nodes()...).withTopic()
	for _, step := range []struct {
		flag, says string
		code       int32
	}{
		{"--forward=false", "can fail for up to 30 s", remoting.ResponseServiceNotAvailable},
		{"--forward", "forwards writes for the next 34 s", remoting.ResponseSuccess},
	} {
		former := dial(t, leaderOf(t, c).Addrs.Client)
		if out := u.raftmq("cluster", "transfer", step.flag); !strings.Contains(out, step.says) {
			t.Errorf("%s: %s", step.flag, out)
		}
		serving(t, c)
		if resp := invoke(t, former, sendRequest(u.name, 0, "m", "")); resp.Code != step.code {
			t.Errorf("%s: the former leader responds %d %s", step.flag, resp.Code, resp.Remark)
		}
	}
}
