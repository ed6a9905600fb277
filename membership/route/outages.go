package route

import (
	"sync"
	"time"
)

const (
	// ObserveEvery is how often Outages.Observe must be called.
	ObserveEvery = time.Second
	// downAfter is the number of observations in a row without a leader after which a broker group is down. An election
	// is shorter. Observations are counted instead of time, so that a pause of this process takes no broker group down.
	downAfter = 10
)

// Outages knows which of the other broker groups are down: they are gone, cut off, or have lost their majority. The
// zero value is ready, and its methods may be called from any goroutine.
type Outages struct {
	mu         sync.RWMutex
	leaderless map[string]int // observations in a row, by broker group
}

// Observe notes whether a broker group has a living leader now, and reports whether that changes the result of Down.
func (o *Outages) Observe(brokerGroup string, hasLeader bool) (changed bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	before := o.leaderless[brokerGroup]
	if hasLeader {
		delete(o.leaderless, brokerGroup)
		return before >= downAfter
	}
	if o.leaderless == nil {
		o.leaderless = map[string]int{}
	}
	o.leaderless[brokerGroup] = before + 1
	return before+1 == downAfter
}

// Down reports whether a broker group has had no leader for longer than an election takes.
func (o *Outages) Down(brokerGroup string) bool {
	o.mu.RLock()
	defer o.mu.RUnlock()
	return o.leaderless[brokerGroup] >= downAfter
}
