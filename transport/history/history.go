// Package history keeps the last hour and day of a broker group's figures in memory, for the graphs of the console.
//
// Each node counts what it serves itself, and followers serve pulls too. Every 15 seconds they send their part to the
// leader, which adds the parts and the lag up to a sample. Each node fetches and keeps the samples, so the history
// outlives the leader whose failure it is to explain. A node that restarts begins with none; readers ask all nodes and
// put their answers together (adminclient.HistoryService).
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
	"raftmq/transport/api"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// Config of New. All fields are required.
type Config struct {
	NodeID string
	Raft   interface{ State() raftnode.State }
	Leader *leader.Router
	Counts *stats.Counts
	Names  stats.Names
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
	newest *sample   // that this node has made since it became the leader
	parts  []*sample // that other nodes have sent since
}

// New returns an empty history. Run fills it.
func New(cfg Config) *History { return &History{cfg: cfg} }

const (
	// tickEvery is how often Run looks at the clock and at who leads.
	tickEvery = time.Second
	// partsTime is how long after the end of a step the leader waits for the parts of the other nodes. One that comes
	// later counts for the next step.
	partsTime = 2 * tickEvery
	maxParts  = 16
)

// Run takes and fetches samples until ctx ends.
func (h *History) Run(ctx context.Context) {
	counters := sampler{counts: h.cfg.Counts}
	counters.advance(h.cfg.Now(), newSample(0))
	tick := time.NewTicker(tickEvery)
	defer tick.Stop()
	var last declined
	var own *sample // this node's part of the last step, until it is in a sample or was sent to the leader
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		now, state := h.cfg.Now(), h.cfg.Raft.State()
		if slotOf(now) != slotOf(counters.at) {
			own = h.endStep(&counters, now)
		}
		h.mu.Lock()
		h.kept.noteLeader(now, state.LeaderID, state.Term)
		have := h.kept.slot
		if !state.Ready {
			h.newest = nil // In a later term, followers would take so old a sample for a clock that was set back.
		}
		h.mu.Unlock()
		switch {
		case state.Ready && own != nil && slotOf(now.Add(-partsTime)) > own.Slot:
			h.publish(own)
			own = nil
		case !state.Ready && (own != nil || have != slotOf(now)-1) && state.LeaderID != "" && !last.holds(state.Term):
			if !h.fetch(ctx, have, own) {
				last = declined{state.Term, time.Now()}
			}
			own = nil
		}
	}
}

// endStep records the disk, forgets deleted names, and returns what this node has served in the step that has ended.
func (h *History) endStep(counters *sampler, now time.Time) *sample {
	own, disk := newSample(slotOf(now)-1), h.cfg.Disk()
	counters.advance(now, own)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.kept.topics.forgetDeleted(own.Slot, h.cfg.Names.HasTopic)
	h.kept.groups.forgetDeleted(own.Slot, h.cfg.Names.HasGroup)
	if disk >= 0 {
		h.kept.disk.put(own.Slot, float32(disk), true)
	}
	return own
}

// publish completes the leader's own part to the sample of the step.
func (h *History) publish(s *sample) {
	h.mu.Lock()
	parts := h.parts
	h.parts = nil
	h.mu.Unlock()
	for _, part := range parts {
		if part.Slot >= s.Slot-staleSlots {
			s.include(part)
		}
	}
	h.cfg.Lags(s.addLag)
	s.finish()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.newest = s
	h.kept.add(s)
}

// staleSlots is the age at which a part is taken to be left over from an earlier leadership of this node.
const staleSlots = 4

// declined is when the leader of a term has last refused the request for a sample. It runs without the console, or is
// of an earlier release, which would count each try as refused by access control.
type declined struct {
	term uint64
	at   time.Time
}

func (d declined) holds(term uint64) bool { return term == d.term && time.Since(d.at) < dayStep }

// sampleRequest is the body of remoting.RequestHistorySample. The answer is empty if the newest sample has this slot.
type sampleRequest struct {
	Have int64   `json:"have"`
	Part *sample `json:"part,omitempty"` // what the sender has served in the last step
}

// fetch asks the leader for its newest sample. A failure leaves a gap in the graphs, unless the next try succeeds.
// part, which may be nil, is sent once. It returns false if the leader does not serve the request.
func (h *History) fetch(ctx context.Context, have int64, part *sample) (served bool) {
	if part != nil {
		part.finish()
	}
	ctx, cancel := context.WithTimeout(ctx, leader.Patience)
	defer cancel()
	body, _ := json.Marshal(sampleRequest{have, part}) // its numbers are finite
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

// Register serves the request by which other nodes fetch the newest sample.
func (h *History) Register(s *transport.Server) {
	s.Handle(remoting.RequestHistorySample, func(r transport.Responder, cmd *remoting.Command) {
		var req sampleRequest
		if err := json.Unmarshal(cmd.Body, &req); err != nil {
			answer.BadRequest(r, err)
			return
		}
		h.mu.Lock()
		newest := h.newest // it does not change once it is finished
		if req.Part != nil && len(h.parts) < maxParts {
			h.parts = append(h.parts, req.Part)
		}
		h.mu.Unlock()
		if newest == nil || newest.Slot == req.Have {
			answer.Success(r)
			return
		}
		answer.JSON(r, newest)
	})
}

// Read serves api.GetHistory.
func (h *History) Read(_ context.Context, req api.HistoryRequest) (api.History, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return *h.kept.read(req, h.cfg.NodeID, h.cfg.Now()), nil
}
