package raftnode

import (
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/scripts/testkit"
)

// model is a leader and its senders, in a time of their own.
type model struct {
	lasts   time.Duration
	commit  time.Duration // of an entry
	senders int           // synchronous ones
	each    time.Duration // their client handles one answer after the other, and needs so long for each
	way     time.Duration // from the client to the leader, and again as much at random
	rate    float64       // commands per second that come at random, whatever is answered
}

// run returns the latencies of all commands in ascending order.
func (m model) run(g *gathering, gather bool) (latencies []time.Duration) {
	const never, step = time.Duration(1 << 62), 50 * time.Microsecond
	type command struct {
		at          time.Duration
		synchronous bool
	}
	random, start := rand.New(rand.NewPCG(1, 2)), time.Unix(1e9, 0)
	var waiting, flying []command
	var clientFree, scheduled time.Duration
	settles, checks := never, never
	returning := map[time.Duration]int{0: m.senders}
	for now := time.Duration(0); now < m.lasts; now += step {
		clock := start.Add(now)
		if len(returning) > 0 {
			for range returning[now] {
				waiting = append(waiting, command{now, true})
			}
			delete(returning, now)
		}
		for ; m.rate > 0 && scheduled <= now; scheduled += time.Duration(random.ExpFloat64() / m.rate * 1e9) {
			waiting = append(waiting, command{at: now})
		}
		if now >= settles {
			for _, c := range flying {
				if latencies = append(latencies, now-c.at); c.synchronous {
					clientFree = max(clientFree, now) + m.each
					returning[(clientFree+m.way+time.Duration(random.Int64N(int64(m.way)))).Truncate(step)]++
				}
			}
			if gather && g.settled(clock, len(flying), len(waiting), true) {
				checks = now + g.step
			}
			flying, settles = nil, never
		}
		if now >= checks {
			if checks = never; g.check(clock, len(waiting)) {
				checks = now + g.step
			}
		}
		if flying == nil && len(waiting) > 0 && !g.holds(len(waiting)) {
			g.left(func() time.Time { return clock })
			flying, waiting = waiting, nil
			settles = now + m.commit*9/10 + time.Duration(random.Int64N(int64(m.commit/5)))
		}
	}
	slices.Sort(latencies)
	return latencies
}

const us, ms = time.Microsecond, time.Millisecond

func TestGatheringKeepsTheFasterWay(t *testing.T) {
	testkit.TooSlowForRace(t)
	t.Parallel()
	for name, c := range map[string]struct {
		model
		least float64 // throughput with gathering, of that without
	}{
		"a slow disk":             {model{commit: 3 * ms, senders: 32, each: 20 * us, way: 100 * us}, 1.45},
		"a very slow disk":        {model{commit: 30 * ms, senders: 16, each: 20 * us, way: 100 * us}, 1.5},
		"beside other commands":   {model{commit: 3 * ms, senders: 32, each: 20 * us, way: 100 * us, rate: 50}, 1.4},
		"the client is the limit": {model{commit: ms, senders: 64, each: 33 * us, way: 50 * us}, 0.97},
		"a distant client":        {model{commit: ms, senders: 64, each: 10 * us, way: 5 * ms}, 0.97},
		"a fast disk":             {model{commit: 200 * us, senders: 32, each: 10 * us, way: 200 * us}, 0.97},
		"one sender":              {model{commit: ms, senders: 1, way: 50 * us}, 1},
	} {
		c.lasts = 20 * time.Second
		got := float64(len(c.run(new(gathering), true))) / float64(len(c.run(new(gathering), false)))
		if t.Logf("%s: %.2f", name, got); got < c.least {
			t.Errorf("%s: the throughput is %.2f of that without gathering, want at least %.2f", name, got, c.least)
		}
	}
}

// TestGatheringSparesASchedule: commands that do not depend on answers keep their latency, also where they follow
// synchronous ones that were gathered.
func TestGatheringSparesASchedule(t *testing.T) {
	testkit.TooSlowForRace(t)
	t.Parallel()
	for _, m := range []model{
		{commit: ms, rate: 200}, {commit: ms, rate: 2000}, {commit: ms, rate: 4000}, {commit: ms, rate: 20_000},
		{commit: 300 * us, rate: 15_000}, {commit: 5 * ms, rate: 800},
	} {
		m.lasts = time.Minute
		without, with := m.run(new(gathering), false), m.run(&gathering{on: true, gain: 1.5, step: shortestStep}, true)
		p99 := func(v []time.Duration) time.Duration { return v[len(v)*99/100] }
		if p99(with) > p99(without)*105/100 {
			t.Errorf("at %.0f/s the p99 is %v instead of %v", m.rate, p99(with), p99(without))
		}
		wait := (maxSteps + 1) * max(m.commit, shortestStep) * 11 / 10
		if longest := with[len(with)-1]; longest > without[len(without)-1]+wait {
			t.Errorf("at %.0f/s a command has waited %v", m.rate, longest)
		}
	}
}

func TestIdleTimeIsNotMeasured(t *testing.T) {
	g, now := new(gathering), time.Unix(1e9, 0)
	for i := 0; !g.trial; i++ {
		if now = now.Add(ms); i == windowEntries/2 {
			now = now.Add(time.Hour)
		}
		g.settled(now, 10, 10, true)
	}
	if g.before < 9999 || g.before > 10_001 {
		t.Errorf("entries of 10 commands in each millisecond were measured as %.0f commands per second", g.before)
	}
}

// TestGatheredSendersAreAnswered: on three nodes, no command is left waiting for senders that have stopped.
func TestGatheredSendersAreAnswered(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startCluster(t, func(_ int, cfg *Config) { cfg.GatherSenders = true })
		const count = 32
		var senders sync.WaitGroup
		var stopped atomic.Int32
		for i := range int32(count) {
			senders.Go(func() {
				m := &message{data: []byte("x"), done: make(chan outcomeOf, 1)}
				for at := 0; stopped.Load() <= i; {
					if c.nodes[at].Propose(m) == nil {
						<-m.done
					} else {
						at = (at + 1) % len(c.nodes)
						time.Sleep(ms)
					}
				}
			})
		}
		defer stopped.Store(count)
		eventually(t, "an entry waits for senders", func() bool {
			return slices.ContainsFunc(c.nodes, func(n *Node) bool { return n.Stats().Gathered > 0 })
		})
		stopped.Store(count / 2) // The others continue, and their entries wait in vain.
		total := func() (sum uint64) {
			for _, n := range c.nodes {
				sum += n.Stats().Entries
			}
			return sum
		}
		before := total()
		eventually(t, "further entries are committed", func() bool { return total() > before+windowEntries })
		stopped.Store(count)
		senders.Wait()
	})
}
