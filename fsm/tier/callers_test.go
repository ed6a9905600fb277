package tier

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"raftmq/commitlog/faultfile"
	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm"
	"raftmq/fsm/command"
	"raftmq/fsm/delay"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/messagingtest"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop"
	"raftmq/fsm/rollback"
	"raftmq/fsm/transaction"

	"github.com/hashicorp/go-hclog"
)

// These tests have the readers of other packages meet tiered messages, a bucket that is away, and holes.

const (
	forQueueT = "REAL_TOPIC\x01T\x02REAL_QID\x010\x02PGROUP\x01p"
	retryOfT  = "RETRY_TOPIC\x01T"
	forAYear  = record.RetentionAttribute + "=8760"
	// aWhile covers the pauses of fetches and of the leader's loops.
	aWhile = 5 * time.Second
)

// storeRaw stores a message in queue 0 of any topic, and returns its physical offset.
func (n *node) storeRaw(topic, properties string) (phyOffset int64) {
	host, done := netip.MustParseAddrPort("10.0.0.7:4000"), make(chan error, 1)
	m := record.Message{Topic: []byte(topic), Properties: []byte(properties), BornHost: host, StoreHost: host}
	n.svc.StoreMessage(&m, func(at command.Result, err error) {
		phyOffset = at.PhyOffset
		done <- err
	})
	n.must(<-done)
	return phyOffset
}

// crowdOut fills the disk until all present messages have left the log.
func (n *node) crowdOut() {
	_, end := n.Store.LogRange()
	n.topic("filler", 1, "")
	n.send("filler", 0, 200)
	n.usedPercent.Store(88)
	for began := time.Now(); n.logMin() < end; time.Sleep(time.Second) {
		if time.Since(began) > reserved {
			n.t.Fatalf("the log still begins at %d: %+v", n.logMin(), n.loop.Stalled())
		}
	}
	n.usedPercent.Store(0)
}

// aroundAHole stores three messages. The second is deleted by force, and the others are tiered.
func (n *node) aroundAHole(topic, properties string) (phyOffsets []int64) {
	for _, tiered := range []string{"true", "false", "true"} {
		n.setTiered(tiered)
		phyOffsets = append(phyOffsets, n.storeRaw(topic, properties))
		n.crowdOut()
	}
	return phyOffsets
}

// evictAll empties the cache, as the traffic of other readers would.
func (n *node) evictAll() {
	time.Sleep(pinTime + time.Second)
	c := n.source.loader.cache
	c.put("other traffic", true, c.capacity, nil)
}

func (n *node) runLoop(loop func(context.Context)) {
	var wg sync.WaitGroup
	wg.Go(func() { loop(n.t.Context()) })
	n.t.Cleanup(wg.Wait)
}

func (n *node) wantEnd(topic string, want int64) {
	n.t.Helper()
	if got := n.svc.Span(topic, 0).End; got != want {
		n.t.Errorf("%s has %d messages, want %d", topic, got, want)
	}
}

func TestDelayedRetriesWaitForTheBucketAndPassAHole(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		n.topic("%RETRY%g", 1, "")
		n.aroundAHole(record.ScheduleTopic, "REAL_TOPIC\x01%RETRY%g\x02REAL_QID\x010")
		time.Sleep(aWhile)
		listed := 0
		all := n.svc.Retries.EachDelayed(func(record.View) bool {
			listed++
			return true
		})
		if counted := n.svc.Retries.Waiting()["g"]; !all || listed != 2 || counted != 2 {
			t.Errorf("%d retries are listed and %d are counted, want 2", listed, counted)
		}
		n.evictAll()
		n.bucket.away.Store(true)
		levels := []time.Duration{time.Second}
		n.runLoop(delay.New(delay.Config{Store: n.source, Tables: n.Tables, Proposer: n.svc, Levels: levels}).Run)
		time.Sleep(2 * interestTime)
		if progress := n.Tables.DelayProgress(1); progress != 0 {
			t.Errorf("the level has moved to %d without the bucket", progress)
		}
		n.bucket.away.Store(false)
		time.Sleep(aWhile)
		n.wantEnd("%RETRY%g", 2)
	})
}

type checkedHalves struct{ sync.Map }

func (c *checkedHalves) CheckTransaction(half record.View, _ int) bool {
	c.Store(half.QueueOffset(), true)
	return true
}

func (*checkedHalves) HasProducer(string, string, time.Time) bool { return true }

func TestTieredTransactionsStayOpenBesideAHole(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		n.topic("T", 1, "")
		halves := n.aroundAHole(record.HalfTopic, forQueueT)
		n.bucket.away.Store(true)
		var checked checkedHalves
		cfg := transaction.Config{Store: n.source, Tables: n.Tables, Proposer: n.svc, Checker: &checked}
		cfg.Current = func() transaction.Limits {
			return transaction.Limits{Timeout: time.Second, Interval: time.Hour, MaxCheck: 5, MaxAge: time.Hour}
		}
		n.runLoop(transaction.New(cfg).Run)
		if err := n.svc.Transactions.Decide(halves[0], true, nil); !errors.Is(err, messaging.ErrBusy) {
			t.Errorf("a commit without the bucket: %v", err)
		}
		n.bucket.away.Store(false)
		time.Sleep(aWhile)
		for _, half := range []int64{0, 2} {
			if _, asked := checked.Load(half); !asked {
				t.Errorf("half message %d was not checked", half)
			}
			n.evictAll()
			n.must(n.svc.Transactions.Decide(halves[half], true, nil))
		}
		n.wantEnd("T", 2)
		if open := n.svc.Transactions.CountOpen(); open != 0 {
			t.Errorf("%d transactions stay open", open)
		}
	})
}

func TestTieredDeadLettersAreResentPastAHole(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		n.topic("%DLQ%g", 1, forAYear)
		n.aroundAHole("%DLQ%g", retryOfT)
		for range 2 {
			_, err := n.svc.DeadLetters.Resend(t.Context(), "g", 3, 10)
			n.must(err)
		}
		n.wantEnd("%RETRY%g", 2)
		if waiting := n.svc.DeadLetters.Of("g").Waiting(); len(waiting) > 0 {
			t.Errorf("%v still wait", waiting)
		}
	})
}

// receiveQueues pops from topic T, and returns the queue of each message.
func (n *node) receiveQueues(wait time.Duration) (ids []int32) {
	req := pop.Request{Group: "g", Topic: "T", QueueID: pop.AllQueues, Max: 32, FromFirst: true}
	req.Invisible, req.Wait = reserved, wait
	batch, err := n.svc.Pop.Receive(n.t.Context(), req)
	n.must(err)
	defer batch.Release()
	for _, m := range batch.Messages {
		ids = append(ids, m.Handle.QueueID)
	}
	return ids
}

func TestATieredPriorityLevelIsNotOvertaken(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		n.topic("T", 2, "")
		n.send("T", 1, 1)
		n.crowdOut()
		n.send("T", 0, 1)
		n.topic("T", 2, "message.type="+metadata.Priority)
		if got := n.receiveQueues(10 * latency); !slices.Equal(got, []int32{1, 0}) {
			t.Errorf("the levels come as %v", got)
		}
	})
}

func TestAPoppedMessageIsListedAndComesAgainFromTheBucket(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		n.topic("T", 1, forAYear)
		n.send("T", 0, 1)
		n.receiveQueues(0)
		n.crowdOut()
		if list, _, err := n.svc.InFlight.List(pop.Selection{Group: "g"}, nil, 0, 10); len(list) != 1 {
			t.Errorf("in flight: %v, %v", list, err)
		}
		n.evictAll()
		n.bucket.away.Store(true)
		time.Sleep(2 * reserved)
		n.bucket.away.Store(false)
		if got := n.receiveQueues(aWhile); len(got) != 1 {
			t.Errorf("%d messages come again", len(got))
		}
	})
}

func TestTieredRetriesMoveToReceiversPastAHole(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		n.topic("T", 1, "")
		n.topic("%RETRY%g", 1, forAYear)
		n.aroundAHole("%RETRY%g", retryOfT)
		n.receiveQueues(0)
		time.Sleep(aWhile)
		n.wantEnd(record.PopRetryTopic("g", "T"), 2)
	})
}

func TestTieredRetriesAreDownloadedAndCountedOnce(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		n.topic("T", 1, forAYear)
		n.topic("%RETRY%g", 1, "")
		n.commit("T", 0)
		for range 3 {
			n.storeRaw("%RETRY%g", retryOfT)
			n.crowdOut()
		}
		time.Sleep(3 * reserved)
		n.evictAll()
		n.bucket.away.Store(true)
		gets := n.bucket.gets.Load()
		time.Sleep(aWhile)
		purged, err := n.topics.Purge(t.Context(), "T", false)
		if more := n.bucket.gets.Load() - gets; err != nil || purged.Retries != 3 || more > 0 {
			t.Errorf("the purge has %+v and %v, after %d further requests", purged, err, more)
		}
		n.bucket.away.Store(false)
		n.topic("T", 1, "")
		time.Sleep(reserved)
		if span := n.svc.Span("%RETRY%g", 0); span.First != 3 {
			t.Errorf("the retry topic has not expired: %+v", span)
		}
		n.wantLost(3, 0)
	})
}

func TestAStaleOffsetIsJudgedByTheTier(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		n.topic("T", 1, forAYear)
		n.send("T", 0, 10)
		n.change(metadata.RollbackAt(n.sent[queueName{"T", 0}][4].PhyOffset()))
		n.crowdOut()
		n.runLoop(n.svc.Rollback.Run)
		time.Sleep(rollback.ReturnTime + aWhile)
		c := rollback.Consumer{Group: []byte("g"), Topic: []byte("T"), Conn: make(chan struct{})}
		for _, want := range []int64{rollback.Undecided, 4} {
			if resume, stale := n.svc.Rollback.Commit(c, 8); !stale || resume != want {
				t.Errorf("the consumer resumes at %d (stale: %v), want %d", resume, stale, want)
			}
			time.Sleep(time.Second)
		}
	})
}

// restoringStore calls a function when the log has a snapshot's state, and the tables do not.
type restoringStore struct {
	*store.Store
	restored func()
}

func (s *restoringStore) Restore(p store.Position) error {
	defer s.restored()
	return s.Store.Restore(p)
}

// offloadAhead returns an empty follower, and the leader's states before and after some segments were offloaded.
func (n *node) offloadAhead() (follower *messagingtest.Raft, before, after *messagingtest.Backup) {
	n.topic("T", 1, forAYear)
	n.send("T", 0, 200)
	before, err := n.Backup()
	n.must(err)
	n.KeepEntries()
	n.usedPercent.Store(88)
	time.Sleep(aWhile)
	after, err = n.Backup()
	n.must(err)
	settings, _ := n.Tables.Settings()
	cfg := store.Config{SegmentSize: segmentSize, FS: faultfile.New(), QueueFileSize: 4000, JournalFileSize: 32 << 10}
	cfg.ScrubRate, cfg.PointInterval = -1, time.Second
	return messagingtest.Open(n.t, settings, cfg), before, after
}

func TestAFollowerSkipsNothingWhileItRestoresASnapshot(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		follower, before, after := n.offloadAhead()
		log := &restoringStore{follower.Store, func() {}}
		machine, err := fsm.New(fsm.Config{Store: log, Tables: follower.Tables})
		n.must(err)
		n.must(follower.Restore(before))
		source := NewSource(SourceConfig{Store: follower.Store, Tables: follower.Tables, Logger: hclog.NewNullLogger()})
		defer source.Stop()
		var got store.GetResult
		defer got.Release()
		log.restored = func() { source.Get(&store.GetRequest{Topic: []byte("T")}, &got) }
		n.must(machine.Restore(io.NopCloser(bytes.NewReader(after.Head))))
		if got.NextBeginOffset != 0 || source.Replacing() {
			t.Errorf("the reader moves to %d with %v", got.NextBeginOffset, got.Status)
		}
	})
}

func TestTrimsAreReplayedWhenTheirFilesAreGone(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		follower, before, _ := n.offloadAhead()
		entries, want := n.Entries(), n.Tables.Tier()
		n.must(follower.Restore(before))
		for range 2 {
			n.must(follower.FSM().Restore(io.NopCloser(bytes.NewReader(before.Head))))
			for _, entry := range entries {
				follower.Apply(entry)
			}
			time.Sleep(reserved)
			if got := follower.Tables.Tier(); follower.Store.CleanedTo() == 0 || !reflect.DeepEqual(got, want) {
				t.Fatalf("files are removed below %d, and the tier is %+v", follower.Store.CleanedTo(), got)
			}
		}
	})
}
