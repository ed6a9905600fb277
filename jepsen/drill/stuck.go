package drill

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"raftmq/commitlog/record"
	"raftmq/jepsen/nemesis"
	"raftmq/transport/api"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	sdk "github.com/apache/rocketmq-clients/golang/v5"
	"github.com/apache/rocketmq-clients/golang/v5/credentials"
)

// A consumer cannot get past the second of four messages that have an order. The cure is the runbook in
// docs/operations/alerts.md.
const (
	orderedTopic = "payments"
	poison       = "poison"
)

func stuckDrills() []Drill {
	behind := []Sign{groupSign("RaftMQConsumerBehind", "is behind", "behind")}
	return []Drill{{
		Name:    "message-stuck",
		About:   "one message blocks its message group at a stock consumer over gRPC",
		Signs:   behind,
		prepare: adjustableClocks,
		cause:   func(s *site) func() { return getStuck(s, receiveInOrder) },
	}, {
		Name:    "queue-stuck",
		About:   "one message blocks the queue of a stock consumer that pulls in order",
		Signs:   behind,
		prepare: adjustableClocks,
		cause:   func(s *site) func() { return getStuck(s, pullInOrder) },
	}}
}

// getStuck starts a consumer whose listener accepts all but the poison, and lets eleven minutes pass.
func getStuck(s *site, start func(s *site, accept func(body string) bool)) (cure func()) {
	var mu sync.Mutex
	var accepted []string
	s.raftmq("topic", "create", orderedTopic, "--queues", "1", "--message-type", "fifo")
	for _, body := range []string{"first", poison, "third", "fourth"} {
		_, err := s.try(body+"\n", "produce", "--topic", orderedTopic, "--key", body,
			"--property", record.PropertyShardingKey+"=account")
		s.must(err)
	}
	start(s, func(body string) bool {
		mu.Lock()
		defer mu.Unlock()
		if body != poison {
			accepted = append(accepted, body)
		}
		return body != poison
	})
	s.blocker(0)
	for _, n := range s.cluster.Nodes() {
		s.must(nemesis.SetClock(n, 11*time.Minute))
	}
	return func() {
		followRunbook(s)
		s.await("the other messages are consumed, once and in order", 0, func() error {
			mu.Lock()
			defer mu.Unlock()
			if !slices.Equal(accepted, []string{"first", "third", "fourth"}) {
				return fmt.Errorf("the listener has accepted %v", accepted)
			}
			return nil
		})
	}
}

func followRunbook(s *site) {
	m := s.blocker(0)
	says := []string{"an operator made it a dead letter of group " + sickGroup}
	if !m.Pulled {
		s.raftmq("group", "release", sickGroup, "--client", m.Client)
		if again := s.blocker(m.DeadlineMillis); again.Attempt != m.Attempt {
			s.must(fmt.Errorf("the release has used an attempt: %+v, then %+v", m, again))
		}
		says = append(says, "an operator released it")
	}
	s.raftmq("group", "dead-letter", sickGroup, "--id", m.ID)
	trace, err := s.try("", "message", "trace", m.ID)
	s.must(err)
	if slices.ContainsFunc(says, func(text string) bool { return !strings.Contains(trace, text) }) {
		s.must(fmt.Errorf("the trace lacks one of %q: %s", says, trace))
	}
	s.raftmq("dlq", "discard", sickGroup, "--key", poison)
}

// blocker waits until the list begins with the poison, in a delivery that ends after some time.
func (s *site) blocker(after int64) (m api.InFlightMessage) {
	s.await("the list shows who has the poison", 0, func() error {
		var list api.InFlightPage
		out, err := s.try("", "group", "in-flight", sickGroup, "--json")
		if err == nil && json.Unmarshal([]byte(out), &list) == nil && len(list.Messages) > 0 {
			m = list.Messages[0]
			if m.Keys == poison && m.Client != "" && m.Behind == 2 && (m.Pulled || m.DeadlineMillis > after) {
				return nil
			}
		}
		return fmt.Errorf("it is %s", out)
	})
	return m
}

func receiveInOrder(s *site, accept func(string) bool) {
	s.must(os.Setenv(sdk.CLIENT_LOG_ROOT, s.dir))
	sdk.ResetLogger()
	config := &sdk.Config{Endpoint: s.cluster.ClientAddrs()[0], ConsumerGroup: sickGroup}
	config.Credentials = &credentials.SessionCredentials{}
	c, err := sdk.NewSimpleConsumer(config, sdk.WithSimpleAwaitDuration(5*time.Second),
		sdk.WithSimpleSubscriptionExpressions(map[string]*sdk.FilterExpression{orderedTopic: sdk.SUB_ALL}))
	s.must(err)
	c.SetRequestTimeout(patience / 6)
	s.must(c.Start())
	s.atEnd(func() { _ = c.GracefulStop() })
	s.every(300*time.Millisecond, func(ctx context.Context) {
		messages, _ := c.Receive(ctx, 16, time.Hour) // it fails while the nodes are down
		for _, m := range messages {
			if !accept(string(m.GetBody())) || c.Ack(ctx, m) != nil {
				return
			}
		}
	})
}

func pullInOrder(s *site, accept func(string) bool) {
	c, err := consumer.NewPushConsumer(
		consumer.WithNsResolver(primitive.NewPassthroughResolver(s.cluster.ClientAddrs())),
		consumer.WithGroupName(sickGroup),
		consumer.WithInstance(s.clientName(sickGroup)),
		consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset),
		consumer.WithConsumerOrder(true))
	s.must(err)
	s.must(c.Subscribe(orderedTopic, consumer.MessageSelector{},
		func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
			if !accept(string(messages[0].Body)) {
				return consumer.SuspendCurrentQueueAMoment, nil
			}
			return consumer.ConsumeSuccess, nil
		}))
	s.must(c.Start())
	s.atEnd(func() { _ = c.Shutdown() })
}
