package broker

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/queues"
	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport/remoting"
)

// slowTier treats the whole log as tiered. Each lookup takes a second from its first try.
type slowTier struct {
	*store.Store
	away  atomic.Bool
	asked sync.Map
}

func (s *slowTier) misses(key any) bool {
	since, _ := s.asked.LoadOrStore(key, time.Now())
	return s.away.Load() || time.Since(since.(time.Time)) < time.Second
}

func (s *slowTier) LogRange() (low, end int64) {
	_, end = s.Store.LogRange()
	return end, end
}

func (s *slowTier) RecordAt(phyOffset int64) ([]byte, func(), error) {
	if s.misses(phyOffset) {
		return nil, nil, queues.ErrFetching
	}
	return s.Store.RecordAt(phyOffset)
}

func (s *slowTier) OffsetByTime(topic string, queueID int32, millis int64) (int64, error) {
	if s.misses(queueID) {
		return 0, queues.ErrFetching
	}
	return s.Store.OffsetByTime(topic, queueID, millis)
}

// tieredNode has one tiered message in each of the eight queues of topic T.
func tieredNode(t *testing.T) (*node, *slowTier) {
	tier := &slowTier{}
	n := newNode(t, withIndex, func(o *nodeOptions) {
		o.config = func(c *testConfig) { tier.Store, c.Source = c.node.store, tier }
	})
	must(n.svc.Commit(t.Context(), command.Raise{Level: command.LevelTier}))
	n.putTopic("T", 8)
	offload := &command.Offload{Segment: &command.TieredSegment{}, Kept: map[string][]command.QueuePart{}}
	for id := range 8 {
		want(t, n.dial().send("T", id, "", []byte("x")), 0)
		offload.Kept["T"] = append(offload.Kept["T"], command.QueuePart{QueueID: int32(id), To: 1, LastMillis: 1000})
	}
	settings, _ := n.tables.Settings()
	must(n.tables.Offload(command.LogTrim{MinOffset: settings.SegmentSize, Offload: offload}, 0, 1<<40))
	return n, tier
}

func TestASendBackGetsNoResponseWhileTheBucketIsAway(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, tier := tieredNode(t)
		follower := followerOf(t, n)
		follower.raft.Follow(1, testOther)
		for _, at := range []*node{n, follower} {
			tier.away.Store(true)
			c := at.dial()
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			resp, err := c.Invoke(ctx, wire.Request(remoting.RequestConsumerSendMsgBack, nil, backFields("g", 0, 1)...))
			cancel()
			if owed := at.server.Stats().InFlight; err == nil || owed != 0 {
				t.Errorf("the response is %+v, and %d responses are owed", resp, owed)
			}
			tier.away.Store(false)
			tier.asked.Clear()
			want(t, c.sendBack("g", 0, 1), 0)
		}
	})
}

func TestRequestsWaitForTheBucketAndThenFailAsBusy(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, tier := tieredNode(t)
		c := n.dial()
		must(n.tables.PutGroup(command.GroupPut{Group: command.DefaultGroup("g")}))
		half := phyOffset(t, c.send("T", 0, "TRAN_MSG\x01true\x02PGROUP\x01p", []byte("x"), "sysFlag", "4"))
		for code, fields := range map[int32]string{
			remoting.RequestViewMessageByID:           "offset 0",
			remoting.RequestSearchOffsetByTimestamp:   "topic T queueId 3 timestamp 5",
			remoting.RequestInvokeBrokerToResetOffset: "topic T group g timestamp 5 isForce true",
			remoting.RequestEndTransaction: "producerGroup p tranStateTableOffset 0 commitOrRollback 8 msgId m " +
				"fromTransactionCheck false commitLogOffset " + strconv.FormatInt(half, 10),
		} {
			for _, result := range []int32{remoting.ResponseSystemBusy, remoting.ResponseSuccess} {
				tier.away.Store(result == remoting.ResponseSystemBusy)
				tier.asked.Clear()
				if resp := c.callAs(remoting.Version5_0_0, code, nil, strings.Fields(fields)...); resp.Code != result {
					t.Errorf("request %d gets %d (%s), want %d", code, resp.Code, resp.Remark, result)
				}
			}
		}
	})
}

func TestASearchByKeySaysHowFarBackItHasLooked(t *testing.T) {
	n, _ := tieredNode(t)
	for begin, since := range map[string]string{"0": "1970-01-01T00:00:01Z", "1001": ""} {
		resp := n.dial().call(remoting.RequestQueryMessage, nil, "topic", "T", "key", "k", "maxNum", "1",
			"beginTimestamp", begin, "endTimestamp", "9999")
		if got := resp.GetString(remoting.SearchedSinceField); got != since || !strings.Contains(resp.Remark, since) {
			t.Errorf("from %s on: %q, %q", begin, got, resp.Remark)
		}
	}
}

// oldMessages treats all messages as old, and cannot find their offsets while it is away.
type oldMessages struct {
	*store.Store
	away atomic.Bool
}

func (*oldMessages) Hot(int64) bool { return false }

func (s *oldMessages) OffsetAtPosition(topic string, queueID int32, position int64) (int64, error) {
	if s.away.Load() {
		return 0, queues.ErrFetching
	}
	return s.Store.OffsetAtPosition(topic, queueID, position)
}

// nodeWithOldMessages has the group g, and one message in the first of the two queues of topic T.
func nodeWithOldMessages(t *testing.T) (*node, *oldMessages) {
	source := &oldMessages{}
	n := newNode(t, func(o *nodeOptions) {
		o.config = func(c *testConfig) { source.Store, c.Source = c.node.store, source }
	})
	must(n.svc.Commit(t.Context(), command.Raise{Level: command.LevelTier}))
	must(n.tables.PutGroup(command.GroupPut{Group: command.DefaultGroup("g")}))
	n.putTopic("T", 2)
	want(t, n.dial().send("T", 0, "", []byte("x")), 0)
	return n, source
}

// After any error response, a stock consumer would begin at the end of the queue.
func TestAQueryForAStartGetsNoResponseWhileTheBucketIsAway(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, source := nodeWithOldMessages(t)
		c := n.consumer("a@1", "g", "T", nil)
		began := command.OffsetsCommit{Offsets: []command.ConsumerOffset{{Group: "g", Topic: "T", QueueID: 1}}}
		must(n.svc.Commit(t.Context(), began))
		want(t, c.send("T", 0, "", []byte("x")), 0)
		n.waitReadable("T", 0, 2)
		source.away.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		query := request(remoting.RequestQueryConsumerOffset, nil, "consumerGroup", "g", "topic", "T", "queueId", "0")
		if resp, err := c.Invoke(ctx, query); err == nil {
			t.Fatalf("the response is %+v", resp)
		}
		source.away.Store(false)
		if got := want(t, c.queryOffset("g", "T", 0), 0).GetString("offset"); got != "1" {
			t.Errorf("the consumer begins at %s, want 1", got)
		}
	})
}
