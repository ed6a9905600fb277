package pop

import (
	"errors"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/queues"
)

// bucket treats all messages as old. The queue with the id fetching can be neither read nor searched.
type bucket struct {
	*store.Store
	fetching int32
}

const noQueue = -1

func (*bucket) Hot(int64) bool { return false }

func (b *bucket) Get(req *store.GetRequest, res *store.GetResult) {
	if req.QueueID == b.fetching {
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

func (c *cluster) fetch(queueID int32) {
	cfg := &c.engine.cfg
	cfg.Queues = queues.New(queues.Config{Source: &bucket{c.store, queueID}, Tables: c.tables, Now: cfg.Now})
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
