package messaging_test

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/timer"
)

// newTimerNode returns a node that delivers timer messages.
func newTimerNode(t *testing.T, change ...func(*messaging.Config)) *node {
	n := newNode(t, change...)
	n.change(command.Raise{Level: command.LevelTimers})
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { n.Timers.Run(ctx) })
	t.Cleanup(func() { cancel(); wg.Wait() })
	return n
}

func (n *node) recall(topic, handle string) (key string, err error) {
	err = await(func(done func(error)) {
		n.Recall(topic, handle, "g", netip.MustParseAddrPort("10.0.0.7:4000"), func(k string, err error) {
			key = k
			done(err)
		})
	})
	return key, err
}

func (n *node) waiting() int64 { return n.raft.Store.MaxOffset(record.TimerTopic, record.TimerQueueID) }

func TestWhichSendsAreTimerMessages(t *testing.T) {
	n := newTimerNode(t)
	hour := n.Now().Add(time.Hour).UnixMilli()
	for _, c := range []struct {
		topic, props string
		waits        bool
		err          error
	}{
		{"T", "TIMER_DELAY_SEC=259200", true, nil},
		{"T", "TIMER_DELAY_SEC=259201", false, messaging.ErrTimerTime},
		{"T", "TIMER_DELAY_SEC=9223372036854775807", false, messaging.ErrTimerTime},
		{"T", "TIMER_DELAY_MS=soon", false, messaging.ErrTimerTime},
		{"T", fmt.Sprint("TIMER_DELIVER_MS=", hour), true, nil},
		{"T", fmt.Sprint("__STARTDELIVERTIME=", hour), true, nil},
		{"T", "TIMER_DELIVER_MS=5", false, nil},
		{"T", "TIMER_DELAY_MS=0", false, nil},
		{"T", "TIMER_DELIVER_MS=5,TIMER_DEL_UNIQKEY=k", false, messaging.ErrTimerTime},
		{"T", "TIMER_DELAY_SEC=60,DELAY=3", false, nil},
		{"T", "TIMER_DELAY_SEC=60,TIMER_OUT_MS=5", false, nil},
		{"T", "TIMER_DELAY_SEC=60,p=" + strings.Repeat("x", 31900), false, messaging.ErrPropertiesTooLarge},
		{"T", "TRAN_MSG=true,PGROUP=g,TIMER_DELAY_SEC=259201", false, messaging.ErrTimerTime},
		{"%RETRY%g", "TIMER_DELAY_SEC=60", false, nil},
		{record.TimerTopic, "TIMER_OUT_MS=5,REAL_TOPIC=T,REAL_QID=0", false, messaging.ErrReservedTopic},
	} {
		t.Run(fmt.Sprintf("%.50s", c.props), func(t *testing.T) {
			n.change(command.TopicPut{Topic: messaging.NewTopic("%RETRY%g", 1)})
			before, m := n.waiting(), message(c.topic, "UNIQ_KEY=k,"+c.props, "body")
			is(t, n.send(m), c.err)
			if waits := n.waiting() > before; waits != c.waits || (m.RecallHandle != "") != c.waits {
				t.Errorf("it waits: %v; its handle is %q", waits, m.RecallHandle)
			}
		})
	}
}

func TestLongestDelayIsTheSettingOrTheProtocols(t *testing.T) {
	for setting, want := range map[time.Duration]error{0: messaging.ErrTimerTime, timer.Longest: nil} {
		n := newTimerNode(t, func(c *messaging.Config) { c.TimerMaxDelay = setting })
		m := message("T", "TIMER_DELAY_SEC=86401", "body")
		m.Options.LongestDelay = n.LongestDelay(timer.DefaultLongestGRPC)
		is(t, n.send(m), want)
		is(t, n.send(message("T", "TIMER_DELAY_SEC=31622400", "body")), want)
	}
}

func TestTimersNeedTheirFeatureLevel(t *testing.T) {
	n := newNode(t)
	is(t, n.send(message("T", "TIMER_DELAY_SEC=60", "body")), messaging.ErrTimerLevel)
	is(t, n.send(message("T", "TRAN_MSG=true,PGROUP=g,TIMER_DELAY_SEC=60", "body")), messaging.ErrTimerLevel)
	_, err := n.recall("T", n.RecallHandle([]byte("T"), []byte("k"), n.Now().Add(time.Hour).UnixMilli()))
	is(t, err, messaging.ErrTimerLevel)
}

func TestRecall(t *testing.T) {
	n := newTimerNode(t)
	n.change(command.TopicPut{Topic: messaging.NewTopic("U", 1)})
	at := n.Now().Add(time.Hour).UnixMilli()
	recalled := n.put("T", fmt.Sprint("UNIQ_KEY=a,TIMER_DELIVER_MS=", at), "recalled").RecallHandle
	n.put("T", fmt.Sprint("UNIQ_KEY=b,TIMER_DELIVER_MS=", at), "recalled by a message")
	n.put("T", fmt.Sprint("TIMER_DEL_UNIQKEY=b,TIMER_DELIVER_MS=", at), "recall")
	kept := n.put("T", fmt.Sprint("UNIQ_KEY=c,TIMER_DELIVER_MS=", at), "kept").RecallHandle
	for range 2 {
		if key, err := n.recall("T", recalled); key != "a" || err != nil {
			t.Fatalf("the recall returns %q, %v", key, err)
		}
	}
	foreign := timer.Handle{Topic: "T", BrokerName: "other", DueMillis: at, UniqueKey: "c"}
	for _, c := range []struct {
		topic, handle string
		err           error
	}{
		{"U", kept, messaging.ErrRecallHandle}, {"None", kept, messaging.ErrNoTopic},
		{"T", "", messaging.ErrRecallHandle}, {"T", foreign.String(), messaging.ErrRecallHandle},
	} {
		_, err := n.recall(c.topic, c.handle)
		is(t, err, c.err)
	}
	n.raft.Clock.Store(int64(time.Hour))
	if m := n.stored("T", 0, 0); string(m.Body) != "kept" || n.raft.Store.MaxOffset("T", 0) != 1 {
		t.Fatalf("%q came first, of %d messages", m.Body, n.raft.Store.MaxOffset("T", 0))
	}
	_, err := n.recall("T", kept)
	is(t, err, messaging.ErrRecallLate)
}

// A remoting client sends a recall to the broker that the handle names.
func TestRecallUnderASubstituteName(t *testing.T) {
	n := newTimerNode(t, func(c *messaging.Config) {
		c.RegisteredName = func() string { return command.SubstituteName(c.BrokerName) }
	})
	at := n.Now().Add(time.Hour).UnixMilli()
	text := n.put("T", fmt.Sprint("UNIQ_KEY=a,TIMER_DELIVER_MS=", at), "recalled").RecallHandle
	if handle, err := timer.ParseHandle(text); err != nil || handle.BrokerName != "peer-a-substitute" {
		t.Fatalf("the handle is %+v, %v", handle, err)
	}
	if key, err := n.recall("T", text); key != "a" || err != nil {
		t.Fatalf("the recall returns %q, %v", key, err)
	}
}

func TestARecallThatIsAppliedTooLateIsNoSuccess(t *testing.T) {
	n := newTimerNode(t)
	handle := n.put("T", "UNIQ_KEY=a,TIMER_DELAY_SEC=3600", "body").RecallHandle
	n.raft.Paused.Store(true)
	done := make(chan error, 1)
	n.Recall("T", handle, "", netip.MustParseAddrPort("10.0.0.7:4000"), func(_ string, err error) { done <- err })
	n.raft.Clock.Store(int64(time.Hour))
	n.raft.Paused.Store(false)
	is(t, <-done, messaging.ErrRecallLate)
}

func TestTheDelayOfATransactionBeginsAtItsCommit(t *testing.T) {
	n := newTimerNode(t)
	half := n.put("T", "UNIQ_KEY=a,TRAN_MSG=true,PGROUP=g,TIMER_DELAY_SEC=3600", "body")
	n.raft.Clock.Store(int64(2 * time.Hour))
	committed := n.Now()
	is(t, await(func(done func(error)) {
		n.Transactions.End(messaging.End{PhyOffset: half.PhyOffset, Group: "g", Commit: true}, done)
	}), nil)
	due := record.TimerOf(n.stored(record.TimerTopic, record.TimerQueueID, 0).Properties).Millis
	if due < committed.Add(time.Hour).UnixMilli() || n.raft.Store.MaxOffset("T", 0) > 0 || half.RecallHandle != "" {
		t.Fatalf("committed at %v, due at %v", committed, time.UnixMilli(due))
	}
	n.raft.Clock.Store(int64(3 * time.Hour))
	if m := n.stored("T", 0, 0); property(m, "UNIQ_KEY") != "a" || m.PreparedTransactionOffset != half.PhyOffset {
		t.Fatalf("delivered %+v", m)
	}
}

func TestTheLargestMessageIsDeliveredAtItsTime(t *testing.T) {
	n := newTimerNode(t)
	body := strings.Repeat("x", n.MaxMessageSize)
	n.put("T", "TIMER_DELAY_MS=1,p="+strings.Repeat("x", 31800), body)
	if m := n.stored("T", 0, 0); string(m.Body) != body || property(m, record.PropertyTimerDequeued) == "" {
		t.Fatalf("delivered %d bytes", len(m.Body))
	}
}
