package prefetch

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/messagingtest"
	"raftmq/fsm/queues"
	"raftmq/fsm/raftnode"
	"raftmq/transport"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// slowSource notes what is read, and returns queues.ErrFetching until the messages have arrived.
type slowSource struct {
	queues.Source
	arrived atomic.Bool
	reads   sync.Map
}

func (s *slowSource) read(format string, args ...any) error {
	s.reads.Store(fmt.Sprintf(format, args...), true)
	if s.arrived.Load() {
		return nil
	}
	return queues.ErrFetching
}

func (*slowSource) LogRange() (low, end int64)    { return 1000, 2000 }
func (*slowSource) MinOffset(string, int32) int64 { return 10 }
func (*slowSource) MaxOffset(string, int32) int64 { return 20 }
func (*slowSource) Replacing() bool               { return false }

func (s *slowSource) RecordAt(phyOffset int64) ([]byte, func(), error) {
	return nil, func() {}, s.read("record %d", phyOffset)
}

func (s *slowSource) Get(req *store.GetRequest, res *store.GetResult) {
	if s.read("%s/%d at %d", req.Topic, req.QueueID, req.Offset) != nil {
		res.Status = store.Fetching
	}
}

func (s *slowSource) OffsetByTime(topic string, id int32, millis int64) (int64, error) {
	return 0, s.read("%s/%d since %d", topic, id, millis)
}

func (s *slowSource) LastOffsetByTime(topic string, id int32, millis int64) (int64, error) {
	return 0, s.read("%s/%d until %d", topic, id, millis)
}

func (s *slowSource) OffsetAtPosition(topic string, id int32, _ int64) (int64, error) {
	return 0, s.read("%s/%d by position", topic, id)
}

// frontEnd has the offsets [0, 10) of T/0 and [3, 10) of T/1 in the bucket. Consumer group g has an offset in T/0.
type frontEnd struct {
	*Waiter
	raft    *messagingtest.Raft
	source  slowSource
	handled chan *remoting.Command
}

func withFrontEnd(t *testing.T, test func(t *testing.T, f *frontEnd)) {
	raft := messagingtest.Open(t, messagingtest.Settings(), store.Config{})
	svc := raft.Service()
	raft.Lead(1)
	err := svc.Commit(t.Context(), command.Raise{Level: command.LevelTier},
		command.TopicPut{Topic: messaging.NewTopic("T", 2)}, command.GroupPut{Group: command.DefaultGroup("g")},
		command.OffsetsCommit{Offsets: []command.ConsumerOffset{{Topic: "T", Group: "g"}}})
	trim := command.LogTrim{MinOffset: raft.Store.SegmentSize(), Offload: &command.Offload{
		Segment: &command.TieredSegment{},
		Kept:    map[string][]command.QueuePart{"T": {{To: 10}, {QueueID: 1, From: 3, To: 10}}},
	}}
	if err := errors.Join(err, raft.Tables.Offload(trim, 0, trim.MinOffset+1)); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		f := &frontEnd{raft: raft, handled: make(chan *remoting.Command, 2*mostWaiting)}
		f.Waiter = &Waiter{Tables: raft.Tables, Leader: leader.New(leader.Config{Raft: raft})}
		f.Queues = queues.New(queues.Config{Source: &f.source, Tables: raft.Tables, Now: time.Now})
		defer f.Leader.Wait()
		defer f.Leader.Stop()
		test(t, f)
	})
}

// waits passes a request in, and reports whether it waits for its handler.
func (f *frontEnd) waits(cmd *remoting.Command) bool {
	before := len(f.handled)
	f.Before(func(_ transport.Responder, cmd *remoting.Command) { f.handled <- cmd })(transport.Responder{}, cmd)
	return len(f.handled) == before
}

func tieredRequest() *remoting.Command {
	return remoting.NewRequest(remoting.RequestViewMessageByID, nil, "offset", "7")
}

func TestARequestWaitsForExactlyWhatItsHandlerReads(t *testing.T) {
	id := string(record.AppendMessageID(nil, netip.MustParseAddrPort("10.0.0.7:4000"), 7))
	withFrontEnd(t, func(t *testing.T, f *frontEnd) {
		const search = remoting.RequestSearchOffsetByTimestamp
		for _, c := range []struct {
			code         int32
			fields, want string
		}{
			{remoting.RequestConsumerSendMsgBack, "offset 0", "record 0"},
			{remoting.RequestViewMessageByID, "offset 999", "record 999"},
			{remoting.RequestViewMessageByID, "offset 1000", ""},
			{remoting.RequestViewMessageByID, "offset x", ""},
			{remoting.RequestEndTransaction, "commitLogOffset 7", "record 7"},
			{remoting.RequestResumeCheckHalfMessage, "msgId " + id, "record 7"},
			{remoting.RequestQueryMessage, "key " + id, "record 7"},
			{remoting.RequestQueryMessage, "key order-1", ""},
			{search, "topic T queueId 0 timestamp 5", "T/0 since 5"},
			{search, "topic T queueId 1 timestamp 5 boundaryType UPPER", "T/1 until 5"},
			{search, "topic local queueId 0 timestamp 5", ""},
			{remoting.RequestInvokeBrokerToResetOffset, "topic T timestamp 5", "T/0 since 5, T/1 since 5"},
			{remoting.RequestQueryConsumerOffset, "topic T consumerGroup g queueId 1", "T/1 by position"},
			{remoting.RequestQueryConsumerOffset, "topic T consumerGroup g queueId 0", ""},
			{remoting.RequestQueryConsumerOffset, "topic T consumerGroup g", ""},
			{remoting.RequestGetEarliestMsgStoreTime, "topic T queueId 1", "T/1 at 3"},
			{remoting.RequestQueryConsumeQueue, "topic T queueId 0 index 0", "T/0 at 0"},
			{remoting.RequestQueryConsumeQueue, "topic T queueId 0 index 9", "T/0 at 9"},
			{remoting.RequestQueryConsumeQueue, "topic T queueId 0 index 10", ""},
			{remoting.RequestQueryConsumeQueue, "topic T queueId 0", ""},
			{remoting.RequestPullMessage, "topic T queueId 0", ""},
		} {
			f.source.reads.Clear()
			cmd := remoting.NewRequest(c.code, nil, strings.Fields(c.fields)...)
			waited := f.waits(cmd)
			<-f.handled
			var reads []string
			for read := range f.source.reads.Range {
				reads = append(reads, read.(string))
			}
			slices.Sort(reads)
			if got := strings.Join(reads, ", "); got != c.want || waited != (c.want != "") {
				t.Errorf("%s with %s reads %q, want %q; it has waited: %t", cmd.Name(), c.fields, got, c.want, waited)
			}
		}
	})
}

func TestAWaitingRequestReachesItsHandlerUnchangedAndInTime(t *testing.T) {
	withFrontEnd(t, func(t *testing.T, f *frontEnd) {
		cmd, began := tieredRequest(), time.Now()
		f.waits(cmd)
		*cmd = remoting.Command{} // The connection uses it for the next request.
		got := (<-f.handled).GetString("offset")
		if took := time.Since(began); got != "7" || took < leader.Patience/2 || took >= leader.Patience {
			t.Errorf("the handler gets the offset %q after %v", got, took)
		}
	})
}

func TestOnlySoManyRequestsWaitAndEachIsHandledOnce(t *testing.T) {
	withFrontEnd(t, func(t *testing.T, f *frontEnd) {
		for i := range mostWaiting + 1 {
			if waits := f.waits(tieredRequest()); waits != (i < mostWaiting) {
				t.Fatalf("request %d waits: %t", i, waits)
			}
		}
		f.source.arrived.Store(true)
		time.Sleep(wait / 10)
		if len(f.handled) != mostWaiting+1 {
			t.Errorf("%d of %d requests are handled after the fetch", len(f.handled), mostWaiting+1)
		}
		f.source.arrived.Store(false)
		if !f.waits(tieredRequest()) {
			t.Error("the handled requests have not made room")
		}
	})
}

// follower is the Raft of a node that does not lead.
type follower struct{ leader.Raft }

func (follower) State() raftnode.State { return raftnode.State{Role: raftnode.Follower} }

func TestNoRequestWaitsOnAFollowerOrAStoppingNode(t *testing.T) {
	withFrontEnd(t, func(t *testing.T, f *frontEnd) {
		f.Leader.Raft = follower{}
		if f.waits(tieredRequest()) {
			t.Error("a request waits on a follower")
		}
		f.Leader.Raft = f.raft
		f.Leader.Stop()
		if f.waits(tieredRequest()) || f.waiting.Load() != 0 {
			t.Error("a request waits on a stopping node")
		}
	})
}
