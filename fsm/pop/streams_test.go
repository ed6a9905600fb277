package pop

import (
	"errors"
	"maps"
	"testing"

	"raftmq/commitlog/liteindex"
	"raftmq/commitlog/record"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"
)

// queueStreams makes each queue of T a stream, whose id is one above the queue's id.
type queueStreams struct {
	c     *cluster
	first int64 // The messages below it are gone from all streams.
}

func (s *queueStreams) Locate(k inflight.Key, offset int64) (liteindex.Location, error) {
	at := liteindex.Location{Offset: offset, QueueID: int32(k.Stream - 1), QueueOffset: offset}
	position, found := s.c.store.PositionAt([]byte("T"), at.QueueID, offset)
	if !found || offset < s.first {
		return at, queues.ErrGone
	}
	at.Position = position
	return at, nil
}

func (s *queueStreams) End(k inflight.Key) (int64, bool) {
	return s.c.store.MaxOffset("T", int32(k.Stream-1)), true
}

func (*queueStreams) Passed(inflight.Key, int64) bool { return false }
func (*queueStreams) Due([]inflight.Overdue, int64)   {}

// withStreams has three messages in each of the streams 1 and 2.
func withStreams(t *testing.T) (*cluster, *queueStreams) {
	c := newCluster(t)
	c.topic("T", 2)
	for i := range int32(6) {
		c.send("T", i/3, "m")
	}
	s := &queueStreams{c: c}
	c.engine.cfg.Streams = s
	return c, s
}

// messages returns a stream with its messages.
func (s *queueStreams) messages(id int64) (stream *liteindex.Stream, all []liteindex.Location) {
	for offset := s.first; ; offset++ {
		at, err := s.Locate(inflight.StreamKey(inflight.Subscription{}, id), offset)
		if err != nil {
			return &liteindex.Stream{ID: id, First: s.first, Next: offset}, all
		}
		all = append(all, at)
	}
}

// begin builds a take from one stream.
func (s *queueStreams) begin(id int64, repeat bool, change ...func(*Request)) *StreamTake {
	s.c.t.Helper()
	take := s.c.engine.TakeFromStreams(request(change...))
	stream, all := s.messages(id)
	if err := take.Add(stream, all, repeat); err != nil {
		s.c.t.Fatal(err)
	}
	return take
}

func wantsAll(int64) bool { return true }

// commits compares the number of messages that a take delivers, and returns their handles.
func (c *cluster) commits(take *StreamTake, want int) []Handle {
	c.t.Helper()
	b, err := take.Commit(c.t.Context(), wantsAll)
	if err != nil || len(b.Messages) != want {
		c.t.Fatalf("the batch is %+v with the error %v, want %d messages", b, err, want)
	}
	defer b.Release()
	return b.Handles()
}

func TestATakeFromAStreamIsOneCommandAndCountsItsOrderedDeliveries(t *testing.T) {
	c, s := withStreams(t)
	reported := map[inflight.Key]int{}
	c.engine.cfg.Delivered = func(k inflight.Key, messages []Message) { reported[k] += len(messages) }
	before := c.index
	for _, h := range c.commits(s.begin(1, false), 3) {
		if !h.Ordered {
			t.Errorf("the handle %+v is not ordered", h)
		}
	}
	if commands, delivered := c.index-before, c.engine.Stats().Delivered; commands != 1 || delivered != 3 {
		t.Errorf("%d commands have delivered %d messages, want 1 and 3", commands, delivered)
	}
	if want := map[inflight.Key]int{queue0: 3}; !maps.Equal(reported, want) {
		t.Errorf("the reported deliveries are %v, want %v", reported, want)
	}
	if !s.begin(1, false).IsEmpty() {
		t.Error("a take from a blocked stream would change something")
	}
}

func TestATakeDeliversNoOtherRecordThanTheIndexNames(t *testing.T) {
	c, s := withStreams(t)
	for room, want := range map[int]error{1: nil, 2: queues.ErrNotYet} {
		stream, all := s.messages(int64(room))
		all[1].Position++
		take := c.engine.TakeFromStreams(request(atMost(room)))
		if err := take.Add(stream, all, false); !errors.Is(err, want) {
			t.Errorf("with room for %d, the error is %v, want %v", room, err, want)
		}
		c.commits(take, 1)
	}
}

func TestATakeCountsTheMessagesThatItsStreamHasLost(t *testing.T) {
	c, s := withStreams(t)
	c.commits(s.begin(1, false), 3)
	c.pass(invisible)
	s.first = 3
	if !s.begin(1, true, as("again")).IsEmpty() {
		t.Error("the repeat of an attempt drops messages")
	}
	c.commits(s.begin(1, false), 0)
	if got := c.engine.Stats(); got.Lost != 3 || got.Unfinished != 0 {
		t.Errorf("%d messages are lost and %d unfinished, want 3 and 0", got.Lost, got.Unfinished)
	}
}

func TestALastAttemptWhoseMessageIsGoneCountsAsLost(t *testing.T) {
	c, s := withStreams(t)
	c.commits(s.begin(1, false, limit(1), atMost(1)), 1)
	s.first = 1
	c.pass(invisible)
	if got := c.engine.Stats(); got.Lost != 1 || got.Unfinished != 0 {
		t.Errorf("%d messages are lost and %d unfinished, want 1 and 0", got.Lost, got.Unfinished)
	}
}

func TestATakeThatDeliversNothingHoldsNoRecords(t *testing.T) {
	errDenied := errors.New("denied")
	for name, tc := range map[string]struct {
		denied, overtaken, unwanted bool
		want                        error
	}{
		"denied":    {denied: true, want: errDenied},
		"overtaken": {overtaken: true},
		"unwanted":  {unwanted: true},
	} {
		t.Run(name, func(t *testing.T) {
			c, s := withStreams(t)
			req := request()
			if tc.denied {
				req.May = func(record.View) error { return errDenied }
			}
			take := c.engine.TakeFromStreams(req)
			stream, all := s.messages(1)
			if err := take.Add(stream, all, false); !errors.Is(err, tc.want) || len(take.c.batch.views) == 0 {
				t.Fatalf("the take holds %d reads, with the error %v", len(take.c.batch.views), err)
			}
			if tc.overtaken {
				c.commits(s.begin(1, false), 3)
			}
			b, err := take.Commit(t.Context(), func(int64) bool { return !tc.unwanted })
			if !errors.Is(err, tc.want) || len(b.Messages) > 0 || len(take.c.batch.views) > 0 {
				t.Errorf("the batch is %+v with the error %v, and %d reads are held", b, err, len(take.c.batch.views))
			}
		})
	}
}

func TestTheListOfAStreamDoesNotDependOnTheFirstQueueOfItsParent(t *testing.T) {
	c, s := withStreams(t)
	c.commits(s.begin(2, false, by("x")), 3)
	c.expire(2)
	c.lists(everything, "1/0 in flight x #1 +2", "1/1 in flight x #1 +1", "1/2 in flight x #1 +0")
}
