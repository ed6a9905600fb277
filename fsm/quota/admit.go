package quota

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

const (
	// burst is how far senders may be ahead of a rate before their answers wait. An answer waits for longestWait at
	// most, far below the 3 s after which clients give up. A send that is further ahead than both is refused.
	burst       = 400 * time.Millisecond
	longestWait = 500 * time.Millisecond
	// refusalPause is how long a refusal waits for a client that does not back off by itself.
	refusalPause = 100 * time.Millisecond

	// A request that is not answered uses up what all topics share: a place among the open requests of its connection
	// (4,096 over gRPC), and the memory for large and for forwarded requests (16 MiB). These bounds leave most of that.
	maxHeldOfQuota = 1024
	maxHeld        = 2048
	maxHeldBytes   = 8 << 20
)

// A refusal is one of these errors, with a text that names the quota. It does not say how much is used, since a sender
// may not be allowed to see the quota's other topics.
var (
	ErrRate = errors.New("is exceeded")
	ErrFull = errors.New("is used up")
)

// Request is a send.
type Request struct {
	Topic string
	Bytes int64 // of its records
	Timer bool
	// Follows says that an earlier part of the same request was admitted, so that the quotas do not refuse this one.
	Follows bool
}

// Charge is what a send has taken from its quotas. It may be used again, and allocates nothing for up to four quotas.
type Charge struct {
	Admitted bool

	s      *Service
	bytes  int64
	debits []debit
	room   [4]debit

	limiting *account      // has slowed or refused the send
	holds    bool          // its answer counts among those that wait
	until    time.Duration // the time of that answer
}

type debit struct {
	*account
	cost time.Duration // of the rate
}

// holds counts the answers that wait.
type holds struct{ count, bytes atomic.Int64 }

// Admit charges a send to all quotas of its topic, or to none. Settle or Cancel must follow a nil result. It takes no
// lock. Retries and dead letters, which consumers may send themselves, are not limited.
func (s *Service) Admit(c *Charge, r Request) error {
	if c.debits == nil {
		c.debits = c.room[:]
	}
	c.s, c.bytes, c.debits, c.limiting, c.holds, c.until = s, r.Bytes, c.debits[:0], nil, false, 0
	if r.Timer && !c.store(&s.timers, s.timerMax.Load()) && !r.Follows {
		return c.refuse(&s.timers, errTimers(s.timerPercent))
	}
	a := s.accounts()
	if len(a.of) == 0 || record.OfGroup(r.Topic) {
		c.Admitted = true
		return nil
	}
	var room [8]int
	var slowest command.Quota
	for _, i := range a.AppendMatching(room[:0], r.Topic) {
		q, account := a.All[i], a.of[i]
		if !c.store(account, q.MaxStored) && !r.Follows {
			return c.refuse(account, fmt.Errorf("quota %s %w: its topics may store %s (--max-stored); raise "+
				"that, or wait until retention deletes their oldest messages (file-reserved-time, delete-when); "+
				"consuming or purging frees nothing", q.Name, ErrFull, size(q.MaxStored)))
		}
		if q.MaxSendRate == 0 {
			continue
		}
		until, ok := c.pay(account.ownRate(q.MaxSendRate), r.Follows)
		if !ok {
			return c.refuse(account, errRate(q))
		} else if until > c.until && !r.Follows {
			c.until, c.limiting, slowest = until, account, q
		}
	}
	if c.limiting != nil {
		if !c.hold() {
			return c.refuse(c.limiting, errRate(slowest))
		}
		c.limiting.slowed.Add(1)
	}
	c.Admitted = true
	return nil
}

// store adds the send to an account, and reports whether that stays within a limit.
func (c *Charge) store(a *account, limit int64) bool {
	c.debits = append(c.debits, debit{account: a})
	return a.admitted.Add(c.bytes)+a.base.Load()+a.elsewhere.stored.Load() <= limit || limit == 0
}

// pay takes the send's time from the rate of the last account. It returns until when the answer waits, or 0. Only the
// debt before the send can refuse it, so a message of any size passes in the end.
func (c *Charge) pay(rate int64, forced bool) (until time.Duration, ok bool) {
	d, now := &c.debits[len(c.debits)-1], c.s.clock()
	cost := time.Duration(c.bytes * int64(time.Second) / rate)
	for {
		old := d.paidUntil.Load()
		debt := max(time.Duration(old)-now, 0)
		if debt > burst+longestWait && !forced {
			return 0, false
		}
		if !d.paidUntil.CompareAndSwap(old, int64(now+debt+cost)) {
			continue
		}
		if d.cost = cost; debt+cost > burst {
			until = now + min(debt+cost-burst, longestWait)
		}
		return until, true
	}
}

func (c *Charge) refuse(by *account, err error) error {
	c.Cancel()
	c.limiting = by
	c.s.noteRefusal(by)
	return err
}

func (s *Service) noteRefusal(a *account) {
	a.refused.Add(1)
	a.refusingUntil.Store(int64(s.clock() + refusingFor))
}

// Cancel gives back what a send has taken that will not be proposed.
func (c *Charge) Cancel() {
	for _, d := range c.debits {
		d.admitted.Add(-c.bytes)
		d.paidUntil.Add(-int64(d.cost))
	}
	if c.debits = c.debits[:0]; c.holds {
		c.release()
	}
}

// Pause makes the answer to a refused send wait, unless too many wait already.
func (c *Charge) Pause() bool {
	c.until = c.s.clock() + refusalPause
	return c.hold()
}

// hold counts the answer among those that wait, and reports whether there is room for it.
func (c *Charge) hold() bool {
	ofQuota, all, bytes := c.limiting.held.Add(1), c.s.held.count.Add(1), c.s.held.bytes.Add(c.bytes)
	if c.holds = true; ofQuota > maxHeldOfQuota || all > maxHeld || bytes > maxHeldBytes && all > 1 {
		c.release()
	}
	return c.holds
}

func (c *Charge) release() {
	c.limiting.held.Add(-1)
	c.s.held.count.Add(-1)
	c.s.held.bytes.Add(-c.bytes)
	c.holds = false
}

// Held reports whether the answer must be given through After.
func (c *Charge) Held() bool { return c.holds }

// After calls answer on another goroutine when its time has come.
func (c *Charge) After(answer func()) {
	time.AfterFunc(min(c.until-c.s.clock(), longestWait), func() {
		c.release()
		answer()
	})
}

// MayRecall refuses a recall, which waits like a timer message, only well above their share of the disk.
func (s *Service) MayRecall() error {
	if limit := s.timerMax.Load(); limit > 0 && s.timers.base.Load()+s.timers.admitted.Load() > limit+limit/4 {
		return errTimers(s.timerPercent)
	}
	return nil
}

func errRate(q command.Quota) error {
	return fmt.Errorf("the rate of quota %s %w: its topics may get %s per second (--max-send-rate); send more slowly",
		q.Name, ErrRate, size(q.MaxSendRate))
}

func errTimers(percent int) error {
	return fmt.Errorf("the space for timer messages %w: those that wait may take %d %% of the disk (the setting "+
		"timer-max-disk-percent)", ErrFull, percent)
}

// size writes a limit as an operator may have given it.
func size(n int64) string {
	for i, unit := range []string{"TiB", "GiB", "MiB", "KiB"} {
		if one := int64(1) << (40 - 10*i); n%one == 0 {
			return fmt.Sprint(n/one, " ", unit)
		}
	}
	return fmt.Sprint(n, " bytes")
}
