package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/transport/remoting"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	sdk "github.com/apache/rocketmq-clients/golang/v5"
	sdkkeys "github.com/apache/rocketmq-clients/golang/v5/credentials"
)

// TestGRPC runs Apache's gRPC SDK for Go against a follower, so that every call is forwarded.
func TestGRPC(t *testing.T) {
	long(t)
	t.Parallel()
	c := startCluster(t, cluster.Config{
		Flags: steadyFlags("--transaction-timeout", "1s", "--transaction-check-interval", "1s"),
	})
	for name, test := range map[string]func(*grpcUser, *cluster.Cluster){
		"to remoting":   grpcToRemoting,
		"from remoting": grpcFromRemoting,
		"order":         grpcOrder,
		"priorities":    grpcPriorities,
		"timers":        grpcTimers,
		"transactions":  grpcTransactions,
		"dead letter":   grpcDeadLetter,
		"tools":         grpcTools,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newGRPCUser(t, followerOf(t, c)), c)
		})
	}
}

func grpcToRemoting(u *grpcUser, c *cluster.Cluster) {
	m := u.withTopic().message("Grüße")
	m.SetTag("tag")
	m.SetKeys("k1", "k2")
	m.AddProperty("colour", "grün")
	id := u.send(u.producer(), m).MessageID
	got := make(chan *primitive.MessageExt, 16)
	startPush(u.t, primitive.NewPassthroughResolver(c.ClientAddrs()), u.name, pushInstance(u.name), u.name,
		consumer.MessageSelector{Type: consumer.TAG, Expression: "tag"},
		func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
			got <- messages[0]
			return consumer.ConsumeSuccess, nil
		})
	eventually(u.t, time.Minute, "the delivery", func() bool { return len(got) > 0 })
	if m := <-got; m.MsgId != id || string(m.Body) != "Grüße" || m.GetKeys() != "k1 k2" ||
		m.GetProperty("colour") != "grün" {
		u.t.Errorf("%v, want the id %s", m, id)
	}
}

func grpcFromRemoting(u *grpcUser, c *cluster.Cluster) {
	body := strings.Repeat("large enough to be compressed ", 1000)
	m := primitive.NewMessage(u.withTopic().name, []byte(body)).WithTag("tag").WithKeys([]string{"k1", "k2"})
	m.WithProperty("colour", "grün")
	sent, err := newProducer(u.t, c).SendSync(u.t.Context(), m)
	if err != nil {
		u.t.Fatal(err)
	}
	if got := u.receive(u.simpleConsumer()); got.GetMessageId() != sent.MsgID || string(got.GetBody()) != body ||
		*got.GetTag() != "tag" || !slices.Equal(got.GetKeys(), []string{"k1", "k2"}) ||
		fmt.Sprint(got.GetProperties()) != "map[colour:grün]" {
		u.t.Errorf("%.300v, want the id %s", got, sent.MsgID)
	}
}

func grpcOrder(u *grpcUser, _ *cluster.Cluster) {
	var mu sync.Mutex
	got, want, count := map[string][]string{}, []string{}, 0
	p := u.withTopic("--message-type", "fifo").producer()
	for range 2 {
		u.pushConsumer(func(m *sdk.MessageView) sdk.ConsumerResult {
			mu.Lock()
			defer mu.Unlock()
			got[*m.GetMessageGroup()] = append(got[*m.GetMessageGroup()], string(m.GetBody()))
			count++
			return sdk.SUCCESS
		})
	}
	for i := range 60 {
		want = append(want, fmt.Sprint(i))
		for _, group := range []string{"a", "b", "c"} {
			m := u.message(want[i])
			m.SetMessageGroup(group)
			u.send(p, m)
		}
	}
	eventually(u.t, time.Minute, "all deliveries", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return count >= 3*len(want)
	})
	for group, bodies := range got {
		if !slices.Equal(bodies, want) {
			u.t.Errorf("group %s: %v", group, bodies)
		}
	}
}

func grpcPriorities(u *grpcUser, _ *cluster.Cluster) {
	p := u.withTopic("--message-type", "priority", "--queues", "3").producer()
	consumer := u.simpleConsumer()
	for _, priority := range []int32{0, 7, 1} {
		m := u.message(fmt.Sprint(priority))
		m.SetPriority(priority)
		u.send(p, m)
	}
	lines := filepath.Join(u.t.TempDir(), "lines")
	if err := os.WriteFile(lines, []byte("1a\n1b\n1c\n"), 0o600); err != nil {
		u.t.Fatal(err)
	}
	u.raftmq("produce", "--topic", u.name, "--priority", "1", lines)
	if err := consumer.ChangeInvisibleDuration(u.receive(consumer), 0); err != nil {
		u.t.Fatal(err)
	}
	type level struct{ Priority, Lag int }
	var group struct{ Queues []level }
	err := json.Unmarshal([]byte(u.raftmq("group", "describe", u.name, "--json")), &group)
	if err != nil || !slices.Equal(group.Queues, []level{{0, 1}, {1, 4}, {2, 1}}) {
		u.t.Errorf("the lags are %v, error %v", group.Queues, err)
	}
	for _, want := range []string{"7", "1", "1a", "1b", "1c", "0"} {
		if m := u.receive(consumer); string(m.GetBody()) != want {
			u.t.Errorf("%s comes instead of %s", m.GetBody(), want)
		}
	}
	for _, flag := range []string{"--priority-factor=40", "--retry-max-times=3"} {
		if out := u.raftmq("group", "set", u.name, flag); !strings.Contains(out, "priority factor 40") {
			u.t.Errorf("group set %s: %s", flag, out)
		}
	}
}

func grpcTimers(u *grpcUser, _ *cluster.Cluster) {
	p := u.withTopic().producer()
	send := func(body string, due time.Time) *sdk.SendReceipt {
		m := u.message(body)
		m.SetDelayTimestamp(due)
		return u.send(p, m)
	}
	recalled, due := send("recalled", time.Now().Add(time.Hour)), time.Now().Add(2*time.Second)
	if id, err := p.Recall(u.t.Context(), u.name, recalled.RecallHandle); id != recalled.MessageID || err != nil {
		u.t.Errorf("recall: %q, %v", id, err)
	}
	send("due", due)
	if m := u.receive(u.simpleConsumer()); string(m.GetBody()) != "due" || time.Now().Before(due) {
		u.t.Errorf("%q came %s before its time", m.GetBody(), time.Until(due))
	}
}

func grpcTransactions(u *grpcUser, _ *cluster.Cluster) {
	var rolledBack atomic.Bool
	p := u.withTopic().producer(sdk.WithTransactionChecker(&sdk.TransactionChecker{
		Check: func(m *sdk.MessageView) sdk.TransactionResolution {
			if strings.HasSuffix(string(m.GetBody()), "commit") {
				return sdk.COMMIT
			}
			rolledBack.Store(true)
			return sdk.ROLLBACK
		},
	}))
	for _, body := range []string{"rollback", "checked rollback", "commit", "checked commit"} {
		transaction := p.BeginTransaction()
		_, err := p.SendWithTransaction(u.t.Context(), u.message(body), transaction)
		if err == nil && body == "commit" {
			err = transaction.Commit()
		} else if err == nil && body == "rollback" {
			err = transaction.RollBack()
		}
		if err != nil {
			u.t.Fatal(err)
		}
	}
	var box inbox
	u.pushInto(&box)
	eventually(u.t, time.Minute, "the check", rolledBack.Load)
	box.await(u.t, []string{"checked commit", "commit"})
}

func grpcDeadLetter(u *grpcUser, _ *cluster.Cluster) {
	var attempts atomic.Int32
	u.withTopic().raftmq("group", "set", u.name, "--retry-max-times", "1", "--retry-delays", "4s")
	var failed atomic.Pointer[time.Time]
	u.pushConsumer(func(m *sdk.MessageView) sdk.ConsumerResult {
		if attempt := attempts.Add(1); m.GetDeliveryAttempt() != attempt {
			u.t.Errorf("delivery %d is called attempt %d", attempt, m.GetDeliveryAttempt())
		}
		if last := failed.Swap(new(time.Now())); last != nil && time.Since(*last) < 3*time.Second {
			u.t.Errorf("the retry came after %s, before the group's delay", time.Since(*last))
		}
		return sdk.FAILURE
	})
	u.send(u.producer(), u.message("hopeless"))
	eventually(u.t, time.Minute, "the dead letter", func() bool {
		return strings.Contains(u.raftmq("dlq", "list"), u.name)
	})
	if attempts.Load() != 2 {
		u.t.Errorf("%d deliveries", attempts.Load())
	}
}

// grpcTools: the tools show the consumers of all nodes, and a message that is not acknowledged counts as lag.
func grpcTools(u *grpcUser, c *cluster.Cluster) {
	u.send(u.withTopic().producer(), u.message("in flight"))
	consumer := u.simpleConsumer()
	newGRPCUser(u.t, leaderOf(u.t, c)).simpleConsumer()
	m := u.receive(consumer)
	described := func(lag int) {
		eventually(u.t, time.Minute, fmt.Sprint("two consumers and a lag of ", lag), func() bool {
			var group struct {
				Lag, InFlight int
				Members       []struct{ Language string }
			}
			text := u.raftmq("group", "describe", u.name, "--json")
			return json.Unmarshal([]byte(text), &group) == nil && group.Lag == lag && group.InFlight == lag &&
				len(group.Members) == 2 && group.Members[0].Language == "GO"
		})
	}
	described(1)
	for _, n := range c.Nodes() {
		tool := dial(u.t, n.Addrs.Client)
		eventually(u.t, time.Minute, "mqadmin's list of both consumers at "+n.ID, func() bool {
			body := string(invoke(u.t, tool, request(remoting.RequestGetConsumerConnectionList, nil, "consumerGroup",
				u.name)).Body)
			return strings.Count(body, `"language":"GO"`) == 2 && strings.Contains(body, `"topic":"`+u.name+`"`)
		})
	}
	if err := consumer.Ack(u.t.Context(), m); err != nil {
		u.t.Fatal(err)
	}
	described(0)
}

// TestGRPCLeaderKilled: no send fails, and with a dedup window each is stored once. A handle and a transaction of the
// old leader stay valid.
func TestGRPCLeaderKilled(t *testing.T) {
	long(t)
	t.Parallel()
	c := startCluster(t, cluster.Config{Flags: steadyFlags()})
	u := newGRPCUser(t, followerOf(t, c)).withTopic("--dedup-window", "2m")
	p, consumer := u.producer(), u.simpleConsumer()
	u.send(p, u.message("held"))
	held, transaction := u.receive(consumer), p.BeginTransaction()
	if _, err := p.SendWithTransaction(t.Context(), u.message("open"), transaction); err != nil {
		t.Fatal(err)
	}
	leader := leaderOf(t, c)
	bodies := sendDuring(newGRPCUser(t, c.Nodes()...), func() {
		if err := leader.Kill(); err != nil {
			t.Error(err)
		}
	})
	if err := errors.Join(consumer.ChangeInvisibleDuration(held, 0), transaction.Commit()); err != nil {
		t.Fatal(err)
	}
	var box inbox
	u.pushInto(&box)
	bodies = append(bodies, "held", "open")
	box.await(t, bodies)
	var topic struct{ Messages int }
	err := json.Unmarshal([]byte(u.raftmq("topic", "describe", u.name, "--json")), &topic)
	if err != nil || topic.Messages != len(bodies) {
		t.Errorf("%d messages are stored, %d were sent: %v", topic.Messages, len(bodies), err)
	}
}

// sendDuring has several producers send before, during and after a fault, and returns the bodies. Each producer
// chooses its node by chance. No send may fail.
func sendDuring(u *grpcUser, fault func()) (bodies []string) {
	var mu sync.Mutex
	var over atomic.Bool
	var started, ended sync.WaitGroup
	var producers []sdk.Producer
	for range 6 { // A failed start ends the test, so no producer may be sending yet.
		producers = append(producers, u.producer())
	}
	for i, p := range producers {
		started.Add(1)
		ended.Go(func() {
			for n, after := 0, 0; after < 10; n++ {
				if over.Load() {
					after++
				}
				body := fmt.Sprint(i, "-", n)
				if _, err := p.Send(u.t.Context(), u.message(body)); err != nil {
					u.t.Errorf("send %s: %v", body, err)
				}
				mu.Lock()
				bodies = append(bodies, body)
				mu.Unlock()
				if time.Sleep(10 * time.Millisecond); n == 0 {
					started.Done()
				}
			}
		})
	}
	started.Wait()
	fault()
	over.Store(true)
	ended.Wait()
	return bodies
}

// TestGRPCLeaderStopped: a node that stops hands its clients over to the others.
func TestGRPCLeaderStopped(t *testing.T) {
	long(t)
	t.Parallel()
	c := startCluster(t, cluster.Config{Flags: steadyFlags()})
	u, leader := newGRPCUser(t, c.Nodes()...).withTopic(), leaderOf(t, c)
	bodies := sendDuring(u, func() {
		if err := leader.Stop(withTimeout(t, time.Minute)); err != nil {
			t.Error(err)
		}
	})
	var box inbox
	u.pushInto(&box)
	box.await(t, bodies)
}

// TestGRPCLeaderCutOff: a leader that has lost its majority closes its connections, so that its clients move on.
func TestGRPCLeaderCutOff(t *testing.T) {
	nightly(t)
	t.Parallel()
	c := startCluster(t, cluster.Config{Network: namespaces(t)})
	u, leader := newGRPCUser(t, c.Nodes()...).withTopic(), leaderOf(t, c)
	bodies := sendDuring(u, func() {
		if err := cluster.Isolate(c.Network(), leader.Index, 3, false); err != nil {
			t.Error(err)
		}
	})
	var box inbox
	u.pushInto(&box)
	box.await(t, bodies)
}

// TestGRPCAccessControl: over TLS with the nodes' own certificates, and through a follower.
func TestGRPCAccessControl(t *testing.T) {
	long(t)
	t.Parallel()
	folder, user := filepath.Join(t.TempDir(), "security"), filepath.Join(t.TempDir(), "user.yml")
	create := exec.CommandContext(t.Context(), serverBin(t), "security", "init", folder,
		"--node", "n1=127.0.0.1", "--node", "n2=127.0.0.1", "--node", "n3=127.0.0.1")
	if out, err := create.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	c, err := cluster.New(cluster.Config{Dir: t.TempDir(), Binary: serverBin(t), Flags: steadyFlags()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	for _, n := range c.Nodes() {
		n.Flags = []string{"--security-dir", filepath.Join(folder, n.ID)}
	}
	if err := c.StartAll(); err != nil {
		t.Fatal(err)
	}
	u := newGRPCUser(t, c.Nodes()...)
	u.env = []string{"RAFTMQ_CREDENTIALS=" + folder + "/tools.yml", "RAFTMQ_TLS_CA=" + folder + "/ca.pem"}
	u.raftmq("cluster", "wait")
	u.withTopic().raftmq("topic", "create", "other")
	u.raftmq("user", "create", "app", "--output", user)
	u.raftmq("acl", "set", "app", "--topic", u.name, "--group", u.name, "--allow", "pub,sub")
	u.raftmq("acl", "set", "app", "--topic", "other", "--allow", "sub")
	text, _ := os.ReadFile(user)
	_, secret, _ := strings.Cut(string(text), "secretKey: ")
	follower := c.Nodes()[c.Node(strings.Fields(u.raftmq("cluster", "leader"))[0]).Index%3]
	u.endpoints = follower.Addrs.Client

	starts := func() error {
		p, err := sdk.NewProducer(u.config(), sdk.WithTopics(u.name))
		if err == nil {
			err = p.Start()
			_ = p.GracefulStop()
		}
		return err
	}
	for refusal, c := range map[string]sdkkeys.SessionCredentials{
		"not signed":                       {},
		"no user app with this secret key": {AccessKey: "app", AccessSecret: "wrong"},
	} {
		u.credentials = c
		eventually(t, time.Minute, refusal, func() bool { return strings.Contains(fmt.Sprint(starts()), refusal) })
	}
	u.credentials = sdkkeys.SessionCredentials{AccessKey: "app", AccessSecret: strings.Fields(secret)[0]}
	eventually(t, time.Minute, "the follower knows the permissions", func() bool { return starts() == nil })
	p, consumer := u.producer(), u.simpleConsumer()
	u.send(p, u.message("signed"))
	if err := consumer.Ack(t.Context(), u.receive(consumer)); err != nil {
		t.Error(err)
	}
	refused := func(topic, reason string) {
		eventually(t, time.Minute, reason, func() bool {
			_, err := p.Send(t.Context(), &sdk.Message{Topic: topic, Body: []byte("refused")})
			return strings.Contains(fmt.Sprint(err), reason)
		})
	}
	refused("other", "may not publish to topic other")
	if !strings.Contains(follower.LogTail(1<<20), "request=SendMessage") {
		t.Error("the refusal was not logged")
	}
	u.raftmq("user", "delete", "app")
	refused(u.name, "no user app")
}
