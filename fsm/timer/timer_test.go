package timer

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"raftmq/commitlog/consumequeue"
	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/scripts/testkit"
)

func wantKeys(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Fatalf("got %d messages %.200s, want %d %.200s", len(got), fmt.Sprint(got), len(want), fmt.Sprint(want))
	}
}

func TestMessageComesAtItsMillisecondWithRocketMQsProperties(t *testing.T) {
	m := newMachine(t)
	s := m.service()
	m.send(timed{topic: "T", key: "k", due: epoch + 5300})
	m.clock.Store(epoch + 5299)
	if wait, err := s.step(t.Context()); err != nil || wait.Milliseconds() != 1 || len(m.arrived("T")) > 0 {
		t.Fatalf("a millisecond early: wait %v, error %v", wait, err)
	}
	m.clock.Add(1)
	m.drain(s)
	got := m.arrived("T")
	const want = "UNIQ_KEY=k TIMER_OUT_MS=1800000005299 REAL_TOPIC=T REAL_QID=0 TIMER_ENQUEUE_MS=1800000000000 " +
		"TIMER_DEQUEUE_MS=1800000005300"
	if len(got) != 1 || strings.NewReplacer("\x01", "=", "\x02", " ").Replace(string(got[0].Properties)) != want ||
		got[0].BornTimestamp != 5 || got[0].StoreTimestamp != epoch+5300 {
		t.Fatalf("delivered %+v", got)
	}
}

func TestOrderIsByTimeAndThenAsSent(t *testing.T) {
	testkit.TooSlowForRace(t)
	m := newMachine(t)
	all := numbered("k", 2*chunkSize+100, func(i int) int64 { return epoch + 10 - int64(i%3) })
	m.send(all...)
	m.clock.Add(10)
	m.drain(m.service())
	slices.SortStableFunc(all, func(a, b timed) int { return int(a.due - b.due) })
	var want []string
	for _, x := range all {
		want = append(want, x.key)
	}
	wantKeys(t, m.keys("T"), want...)
}

func TestIndexKeepsFewRecordsInMemory(t *testing.T) {
	testkit.TooSlowForRace(t)
	m := newMachine(t)
	s := m.service()
	const n = 3 * chunkSize
	m.send(numbered("k", n, func(i int) int64 { return epoch + 1 + int64(i*7919%n) })...)
	for _, passed := range []int64{0, 1000, n} {
		m.clock.Store(epoch + passed)
		m.drain(s)
		s.follow(t.Context())
		held := 0
		for _, c := range s.index.chunks {
			held += cap(c.head)
		}
		if pending := s.Stats().Pending; pending != n-passed || held > 3*2*headSize || pending == 0 && held > 0 {
			t.Fatalf("after %d ms %d messages are pending, and the index has room for %d", passed, pending, held)
		}
	}
}

func TestRecallAppliesToItsSecondTopicAndKey(t *testing.T) {
	m := newMachine(t)
	m.send(timed{"T", "first", epoch + 1001, false}, timed{"T", "last", epoch + 2000, false},
		timed{"T", "next-second", epoch + 2001, false}, timed{"T", "other-topic", epoch + 1500, false},
		timed{"T", "kept", epoch + 1500, false})
	for _, key := range []string{"first", "last", "next-second"} {
		m.send(timed{"T", key, epoch + 1001, true}) // the time in a handle of RocketMQ
	}
	m.send(timed{"U", "other-topic", epoch + 1500, true})
	var listed []string
	if err := m.service().Each(t.Context(), func(_ int64, v record.View) bool {
		listed = append(listed, string(v.Body()))
		return true
	}); err != nil {
		t.Fatal(err)
	}
	wantKeys(t, listed, "other-topic", "kept", "next-second")
	for _, passed := range []int64{1000, 1001, 1999, 2000, 2001} {
		m.clock.Store(epoch + passed)
		m.drain(m.service()) // each time by a new leader
	}
	wantKeys(t, m.keys("T"), listed...)
}

func TestALeaderWhoseClockWasAheadHoldsUpNoLaterTimer(t *testing.T) {
	m := newMachine(t)
	s := m.service()
	m.send(timed{topic: "T", key: "before", due: epoch + 1000})
	m.clock.Store(epoch + 86_400_000)
	m.drain(s)
	m.clock.Store(epoch)
	m.send(timed{topic: "T", key: "after", due: epoch + 1000})
	m.drain(s)
	wantKeys(t, m.keys("T"), "before")
	m.clock.Add(1000)
	m.drain(s)
	wantKeys(t, m.keys("T"), "after")
}

func TestTimersOutliveTheirSegments(t *testing.T) {
	testkit.TooSlowForRace(t)
	m := newMachine(t)
	s := m.service()
	const year = 365 * 86_400_000
	m.send(timed{"T", "kept", epoch + year, false}, timed{"T", "recalled", epoch + year, false})
	for round := range 3 {
		m.send(numbered("short", 8000, func(int) int64 { return m.clock.Load() + 1 })...)
		m.clock.Add(1)
		m.drain(s)
		m.arrived("T")
		if round == 1 {
			m.send(timed{"T", "recalled", epoch + year, true})
		}
		if err := m.trim(s); err != nil {
			t.Fatal(err)
		}
		if low, end := m.store.LogRange(); end-low > 2*segment {
			t.Fatalf("the log is still [%d, %d)", low, end)
		}
	}
	m.clock.Store(epoch + year)
	m.drain(m.service())
	got := m.arrived("T")
	want := properties("TIMER_ENQUEUE_MS=1800000000000 TIMER_ROLL_TIMES=3")
	if len(got) != 1 || !bytes.Contains(got[0].Properties, want) {
		t.Fatalf("delivered %+v", got)
	}
}

func TestAFullDiskDelaysTimersAndKeepsTheirSegments(t *testing.T) {
	m := newMachine(t)
	s := m.service()
	m.send(numbered("k", 8000, func(int) int64 { return epoch + 1 })...)
	m.full.Store(true)
	m.room.Store(0)
	m.clock.Add(3001)
	if _, err := s.step(t.Context()); err == nil || s.Stats().Overdue.Seconds() != 3 {
		t.Fatalf("error %v, statistics %+v", err, s.Stats())
	}
	if err := m.trim(s); err == nil {
		t.Fatal("retention is not told why it must wait")
	}
	m.full.Store(false)
	m.drain(s)
	if got := len(m.arrived("T")); got != 8000 {
		t.Fatalf("%d messages were delivered", got)
	}
}

// Otherwise one waiting message would keep a full disk full for good.
func TestANodeThatRefusesSendsForItsDiskStillFreesIt(t *testing.T) {
	m := newMachine(t, func(c *store.Config) { c.MinFreeBytes = 1 << 60 })
	s := m.service()
	m.send(timed{topic: "T", key: "far", due: epoch + 1e9})
	m.send(numbered("k", 8000, func(int) int64 { return epoch })...)
	m.drain(s)
	m.full.Store(true)
	testkit.Eventually(t, "the store refuses messages", func() bool { return !m.store.Flags().Writeable() })
	err := m.trim(s)
	if low, _ := m.store.LogRange(); err != nil || low == 0 || s.Stats().Renewed != 1 {
		t.Fatalf("the log begins at %d; %+v, %v", low, s.Stats(), err)
	}
}

func TestRunWakesForAnEarlierTimer(t *testing.T) {
	m := newMachine(t)
	s := m.service()
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	wg.Go(func() { s.Run(ctx) })
	wg.Go(func() { s.Follow(ctx) })
	m.send(timed{topic: "T", key: "late", due: epoch + 1e9})
	testkit.Eventually(t, "one is pending", func() bool { return s.Stats().Pending == 1 })
	m.send(timed{topic: "T", key: "soon", due: epoch + 5})
	m.clock.Add(5)
	testkit.Eventually(t, "one is delivered", func() bool { return s.Stats().Delivered == 1 })
	wantKeys(t, m.keys("T"), "soon")
}

func TestTimersThatWereCutFromTheLogHoldUpNoOthers(t *testing.T) {
	m := newMachine(t)
	m.send(numbered("k", 8000, func(int) int64 { return epoch + 1 })...)
	m.table(command.KindLogTrim, command.LogTrim{MinOffset: segment})
	testkit.Eventually(t, "the queue is trimmed", func() bool {
		return m.store.MinOffset(record.TimerTopic, record.TimerQueueID) > 0
	})
	m.clock.Add(1)
	m.drain(m.service())
	if got := m.keys("T"); len(got) == 0 || got[len(got)-1] != "k7999" {
		t.Fatalf("%d messages were delivered", len(got))
	}
}

func flip(t *testing.T, file string, at int64) {
	t.Helper()
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b := make([]byte, 1)
	if _, err = f.ReadAt(b, at); err == nil {
		_, err = f.WriteAt([]byte{b[0] ^ 1}, at)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestADamagedUnitMovesNoTimer(t *testing.T) {
	m := newMachine(t)
	m.send(numbered("k", 8, func(int) int64 { return epoch + 1000 })...)
	m.arrived("T")
	file := filepath.Join(m.config.Dir, "consumequeue", record.TimerTopic, "1", fmt.Sprintf("%020d", 0))
	for i := range int64(8) { // each byte of the tags code
		flip(t, file, i*consumequeue.UnitSize+12+i)
	}
	s := m.service()
	m.clock.Add(999)
	m.drain(s)
	wantKeys(t, m.keys("T"))
	m.clock.Add(1)
	m.drain(s)
	wantKeys(t, m.keys("T"), "k0", "k1", "k2", "k3", "k4", "k5", "k6", "k7")
}

func TestADamagedMessageWaitsForItsRepair(t *testing.T) {
	for name, text := range map[string]string{"body": "key1", "property": "REAL_TOPIC", "topic": "T\x02REAL_QID"} {
		t.Run(name, func(t *testing.T) { testDamagedMessage(t, text) })
	}
}

// testDamagedMessage damages the first byte of a text in the log.
func testDamagedMessage(t *testing.T, text string) {
	var copies atomic.Pointer[[]store.Copy]
	copies.Store(&[]store.Copy{})
	m := newMachine(t, func(c *store.Config) {
		c.Copies = func(context.Context) []store.Copy { return *copies.Load() }
	})
	m.send(numbered("key", 3, func(int) int64 { return epoch + 1 })...)
	m.arrived("T")
	file := filepath.Join(m.config.Dir, "commitlog", fmt.Sprintf("%020d", 0))
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	flip(t, file, int64(bytes.Index(whole, []byte(text))))
	m.clock.Add(1)
	s := m.service()
	if _, err := s.step(t.Context()); err == nil {
		t.Fatal("the damage is not noticed")
	}
	copies.Store(&[]store.Copy{{Node: "n2", Fetch: func(_ context.Context, from, to int64, w io.Writer) error {
		_, err := w.Write(whole[from:to])
		return err
	}}})
	m.drain(s)
	wantKeys(t, m.keys("T"), "key0", "key1", "key2")
}
