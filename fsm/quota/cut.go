package quota

import (
	"context"
	"sync"
	"time"
)

// settlePatience is how long a measurement waits for the sends that were on their way when it began.
const settlePatience = 100 * time.Millisecond

// cut is the end of the log at the beginning of the last measurement. That measurement counts the records below the
// cut, and the accounts count the sends beyond it.
type cut struct {
	mu  sync.Mutex
	end int64
}

// settlement is what the sends of an account have come to, in bytes.
type settlement struct {
	settled   int64 // of the sends that are stored or have failed
	beyondCut int64 // of those of them that are stored beyond the cut
	due       int64 // what was admitted at the time of the cut
}

// Settle says that the send is in the log at a physical offset, which is 0 if the send has failed. The sends must be
// settled in the order of the log.
func (c *Charge) Settle(phyOffset int64) {
	if len(c.debits) == 0 {
		return
	}
	cut := &c.s.cut
	cut.mu.Lock()
	defer cut.mu.Unlock()
	for _, d := range c.debits {
		d.settled += c.bytes
		if phyOffset+c.bytes > cut.end {
			d.beyondCut += c.bytes
		}
	}
}

// cutLog moves the cut to the end of the log, and returns that end. It must not wait for the disk, because all
// acknowledgements would wait for its lock.
func (s *Service) cutLog(accounts []*account) int64 {
	s.cut.mu.Lock()
	defer s.cut.mu.Unlock()
	s.cut.end = s.store.PeekPublishedEnd()
	for _, a := range accounts {
		a.beyondCut = 0
		a.due = a.admitted.Load()
	}
	return s.cut.end
}

// awaitSends waits until the sends below the cut are settled, which happens a moment after they were appended. Without
// a majority, other sends stay on their way, so the wait has a limit.
func (c *cut) awaitSends(ctx context.Context, accounts []*account) {
	deadline := time.Now().Add(settlePatience)
	for _, a := range accounts {
		for c.maySettleBelow(a) && ctx.Err() == nil && time.Now().Before(deadline) {
			time.Sleep(time.Millisecond)
		}
	}
}

// maySettleBelow reports whether a send of an account may be in the log below the cut without being settled.
func (c *cut) maySettleBelow(a *account) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	admitted := min(a.due, a.admitted.Load()) // A send may have been canceled since.
	return a.beyondCut == 0 && a.settled < admitted
}

// settledBelow returns the bytes of an account's sends that are stored below the cut or have failed.
func (c *cut) settledBelow(a *account) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return a.settled - a.beyondCut
}
