// Package quota measures what topics use, and decides on the leader whether they get more. The quotas themselves are a
// replicated table. Their use is not: every node derives it from its log, which has the same bytes on all of them
// (Same-Bytes). DESIGN.md has the reasons.
package quota

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

const (
	// measureEvery is the least pause between two measurements. The pause is at least restFactor times as long as the
	// last one took.
	measureEvery = time.Second
	restFactor   = 10
	// leadPatience is how long a new leader's measurement may delay its first writes.
	leadPatience = 200 * time.Millisecond
	// rateWindow is the time over which a send rate is reported.
	rateWindow = 10 * time.Second
	// refusingFor is how long a quota counts as refusing after a refusal.
	refusingFor = time.Minute
)

// Service has the accounts of one node. Its methods may be called from any goroutine.
type Service struct {
	// LiteTopics counts the lite topics of each parent topic. It may be replaced before the first use.
	LiteTopics func() map[string]int

	store        *store.Store
	tables       *metadata.Tables
	timerPercent int
	now          func() time.Time
	start        time.Time

	current  atomic.Pointer[accounts]
	renewing sync.Mutex // is held while current is replaced
	timers   account
	timerMax atomic.Int64
	held     holds
	queues   reservations
	reports  reports
	cut      cut

	measuring chan struct{} // has an element while ledger and the accounts' samples are in use
	// wanted ends the pause of Run, which closes the element after its next measurement.
	wanted chan chan struct{}
	ledger ledger
	last   atomic.Pointer[Use]
}

// accounts has an account for each quota of a table, in the same order.
type accounts struct {
	*metadata.Quotas
	of []*account
}

// account is the state of one quota. It outlives changes of the limits.
type account struct {
	// admitted counts the bytes of sends. base is the stored bytes of the last measurement, less the sends that it
	// includes and the sends that have failed. So base + admitted includes what is on its way, and each send once.
	admitted, base atomic.Int64
	// settlement is guarded by the lock of the Service's cut.
	settlement
	// paidUntil is when the rate will have paid for all that was admitted, on the Service's clock.
	paidUntil atomic.Int64
	held      atomic.Int64 // answers that wait
	// recentRate is Part.SendRate.
	recentRate atomic.Int64
	// elsewhere is the use in the other broker groups. senders counts those of them that have a rate.
	elsewhere struct{ stored, rate, senders, liteTopics atomic.Int64 }

	slowed, refused atomic.Int64
	refusingUntil   atomic.Int64
	samples         []sample
}

type sample struct {
	at       time.Duration
	admitted int64
}

// New returns a Service. timerPercent is the share of the disk that waiting timer messages may take, or 0 for no limit.
func New(st *store.Store, tables *metadata.Tables, timerPercent int, now func() time.Time) *Service {
	s := &Service{store: st, tables: tables, timerPercent: timerPercent, now: now, start: now()}
	s.measuring, s.ledger = make(chan struct{}, 1), newLedger(st)
	s.wanted = make(chan chan struct{}, 1)
	s.LiteTopics = func() map[string]int { return nil }
	s.reports.of = map[string]Report{}
	s.current.Store(&accounts{Quotas: &metadata.Quotas{}})
	s.last.Store(&Use{Sizes: &Sizes{}, Counting: true})
	return s
}

// clock does not follow a wall clock that is set.
func (s *Service) clock() time.Duration { return s.now().Sub(s.start) }

// accounts returns those of the present table.
func (s *Service) accounts() *accounts {
	if a := s.current.Load(); a.Quotas == s.tables.Quotas() {
		return a
	}
	s.renewing.Lock()
	defer s.renewing.Unlock()
	old, next := s.current.Load(), &accounts{Quotas: s.tables.Quotas()}
	for _, q := range next.All {
		i, found := slices.BinarySearchFunc(old.All, q, func(a, b command.Quota) int {
			return cmp.Compare(a.Name, b.Name)
		})
		if !found {
			next.of = append(next.of, &account{})
			continue
		}
		if old.All[i] != q { // A debt or a refusal under other limits says nothing about these.
			old.of[i].paidUntil.Store(0)
			old.of[i].refusingUntil.Store(0)
		}
		next.of = append(next.of, old.of[i])
	}
	s.current.Store(next)
	return next
}

// Run measures until ctx is done. Followers do it too, so that a new leader has the figures.
func (s *Service) Run(ctx context.Context) {
	var measured chan struct{}
	for {
		began := time.Now()
		s.Measure(ctx)
		if measured != nil {
			close(measured)
			measured = nil
		}
		select {
		case <-time.After(max(measureEvery, restFactor*time.Since(began))):
		case measured = <-s.wanted:
		case <-ctx.Done():
			return
		}
	}
}

// PrepareToLead counts what earlier leaders have stored since the last measurement, if a quota limits the stored bytes.
// A new leader calls it before it accepts writes. If the measurement takes longer than leadPatience, PrepareToLead
// returns, and Run finishes the measurement.
func (s *Service) PrepareToLead(ctx context.Context) {
	if !slices.ContainsFunc(s.tables.Quotas().All, func(q command.Quota) bool { return q.MaxStored > 0 }) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, leadPatience)
	defer cancel()
	measured := make(chan struct{})
	select {
	case s.wanted <- measured:
	case <-ctx.Done():
	}
	select {
	case <-measured:
	case <-ctx.Done():
	}
}

// Last returns the last measurement without waiting.
func (s *Service) Last() *Use { return s.last.Load() }

// Measure returns a measurement that includes all that was acknowledged before the call, or else the last one.
func (s *Service) Measure(ctx context.Context) *Use {
	select {
	case s.measuring <- struct{}{}:
		defer func() { <-s.measuring }()
	case <-ctx.Done():
		return s.Last()
	}
	a := s.accounts()
	s.addUpReports(a)
	all := slices.Concat(a.of, []*account{&s.timers})
	end := s.cutLog(all)
	use := &Use{Quotas: make([]Figures, len(a.of))}
	if use.Sizes, use.Counting = s.ledger.update(ctx, end, s.now()); use.Sizes == nil {
		return s.Last()
	}
	s.cut.awaitSends(ctx, all)
	if len(a.of) > 0 {
		var matching []int
		for topic, bytes := range use.Stored {
			matching = a.AppendMatching(matching[:0], topic)
			for _, i := range matching {
				use.Quotas[i].Stored += bytes
			}
		}
		for i, n := range s.countQueues(a, nil) {
			use.Quotas[i].Queues = n
		}
		for i, n := range a.sumByQuota(s.LiteTopics()) {
			use.Quotas[i].LiteTopics = n
		}
	}
	now := s.clock()
	for i, account := range a.of {
		use.Quotas[i].Quota = a.All[i]
		account.measured(&use.Quotas[i], s.cut.settledBelow(account), now)
	}
	use.Timers.Stored = s.ledger.waitingTimers(s.now())
	if s.timerPercent > 0 {
		use.Timers.MaxStored = s.store.Space().CommitLog.Total / 100 * int64(s.timerPercent)
	}
	s.timers.measured(&use.Timers, s.cut.settledBelow(&s.timers), now)
	s.timerMax.Store(use.Timers.MaxStored)
	s.last.Store(use)
	return use
}

// measured takes the stored bytes from f, and gives f the account's other figures.
func (a *account) measured(f *Figures, settled int64, now time.Duration) {
	a.base.Store(f.Stored - settled)
	admitted := a.admitted.Load()
	for len(a.samples) > 1 && now-a.samples[1].at >= rateWindow {
		a.samples = a.samples[1:]
	}
	if n := len(a.samples); n == 0 || now-a.samples[n-1].at >= measureEvery {
		if n > 0 {
			last := a.samples[n-1]
			a.recentRate.Store(int64(float64(admitted-last.admitted) / (now - last.at).Seconds()))
		}
		a.samples = append(a.samples, sample{now, admitted})
	}
	f.SendRate = int64(float64(admitted-a.samples[0].admitted) / max(now-a.samples[0].at, rateWindow).Seconds())
	f.Elsewhere = Part{Stored: a.elsewhere.stored.Load(), SendRate: a.elsewhere.rate.Load()}
	f.Elsewhere.LiteTopics = a.elsewhere.liteTopics.Load()
	f.Slowed, f.Refused, f.Refusing = a.slowed.Load(), a.refused.Load(), int64(now) < a.refusingUntil.Load()
}

// Use is one measurement. It never changes.
type Use struct {
	*Sizes
	Quotas []Figures // by name
	// Timers has the bytes of waiting timer messages as Stored, and their share of the disk as MaxStored.
	Timers Figures
	// Counting says that the stored bytes are not exact: the node has not read all of its log since its start.
	Counting bool
}

// Figures are a quota and its use in this broker group, with the queues of all broker groups. Only the leader has a
// rate, and slows or refuses.
type Figures struct {
	command.Quota
	Stored, SendRate, Queues int64
	LiteTopics               int64
	Slowed, Refused          int64
	Refusing                 bool
	// Elsewhere is the sum of the other broker groups' last reports.
	Elsewhere Part
}
