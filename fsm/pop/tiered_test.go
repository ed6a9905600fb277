package pop

import (
	"errors"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/queues"
	"raftmq/scripts/testkit"
)

// bucket treats all messages as old. The queue with the id fetching can be neither read nor searched.
type bucket struct {
	*store.Store
	fetching int32
	from     int64 // The messages below this offset can be read nevertheless.
}

const noQueue = -1

func (*bucket) Hot(int64) bool { return false }

func (b *bucket) Get(req *store.GetRequest, res *store.GetResult) {
	if req.QueueID == b.fetching && req.Offset >= b.from {
		res.Release()
		res.Status, res.Count, res.NextBeginOffset = store.Fetching, 0, req.Offset
		return
	}
	b.Store.Get(req, res)
}

func (b *bucket) OffsetAtPosition(topic string, queueID int32, position int64) (int64, error) {
	if queueID == b.fetching {
		return 0, queues.ErrFetching
	}
	return b.Store.OffsetAtPosition(topic, queueID, position)
}

func (b *bucket) OffsetByTime(topic string, queueID int32, millis int64) (int64, error) {
	if queueID == b.fetching {
		return 0, queues.ErrFetching
	}
	return b.Store.OffsetByTime(topic, queueID, millis)
}

func (c *cluster) fetch(queueID int32) { c.readFrom(&bucket{Store: c.store, fetching: queueID}) }

func (c *cluster) readFrom(source queues.Source) {
	cfg := &c.engine.cfg
	cfg.Queues = queues.New(queues.Config{Source: source, Tables: c.tables, Now: cfg.Now})
}

func TestALevelWhoseStartIsBeingFetchedIsNeitherSkippedNorOvertaken(t *testing.T) {
	fromLast := func(r *Request) { r.FromFirst = false }
	c := withLevels(t, "2old")
	c.commit("g", "T", 0, 0)
	c.sendLevels("0a 2a")
	c.fetch(2)
	c.expect("", fromLast)
	c.expect("", fromLast)
	c.fetch(noQueue)
	c.expect("2a 0a", fromLast)
}

func TestAPeekDoesNotCallAQueueEmptyThatIsBeingFetched(t *testing.T) {
	c := newCluster(t)
	c.topic("T", 2)
	peek := func(count int) {
		t.Helper()
		b, err := c.engine.Peek(request())
		if err != nil || len(b.Messages) != count {
			t.Fatalf("the peek has %+v and the error %v, want %d messages", b, err, count)
		}
		b.Release()
	}
	peek(0)
	c.send("T", 0, "tiered")
	c.fetch(0)
	if _, err := c.engine.Peek(request()); !errors.Is(err, queues.ErrFetching) {
		t.Fatalf("the error is %v", err)
	}
	c.send("T", 1, "local")
	peek(1)
	c.fetch(noQueue)
	peek(2)
}

func TestAMoveWaitsForTheStartOfItsQueue(t *testing.T) {
	c := newCluster(t)
	c.topic("T", 1)
	c.topic("%RETRY%g", 2)
	c.expect("")
	c.send("%RETRY%g", 0, "old", record.PropertyRetryTopic, "T")
	c.commit("g", "%RETRY%g", 1, 0)
	c.send("%RETRY%g", 0, "a", record.PropertyRetryTopic, "T")
	c.fetch(0)
	if more, err := c.engine.MoveToReceivers(t.Context(), "g", 0); more || err != nil {
		t.Fatalf("the move has more to do: %t, error %v", more, err)
	}
	c.fetch(noQueue)
	c.moveToReceivers("g")
	if got := c.stored("%RETRY%g_T").String(); got != "old a" { // All retries belong to their consumer group.
		t.Errorf("the moved retries are %q", got)
	}
}

// begunElsewhere says that the group g has begun with T in another broker group.
var begunElsewhere = command.ListingCopy{
	BrokerGroup: "home",
	Home:        true,
	Head:        &command.ListingHead{BrokerGroups: []command.BrokerGroup{{Name: "home", ID: "1"}}},
	Buckets: []command.ListingBucket{{
		Number: command.BucketOf("T"),
		Sum:    1,
		Shares: []command.Share{{Topic: "T", Read: 1, Write: 1}},
		Starts: []command.Start{{Topic: "T", Group: "g", Millis: 1}},
	}},
}

func TestANewGroupGetsNoEmptyResponseBeforeItHasAStart(t *testing.T) {
	for queueCount, want := range map[int32]error{1: queues.ErrFetching, 2: nil} {
		testkit.Bubble(t, func(t *testing.T) {
			c := newCluster(t)
			c.topic("T", queueCount)
			c.send("T", 0, "old")
			c.change(command.KindListingCopy, begunElsewhere)
			c.fetch(0)
			if got, err := c.receive(t.Context(), fromLast); len(got) > 0 || !errors.Is(err, want) {
				t.Errorf("with %d queues, the receive gets %q and the error %v, want %v", queueCount, got, err, want)
			}
		})
	}
}

func TestARetryThatIsBeingFetchedIsNotOvertakenByALowerLevel(t *testing.T) {
	c := withLevels(t, "2a")
	c.expect("2a")
	c.pass(invisible)
	c.sendLevels("0a")
	c.fetch(2)
	c.expect("")
	c.fetch(noQueue)
	c.expect("2a#2 0a")
}

func TestAQueueThatIsBeingFetchedHoldsUpNoOtherQueue(t *testing.T) {
	c := newCluster(t)
	c.topic("T", 2)
	c.expect("")
	c.send("T", 0, "tiered")
	c.fetch(0)
	for range 3 { // The queues take turns at being the first.
		c.send("T", 1, "local")
		c.expect("local")
	}
}

func TestALevelWithoutNewMessagesNeedsNoBucket(t *testing.T) {
	c := withLevels(t, "2a")
	c.ack(false, c.expect("2a")...)
	c.sendLevels("0a")
	c.fetch(2)
	c.expect("0a")
}

func TestAnExpiryThatWaitsForTheBucketIsNoFailure(t *testing.T) {
	c := withMessages(t, "a")
	c.expect("a")
	c.clock.Add(invisible.Milliseconds())
	expires := func(wantMoved bool, want error) {
		t.Helper()
		if moved, err := c.engine.expireDue(t.Context(), c.clock.Load()); moved != wantMoved || !errors.Is(err, want) {
			t.Fatalf("moved is %t and the error %v, want %t and %v", moved, err, wantMoved, want)
		}
	}
	c.fetch(0)
	expires(false, nil)
	c.fetch(noQueue)
	c.fault = func() fault { return dropped }
	expires(false, errFault)
	c.fault = nil
	expires(true, nil)
}

func TestAListSaysThatMoreMayBeBehindWhatItCouldCount(t *testing.T) {
	c := newCluster(t)
	c.topic("T", 1)
	c.sendFIFO("a1 a2 a3")
	c.expect("a1", ordered, atMost(1))
	counts := func(behind int64, more bool) {
		t.Helper()
		list, _, err := c.engine.Unfinished(everything, 0, 10)
		if err != nil || len(list) != 1 || list[0].Behind != behind || list[0].MoreBehind != more {
			t.Fatalf("the list is %+v with the error %v, want %d behind and more %t", list, err, behind, more)
		}
	}
	counts(2, false)
	c.readFrom(&bucket{Store: c.store, from: 1})
	counts(0, true)
}
