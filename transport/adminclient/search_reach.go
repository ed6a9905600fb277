package adminclient

import (
	"sync"

	"raftmq/transport/remoting"
)

// SearchReach notes how far back searches by key have looked. The zero value is ready, and safe for concurrent use.
type SearchReach struct {
	mu    sync.Mutex
	since string // the latest remoting.SearchedSinceField
}

// Noting returns a MessageService whose searches note their reach.
func (svc MessageService) Noting(reach *SearchReach) MessageService {
	svc.reach = reach
	return svc
}

func (r *SearchReach) note(resp *remoting.Command) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.since = max(r.since, resp.GetString(remoting.SearchedSinceField))
}

// Warning says what the searches have left out, or is empty.
func (r *SearchReach) Warning() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.since == "" {
		return ""
	}
	return "the search goes back only to " + r.since + ", because older messages are in the bucket; find those by " +
		"time or by their offset id"
}
