package quota

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

// with returns a Service without a store, which can do everything but measure.
func with(t testing.TB, quotas ...command.Quota) *Service {
	tables := metadata.New()
	encoded, _ := command.AppendJSON(nil, command.KindQuotasChange, command.QuotasChange{Set: quotas})
	const head = 6
	c := command.Command{Kind: command.KindQuotasChange, Payload: encoded[head:]}
	if r, err := tables.Apply(c, nil); err != nil || r.Err != nil {
		t.Fatal(err, r.Err)
	}
	return New(nil, tables, 0, time.Now)
}

// send does what a front end does, and returns when the answer is given.
func send(s *Service, topic string, bytes int64) error {
	var c Charge
	err := s.Admit(&c, Request{Topic: topic, Bytes: bytes})
	if err == nil {
		c.Settle(0)
	} else {
		c.Pause()
	}
	if c.Held() {
		answered := make(chan struct{})
		c.After(func() { close(answered) })
		<-answered
	}
	return err
}

func TestTheRateHoldsWithinASecondOfTraffic(t *testing.T) {
	const rate, seconds = 100_000, 10
	for _, c := range []struct {
		senders int
		bytes   int64
		refuses bool
	}{{1, 1000, false}, {32, 1000, false}, {500, 1000, true}, {1500, 200, true}, {1, 3 * rate, true}} {
		t.Run(fmt.Sprintf("senders=%d/bytes=%d", c.senders, c.bytes), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := with(t, command.Quota{Name: "a*", MaxSendRate: rate},
					command.Quota{Name: "*", MaxSendRate: 2 * rate})
				var stored, refused atomic.Int64
				var wg sync.WaitGroup
				end := time.Now().Add(seconds * time.Second)
				for i := range c.senders {
					wg.Go(func() {
						for ; time.Now().Before(end); time.Sleep(time.Duration(1+c.senders/10) * time.Millisecond) {
							if err := send(s, fmt.Sprint("a", i%3), c.bytes); err == nil {
								stored.Add(c.bytes)
							} else if refused.Add(1); !errors.Is(err, ErrRate) {
								t.Error(err)
							}
						}
					})
				}
				time.Sleep(seconds * time.Second / 2)
				if began := time.Now(); c.bytes < rate && (send(s, "b", 1000) != nil || time.Since(began) > 0) {
					t.Error("another topic waits for what was refused")
				}
				wg.Wait()
				if n := stored.Load(); n < rate*(seconds-1) || n > rate*(seconds+1)+c.bytes {
					t.Errorf("%d bytes were stored in %d s at a rate of %d", n, seconds, rate)
				}
				if refused.Load() > 0 != c.refuses || s.accounts().of[1].slowed.Load() == 0 && c.bytes < rate {
					t.Errorf("%d were refused, %d slowed", refused.Load(), s.accounts().of[1].slowed.Load())
				}
				if s.held.count.Load() != 0 || s.held.bytes.Load() != 0 {
					t.Errorf("%d answers still count as waiting", s.held.count.Load())
				}
			})
		})
	}
}

func TestFewAnswersWait(t *testing.T) {
	for bytes, want := range map[int64]int{10: maxHeldOfQuota, 1 << 20: maxHeldBytes >> 20} {
		synctest.Test(t, func(t *testing.T) {
			s, held := with(t, command.Quota{Name: "a", MaxSendRate: bytes * 10_000}), 0
			for range 10_000 {
				var c Charge
				if s.Admit(&c, Request{Topic: "a", Bytes: bytes}) != nil {
					c.Pause()
				}
				if c.Held() {
					held++
				}
			}
			if held != want {
				t.Errorf("%d answers to sends of %d bytes wait, want %d", held, bytes, want)
			}
		})
	}
}

func manyQuotas(n int) (quotas []command.Quota) {
	for i := range n {
		name := fmt.Sprint("team", i, "*")
		quotas = append(quotas, command.Quota{Name: name, MaxStored: 1 << 60, MaxSendRate: 1 << 40})
	}
	return quotas
}

func TestAdmitAllocatesNothing(t *testing.T) {
	for _, n := range []int{0, 1000} {
		s, c := with(t, manyQuotas(n)...), new(Charge)
		if allocs := testing.AllocsPerRun(100, func() {
			if err := s.Admit(c, Request{Topic: "team123_orders", Bytes: 1000}); err != nil {
				t.Fatal(err)
			}
			c.Settle(0)
		}); allocs > 0 {
			t.Errorf("%v allocations with %d quotas", allocs, n)
		}
	}
}

func BenchmarkAdmit(b *testing.B) {
	for _, n := range []int{0, 1000} {
		b.Run(fmt.Sprint("quotas=", n), func(b *testing.B) {
			s, c := with(b, manyQuotas(n)...), new(Charge)
			b.ReportAllocs()
			for b.Loop() {
				_ = s.Admit(c, Request{Topic: "team7_orders", Bytes: 1000})
				c.Settle(0)
			}
		})
	}
}
