package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

// TestGoClientsWithAccessControl: Apache's Go client with the right, a wrong and no secret key.
func TestGoClientsWithAccessControl(t *testing.T) {
	nightly(t)
	dir, at := t.TempDir(), freePorts(t, 1).Addresses(1)
	folder, tools := filepath.Join(dir, "security"), filepath.Join(dir, "security", "tools.yml")
	run := func(args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), serverBin(t), args...)
		cmd.Env = append(os.Environ(), "RAFTMQ_NAME_SERVERS="+at.Client, "RAFTMQ_CREDENTIALS="+tools)
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("raftmq %v: %v", args, err)
		}
		return string(out)
	}
	run("security", "init", folder, "--node", "n1=127.0.0.1")
	server := exec.Command(serverBin(t), "server", "--node-id", "n1", "--bootstrap-expect", "1", "--data-dir",
		filepath.Join(dir, "data"), "--security-dir", filepath.Join(folder, "n1"), "--tls-mode", "permissive",
		"--client-address", at.Client, "--raft-address", at.Raft, "--gossip-address", at.Gossip, "--http-address", at.HTTP)
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = server.Process.Kill()
		_ = server.Wait()
	})
	run("cluster", "wait", "--timeout", "60s")
	run("topic", "create", "T")
	_, secret, _ := strings.Cut(run("user", "create", "go-app"), "secretKey: ")
	run("acl", "set", "go-app", "--topic", "T", "--group", "g", "--allow", "pub,sub")
	run("acl", "set", "go-app", "--topic", "DefaultCluster_REPLY_TOPIC", "--allow", "pub")
	right := primitive.Credentials{AccessKey: "go-app", SecretKey: strings.TrimSpace(secret)}

	send := func(name string, option ...producer.Option) error {
		p, err := rocketmq.NewProducer(append(option, producer.WithNameServer([]string{at.Client}),
			producer.WithInstanceName(name), producer.WithGroupName("p-"+name), producer.WithRetry(0))...)
		if err != nil {
			t.Fatal(err)
		}
		if err := p.Start(); err != nil {
			return err
		}
		defer p.Shutdown()
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		_, err = p.SendSync(ctx, primitive.NewMessage("T", []byte(name)))
		return err
	}
	if err := send("right", producer.WithCredentials(right)); err != nil {
		t.Errorf("the right secret key: %v", err)
	}
	wrong := primitive.Credentials{AccessKey: "go-app", SecretKey: "x"}
	if err := send("wrong", producer.WithCredentials(wrong)); err == nil {
		t.Error("a wrong secret key: the message was sent")
	}
	if err := send("none"); err == nil {
		t.Error("no secret key: the message was sent")
	}

	useAsUser(t, at.Client, right)
}

// useAsUser consumes the message "right" of topic T, and then a batch, a retry, a transaction and a request.
func useAsUser(t *testing.T, addr string, right primitive.Credentials) {
	options := func(name string) []producer.Option {
		return []producer.Option{producer.WithNameServer([]string{addr}), producer.WithCredentials(right),
			producer.WithInstanceName(name), producer.WithGroupName(name)}
	}
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	p, err := rocketmq.NewProducer(options("user")...)
	must(p, err)
	must(p, p.Start())
	defer p.Shutdown()
	transactions, err := rocketmq.NewTransactionProducer(outcomes{}, options("transactions")...)
	must(transactions, err)
	must(transactions, transactions.Start())
	defer transactions.Shutdown()

	got := consumeAsUser(t, addr, right, p)
	message := func(body string) *primitive.Message { return primitive.NewMessage("T", []byte(body)) }
	must(p.SendSync(t.Context(), message("batch"), message("retry")))
	must(transactions.SendMessageInTransaction(t.Context(), message("commit")))
	for _, body := range []string{"right", "batch", "retry", "commit"} {
		eventually(t, 2*time.Minute, body+" is consumed", func() bool { _, ok := got.Load(body); return ok })
	}
	if m, err := p.Request(t.Context(), time.Minute, message("request")); err != nil || string(m.Body) != "reply" {
		t.Errorf("a request: %v, %v", m, err)
	}
	for _, body := range []string{"wrong", "none"} {
		if _, ok := got.Load(body); ok {
			t.Errorf("consumed %q, which was refused", body)
		}
	}
}

// consumeAsUser collects the bodies of topic T. It fails "retry" once, and replies to "request".
func consumeAsUser(t *testing.T, addr string, right primitive.Credentials, replier rocketmq.Producer) *sync.Map {
	got := &sync.Map{}
	c, err := rocketmq.NewPushConsumer(consumer.WithNameServer([]string{addr}), consumer.WithGroupName("g"),
		consumer.WithInstance("c"), consumer.WithCredentials(right),
		consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset))
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Subscribe("T", consumer.MessageSelector{}, func(ctx context.Context,
		messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
		for _, m := range messages {
			switch body := string(m.Body); {
			case body == "retry" && m.ReconsumeTimes == 0:
				return consumer.ConsumeRetryLater, nil
			case body == "request":
				reply, err := consumer.CreateReplyMessage(m, nil)
				if err == nil {
					reply.Body = []byte("reply")
					_, err = replier.SendSync(ctx, reply)
				}
				return consumer.ConsumeSuccess, err
			default:
				got.Store(body, true)
			}
		}
		return consumer.ConsumeSuccess, nil
	}); err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Shutdown() })
	return got
}
