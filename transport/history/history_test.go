package history

import (
	"encoding/json"
	"fmt"
	"runtime"
	"testing"
	"time"

	"raftmq/fsm/messaging/stats"
	"raftmq/transport/api"
)

// clock is a node's history with a time that the test moves. It begins at the start of a point of the day.
type clock struct {
	kept
	now time.Time
}

func newClock() *clock { return &clock{now: time.Unix(1_800_000_000, 0)} }

// pass ends a step in which fill made things happen.
func (c *clock) pass(fill func(*sample)) {
	s := newSample(slotOf(c.now))
	fill(s)
	s.finish()
	c.add(s)
	c.now = c.now.Add(step)
}

func (c *clock) passIdle(steps int64) {
	for range steps {
		c.pass(func(*sample) {})
	}
}

// ends checks the last points of a series, as JSON.
func (c *clock) ends(t *testing.T, req api.HistoryRequest, name string, points int, want string) {
	t.Helper()
	all := c.read(req, "n1", c.now).Series[name]
	if got, _ := json.Marshal(all[len(all)-points:]); string(got) != want {
		t.Errorf("%+v, %s: %s, want %s", req, name, got, want)
	}
}

func TestCountersBecomeRates(t *testing.T) {
	var counts stats.Counts
	counts.Init("C")
	c := newClock()
	counters := sampler{counts: &counts}
	put := func(n int64) { counts.Put(counts.Topic([]byte("orders"), 1), 0, n, 100) }
	pull := func(group string, n int64) {
		counts.Got(counts.Pull([]byte("orders"), []byte(group), 0), n, 1, 0, 0, 0)
	}
	put(1e6) // while it led earlier
	counters.advance(c.now, newSample(0))

	put(150)
	pull("billing", 30)
	pull("mail", 45)
	pull("TOOLS_CONSUMER", 900)
	for range 15 {
		counts.SentBack("orders", "mail", 1)
	}
	for i := range 100 {
		counts.Puts.Observe(time.Duration(4+i/99*100) * time.Millisecond)
	}
	for range 2 {
		c.pass(func(s *sample) {
			s.addLag("mail", "orders", 7)
			counters.advance(c.now.Add(step), s)
		})
	}
	for name, want := range map[string]string{"in": "[null,10,0]", "out": "[null,5,0]", "failed": "[null,1,0]",
		"lag": "[null,7,7]", "sendMean": "[null,5,null]", "send99": "[null,6,null]"} {
		c.ends(t, api.HistoryRequest{}, name, 3, want)
	}
	c.ends(t, api.HistoryRequest{Topic: "orders"}, "out", 2, "[5,0]")
	c.ends(t, api.HistoryRequest{Group: "mail"}, "failed", 2, "[1,0]")
	c.ends(t, api.HistoryRequest{Group: "billing"}, "out", 2, "[2,0]")
}

// TestPartsAddUp: what followers have served counts, unless it is left over from an earlier leadership.
func TestPartsAddUp(t *testing.T) {
	c := newClock()
	part := func(age int64, rate float32) *sample {
		s := newSample(slotOf(c.now) - age)
		s.addUse("g", "t", out, rate)
		return s
	}
	h := New(Config{Lags: func(report func(group, topic string, lag int64)) { report("g", "t", 9) }})
	h.parts = []*sample{part(0, 20), part(1, 300), part(100, 4000)}
	h.publish(part(0, 1))
	c.kept, c.now = h.kept, c.now.Add(step)
	for _, req := range []api.HistoryRequest{{}, {Topic: "t"}, {Group: "g"}} {
		c.ends(t, req, "out", 1, "[321]")
		c.ends(t, req, "lag", 1, "[9]")
	}
}

// TestQuietIsNotUnknown: a name without traffic has zeros, and a time without a leader has a gap.
func TestQuietIsNotUnknown(t *testing.T) {
	c := newClock()
	c.passIdle(1)
	c.now = c.now.Add(step)
	c.passIdle(1)
	c.pass(func(s *sample) { s.addLag("g", "t", 3) })
	c.now = c.now.Add(step)
	c.passIdle(1)
	c.ends(t, api.HistoryRequest{Group: "g"}, "lag", 7, "[null,0,null,0,3,null,0]")
	c.ends(t, api.HistoryRequest{Group: "other"}, "lag", 7, "[null,0,null,0,0,null,0]")
}

func TestDay(t *testing.T) {
	c := newClock()
	for i := range 2 * daySlots {
		c.pass(func(s *sample) {
			s.addUse("g", "t", out, float32(i%2*8))
			s.addLag("g", "t", i)
		})
	}
	c.passIdle(hourPoints)
	day := api.HistoryRequest{Group: "g", Day: true}
	c.ends(t, day, "lag", 9, "[null,39,79,0,0,0,0,0,0]")
	if mean := c.read(day, "n1", c.now).Series["out"][dayPoints-7]; mean < 3.99 || mean > 4.01 {
		t.Errorf("the mean is %v, want 4", mean)
	}
	c.passIdle(dayPoints * daySlots)
	if len(c.groups.tracks) != 0 {
		t.Error("a group that was idle for a day still has a track")
	}
}

func TestClockJumps(t *testing.T) {
	c := newClock()
	for i, jump := range []time.Duration{0, 1000 * time.Hour, -2000 * time.Hour, 59 * time.Minute, -time.Minute} {
		c.now = c.now.Add(jump)
		c.pass(func(s *sample) { s.addLag("g", "t", int64(i+1)) })
		c.ends(t, api.HistoryRequest{Topic: "t"}, "lag", 1, fmt.Sprintf("[%d]", i+1))
	}
}

func TestLeaderChanges(t *testing.T) {
	c := newClock()
	for term, id := range []string{"", "n1", "", "n2", "n2"} {
		c.noteLeader(c.now, id, uint64(term))
		c.noteLeader(c.now, id, uint64(term))
		c.now = c.now.Add(40 * time.Minute)
	}
	hour, day := c.read(api.HistoryRequest{}, "n1", c.now), c.read(api.HistoryRequest{Day: true}, "n1", c.now)
	if len(hour.LeaderChanges) != 1 || len(day.LeaderChanges) != 2 || day.LeaderChanges[0].Term != 3 {
		t.Errorf("hour %v, day %v", hour.LeaderChanges, day.LeaderChanges)
	}
}

func crowd(topics, groups int) func(*sample) {
	names := make([]string, topics)
	for i := range names {
		names[i] = fmt.Sprintf("name-%05d", i)
	}
	return func(s *sample) {
		for i, name := range names {
			if s.Topics.add(name, in, float32(topics-i)); i < groups {
				s.addUse(name, name, out, float32(groups-i))
			}
		}
	}
}

// TestBusiestAreKept: in a crowd a group that begins to fail gets a history, and one without says so.
func TestBusiestAreKept(t *testing.T) {
	c, fill := newClock(), crowd(3*maxTracks, 3*maxTracks)
	c.pass(fill)
	c.pass(func(s *sample) {
		fill(s)
		s.addUse("late", "t", failed, 500)
	})
	c.ends(t, api.HistoryRequest{Group: "late"}, "failed", 2, "[null,500]")
	c.ends(t, api.HistoryRequest{Group: "name-00000"}, "out", 2, "[3000,3000]")
	small := api.HistoryRequest{Group: "name-02999"}
	if c.ends(t, small, "out", 2, "[null,null]"); !c.read(small, "n1", c.now).LeftOut {
		t.Error("the answer does not say that the group is left out")
	}
}

func TestMemoryIsBounded(t *testing.T) {
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	fill := crowd(maxEntries+1, maxEntries+1)
	s := newSample(0)
	fill(s)
	s.finish()
	before, c := heap(), newClock()
	c.passIdle(dayPoints * daySlots)
	idle := heap() - before
	// Points between two samples are allocated too, so one sample per hour fills the windows.
	for range 30 {
		s.Slot, c.now = slotOf(c.now), c.now.Add(time.Hour-2*step)
		c.add(s)
	}
	full := heap() - before
	t.Logf("idle: %d bytes, full: %d bytes", idle, full)
	if points := len(c.groups.tracks["name-00000"].series[0].day.points); idle > 100<<10 || full > 13e6 ||
		points != int(dayPoints) || full < maxTracks*(4+3)*4*(hourPoints+dayPoints) {
		t.Errorf("idle: %d bytes, full: %d bytes with %d points", idle, full, points)
	}
}

// FuzzSample: no answer of a leader breaks a follower's history.
func FuzzSample(f *testing.F) {
	f.Add(`{"slot":120000000,"cluster":[1,2,3,4,5,6],"topics":{"list":[{"n":"t","f":[1]}],"cut":true}}`, int64(-7))
	f.Add(`{"slot":9223372036854775807,"groups":{"list":[{"n":"t"},{"n":"t","f":[3e38,3e38]}]}}`, int64(1))
	f.Fuzz(func(t *testing.T, text string, later int64) {
		var s sample
		if json.Unmarshal([]byte(text), &s) != nil {
			return
		}
		c := newClock()
		for range 3 {
			c.add(&s)
			s.Slot += later
		}
		if got := c.read(api.HistoryRequest{Topic: "t"}, "n1", c.now); len(got.Series["in"]) != int(hourPoints) {
			t.Errorf("%d points", len(got.Series["in"]))
		}
	})
}

// BenchmarkStep is the leader's work in one step when 60,000 topics and 5,000 groups all have traffic, without the
// lag. It includes the encoding for two followers.
func BenchmarkStep(b *testing.B) {
	c, fill := newClock(), crowd(60_000, 5_000)
	for b.Loop() {
		var made *sample
		c.pass(func(s *sample) { fill(s); made = s })
		for range 2 {
			if _, err := json.Marshal(made); err != nil {
				b.Fatal(err)
			}
		}
	}
}

// allBut has all topics and consumer groups except those with one name.
type allBut string

func (a allBut) HasTopic(name string) bool { return name != string(a) }
func (a allBut) HasGroup(name string) bool { return name != string(a) }

func TestDeletedNamesLoseTheirHistory(t *testing.T) {
	c := newClock()
	c.pass(func(s *sample) {
		s.addLag("stays", "stays", 3)
		s.addLag("goes", "goes", 3)
	})
	h := New(Config{Names: allBut("goes"), Disk: func() float64 { return 0 }})
	h.kept = c.kept
	for minutes, want := range []int{2, 1} {
		h.endStep(&sampler{counts: &stats.Counts{}}, c.now.Add(time.Duration(2*minutes)*time.Minute))
		if len(h.kept.topics.tracks) != want || len(h.kept.groups.tracks) != want {
			t.Errorf("the tracks are %v and %v, want %d of each", h.kept.topics.tracks, h.kept.groups.tracks, want)
		}
	}
}

func TestRatesStayRightWhenCountersAreForgotten(t *testing.T) {
	var counts stats.Counts
	counts.Init("C")
	counters := sampler{counts: &counts}
	for range 3 {
		for i, topic := range []string{"a", "goes", "b"} {
			counts.Put(counts.Topic([]byte(topic), 1), 0, int64(i+1)<<32, 1)
		}
		got := map[string]int64{}
		counters.growth(stats.TopicPutNums, func(topic string, n int64) { got[topic] = n })
		if got["a"] != 1<<32 || got["goes"] != 2<<32 || got["b"] != 3<<32 {
			t.Errorf("the topics have grown by %v", got)
		}
		counts.ForgetDeleted(allBut("goes"))
	}
}
