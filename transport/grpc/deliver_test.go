package grpc

import (
	"bytes"
	"compress/zlib"
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging"
	"raftmq/fsm/queues"
	"raftmq/scripts/testkit"
	"raftmq/transport"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	grpcgo "google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"
)

func littleMemory(cfg *Config, _ *transport.Config) { cfg.ReceiveMemory = 1 << 20 }

// storeBody stores a body in T as a remoting producer does.
func (n *node) storeBody(t *testing.T, body string, compressed bool) {
	m := record.Message{Body: []byte(body)}
	if compressed {
		var packed bytes.Buffer
		w := zlib.NewWriter(&packed)
		_, _ = w.Write([]byte(body))
		_ = w.Close()
		m.Body, m.SysFlag = packed.Bytes(), record.SysFlagCompressed
	}
	n.storeMessage(t, m)
}

// storeMessage stores a message in this node's share of T.
func (n *node) storeMessage(t *testing.T, m record.Message) {
	m.Topic, m.BornHost = []byte("T"), fuzzHost
	send := messaging.Send{Message: m}
	if err := await(t.Context(), func(done func(error)) {
		send.Done = done
		if err := n.messaging.Send(&send); err != nil {
			done(err)
		}
	}); err != nil {
		t.Fatal(err)
	}
}

// TestLargeAnswersWaitForMemory: a consumer that does not read holds the node's memory for large answers. Small answers
// pass it, and a large one follows when it has gone.
func TestLargeAnswersWaitForMemory(t *testing.T) {
	for name, c := range map[string]struct{ follower, compressed bool }{
		"leader":     {},
		"follower":   {follower: true},
		"compressed": {follower: true, compressed: true},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				leader := newLeader(t, littleMemory)
				n := leader
				if c.follower {
					n = newNode(t, leader.addr, littleMemory)
					n.raft.Follow(1, "other")
				}
				memory, large := n.recordMemory, strings.Repeat("large", 60<<10)
				if c.compressed {
					memory = n.plainMemory
				}
				leader.storeBody(t, large, c.compressed)
				slow := n.connect(t, leader, grpcgo.WithStaticStreamWindowSize(64<<10))
				ctx, leave := context.WithCancel(slow.ctx)
				defer leave()
				if _, err := slow.ReceiveMessage(ctx, &pb.ReceiveMessageRequest{
					Group:             named("slow"),
					MessageQueue:      &pb.MessageQueue{Topic: named("T")},
					BatchSize:         1,
					InvisibleDuration: durationpb.New(time.Hour),
				}); err != nil {
					t.Fatal(err)
				}
				testkit.Eventually(t, "the memory is taken", func() bool { return memory.Stats().Reserved > 0 })
				other, got := n.connect(t, leader), make(chan *received, 1)
				go func() {
					r, _ := other.tryReceive(patiently)
					got <- r
				}()
				testkit.Eventually(t, "the next large answer waits", func() bool { return memory.Stats().Waits > 0 })
				leader.storeBody(t, "small", c.compressed)
				other.receive(1)
				leave()
				if r := <-got; len(r.messages) != 1 || string(r.messages[0].Body) != large ||
					r.messages[0].SystemProperties.GetDeliveryAttempt() != 1 {
					t.Fatalf("%d messages came: %v", len(r.messages), r.status)
				}
				testkit.Eventually(t, "all memory is free", func() bool {
					return n.recordMemory.Stats().Reserved+n.plainMemory.Stats().Reserved == 0
				})
			})
		})
	}
}

// TestAnAnswerLargerThanTheMemoryIsWritten: each decompressed body gives its memory to the next one.
func TestAnAnswerLargerThanTheMemoryIsWritten(t *testing.T) {
	n := newLeader(t, littleMemory)
	for i := range 8 {
		n.storeBody(t, strings.Repeat("x", 200<<10), i > 1)
	}
	for _, m := range n.connect(t, n).receive(8) {
		if len(m.Body) != 200<<10 {
			t.Errorf("a body has %d bytes", len(m.Body))
		}
	}
}

func TestALargeMessageThatIsBeingFetchedComesLater(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		var fetched atomic.Bool
		leader := newLeader(t, func(cfg *Config, _ *transport.Config) {
			recordAt := cfg.RecordAt
			cfg.RecordAt = func(phyOffset int64) ([]byte, func(), error) {
				if !fetched.Load() {
					return nil, nil, queues.ErrFetching
				}
				return recordAt(phyOffset)
			}
		})
		c, large := leader.connect(t, leader), strings.Repeat("large", 60<<10)
		leader.storeBody(t, large, false)
		c.expect(pb.Code_TOO_MANY_REQUESTS)(c.tryReceive(patiently))
		fetched.Store(true)
		if m := c.receive(1)[0]; string(m.Body) != large {
			t.Errorf("the body has %d bytes", len(m.Body))
		}
	})
}
