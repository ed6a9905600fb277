package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	sdk "github.com/apache/rocketmq-clients/golang/v5"

	"raftmq/commitlog/record"
	"raftmq/jepsen/cluster"
	"raftmq/transport/remoting"
)

// Delays and the first checks of transactions are due after tierDelay, which is during the outage.
const (
	tierDelay      = 25 * time.Second
	tierDelayLevel = 6
)

// A tierScene stores messages. It returns its steps for the outage of the bucket and for the time after the outage.
type tierScene func(u *tierUser) (during, after func())

// Applications store messages in two broker groups, which move them to the bucket. Their consumers start while the
// bucket is away, and each listener then gets every message once.
func TestTieredConsumers(t *testing.T) {
	nightly(t)
	c := newTieredCluster(t)
	c.Cluster = startPrepared(t, cluster.Config{WithHome: true, Gateways: 1, Flags: steadyFlags(
		"--bucket", c.bucket, "--tiered-storage", "--backup-interval", "1s", "--disk-max-used-space-ratio", "10",
		"--clean-resource-interval", "1s", "--mapped-file-size-commit-log", "1MiB", "--max-message-size", "256KiB",
		"--message-delay-level", strings.Repeat("1s ", tierDelayLevel-1)+tierDelay.String(),
		"--transaction-timeout", tierDelay.String(), "--transaction-check-interval", "2s",
		"--transaction-check-max", "1000")}, c.crowdDisks)
	c.command("config", "set", "tiered-storage", "true")
	c.command("topic", "create", "filler", "--on", "all", "--queues", "1")
	follower, gateway := followerOf(t, c.Cluster), c.Gateways()[0].NameServer
	sender := newProducer(t, c.Cluster, producer.WithNameServer([]string{gateway}))
	var users []*tierUser
	var duringOutage, afterOutage []func()
	for _, s := range []struct {
		name, entrance string
		play           tierScene
	}{
		{"dead-letters", gateway, tieredDeadLetters},
		{"send-back", gateway, tieredSendBack},
		{"send-back-direct", follower.Addrs.Client, tieredSendBack},
		{"tags", gateway, tieredTags},
		{"orderly", follower.Addrs.Client, tieredOrderly},
		{"sql", follower.Addrs.Client, tieredSQL},
		{"fifo", gateway, tieredFIFO},
		{"priorities", follower.Addrs.Client, tieredPriorities},
		{"in-flight", gateway, tieredInFlight},
		{"pop-retries", follower.Addrs.Client, tieredPopRetries},
		{"reset", gateway, tieredReset},
		{"lookups", follower.Addrs.Client, tieredLookups},
		{"commit", gateway, tieredCommit},
		{"checks", follower.Addrs.Client, tieredChecks},
		{"delays", gateway, tieredDelays},
	} {
		u := &tierUser{grpcUser: newGRPCUser(t, follower), c: c, remoting: sender}
		u.name, u.balancer = s.name, s.entrance
		during, after := s.play(u)
		users, duringOutage, afterOutage = append(users, u), append(duringOutage, during), append(afterOutage, after)
	}
	c.awaitTiered()
	c.unmountBucket()
	// The former leader has cached the next half message and the next delayed message.
	c.command("cluster", "transfer", "--broker-group", cluster.HomeGroup, "--forward")
	serving(t, c.Cluster)
	for _, step := range duringOutage {
		step()
	}
	c.mountBucket()
	var expected [][]string
	for i, step := range afterOutage {
		step()
		expected = append(expected, users[i].consumed())
		t.Logf("%s: %d messages", users[i].name, len(expected[i]))
	}
	for i, u := range users { // No message has come again since.
		u.compare(u.consumed(), expected[i])
	}
	users[0].raftmq("bucket", "verify")
}

// A message that is read from the bucket fails until it is a dead letter, and is resent from the bucket.
func tieredDeadLetters(u *tierUser) (during, after func()) {
	u.keep(cluster.BrokerGroup)
	u.raftmq("topic", "create", record.RetryPrefix+u.name, "--on", cluster.BrokerGroup, "--queues", "1")
	u.store(u.plain("poison"))
	failTwice := func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
		u.note(messages[0].Body)
		if len(u.consumed()) <= 2 {
			return consumer.ConsumeRetryLater, nil
		}
		return consumer.ConsumeSuccess, nil
	}
	during = func() { u.pull("*", failTwice, consumer.WithMaxReconsumeTimes(1)) }
	return during, func() {
		u.awaitDeadLetter()
		u.expect("poison", "poison")
		u.c.awaitTiered()
		u.raftmq("dlq", "resend", u.name)
		u.expect("poison", "poison", "poison")
	}
}

func (u *tierUser) awaitDeadLetter() {
	eventually(u.t, time.Minute, u.name+": a dead letter", func() bool {
		return strings.Contains(u.raftmq("dlq", "list"), u.name)
	})
}

// A listener gets a local message, and fails it when the message is tiered and the bucket is away.
func tieredSendBack(u *tierUser) (during, after func()) {
	u.keep(cluster.BrokerGroup)
	u.raftmq("group", "set", u.name, "--retry-max-times", "16")
	working, fail := context.WithCancel(u.t.Context())
	u.store(u.plain("slow"))
	u.pull("*", func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
		u.note(messages[0].Body)
		if len(u.consumed()) > 1 {
			return consumer.ConsumeSuccess, nil
		}
		<-working.Done()
		return consumer.ConsumeRetryLater, nil
	})
	u.await(1)
	return fail, func() { u.expect("slow", "slow") }
}

// A local topic goes on during the outage, in the client that waits for the bucket.
func tieredTags(u *tierUser) (during, after func()) {
	u.keep("all")
	u.raftmq("topic", "create", "local", "--on", "all", "--queues", "1")
	wanted := numberedBodies("paid-", 40)
	for _, body := range wanted {
		u.store(u.plain(body).WithTag("paid"))
		u.store(u.plain("other").WithTag("open"))
		u.store(u.plain("other"))
	}
	during = func() {
		u.pull("paid", u.accept)
		var local inbox
		startPush(u.t, u.nameServer(), "local", u.name, "local", consumer.MessageSelector{}, local.add)
		bodies := numberedBodies("local-", 4)
		for _, body := range bodies {
			u.store(primitive.NewMessage("local", []byte(body)))
		}
		local.await(u.t, bodies)
		u.expect()
	}
	return during, func() { u.expect(wanted...) }
}

func tieredOrderly(u *tierUser) (during, after func()) {
	u.keep(cluster.HomeGroup, "--queues", "1")
	bodies := numberedBodies("step-", 100)
	for _, body := range bodies {
		u.store(u.plain(body))
	}
	during = func() {
		u.store(u.plain("local"))
		u.pull("*", u.accept, consumer.WithConsumerOrder(true))
	}
	return during, func() { u.compare(u.await(len(bodies)+1), append(bodies, "local")) }
}

func tieredSQL(u *tierUser) (during, after func()) {
	u.keep("all")
	bodies := numberedBodies("amount-", 60)
	for i, body := range bodies {
		m := u.plain(body)
		m.WithProperty("amount", fmt.Sprint(i))
		u.store(m)
	}
	filter := map[string]*sdk.FilterExpression{u.name: sdk.NewFilterExpressionWithType("amount >= 40", sdk.SQL92)}
	during = func() {
		u.start(sdk.NewPushConsumer(u.config(), sdk.WithPushSubscriptionExpressions(filter),
			sdk.WithPushMessageListener(&sdk.FuncMessageListener{Consume: u.acceptView})))
	}
	return during, func() { u.expect(bodies[40:]...) }
}

// The messages fill several blocks and segments.
func tieredFIFO(u *tierUser) (during, after func()) {
	u.keep("all", "--message-type", "fifo")
	p, messageGroups := u.producer(), []string{"a", "b", "c", "d"}
	const steps = 20
	send := func(step int) {
		for _, group := range messageGroups {
			m := u.message(fmt.Sprintf("%s%-*d", group, tierBodyBytes, step))
			m.SetMessageGroup(group)
			u.send(p, m)
		}
	}
	for step := range steps - 1 {
		send(step)
	}
	during = func() {
		send(steps - 1)
		u.pushConsumer(u.acceptView)
	}
	return during, func() {
		for _, group := range messageGroups {
			isOther := func(body string) bool { return !strings.HasPrefix(body, group) }
			u.compare(slices.DeleteFunc(u.await(steps*len(messageGroups)), isOther), numberedBodies(group, steps))
		}
	}
}

// A tiered level holds back a lower level that is local.
func tieredPriorities(u *tierUser) (during, after func()) {
	u.keep(cluster.HomeGroup, "--message-type", "priority", "--queues", "3")
	p := u.producer()
	send := func(body string, level int32) {
		m := u.message(body)
		m.SetPriority(level)
		u.send(p, m)
	}
	send("normal", 1)
	send("urgent", 2)
	during = func() {
		send("routine", 0)
		go u.receiveSingly(u.simpleConsumer())
	}
	return during, func() { u.compare(u.await(3), []string{"urgent", "normal", "routine"}) }
}

// receiveSingly notes one message at a time, until the test ends.
func (u *tierUser) receiveSingly(c sdk.SimpleConsumer) {
	for sleep(u.t.Context(), 100*time.Millisecond) == nil {
		messages, _ := c.Receive(u.t.Context(), 1, time.Hour) // An empty response is an error too.
		for _, m := range messages {
			u.note(m.GetBody())
		}
	}
}

// Two popped messages move to the bucket. During the outage, one message is acknowledged and the other is returned.
func tieredInFlight(u *tierUser) (during, after func()) {
	u.keep(cluster.BrokerGroup, "--queues", "1")
	u.store(u.plain("acknowledged"))
	u.store(u.plain("returned"))
	c := u.simpleConsumer()
	first, second := u.receive(c), u.receive(c)
	during = func() {
		u.c.must(c.Ack(u.t.Context(), first))
		u.c.must(c.ChangeInvisibleDuration(second, time.Second))
		go u.receiveSingly(c)
	}
	return during, func() { u.expect("returned") }
}

func tieredPopRetries(u *tierUser) (during, after func()) {
	u.keep(cluster.HomeGroup)
	u.store(u.plain("poison"))
	during = func() {
		u.pushConsumer(func(m *sdk.MessageView) sdk.ConsumerResult {
			u.note(m.GetBody())
			return sdk.FAILURE
		})
	}
	return during, func() {
		u.awaitDeadLetter()
		u.expect("poison", "poison")
	}
}

// nextMillisecond returns a time after all earlier sends, and not after any later send.
func (u *tierUser) nextMillisecond() string {
	next := time.Now().UnixMilli() + 1
	eventually(u.t, time.Minute, "the next millisecond", func() bool { return time.Now().UnixMilli() > next })
	return fmt.Sprint(next)
}

func tieredReset(u *tierUser) (during, after func()) {
	u.keep("all")
	for range 20 {
		u.store(u.plain("early"))
	}
	reset := []string{"group", "reset", u.name, "--topic", u.name, "--to", u.nextMillisecond(), "--yes"}
	late := numberedBodies("late-", 20)
	for _, body := range late {
		u.store(u.plain(body))
	}
	during = func() { u.busy(reset...) }
	return during, func() {
		u.raftmq(reset...)
		u.pull("*", u.accept)
		u.expect(late...)
	}
}

// Commands choose their node, so the requests of mqadmin and of Java's pull consumers go to the follower too.
func tieredLookups(u *tierUser) (during, after func()) {
	u.keep(cluster.BrokerGroup, "--queues", "1")
	u.store(u.plain("early"))
	since := u.nextMillisecond()
	id := u.store(u.plain("wanted")).OffsetMsgID
	decoded, err := primitive.UnmarshalMsgID([]byte(id))
	u.c.must(err)
	ask := func() (view, search, pull *remoting.Command) {
		follower := dial(u.t, u.balancer)
		view = request(remoting.RequestViewMessageByID, nil, "topic", u.name, "offset", fmt.Sprint(decoded.Offset))
		search = request(remoting.RequestSearchOffsetByTimestamp, nil, "topic", u.name, "queueId", "0",
			"timestamp", since)
		pull = pullRequest(u.name, 0, 1, 0)
		return invoke(u.t, follower, view), invoke(u.t, follower, search), invoke(u.t, follower, pull)
	}
	get, find := []string{"message", "get", id}, []string{"message", "find", "--topic", u.name, "--from", since}
	during = func() {
		view, search, pull := ask()
		if view.Code != remoting.ResponseSystemBusy || search.Code != remoting.ResponseSystemBusy ||
			pull.Code != remoting.ResponsePullRetryImmediately || number(u.t, pull, "nextBeginOffset") != 1 {
			u.t.Errorf("the follower responds with %v, %v and %v", view, search, pull)
		}
		u.busy(get...)
		u.busy(find...)
	}
	return during, func() {
		var view, search, pull *remoting.Command
		eventually(u.t, time.Minute, "the lookups", func() bool {
			view, search, pull = ask()
			return max(view.Code, search.Code, pull.Code) == remoting.ResponseSuccess
		})
		u.note(record.View(view.Body).Body())
		u.note(record.View(pull.Body).Body())
		u.compare(append(u.consumed(), search.GetString("offset")), []string{"wanted", "wanted", "1"})
		for _, out := range []string{u.raftmq(get...), u.raftmq(find...)} {
			if !strings.Contains(out, "wanted") || strings.Contains(out, "early") {
				u.t.Errorf("a lookup prints %s", out)
			}
		}
	}
}

// A gRPC producer ends transactions whose half messages are tiered. No check decides them.
func tieredCommit(u *tierUser) (during, after func()) {
	u.keep(cluster.HomeGroup, "--queues", "1")
	p := u.producer(checking(func() sdk.TransactionResolution { return sdk.UNKNOWN }))
	rolledBack, committed := u.begin(p, "rolled back"), u.begin(p, "committed")
	var refusal error
	during = func() {
		u.pushConsumer(u.acceptView)
		refusal = committed.Commit()
		u.t.Logf("a commit during the outage: %v", refusal)
	}
	return during, func() {
		u.c.must(rolledBack.RollBack())
		if refusal != nil {
			u.c.must(committed.Commit())
		}
		u.expect("committed")
	}
}

// A remoting producer decides its transactions when it is asked about their tiered half messages.
func tieredChecks(u *tierUser) (during, after func()) {
	u.keep("all", "--queues", "1")
	var decided atomic.Bool
	p := newTransactionProducer(u.t, u.c.Cluster, &application{
		execute: func(string) primitive.LocalTransactionState { return primitive.UnkonwnState },
		check: func(body string, _ int) primitive.LocalTransactionState {
			switch {
			case !decided.Load():
				return primitive.UnkonwnState
			case body == "rolled back":
				return primitive.RollbackMessageState
			}
			return primitive.CommitMessageState
		},
	})
	for _, body := range []string{"rolled back", "rolled back", "first", "second"} {
		_, err := p.SendMessageInTransaction(u.t.Context(), u.plain(body))
		u.c.must(err)
	}
	during = func() {
		decided.Store(true)
		u.pull("*", u.accept)
	}
	return during, func() { u.expect("first", "second") }
}

// Timer messages stay local, so they arrive during the outage. The messages of a delay level wait in the bucket.
func tieredDelays(u *tierUser) (during, after func()) {
	u.keep("all", "--queues", "1")
	p := u.producer()
	u.store(u.plain("first").WithDelayTimeLevel(tierDelayLevel))
	u.store(u.plain("second").WithDelayTimeLevel(tierDelayLevel))
	timer := u.message("timer")
	timer.SetDelayTimestamp(time.Now().Add(tierDelay))
	u.send(p, timer)
	u.pull("*", u.accept)
	during = func() {
		eventually(u.t, time.Minute, "the timer", func() bool { return slices.Contains(u.consumed(), "timer") })
	}
	return during, func() { u.expect("first", "second", "timer") }
}
