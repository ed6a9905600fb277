package pop

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/scripts/testkit"
)

// model knows what consumers were told, and so what may happen to each message.
type model struct {
	*cluster
	rng      *rand.Rand
	mode     []func(*Request)
	ordered  bool
	messages map[string]*fate
	chains   map[byte][]*fate
	handles  []delivery // all that were ever given
}

type fate struct {
	body      string
	attempt   int32
	popTime   int64
	held      int64 // it is certain to be invisible until then
	acked     bool  // an ack was answered, and counts
	mayBeOut  bool  // an ack or a dead letter was asked for
	givenBack bool  // so it may come with the same attempt
}

const modelDeliveries = 4

func (m *model) send() {
	chain := byte('a' + m.rng.IntN(5))
	f := &fate{body: fmt.Sprintf("%c%d", chain, len(m.messages))}
	m.messages[f.body], m.chains[chain] = f, append(m.chains[chain], f)
	m.cluster.send("T", int32(chain%2), f.body, record.PropertyShardingKey, string(chain))
}

func (m *model) dead() map[string]int {
	dead := map[string]int{}
	for _, d := range m.stored("%DLQ%g") {
		dead[d.body]++
	}
	return dead
}

func (m *model) receive() deliveries {
	got, _ := m.cluster.receive(context.Background(), append(m.mode, atMost(1+m.rng.IntN(6)))...)
	now, dead, inBatch := m.clock.Load(), m.dead(), map[string]bool{}
	for _, d := range got {
		f := m.messages[d.body]
		least := f.attempt + 1
		if f.givenBack || m.ordered && f.attempt == modelDeliveries { // it may have waited behind another
			least--
		}
		if f.acked || f.held > now || d.attempt < least || d.attempt > modelDeliveries || dead[d.body] > 0 {
			m.t.Fatalf("at %d came %+v; known is %+v", now, d, f)
		}
		for _, before := range m.chains[d.body[0]] {
			if before == f || !m.ordered {
				break
			}
			if !before.mayBeOut && !inBatch[before.body] && dead[before.body] == 0 {
				m.t.Fatalf("%s overtakes %+v", d.body, before)
			}
		}
		*f = fate{body: f.body, attempt: d.attempt, popTime: d.PopTime, held: d.PopTime + d.Invisible}
		inBatch[d.body], m.handles = true, append(m.handles, d)
	}
	return got
}

func (m *model) ack(d delivery) {
	f := m.messages[d.body]
	stale, err := m.tryAck(d.Handle)
	if stale && f.popTime == d.PopTime && f.held > m.clock.Load() && !f.mayBeOut {
		m.t.Fatalf("an ack in time is stale: %+v of %+v", d, f)
	}
	if stale {
		return
	}
	if f.mayBeOut = true; m.ordered && f.popTime == d.PopTime {
		f.held = 0 // it may come again behind an earlier one
	}
	if err != nil {
		return
	}
	f.acked = true
	for _, before := range m.chains[d.body[0]] {
		if before == f || !m.ordered {
			break
		}
		f.acked = f.acked && before.acked
	}
}

func (m *model) step() {
	var d delivery
	if n := len(m.handles); n > 0 {
		d = m.handles[n-1-m.rng.IntN(min(n, 12))]
	}
	f, after := m.messages[d.body], time.Duration(m.rng.IntN(15))*time.Second
	switch n := m.rng.IntN(100); {
	case n < 15:
		m.send()
	case n < 45 || f == nil:
		m.receive()
	case n < 70:
		m.ack(d)
	case n < 76:
		if h, err := m.changeInvisible(d.Handle, after); err == nil {
			d.Handle, f.popTime, f.held = h, h.PopTime, m.clock.Load()+after.Milliseconds()
			m.handles = append(m.handles, d)
		} else if err == errFault {
			f.held = 0
		}
	case n < 82:
		stale, err := m.extend(d.Handle, after)
		if f.givenBack = f.givenBack || after == 0 && !stale; err != nil {
			f.held = 0
		} else if !stale {
			f.held = m.clock.Load() + after.Milliseconds()
		}
	case n < 84:
		if err := m.engine.DeadLetter(context.Background(), "g", "T", d.Handle); err != ErrStale {
			f.mayBeOut = true
		}
	case n < 98:
		m.pass(after / 3)
	default:
		m.failOver()
	}
}

// TestModel makes consumers do everything at random, while commands and their answers are lost and leaders change.
func TestModel(t *testing.T) {
	testkit.TooSlowForRace(t)
	for seed := uint64(0); seed < 12; seed += uint64(testkit.Stride(3)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			m := &model{cluster: newCluster(t), rng: rand.New(rand.NewPCG(seed, 1)), ordered: seed%2 == 1}
			m.messages, m.chains = map[string]*fate{}, map[byte][]*fate{}
			m.mode = []func(*Request){limit(modelDeliveries), func(r *Request) { r.Ordered = m.ordered }}
			m.topic("T", 2)
			faults := rand.New(rand.NewPCG(seed, 2))
			m.fault = func() fault { return fault(max(0, faults.IntN(25)-22)) }
			for range 2000 {
				m.step()
			}
			m.fault = nil
			for idle := 0; idle < 2; idle++ {
				m.pass(time.Minute)
				for _, d := range m.receive() {
					m.ack(d)
					idle = -1
				}
			}
			dead := m.dead()
			for body, f := range m.messages {
				if dead[body] > 1 || dead[body] == 1 && f.acked || dead[body] == 0 && !f.mayBeOut {
					t.Errorf("%+v is among the dead letters %d times", f, dead[body])
				}
			}
			if m.compare(); m.tables.Pop.Entries() > 0 || len(dead) == 0 {
				t.Errorf("%d entries are left, %d messages are dead", m.tables.Pop.Entries(), len(dead))
			}
		})
	}
}

func TestConsumersAtOnceGetEachMessageOnceAndInOrder(t *testing.T) {
	for _, mode := range []func(*Request){ordered, limit(0)} {
		c := newCluster(t)
		c.topic("T", 3)
		const total = 1200
		var mu sync.Mutex
		seen, last := map[string]bool{}, map[byte]string{}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		var wg sync.WaitGroup
		for i := range 8 {
			wg.Go(func() {
				for ctx.Err() == nil {
					got, _ := c.receive(ctx, mode, waiting, atMost(1+i))
					for _, d := range got {
						mu.Lock()
						if seen[d.body] || d.Ordered && d.body < last[d.body[0]] {
							t.Errorf("%s comes after %s", d.body, last[d.body[0]])
						}
						if seen[d.body], last[d.body[0]] = true, d.body; len(seen) == total {
							cancel()
						}
						mu.Unlock()
						_, _ = c.tryAck(d.Handle)
					}
				}
			})
		}
		for i := range total {
			chain := byte('a' + i%7)
			c.send("T", int32(chain%3), fmt.Sprintf("%c%04d", chain, i), record.PropertyShardingKey, string(chain))
		}
		wg.Wait()
		if cancel(); len(seen) != total {
			t.Fatalf("%d of %d messages came", len(seen), total)
		}
	}
}
