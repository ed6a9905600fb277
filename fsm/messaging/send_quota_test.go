package messaging_test

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/messagingtest"
	"raftmq/fsm/quota"
	"raftmq/scripts/testkit"
)

var kilobyte = strings.Repeat("x", 1000)

func (n *node) setQuota(q command.Quota) {
	n.t.Helper()
	n.change(command.Raise{Level: command.LevelQuotas})
	n.change(command.QuotasChange{Set: []command.Quota{q}})
	n.use()
}

// use returns an exact measurement.
func (n *node) use() (use *quota.Use) {
	n.t.Helper()
	eventually(n.t, "the log is counted", func() bool {
		use = n.Quotas.Measure(n.t.Context())
		return !use.Counting
	})
	return use
}

func (n *node) fail(group string, phyOffset int64, level int32) {
	n.t.Helper()
	is(n.t, await(func(done func(error)) {
		n.Retries.SendBack(messaging.SendBack{Group: group, PhyOffset: phyOffset, DelayLevel: level}, done)
	}), nil)
}

func TestStoredBytesBelongToTheFirstTopic(t *testing.T) {
	settings := messagingtest.Settings()
	settings.SegmentSize = 1 << 20
	raft := messagingtest.Open(t, settings, store.Config{SegmentSize: settings.SegmentSize})
	n := &node{raft.Service(), t, raft}
	raft.Lead(1)
	n.change(command.Raise{Level: command.LevelTimers}) // as the last release has stored it
	n.change(command.TopicPut{Topic: messaging.NewTopic("T", 1)})
	n.change(command.TopicPut{Topic: messaging.NewTopic("U", 1)})
	want := func(when string, stored map[string]int64) {
		t.Helper()
		started := &node{raft.Service(), t, raft}
		defer started.Close()
		for _, n := range []*node{n, started} {
			eventually(t, fmt.Sprint(when, ": the sizes are ", stored), func() bool {
				return maps.Equal(n.use().Stored, stored)
			})
		}
	}
	first := n.put("T", "", kilobyte)
	n.put("T", "DELAY=18", kilobyte)
	n.put("T", "TRAN_MSG=true,PGROUP=p", kilobyte)
	for range 600 { // more than is read at a time
		n.put("T", "TIMER_DELAY_SEC=600,REAL_TOPIC=U,RETRY_TOPIC=U", "x")
	}
	n.fail("g", first.PhyOffset, 18)
	n.fail("g", first.PhyOffset, -1)
	_, ofT := raft.Store.LogRange()
	want("all kinds of records", map[string]int64{"T": ofT})

	n.change(command.TopicDelete{Topic: "T"})
	n.change(command.TopicDelete{Topic: "%DLQ%g"})
	want("deleted topics", map[string]int64{"T": ofT})

	next := n.put("U", "", strings.Repeat("x", 1_000_000))
	n.put("U", "DELAY=18", kilobyte)
	own := n.put("%RETRY%g", "REAL_TOPIC=U,"+record.PropertyFirstTopic+"=U", "x") // set by a client
	_, end := raft.Store.LogRange()
	n.change(command.LogTrim{MinOffset: next.PhyOffset})
	want("a deleted segment", map[string]int64{"U": own.PhyOffset - next.PhyOffset, "%RETRY%g": end - own.PhyOffset})
}

func TestTheStoredLimitRefusesOnlyProducers(t *testing.T) { testkit.Bubble(t, refusesOnlyProducers) }

func refusesOnlyProducers(t *testing.T) {
	const limit = 50_000
	n := newNode(t)
	n.change(command.TopicPut{Topic: messaging.NewTopic("T2", 1)})
	n.change(command.TopicPut{Topic: messaging.NewTopic("U", 1)})
	n.setQuota(command.Quota{Name: "T*", MaxStored: limit})
	n.setQuota(command.Quota{Name: "T", MaxStored: 100 * limit})
	first, half := n.put("T", "", kilobyte), n.put("T", "TRAN_MSG=true,PGROUP=p", kilobyte)

	raft, refused := n.raft, 0
	raft.Paused.Store(true) // What is on its way counts too, also for a measurement meanwhile.
	var stored sync.WaitGroup
	for i := range 100 {
		m := message([]string{"T", "T2"}[i%2], "", kilobyte)
		m.Options.BacksOff, m.Done = true, func(error) { stored.Done() }
		stored.Add(1)
		if err := n.Send(m); err != nil {
			if is(t, err, messaging.ErrQuota); !strings.Contains(err.Error(), "quota T* is used up") {
				t.Fatal(err)
			}
			refused++
			stored.Done()
		}
		n.use()
	}
	raft.Paused.Store(false)
	n.put("U", "", kilobyte)
	stored.Wait()
	if f := n.use().Quotas[1]; f.Stored > limit || f.Stored < limit-1200 || f.Refused != int64(refused) || !f.Refusing {
		t.Errorf("after %d refusals: %+v", refused, f)
	}

	n.fail("g", first.PhyOffset, 1)
	n.fail("g", first.PhyOffset, -1)
	n.put("%RETRY%g", "RETRY_TOPIC=T", kilobyte)
	commit := messaging.End{PhyOffset: half.PhyOffset, QueueOffset: half.QueueOffset, Group: "p", Commit: true}
	is(t, await(func(done func(error)) { n.Transactions.End(commit, done) }), nil)
	n.change(command.TopicDelete{Topic: "T2"})
	n.use()
	is(t, n.send(message("T", "", "x")), messaging.ErrQuota)
	n.change(command.QuotasChange{Delete: []string{"T*"}})
	n.put("T", "", kilobyte)
}

func TestARetryOfAStoredMessageIsNotRefused(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNodeOn(t, store.Config{MessageIndexEnable: true, MaxHashSlotNum: 64, MaxIndexNum: 1024})
		first := n.put("T", "UNIQ_KEY=k", kilobyte)
		n.setQuota(command.Quota{Name: "T", MaxStored: 1})
		again := message("T", "UNIQ_KEY=k", kilobyte)
		again.Options.Repeat = messaging.RepeatToQueue
		if is(t, n.send(again), nil); again.PhyOffset != first.PhyOffset {
			t.Errorf("it was stored again at %d", again.PhyOffset)
		}
	})
}

func TestAQuotaTakesARequestWhole(t *testing.T) {
	n := newNode(t)
	n.setQuota(command.Quota{Name: "T", MaxStored: 1500})
	second := message("T", "", kilobyte)
	second.Options.Follows = n.put("T", "", kilobyte)
	is(t, n.send(second), nil)
	is(t, n.send(message("T", "", "x")), messaging.ErrQuota)
}

func TestTheRateSlowsDownAndThenRefuses(t *testing.T) {
	now := time.Now()
	n := newNode(t, func(c *messaging.Config) { c.Now = func() time.Time { return now } })
	n.change(command.TopicPut{Topic: messaging.NewTopic("U", 1)})
	n.setQuota(command.Quota{Name: "T", MaxSendRate: 10_000})
	results := make(chan error, 20)
	for range cap(results) {
		m := message("T", "", kilobyte)
		m.Done = func(err error) { results <- err }
		is(t, n.Send(m), nil)
	}
	n.put("U", "", kilobyte)
	var stored int64
	for range cap(results) {
		if err := <-results; err == nil {
			stored++
		} else {
			is(t, err, messaging.ErrSendRate)
		}
	}
	if f := n.use().Quotas[0]; stored != 9 || f.Slowed != 6 || f.Refused != 11 || n.Span("T", 0).End != stored {
		t.Errorf("%d were stored: %+v", stored, f)
	}
}

func TestTheLimitOfQueues(t *testing.T) {
	n := newNode(t)
	put := func(name string, queues int32) error {
		return n.Commit(t.Context(), command.TopicPut{Topic: messaging.NewTopic(name, queues)})
	}
	n.setQuota(command.Quota{Name: "*", MaxQueues: 16})
	var created atomic.Int64
	var wg sync.WaitGroup
	for i := range 20 {
		wg.Go(func() {
			var err error
			if m := message(fmt.Sprint("new", i), "", "x"); i%2 == 0 {
				m.Options.DefaultTopic, m.Options.DefaultQueues = []byte(record.AutoCreateTopic), 4
				err = n.send(m)
			} else {
				err = put(fmt.Sprint("new", i), 4)
			}
			if err == nil {
				created.Add(1)
			} else if !errors.Is(err, messaging.ErrQuota) {
				t.Error(err)
			}
		})
	}
	if wg.Wait(); created.Load() != 3 || n.use().Quotas[0].Queues != 16 {
		t.Errorf("%d topics were created: %+v", created.Load(), n.use().Quotas[0])
	}
	is(t, put("T", 5), messaging.ErrQuota)
	n.fail("g", n.put("T", "TRAN_MSG=false", "x").PhyOffset, -1) // The topics of groups do not count.
	n.setQuota(command.Quota{Name: "*", MaxQueues: 2})
	is(t, put("T", 4), nil)
	is(t, put("T", 3), nil)
	is(t, put("T", 4), messaging.ErrQuota)
}

func TestWaitingTimersTakeOnlyTheirShareOfTheDisk(t *testing.T) {
	const total = 100 << 30
	n := newNodeOn(t, store.Config{Disk: func(path string) store.Disk {
		return store.Disk{Path: path, Total: 40 << 20, Free: total, Usable: total}
	}}, func(c *messaging.Config) { c.TimerDiskPercent = 10 })
	n.change(command.Raise{Level: command.LevelTimers})
	n.use()
	megabyte, last := strings.Repeat("x", 1_000_000), (*messaging.Send)(nil)
	n.put("T", "TIMER_DELAY_SEC=82800,TRAN_MSG=true,PGROUP=p", megabyte)
	n.use()
	for i := range 3 {
		last = n.put("T", fmt.Sprint("TIMER_DELAY_SEC=82800,UNIQ_KEY=", i), megabyte)
	}
	for _, props := range []string{"TIMER_DELAY_SEC=60", "TIMER_DELAY_SEC=60,TRAN_MSG=true,PGROUP=p"} {
		err := n.send(message("T", props, megabyte))
		if is(t, err, messaging.ErrQuota); !strings.Contains(err.Error(), "timer-max-disk-percent") {
			t.Error(err)
		}
	}
	n.put("T", "", megabyte)
	_, err := n.recall("T", last.RecallHandle)
	is(t, err, nil)
	n.raft.Clock.Add(int64(22 * time.Hour))
	if use := n.use(); use.Timers.Stored < 4_000_000 || use.Bytes("T") < 5_000_000 {
		t.Errorf("timers have %d bytes, the topic %d", use.Timers.Stored, use.Bytes("T"))
	}
	n.raft.Clock.Add(int64(80 * time.Minute))
	n.use()
	n.put("T", "TIMER_DELAY_SEC=60", megabyte)
}

func TestTheTraceTopicTakesNoTimers(t *testing.T) {
	n := newTimerNode(t)
	n.change(command.TopicPut{Topic: messaging.NewTopic(record.TraceTopic, 1)})
	for _, props := range []string{"TIMER_DELAY_SEC=60", "TIMER_DELAY_SEC=60,TRAN_MSG=true,PGROUP=p"} {
		is(t, n.send(message(record.TraceTopic, props, "x")), messaging.ErrIllegalMessage)
	}
	due := n.Now().Add(time.Hour).UnixMilli()
	_, err := n.recall(record.TraceTopic, n.RecallHandle([]byte(record.TraceTopic), []byte("k"), due))
	is(t, err, messaging.ErrIllegalMessage)
	if n.put(record.TraceTopic, "", "x"); n.waiting() != 0 {
		t.Errorf("%d records wait", n.waiting())
	}
}
