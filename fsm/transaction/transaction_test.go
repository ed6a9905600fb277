package transaction

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/commitlog/store/storetest"
	"raftmq/fsm"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/scripts/testkit"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// machine is one node's state machine with a proposer that answers at once, and producers that are asked.
type machine struct {
	t      testing.TB
	dir    string
	store  *store.Store
	tables *metadata.Tables
	// services note the arrivals of half messages.
	services []*Service

	mu     sync.Mutex
	fsm    *fsm.FSM
	index  uint64
	now    time.Time
	ahead  time.Duration // of the store times of half messages
	asked  []int64       // queue offsets, in order
	times  []int
	absent map[int64]bool // no producer is connected
	answer func(half int64)
	refuse error
}

const segment = 64 << 10

func newMachine(t testing.TB) *machine {
	t.Helper()
	return machineAt(t, command.Newest)
}

func machineAt(t testing.TB, level command.Level, change ...func(*store.Config)) *machine {
	t.Helper()
	m := &machine{t: t, tables: metadata.New(), absent: map[int64]bool{}, now: time.UnixMilli(1_700_000_000_000)}
	onFatal := func(err error) { t.Errorf("fatal: %v", err) }
	var err error
	m.dir = t.TempDir()
	files := storetest.Complete(store.Config{Dir: m.dir, SegmentSize: segment, OnFatal: onFatal})
	for _, f := range change {
		f(&files)
	}
	m.store, err = store.Open(files)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = m.store.Close() })
	m.fsm, err = fsm.New(fsm.Config{Store: m.store, Tables: m.tables, OnFatal: onFatal, Logger: hclog.NewNullLogger()})
	if err != nil {
		t.Fatal(err)
	}
	settings, err := command.AppendJSON(nil, command.KindSettings, command.Settings{ClusterName: "C", BrokerName: "B"})
	if err != nil {
		t.Fatal(err)
	}
	m.apply(settings)
	m.raise(level)
	return m
}

func (m *machine) raise(level command.Level) {
	raise, err := command.AppendJSON(nil, command.KindLevel, command.Raise{Level: level})
	if err != nil {
		m.t.Fatal(err)
	}
	m.apply(raise)
}

func (m *machine) apply(encoded []byte) command.Results {
	m.index++
	r, ok := m.fsm.Apply(&raft.Log{
		Index: m.index,
		Term:  1,
		Type:  raft.LogCommand,
		Data:  append(command.AppendEntryHead(nil), encoded...),
	}).(command.Results)
	if !ok {
		m.t.Fatal("no results")
	}
	return r
}

func (m *machine) Propose(*command.Proposal) error { panic("this command must wait for space") }

func (m *machine) ProposeRecords(p *command.Proposal) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.refuse != nil {
		return m.refuse
	}
	p.Done(m.apply(p.AppendCommand(nil, m.now.UnixMilli())), 0, nil)
	return nil
}

func (m *machine) CheckTransaction(half record.View, times int) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.absent[half.QueueOffset()] {
		return false
	}
	m.asked, m.times = append(m.asked, half.QueueOffset()), append(m.times, times)
	if m.answer != nil {
		m.answer(half.QueueOffset())
	}
	return true
}

func (*machine) HasProducer(string, string, time.Time) bool { return true }

// half stores half messages, bodies numbered by their queue offsets.
func (m *machine) half(n int, props string) {
	m.t.Helper()
	m.mu.Lock()
	first := m.store.MaxOffset(record.HalfTopic, 0)
	for i := range int64(n) {
		b, start := command.BeginAppend(nil)
		b = record.Append(b, &record.Message{
			Topic:          halfTopic,
			StoreTimestamp: m.now.Add(m.ahead).UnixMilli(),
			BornTimestamp:  7,
			BornHost:       netip.MustParseAddrPort("10.0.0.1:1"),
			StoreHost:      netip.MustParseAddrPort("10.0.0.2:2"),
			Body:           strconv.AppendInt(nil, first+i, 10),
			Properties:     []byte("TRAN_MSG\x01true\x02PGROUP\x01pg\x02REAL_TOPIC\x01T\x02REAL_QID\x010" + props),
		})
		m.apply(command.EndAppend(b, start, 1))
	}
	m.mu.Unlock() // the service looks at the clock
	eventually(m.t, "half messages readable", func() bool {
		return m.store.ReadableOffset(record.HalfTopic, 0) == first+int64(n)
	})
	// A service reads the clock a moment later, so the test must not move the clock yet.
	for _, s := range m.services {
		eventually(m.t, "their arrival is noted", func() bool {
			return s.arrivals.Age(first+int64(n)-1, m.now, 0, m.now.Add(time.Second)) > 0
		})
	}
}

func (m *machine) end(half int64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.apply(command.AppendTransactionEnd(nil, &command.TransactionEnd{
		Outcome: command.RolledBack,
		Half:    half,
	}))[0].Err
}

func (m *machine) service(change ...func(*setup)) *Service {
	cfg := Config{Store: m.store, Tables: m.tables, Checker: m, Proposer: m, Now: func() time.Time {
		m.mu.Lock()
		defer m.mu.Unlock()
		return m.now
	}}
	s := setup{cfg, Limits{Timeout: 6 * time.Second, Interval: time.Minute, MaxCheck: 15, MaxAge: 72 * time.Hour}}
	s.Current = func() Limits { return s.Limits }
	for _, f := range change {
		f(&s)
	}
	service := New(s.Config)
	m.services = append(m.services, service)
	return service
}

type setup struct {
	Config
	Limits
}

func (m *machine) set(now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.now = now
}

// after lets time go by and makes a pass; it returns who was asked.
func (m *machine) after(d time.Duration, s *Service) []int64 {
	m.t.Helper()
	m.mu.Lock()
	m.now = m.now.Add(d)
	m.asked, m.times = nil, nil
	m.mu.Unlock()
	if err := s.pass(context.Background()); err != nil {
		m.t.Fatal(err)
	}
	return m.asked
}

func (m *machine) wantAsked(what string, got []int64, want ...int64) {
	m.t.Helper()
	if !slices.Equal(got, want) {
		m.t.Errorf("%s: asked about %v, want %v", what, got, want)
	}
}

var eventually = testkit.Eventually

// givenUp reads TRANS_CHECK_MAX_TIME_TOPIC.
func (m *machine) givenUp(n int64) (out []record.Message) {
	m.t.Helper()
	eventually(m.t, "given up messages readable", func() bool {
		return m.store.ReadableOffset(record.CheckMaxTopic, 0) == n
	})
	for i := range n {
		var res store.GetResult
		m.store.Get(&store.GetRequest{Topic: []byte(record.CheckMaxTopic), Offset: i, MaxMsgs: 1}, &res)
		if res.Status != store.Found {
			m.t.Fatal(res.Status)
		}
		var msg record.Message
		if _, err := record.Decode(append([]byte{}, res.Buffers[0]...), &msg); err != nil {
			m.t.Fatal(err)
		}
		res.Release()
		out = append(out, msg)
	}
	return out
}

func TestChecks(t *testing.T) {
	m := newMachine(t)
	s := m.service(func(c *setup) { c.MaxCheck = 3 })
	m.answer = s.Unknown
	m.half(3, "")
	m.wantAsked("too recent", m.after(5999*time.Millisecond, s))
	m.half(1, "")
	m.wantAsked("three are old enough", m.after(time.Millisecond, s), 0, 1, 2)
	if err := m.end(1); err != nil {
		t.Fatal(err)
	}
	m.wantAsked("one has ended, one has become old", m.after(time.Minute, s), 0, 2, 3)
	if !slices.Equal(m.times, []int{2, 2, 1}) {
		t.Errorf("counts %v", m.times)
	}
	if err := m.end(0); err != nil {
		t.Fatal(err)
	}
	m.wantAsked("the prefix has ended", m.after(time.Minute, s), 2, 3)
	m.wantAsked("asked often enough", m.after(time.Minute, s), 3)
	if err := m.end(3); err != nil {
		t.Fatal(err)
	}
	m.wantAsked("nothing is open", m.after(time.Minute, s))
	got := m.givenUp(1)[0]
	if string(got.Body) != "2" || got.QueueID != 0 || got.SysFlag != 0 || got.BornTimestamp != 7 ||
		got.StoreTimestamp != m.now.Add(-time.Minute).UnixMilli() ||
		string(got.Properties) !=
			"TRAN_MSG\x01true\x02PGROUP\x01pg\x02REAL_TOPIC\x01T\x02REAL_QID\x010\x02TRANSACTION_CHECK_TIMES\x013" {
		t.Errorf("given up %+v", got)
	}
	if c, ok := m.tables.Topic(record.CheckMaxTopic); !ok || c.WriteQueueNums != 1 || c.Perm != 6 {
		t.Errorf("topic %+v", c)
	}
	if err := m.end(2); err != nil {
		t.Errorf("end of what was given up: %v", err)
	}
	if st := s.Stats(); st.Checks != 9 || st.GivenUp != 1 || st.Open != 0 || st.Unasked != 0 {
		t.Errorf("stats %+v", st)
	}
	if len(s.waiting) > 1 {
		t.Errorf("remembers %d half messages that have ended", len(s.waiting))
	}
}

// Passes come as often as Run makes them. The first check comes at the promised age, whenever the message was stored,
// and the transaction is given up after as many whole intervals as there are checks.
func TestTimesOfChecks(t *testing.T) {
	m := newMachine(t)
	s := m.service()
	m.answer = s.Unknown
	m.after(17*time.Second, s)
	m.half(1, "")
	var got, want []time.Duration
	age := time.Duration(0)
	for !m.tables.HalfEnded(0) && age < time.Hour {
		if age += s.limits.tick(); len(m.after(s.limits.tick(), s)) > 0 {
			got = append(got, age)
		}
	}
	for i := range time.Duration(15) {
		want = append(want, 6*time.Second+i*time.Minute)
	}
	if !slices.Equal(got, want) || age != 6*time.Second+15*time.Minute {
		t.Errorf("asked at the ages %v, given up at %v", got, age)
	}
}

func TestFirstCheckDoesNotWaitForTheInterval(t *testing.T) {
	m := newMachine(t)
	s := m.service(func(c *setup) { c.Interval = 24 * time.Hour })
	m.half(1, "")
	m.set(m.now.Add(s.limits.Timeout))
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { s.Run(ctx) })
	defer wg.Wait()
	defer cancel()
	eventually(t, "the producer is asked", func() bool { return m.tables.HalfChecks(0) == 1 })
}

// A checker that was written for 0.3 is asked no sooner than there, until a commit can follow its rollback.
func TestChecksKeepTheirPaceWhileARollbackIsFinal(t *testing.T) {
	m := machineAt(t, command.LevelOutcomes-1)
	s := m.service()
	m.half(1, "")
	m.wantAsked("within the first interval", m.after(59*time.Second, s))
	m.wantAsked("at its end", m.after(time.Second, s), 0)
	m.half(1, "")
	m.wantAsked("within the second interval", m.after(10*time.Second, s))
	m.raise(command.LevelOutcomes)
	m.wantAsked("at the new level", m.after(time.Second, s), 1)
}

func TestProducerThatConnectsLateIsAskedSoon(t *testing.T) {
	m := newMachine(t)
	s := m.service()
	m.half(1, "")
	m.absent[0] = true
	m.wantAsked("no producer is connected", m.after(6*time.Second, s))
	delete(m.absent, 0)
	m.wantAsked("at twice the age", m.after(6*time.Second, s), 0)
}

// A change of leader neither uses up a check nor takes away the time for the answer to the last one.
func TestNewLeaderWaitsAnInterval(t *testing.T) {
	m := newMachine(t)
	limit := func(c *setup) { c.MaxCheck = 1 }
	a := m.service(limit)
	m.half(1, "")
	m.wantAsked("first leader", m.after(time.Minute, a), 0)
	b := m.service(limit)
	if m.after(59*time.Second, b); m.tables.HalfEnded(0) {
		t.Error("given up before an interval has passed")
	}
	m.after(time.Second, b)
	m.givenUp(1)
}

func TestImmunity(t *testing.T) {
	m := newMachine(t)
	s := m.service()
	m.answer = s.Unknown
	for _, seconds := range []string{"1", "600", "-1", "x", "0"} {
		m.half(1, "\x02CHECK_IMMUNITY_TIME_IN_SECONDS\x01"+seconds)
	}
	m.wantAsked("at once", m.after(0, s), 4)
	m.wantAsked("short immunity", m.after(time.Second, s), 0)
	m.wantAsked("no or bad immunity", m.after(5*time.Second, s), 2, 3)
	m.wantAsked("a minute", m.after(time.Minute, s), 0, 2, 3, 4)
	if n := m.tables.HalfChecks(1); n != 0 {
		t.Errorf("F21: %d checks counted, though no producer was asked", n)
	}
	m.wantAsked("ten minutes", m.after(10*time.Minute, s), 0, 1, 2, 3, 4)
}

// TestOnlyRealChecksCount: only checks that were sent to a producer are counted, and a half message is not given up
// before a producer could be asked, unless it is very old.
func TestOnlyRealChecksCount(t *testing.T) { // F21
	m := newMachine(t)
	s := m.service(func(c *setup) { c.MaxCheck, c.MaxAge = 2, time.Hour })
	m.half(2, "")
	m.absent[0], m.absent[1] = true, true
	for range 20 {
		m.wantAsked("no producer is connected", m.after(time.Minute, s))
	}
	if n := m.tables.HalfChecks(0); n != 0 || s.Stats().Unasked != 40 {
		t.Errorf("%d checks counted, %+v", n, s.Stats())
	}
	delete(m.absent, 0)
	m.wantAsked("one producer comes", m.after(time.Minute, s), 0)
	if err := m.end(0); err != nil {
		t.Error(err)
	}
	m.wantAsked("an hour old", m.after(39*time.Minute, s))
	if got := m.givenUp(1); string(got[0].Body) != "1" {
		t.Errorf("given up %s", got[0].Body)
	}
}

// TestCheckBackOff: a producer that does not answer is asked less and less often, up to the limit, without delaying
// the checks of others.
func TestCheckBackOff(t *testing.T) { // F19
	m := newMachine(t)
	s := m.service(func(c *setup) { c.MaxCheck = 5 })
	m.answer = func(half int64) {
		if half%2 == 1 {
			s.Unknown(half)
		}
	}
	m.half(2, "")
	var bad, good []int
	for pass := range 20 {
		asked := m.after(time.Minute, s)
		if slices.Contains(asked, 0) {
			bad = append(bad, pass)
		}
		if slices.Contains(asked, 1) {
			good = append(good, pass)
		}
	}
	if !slices.Equal(bad, []int{0, 1, 3, 7, 11}) || !slices.Equal(good, []int{0, 1, 2, 3, 4}) {
		t.Errorf("the silent one was asked in passes %v, the other in %v", bad, good)
	}
	if got := m.givenUp(2); string(got[0].Body) != "1" || string(got[1].Body) != "0" {
		t.Errorf("given up %s, then %s", got[0].Body, got[1].Body)
	}
	if err := s.pass(t.Context()); err != nil || s.Stats().Open != 0 {
		t.Errorf("%v %+v", err, s.Stats())
	}
}

// TestTransactionsAroundABadOne: thousands of transactions end around one that never does.
func TestTransactionsAroundABadOne(t *testing.T) { // F19
	m := newMachine(t)
	s := m.service()
	m.half(3000, "")
	for half := range int64(3000) {
		if half != 7 && half != 2500 {
			if err := m.end(half); err != nil {
				t.Fatal(err)
			}
		}
	}
	m.wantAsked("the two that are open", m.after(time.Minute, s), 7, 2500)
	if next, open := m.tables.NextOpenHalf(0), s.Stats().Open; next != 7 || open != 2 {
		t.Errorf("next open %d, %d open", next, open)
	}
}

// TestLeaderChange: the new leader continues the count, and checks that a deposed leader sends too are counted once.
func TestLeaderChange(t *testing.T) {
	m := newMachine(t)
	limit := func(c *setup) { c.MaxCheck = 2 }
	a, b := m.service(limit), m.service(limit)
	m.half(1, "")
	m.wantAsked("first leader", m.after(time.Minute, a), 0)
	m.wantAsked("second leader", m.after(time.Minute, b), 0)
	if !slices.Equal(m.times, []int{2}) {
		t.Errorf("the second leader counted from %v", m.times)
	}
	m.wantAsked("both give up", m.after(time.Hour, a))
	p := &pass{Service: b, begin: m.now}
	var res store.GetResult
	defer res.Release()
	m.store.Get(&store.GetRequest{Topic: halfTopic, MaxMsgs: 1}, &res)
	// b has decided before the command of a was applied.
	if err := p.giveUp(t.Context(), res.Buffers[0]); err != nil {
		t.Error(err)
	}
	if a.Stats().GivenUp != 1 || b.Stats().GivenUp != 0 {
		t.Errorf("given up by a %d times, by b %d times", a.Stats().GivenUp, b.Stats().GivenUp)
	}
	m.givenUp(1)
}

func TestProposerRefuses(t *testing.T) {
	m := newMachine(t)
	s := m.service()
	m.half(1, "")
	m.refuse = errors.New("busy")
	m.set(m.now.Add(time.Minute))
	if err := s.pass(t.Context()); !errors.Is(err, m.refuse) || m.tables.HalfChecks(0) != 0 {
		t.Errorf("error %v", err)
	}
	m.refuse = nil
	m.wantAsked("again, later", m.after(2*time.Minute, s), 0)
	if m.tables.HalfChecks(0) != 1 {
		t.Errorf("%d checks", m.tables.HalfChecks(0))
	}
}

// Half messages that retention has removed count as ended.
func TestRemovedMessages(t *testing.T) {
	m := newMachine(t)
	s := m.service()
	m.half(1000, "")
	if err := m.store.Trim(segment); err != nil {
		t.Fatal(err)
	}
	eventually(t, "removed", func() bool { return m.store.MinOffset(record.HalfTopic, 0) > 0 })
	first := m.store.MinOffset(record.HalfTopic, 0)
	asked := m.after(time.Minute, s)
	if len(asked) != int(1000-first) || asked[0] != first {
		t.Errorf("asked about %d from %d on, want %d from %d on", len(asked), asked[0], 1000-first, first)
	}
	if next, open := m.tables.NextOpenHalf(0), s.Stats().Open; next != first || open != 1000-first {
		t.Errorf("next open %d, %d open", next, open)
	}
}

func TestClockWasAhead(t *testing.T) {
	m := newMachine(t)
	s := m.service()
	m.ahead = time.Hour
	m.half(1, "")
	m.wantAsked("younger than the timeout", m.after(s.limits.Timeout-time.Second, s))
	m.wantAsked("older than the timeout", m.after(2*time.Second, s), 0)
}

// TestClockWasBehind: a half message that a leader with a slow clock stored is neither checked nor given up early.
func TestClockWasBehind(t *testing.T) {
	for _, behind := range []time.Duration{10 * time.Minute, 100 * time.Hour} {
		for _, known := range []func(*setup){
			func(c *setup) { c.ClockError = func() time.Duration { return behind } },
			func(c *setup) { c.InStep = func() bool { return true } },
		} {
			m := newMachine(t)
			s := m.service(known)
			m.ahead = -behind
			m.half(1, "")
			m.wantAsked("younger than the timeout", m.after(s.limits.Timeout-time.Second, s))
			m.wantAsked("older than the timeout", m.after(2*time.Second, s), 0)
		}
	}
}

// TestRun passes by itself and ends with its context; what another leadership remembered is forgotten.
func TestRun(t *testing.T) {
	m := newMachine(t)
	s := m.service(func(c *setup) { c.Interval, c.MaxCheck = 10*time.Millisecond, 1000 })
	m.half(1, "")
	m.set(m.now.Add(time.Minute))
	for round := range 2 {
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() {
			defer close(done)
			s.Run(ctx)
		}()
		eventually(t, fmt.Sprintf("asked in leadership %d", round), func() bool {
			m.set(m.now.Add(time.Second))
			return s.Stats().Checks > uint64(round)
		})
		cancel()
		<-done
	}
}

func BenchmarkPass(b *testing.B) {
	m := newMachine(b)
	s := m.service()
	const n = 2000
	m.half(n, "")
	m.set(m.now.Add(time.Second)) // too recent, all are looked at
	b.ReportAllocs()
	for b.Loop() {
		if err := s.pass(b.Context()); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*n), "ns/half")
}

// TestCurrentLimits: limits that change while the service runs count from the next pass on.
func TestCurrentLimits(t *testing.T) {
	m := newMachine(t)
	var mu sync.Mutex
	limits := Limits{Timeout: time.Hour, Interval: 10 * time.Millisecond, MaxCheck: 15, MaxAge: 100 * time.Hour}
	passes := 0
	s := m.service(func(c *setup) {
		c.Interval = time.Hour
		c.Current = func() Limits {
			mu.Lock()
			defer mu.Unlock()
			passes++
			return limits
		}
	})
	m.half(1, "")
	m.set(m.now.Add(time.Minute))
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.Run(ctx)
	}()
	counted := func() int {
		mu.Lock()
		defer mu.Unlock()
		return passes
	}
	eventually(t, "passes at the interval as it is now", func() bool { return counted() > 3 })
	if n := s.Stats().Checks; n != 0 {
		t.Errorf("%d checks of a message that is too recent", n)
	}
	mu.Lock()
	limits.Timeout = time.Second
	mu.Unlock()
	eventually(t, "it is old enough now", func() bool { return s.Stats().Checks > 0 })
	cancel()
	<-done
}

// TestDamagedHalfBlocksNoOther: a half message whose record is damaged on this leader is logged
// and not skipped for ever; those before and behind it are checked, and so is it when it is
// repaired.
func TestDamagedHalfBlocksNoOther(t *testing.T) {
	m := &machine{t: t, tables: metadata.New(), absent: map[int64]bool{}, now: time.UnixMilli(1_700_000_000_000)}
	dir := t.TempDir()
	var copies atomic.Pointer[[]store.Copy]
	copies.Store(&[]store.Copy{})
	var err error
	m.store, err = store.Open(storetest.Complete(store.Config{
		Dir:         dir,
		SegmentSize: segment,
		ScrubRate:   -1,
		OnFatal:     func(err error) { t.Errorf("fatal: %v", err) },
		Copies:      func(context.Context) []store.Copy { return *copies.Load() },
	}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = m.store.Close() })
	if m.fsm, err = fsm.New(fsm.Config{Store: m.store, Tables: m.tables, Logger: hclog.NewNullLogger()}); err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	s := m.service(func(c *setup) { c.Logger = hclog.New(&hclog.LoggerOptions{Output: &log}) })
	m.half(5, "")
	if err := m.store.FlushAll(); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "commitlog", fmt.Sprintf("%020d", 0))
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var phy int64
	var res store.GetResult
	m.store.Get(&store.GetRequest{Topic: halfTopic, Offset: 2, MaxMsgs: 1}, &res)
	phy = record.View(res.Buffers[0]).PhyOffset()
	res.Release()
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt([]byte{whole[phy+90] ^ 1}, phy+90); err != nil {
		t.Fatal(err)
	}
	m.wantAsked("one is damaged", m.after(time.Hour, s), 0, 1, 3, 4)
	m.wantAsked("it is damaged still", m.after(time.Hour, s), 0, 1, 3, 4)
	if n := strings.Count(log.String(), "half messages are damaged on this node"); n != 1 {
		t.Errorf("logged %d times:\n%s", n, log.String())
	}
	if d := m.store.RepairStats().Damaged; len(d) != 1 || d[0].From > phy || d[0].To <= phy {
		t.Errorf("damaged: %+v", d)
	}
	copies.Store(&[]store.Copy{{Node: "n2", Fetch: func(_ context.Context, from, to int64, w io.Writer) error {
		_, err := w.Write(whole[from:to])
		return err
	}}})
	eventually(t, "the repair", func() bool { return len(m.store.RepairStats().Damaged) == 0 })
	if got := m.after(time.Hour, s); !slices.Contains(got, 2) {
		t.Errorf("repaired, and its producer is not asked: %v", got)
	}
	if !strings.Contains(log.String(), "all half messages can be read again") {
		t.Errorf("the end is not logged:\n%s", log.String())
	}
}
