package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	sdk "github.com/apache/rocketmq-clients/golang/v5"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"

	"raftmq/jepsen/cluster"
	"raftmq/transport/remoting"
)

// watcher is an operator who looks at the groups of a cluster.
type watcher struct {
	*grpcUser
	c *cluster.Cluster
}

// newWatcher starts a cluster in which a retry waits for an hour.
func newWatcher(t *testing.T, nodes int) *watcher {
	flags := steadyFlags("--message-delay-level", "1h 1h 1h 1h")
	c := startCluster(t, cluster.Config{Nodes: nodes, Flags: flags})
	return &watcher{newGRPCUser(t, c.Nodes()...), c}
}

// fill creates a topic with one queue and some messages, and returns their ids.
func (w *watcher) fill(topic string, messages int) (ids []string) {
	createTopic(w.t, w.c, topic, 1)
	at := dial(w.t, serving(w.t, w.c).Addrs.Client)
	for i := range messages {
		resp := invoke(w.t, at, sendRequest(topic, 0, "body", fmt.Sprintf("UNIQ_KEY\x01%s-%d\x02", topic, i)))
		if resp.Code != remoting.ResponseSuccess {
			w.t.Fatalf("send: %d %s", resp.Code, resp.Remark)
		}
		ids = append(ids, resp.GetString("msgId"))
	}
	return ids
}

// push starts a stock consumer for the topic that is named after its group.
func (w *watcher) push(group string, verdict func() consumer.ConsumeResult) (stop func()) {
	_, stop = startPush(w.t, primitive.NewPassthroughResolver(w.c.ClientAddrs()), group, pushInstance(group), group,
		consumer.MessageSelector{}, func(context.Context, ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
			return verdict(), nil
		})
	return stop
}

// metric waits until the leader's series of a group add up to a value between least and most.
func (w *watcher) metric(name, group string, least, most int) {
	w.t.Helper()
	defer func() {
		if w.t.Failed() {
			w.t.Log(w.raftmq("group", "list"))
		}
	}()
	series := regexp.MustCompile(`(?m)^` + name + `\{.*consumer_group="` + group + `".*\} (\d+)$`)
	eventually(w.t, time.Minute, fmt.Sprintf("%s of %s from %d to %d", name, group, least, most), func() bool {
		found, sum := series.FindAllStringSubmatch(metricsOf(w.t, leaderOf(w.t, w.c)), -1), 0
		for _, m := range found {
			n, _ := strconv.Atoi(m[1])
			sum += n
		}
		return len(found) > 0 && least <= sum && sum <= most
	})
}

// shows waits until the metrics, the list and the description of a group have these figures.
func (w *watcher) shows(group string, waiting, dead, inFlight int) {
	w.t.Helper()
	w.metric("raftmq_consumer_waiting_retries", group, waiting, waiting)
	w.metric("raftmq_consumer_dead_letters", group, dead, dead)
	w.metric("rocketmq_consumer_inflight_messages", group, inFlight, inFlight)
	type figures struct {
		Group                                 string
		WaitingRetries, DeadLetters, InFlight int
	}
	eventually(w.t, time.Minute, "the figures of "+group+" in the commands", func() bool {
		var list []figures
		var one figures
		_ = json.Unmarshal([]byte(w.raftmq("group", "list", "--json")), &list)
		_ = json.Unmarshal([]byte(w.raftmq("group", "describe", group, "--json")), &one)
		return one == figures{group, waiting, dead, inFlight} && slices.Contains(list, one)
	})
}

// prints waits until a command succeeds with output that matches all patterns.
func (w *watcher) prints(command string, patterns ...string) {
	w.t.Helper()
	var out string
	defer func() {
		if w.t.Failed() {
			w.t.Log(out)
		}
	}()
	eventually(w.t, time.Minute, fmt.Sprintf("%q from raftmq %s", patterns, command), func() bool {
		out = w.raftmq(strings.Fields(command)...)
		return !slices.ContainsFunc(patterns, func(p string) bool { return !regexp.MustCompile(p).MatchString(out) })
	})
}

func retryLater() consumer.ConsumeResult { return consumer.ConsumeRetryLater }

// Consumers fail in each of the ways that reach the broker. Commands and metrics show it, also at a new leader and
// after all nodes have restarted.
func TestFailingGroupsAreSeen(t *testing.T) {
	long(t)
	t.Parallel()
	w := newWatcher(t, 3)
	var causes sync.WaitGroup // each waits some seconds for a client's commit
	for _, cause := range []func(*watcher){sendsBack, givesUp, sendsToItsRetryTopic, popsAndReturns, holdsMessages} {
		causes.Go(func() {
			t.Run("cause", func(t *testing.T) { cause(&watcher{newGRPCUser(t, w.c.Nodes()...), w.c}) })
		})
	}
	if causes.Wait(); t.Failed() {
		return
	}
	lasting := func() {
		w.shows("failing", 12, 0, 0)
		w.shows("limited", 0, 3, 0)
		w.metric("rocketmq_send_to_dlq_messages_total", "limited", 5, 5)
		w.metric("raftmq_consumer_waiting_retries", "fallback", 2, 2)
		w.shows("g", 1, 0, 1)
		w.prints("cluster status", "consumer group failing .*is retrying: 12 failed",
			"consumer group limited .*has dead letters: 3 waiting")
	}
	lasting()
	w.raftmq("cluster", "wait")
	if page := metricsOf(t, leaderOf(t, w.c)); regexp.MustCompile(`consumer_lag.*CID_RMQ_SYS`).MatchString(page) {
		t.Error("the group of dlq resend has a lag")
	}
	w.raftmq("cluster", "transfer")
	lasting()
	for _, change := range []func(*cluster.Node) error{(*cluster.Node).Kill, (*cluster.Node).Start} {
		for _, n := range w.c.Nodes() {
			if err := change(n); err != nil {
				t.Fatal(err)
			}
		}
	}
	w.raftmq("cluster", "wait")
	lasting()
	w.metric("raftmq_consumer_failed_messages_total", "failing", 0, 0)
}

func sendsBack(w *watcher) {
	id := w.fill("failing", 12)[0]
	stop := w.push("failing", retryLater)
	w.metric("raftmq_consumer_failed_messages_total", "failing", 12, 12)
	w.prints("cluster status", "consumer group failing is failing: ")
	w.prints("message trace "+id, "failing +retrying")
	w.shows("failing", 12, 0, 0)
	stop()
}

// givesUp: the operator's limit holds against the 16 retries that the stock client asks for.
func givesUp(w *watcher) {
	w.fill("limited", 5)
	w.raftmq("group", "set", "limited", "--retry-max-times", "0")
	w.metric("rocketmq_send_to_dlq_messages_total", "limited", 0, 0)
	stop := w.push("limited", retryLater)
	w.shows("limited", 0, 5, 0)
	stop()
	w.prints("group describe limited", "0 consumers", "at most 0 retries")
	w.raftmq("dlq", "resend", "limited", "--max", "2")
}

// sendsToItsRetryTopic does what Java's consumer does when the broker refuses to take a message back.
func sendsToItsRetryTopic(w *watcher) {
	w.raftmq("group", "set", "fallback")
	createTopic(w.t, w.c, "%RETRY%fallback", 1)
	createTopic(w.t, w.c, "later", 1)
	at := dial(w.t, leaderOf(w.t, w.c).Addrs.Client)
	for _, topic := range []string{"%RETRY%fallback", "later", "%RETRY%fallback"} { // one is only delayed
		invoke(w.t, at, sendRequest(topic, 0, "body", "DELAY\x013\x02"))
	}
	w.metric("raftmq_consumer_failed_messages_total", "fallback", 2, 2)
}

// popsAndReturns holds one message, returns one for an hour, and one for a retry at once.
func popsAndReturns(w *watcher) {
	ids := w.fill("popped", 3)
	w.raftmq("group", "mode", "g", "pop", "--topic", "popped")
	at := dial(w.t, leaderOf(w.t, w.c).Addrs.Client)
	for offset, invisible := range []string{"", "3600000", "0"} {
		got := popOne(w.t, at, "popped")
		if invisible != "" {
			handle := fmt.Sprintf("0 %d %d 0 0 b 0 %d", got.PopTime, got.InvisibleTime, offset)
			invoke(w.t, at, request(remoting.RequestChangeMessageInvisibleTime, nil, "consumerGroup", "g", "topic",
				"popped", "queueId", "0", "offset", strconv.Itoa(offset), "extraInfo", handle,
				"invisibleTime", invisible))
		}
	}
	w.metric("raftmq_consumer_failed_messages_total", "g", 1, 1)
	for i, state := range []string{"g +in flight +0", "g +retrying +0", "g +retrying +1"} {
		w.prints("message trace "+ids[i], state)
	}
}

// holdsMessages: what a push consumer has pulled and not finished is in flight.
func holdsMessages(w *watcher) {
	id := w.fill("slow", 4)[3]
	release := make(chan struct{})
	done := sync.OnceFunc(func() { close(release) })
	defer done()
	stop := w.push("slow", func() consumer.ConsumeResult { <-release; return consumer.ConsumeSuccess })
	w.shows("slow", 0, 0, 4)
	w.prints("message trace "+id, "slow +in flight")
	done()
	w.shows("slow", 0, 0, 0)
	stop()
}

// These need the clients' own timers, so they take half a minute.
func TestFailuresThatConsumersKeepToThemselves(t *testing.T) {
	nightly(t)
	t.Parallel()
	w := newWatcher(t, 1)
	w.fill("orderly", 2)
	failsInOrder(w, "orderly")

	w.withTopic().pushConsumer(func(*sdk.MessageView) sdk.ConsumerResult { return sdk.FAILURE })
	w.send(w.producer(), w.message("hopeless"))
	w.metric("raftmq_consumer_failed_messages_total", w.name, 2, 17)
	w.metric("raftmq_consumer_waiting_retries", w.name, 1, 1)

	g := newConsumerGroup(t, w.c, "frozen", 1, time.Second)
	w.raftmq("group", "set", "g-"+g.topic)
	child := g.start("a")
	w.prints("group describe g-"+g.topic, "1 consumer")
	g.signal(child, syscall.SIGSTOP)
	w.prints("group describe g-"+g.topic, "is connected and does not answer", " no answer\n")
	g.kill(child)

	w.metric("raftmq_consumer_failed_messages_total", "orderly", 10, 1<<30)
	w.prints("cluster status", "consumer group orderly is failing")
}

// failsInOrder acts as Java's orderly consumer does while it repeats a message: it holds the queue, commits no
// progress, and reports its failures when it is asked. Go's orderly consumer does not count its failures.
func failsInOrder(w *watcher, group string) {
	at := dial(w.t, leaderOf(w.t, w.c).Addrs.Client)
	at.OnRequest(func(*remoting.Command) *remoting.Command {
		return &remoting.Command{Body: []byte(`{"mqTable":{},"statusTable":{"orderly":{"consumeFailedTPS":0.98}}}`)}
	})
	heartbeat := remoting.HeartbeatData{ClientID: "java@1", ConsumerDataSet: []remoting.ConsumerData{{
		GroupName:           group,
		ConsumeType:         remoting.ConsumePassively,
		MessageModel:        remoting.Clustering,
		SubscriptionDataSet: []remoting.SubscriptionData{{Topic: group, SubString: "*"}},
	}}}
	lock := fmt.Sprintf(`{"consumerGroup":%q,"clientId":"java@1","mqSet":[{"topic":%[1]q,"brokerName":"raftmq-a",`+
		`"queueId":0}]}`, group)
	ctx := w.t.Context()
	go func() {
		for sleep(ctx, time.Second) == nil {
			for _, cmd := range []*remoting.Command{
				request(remoting.RequestHeartBeat, heartbeat.Encode()),
				request(remoting.RequestLockBatchMQ, []byte(lock)),
				request(remoting.RequestUpdateConsumerOffset, nil, "consumerGroup", group, "topic", group,
					"queueId", "0", "commitOffset", "0"),
			} {
				cmd.Version = remoting.Version4_9_4
				_, _ = at.Invoke(ctx, cmd) // the next round repeats it
			}
		}
	}()
}

// A reset is not consumption, and a second one that goes back makes the skipped messages wait again.
func TestTraceAfterAReset(t *testing.T) {
	long(t)
	t.Parallel()
	w := newWatcher(t, 1)
	ids := w.fill("T", 6)
	states := func(want ...string) {
		t.Helper()
		for i, state := range want {
			w.prints("message trace "+ids[i], "readers +"+state)
		}
	}
	consume := func() { w.raftmq("consume", "--topic", "T", "--group", "readers", "--max", "1") }
	reset := func(to string) { w.raftmq("group", "reset", "readers", "--topic", "T", "--queue", "0", "--to", to) }
	consume()
	reset("4")
	consume()
	states("consumed", "skipped", "skipped", "skipped", "consumed", "waiting")
	reset("2")
	consume()
	states("consumed", "skipped", "consumed", "waiting")
	w.raftmq("group", "delete", "readers")
	consume()
	consume()
	states("consumed", "consumed", "waiting")
}
