// Package history keeps the last hour and day of a broker group's figures in memory, for the graphs of the console.
//
// Only the leader counts sends and pulls. It makes a sample of its counters every 15 seconds, and each node fetches and
// keeps the samples, so the history outlives the leader whose failure it is to explain. A node that restarts begins
// with none; readers ask all nodes and put their answers together (admin.History).
//
// Memory is allocated as the history fills, and is bounded: see maxTracks. Nothing here is replicated state.
package history

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"raftmq/fsm/messaging/stats"
	"raftmq/fsm/raftnode"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// Config of New. All fields are required.
type Config struct {
	NodeID string
	Raft   interface{ State() raftnode.State }
	Leader *leader.Router
	Counts *stats.Counts
	// Lags reports how far each consumer group is behind in each of its topics.
	Lags func(report func(group, topic string, lag int64))
	// Disk returns the part of this node's disk that is in use, or a negative number if that is not known.
	Disk func() float64
	Now  func() time.Time
}

// History is one node's. Its methods may be called from any goroutine.
type History struct {
	cfg Config

	mu     sync.Mutex // guards what follows
	kept   kept
	newest *sample // that this node has made as the leader
}

// New returns an empty history. Run fills it.
func New(cfg Config) *History { return &History{cfg: cfg} }

// tickEvery is how often Run looks at the clock and at who leads.
const tickEvery = time.Second

// Run takes and fetches samples until ctx ends.
func (h *History) Run(ctx context.Context) {
	counters := sampler{counts: h.cfg.Counts}
	counters.advance(h.cfg.Now(), nil)
	tick := time.NewTicker(tickEvery)
	defer tick.Stop()
	var last declined
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		now, state := h.cfg.Now(), h.cfg.Raft.State()
		h.mu.Lock()
		h.kept.noteLeader(now, state.LeaderID, state.Term)
		fetched := h.kept.slot
		h.mu.Unlock()
		if slotOf(now) != slotOf(counters.at) {
			h.endStep(&counters, now, state.Ready)
		} else if !state.Ready && fetched != slotOf(now)-1 && !last.holds(state.Term) && !h.fetch(ctx, fetched) {
			last = declined{state.Term, time.Now()}
		}
	}
}

// declined is when the leader of a term has last refused the request for a sample. It runs without the console, or is
// of an earlier release, which would count each try as refused by access control.
type declined struct {
	term uint64
	at   time.Time
}

func (d declined) holds(term uint64) bool { return term == d.term && time.Since(d.at) < dayStep }

// endStep records the step that has just ended. Followers advance their counters too, because they may lead next.
func (h *History) endStep(counters *sampler, now time.Time, leads bool) {
	var s *sample
	if leads {
		s = newSample(slotOf(now) - 1)
		h.cfg.Lags(s.addLag)
	}
	counters.advance(now, s)
	disk := h.cfg.Disk()
	if s != nil {
		s.finish()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if disk >= 0 {
		h.kept.disk.put(slotOf(now)-1, float32(disk), true)
	}
	if h.newest = s; s != nil {
		h.kept.add(s)
	}
}

// sampleRequest is the body of remoting.RequestHistorySample. The answer is empty if the newest sample has this slot.
type sampleRequest struct {
	Have int64 `json:"have"`
}

// fetch asks the leader for its newest sample. A failure leaves a gap in the graphs, unless the next try succeeds.
// It returns false if the leader does not serve the request.
func (h *History) fetch(ctx context.Context, have int64) (served bool) {
	ctx, cancel := context.WithTimeout(ctx, leader.Patience)
	defer cancel()
	body, _ := json.Marshal(sampleRequest{have}) // a number is always encoded
	cmd := &remoting.Command{Code: remoting.RequestHistorySample, Body: body}
	resp, err := h.cfg.Leader.Do(ctx, 0, cmd, func(context.Context) bool { return true })
	if err != nil || resp == nil {
		return true
	}
	if s := new(sample); resp.Code == remoting.ResponseSuccess && json.Unmarshal(resp.Body, s) == nil {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.kept.add(s)
	}
	return resp.Code != remoting.ResponseRequestCodeNotSupported && resp.Code != remoting.ResponseNoPermission
}

// Register answers the requests of this package on a server.
func (h *History) Register(s *transport.Server) {
	s.Handle(remoting.RequestHistorySample, func(r transport.Responder, cmd *remoting.Command) {
		var req sampleRequest
		if err := json.Unmarshal(cmd.Body, &req); err != nil {
			answer.BadRequest(r, err)
			return
		}
		h.mu.Lock()
		newest := h.newest // it does not change once it is finished
		h.mu.Unlock()
		if newest == nil || newest.Slot == req.Have {
			answer.Success(r)
			return
		}
		answer.JSON(r, newest)
	})
	s.Handle(remoting.RequestHistory, func(r transport.Responder, cmd *remoting.Command) {
		var req remoting.HistoryRequest
		if err := json.Unmarshal(cmd.Body, &req); err != nil {
			answer.BadRequest(r, err)
			return
		}
		h.mu.Lock()
		found := h.kept.read(req, h.cfg.NodeID, h.cfg.Now())
		h.mu.Unlock()
		answer.JSON(r, found)
	})
}
