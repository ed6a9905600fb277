package messaging_test

import (
	"strings"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop"
	"raftmq/fsm/queues"
)

func popNode(t *testing.T) *node { return nodeAt(t, command.Newest, store.Config{}) }

func nodeAt(t *testing.T, level command.Level, cfg store.Config) *node {
	n := newNodeOn(t, cfg)
	n.change(command.Raise{Level: level})
	return n
}

const patience = time.Minute

func receiveOf(group string) pop.Request {
	return pop.Request{Group: group, Topic: "T", QueueID: pop.AllQueues, Max: 1, Invisible: time.Hour, Wait: patience}
}

// receive waits for one message and wants its body.
func (n *node) receive(req pop.Request, body string) pop.Message {
	n.t.Helper()
	b, err := n.Pop.Receive(n.t.Context(), req)
	is(n.t, err, nil)
	defer b.Release()
	if len(b.Messages) != 1 || string(b.Messages[0].Record.Body()) != body {
		n.t.Fatalf("received %+v, want %q", b.Messages, body)
	}
	return pop.Message{Handle: b.Messages[0].Handle, Attempt: b.Messages[0].Attempt}
}

func TestOrderFollowsTheMessagesUnlessTheGroupHasASetting(t *testing.T) {
	n := popNode(t)
	fifo := command.KVPut{Namespace: metadata.AttributesNamespace, Key: "T", Value: "message.type=FIFO"}
	n.change(fifo)
	for _, m := range [][2]string{{"__SHARDINGKEY=a", "a1"}, {"", "x"}, {"__SHARDINGKEY=a", "a2"}, {"", "y"}} {
		n.put("T", m[0], m[1])
	}
	n.stored("T", 0, 3)
	for setting, want := range map[string]string{"": "a1 x y", "true": "a1 x", "false": "a1 x a2 y"} {
		group := "g" + setting
		if setting != "" {
			n.change(command.KVPut{
				Namespace: metadata.GroupSettingsNamespace,
				Key:       group,
				Value:     `{"consumeMessageOrderly":` + setting + `}`,
			})
		}
		if _, orderly, err := n.Pop.Group(t.Context(), group, "T"); err != nil || orderly != (setting == "true") {
			t.Fatalf("group %s: orderly %t, error %v", group, orderly, err)
		}
		req := receiveOf(group)
		n.Pop.FollowGroup(&req, true)
		if got := strings.Join(n.drain(req, nil), " "); got != want {
			t.Errorf("group %s gets %q while it acknowledges nothing, want %q", group, got, want)
		}
	}
}

// drain receives until nothing comes. It acknowledges the messages that finishes selects.
func (n *node) drain(req pop.Request, finishes func(body string) bool) (bodies []string) {
	n.t.Helper()
	for req.Wait = 0; ; {
		b, err := n.Pop.Receive(n.t.Context(), req)
		is(n.t, err, nil)
		for _, m := range b.Messages {
			if bodies = append(bodies, string(m.Record.Body())); finishes != nil && finishes(bodies[len(bodies)-1]) {
				_, err := n.Pop.Ack(n.t.Context(), req.Group, req.Topic, []pop.Handle{m.Handle})
				is(n.t, err, nil)
			}
		}
		if b.Release(); len(b.Messages) == 0 {
			return bodies
		}
	}
}

func TestBelowLevel6AGroupThatIsMadeOnAFIFOTopicIsOrderly(t *testing.T) {
	n := nodeAt(t, command.LevelPop, store.Config{})
	fifo := command.KVPut{Namespace: metadata.AttributesNamespace, Key: "F", Value: "message.type=FIFO"}
	n.change(fifo)
	n.change(command.GroupPut{Group: command.DefaultGroup("old")})
	for _, c := range []struct {
		group, topic string
		orderly      bool
	}{{"new", "F", true}, {"new", "T", true}, {"old", "F", false}, {"plain", "T", false}} {
		if _, orderly, err := n.Pop.Group(t.Context(), c.group, c.topic); err != nil || orderly != c.orderly {
			t.Errorf("%+v: orderly %v, error %v", c, orderly, err)
		}
	}
}

func TestAReceiveThatWaitsEndsWithTheLeadershipOrTheGroupsPermission(t *testing.T) {
	disabled := command.GroupPut{Group: command.GroupConfig{GroupName: "g"}}
	for want, event := range map[error]func(*node){
		messaging.ErrNotLeader:     func(n *node) { n.raft.Follow(2, "n2") },
		messaging.ErrGroupDisabled: func(n *node) { n.change(disabled) },
		messaging.ErrNoTopic: func(n *node) {
			n.change(
				command.TopicDelete{Topic: "T"})
		},
	} {
		n, ended := popNode(t), make(chan error, 1)
		go func() {
			_, err := n.Pop.Receive(t.Context(), receiveOf("g"))
			ended <- err
		}()
		eventually(t, "the receive has begun", func() bool { return len(n.raft.Tables.GroupOffsets("g")) > 0 })
		event(n)
		is(t, <-ended, want)
	}
}

func TestTheBacklogCountsWhatIsNotAcknowledged(t *testing.T) {
	for _, ordered := range []bool{false, true} {
		n, req := popNode(t), receiveOf("g")
		req.Ordered = ordered
		for _, key := range []string{"a", "b", "c", "a"} {
			n.put("T", record.PropertyShardingKey+"="+key, key)
		}
		n.receive(req, "a")
		_, err := n.Pop.Ack(t.Context(), "g", "T", []pop.Handle{n.receive(req, "b").Handle})
		is(t, err, nil)
		committed, _ := n.raft.Tables.ConsumerOffset("g", "T", 0)
		got := n.Span("T", 0).Backlog(n.raft.Tables.Pop, "g", "T", 0, committed)
		if want := (queues.Backlog{Untaken: 2, Lag: 3, InFlight: 1, Unfinished: true}); got != want {
			t.Errorf("ordered %v: the backlog is %+v", ordered, got)
		}
	}
}

func TestADeadLetterOfPopIsResentToAConsumerThatPops(t *testing.T) {
	n, req := popNode(t), receiveOf("g")
	for i, body := range []string{"a", "b"} {
		n.put("T", "", body)
		is(t, n.Pop.DeadLetter(t.Context(), "g", "T", n.receive(req, body).Handle), nil)
		n.stored("%DLQ%g", 0, int64(i))
		if r, err := n.DeadLetters.Resend(t.Context(), "g", 10, 10); err != nil || r.Sent != 1 {
			t.Fatalf("resent %+v, error %v", r, err)
		}
		if m := n.receive(req, body); m.Attempt != 1 {
			t.Fatalf("it comes as attempt %d", m.Attempt)
		}
	}
}
