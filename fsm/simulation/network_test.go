package simulation

import (
	"bytes"
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft"
)

// callTimeout is that of raftnode.NewTransport.
const callTimeout = 10 * time.Second

var (
	errReset   = errors.New("the connection was refused or reset")
	errTimeout = errors.New("the call has timed out")
)

// network has a link from each machine to each other one.
type network struct {
	links   [machines][machines]link
	lossy   int           // while it is positive, messages are late, lost or duplicated
	changed chan struct{} // closed and replaced when a cut ends or a machine starts
}

// link counts the cuts of one direction.
type link struct {
	dropping int // packets vanish, and TCP sends them again after the cut
	refusing int // connections in this direction are reset; answers on the other direction's connections pass
}

func (n *network) link(from, to *machine) *link { return &n.links[from.number-1][to.number-1] }

func (n *network) signalLocked() {
	close(n.changed)
	n.changed = make(chan struct{})
}

func (w *world) machineAt(address string) *machine { return w.machines[address[1]-'1'] }

// travel is the way of one message. Each has its own delay, so messages overtake each other, as on Raft's several
// connections to a peer.
func (w *world) travel(from, to *machine, request bool, cancel <-chan struct{}) (err error) {
	w.mu.Lock()
	l, d := w.network.link(from, to), w.luck.around(w.latency)
	if request && l.refusing > 0 {
		err = errReset
	} else if w.network.lossy > 0 && w.luck.chance(0.3) {
		d, err = w.mishapLocked()
	}
	var timeout <-chan time.Time
	for err == nil && (l.dropping > 0 || request && to.silent) {
		if timeout == nil {
			timeout = time.After(callTimeout)
		}
		changed := w.network.changed
		d = w.luck.upTo(oneOf(w.luck, w.latency, w.timeout/2))
		w.mu.Unlock()
		select {
		case <-changed:
		case <-timeout:
			return errTimeout
		case <-cancel:
			return errDead
		}
		w.mu.Lock()
	}
	w.mu.Unlock()
	if d < 2*w.latency {
		time.Sleep(d) // cheaper than a timer
	} else if !sleep(d, cancel) {
		return errDead
	}
	return err
}

// mishapLocked makes a message late, or loses it: the caller then gets an error after the delay.
func (w *world) mishapLocked() (delay time.Duration, err error) {
	name := "late message"
	delay = w.luck.upTo(oneOf(w.luck, w.timeout/4, w.timeout, 4*w.timeout))
	switch {
	case w.luck.chance(0.002):
		name, delay, err = "lost message, the call times out", callTimeout, errTimeout
	case w.luck.chance(0.5):
		name, err = "lost message, the connection is reset", errReset
	}
	w.tally.faults[name]++
	w.calmAt = later(w.calmAt, time.Now().Add(delay))
	return delay, err
}

// reach takes a request to the process that runs on a machine when it arrives. A request that is on its way arrives
// even if its sender dies.
func (p *process) reach(to *machine) (peer *process, err error) {
	if !p.spend(inTransport, 0) {
		return nil, errDead
	}
	if err := p.w.travel(p.machine, to, true, p.gone); err != nil {
		return nil, err
	}
	p.w.locked(func() { peer = to.process })
	if peer == nil || !peer.spend(inTransport, 0) {
		return nil, errReset
	}
	return peer, nil
}

// hear takes a peer's answer back.
func (p *process) hear(peer *process) error {
	if !peer.spend(inTransport, 0) {
		return errReset
	}
	if err := p.w.travel(peer.machine, p.machine, false, p.gone); err != nil {
		return err
	}
	if !p.spend(inTransport, 0) {
		return errDead
	}
	return nil
}

// Connected reports whether a peer's connections to this process are open. A machine without power closes none.
func (p *process) Connected(nodeID string) bool {
	w, peer := p.w, p.w.machineAt(nodeID)
	return w.holds(func() bool {
		return p.resumed != nil || (peer.process != nil || peer.silent) && w.network.link(peer, p.machine).refusing == 0
	})
}

// call sends a request, which the caller no longer changes, and waits for the answer.
func call[Response any](p *process, address raft.ServerAddress, request any, data []byte, resp *Response) error {
	w, to, deadline := p.w, p.w.machineAt(string(address)), time.Now().Add(callTimeout)
	w.mu.Lock()
	p.checkSentLocked(request)
	if w.network.lossy > 0 && !p.dead && w.luck.chance(0.1) {
		w.tally.faults["duplicated message"]++
		go p.duplicate(to, request, data, w.luck.upTo(oneOf(w.luck, w.latency, w.timeout, 6*w.timeout)))
	}
	w.mu.Unlock()
	peer, err := p.reach(to)
	if err != nil {
		return err
	}
	answer, err := peer.handle(p, request, data, deadline)
	if err == nil {
		err = p.hear(peer)
	}
	if err != nil {
		return err
	}
	if r, ok := answer.Response.(*Response); ok && r != nil {
		*resp = *r
	}
	if answer.Error != nil {
		return errors.New(answer.Error.Error()) // the wire carries only the text
	}
	return nil
}

func (p *process) duplicate(to *machine, request any, data []byte, after time.Duration) {
	time.Sleep(after)
	if peer, err := p.reach(to); err == nil {
		_, _ = peer.handle(p, request, data, time.Now().Add(callTimeout))
	}
}

// handle does what a connection's goroutine does in raft.NetworkTransport: it gives a heartbeat to the heartbeat
// handler, if one is set, and everything else to the consumer.
func (p *process) handle(from *process, request any, data []byte, deadline time.Time) (raft.RPCResponse, error) {
	answers := make(chan raft.RPCResponse, 1)
	rpc := raft.RPC{Command: request, RespChan: answers}
	if data != nil {
		rpc.Reader = bytes.NewReader(data)
	}
	p.w.mu.Lock()
	fastPath, term := p.heartbeat, p.disk.numbers[keyTerm]
	p.arrivedLocked(from, request)
	p.w.mu.Unlock()
	calls := p.calls
	if fastPath != nil && isHeartbeat(request) {
		fastPath(rpc)
		calls = nil
	}
	timeout := time.NewTimer(time.Until(deadline))
	defer timeout.Stop()
	for {
		select {
		case calls <- rpc:
			calls = nil
		case answer := <-answers:
			p.w.locked(func() { p.checkAnswerLocked(from, request, answer, term) })
			return answer, nil
		case <-p.gone:
			return raft.RPCResponse{}, errReset
		case <-timeout.C:
			return raft.RPCResponse{}, errTimeout
		}
	}
}

func isHeartbeat(request any) bool {
	r, ok := request.(*raft.AppendEntriesRequest)
	return ok && r.Term != 0 && r.PrevLogEntry == 0 && r.PrevLogTerm == 0 && len(r.Entries) == 0 &&
		r.LeaderCommitIndex == 0
}

// arrivedLocked adds a request to the trace. A leader that is about to learn of a newer term gets a client's requests
// at that moment.
func (p *process) arrivedLocked(from *process, request any) {
	w, m, term := p.w, p.machine, uint64(0)
	switch r := request.(type) {
	case *raft.AppendEntriesRequest:
		if term = r.Term; isHeartbeat(r) {
			w.noteLocked(m, "<- n%d heartbeat, term %d", from.number, r.Term)
		} else {
			w.noteLocked(m, "<- n%d append, term %d, %d entries after %d@%d, commit %d", from.number, r.Term,
				uint64(len(r.Entries)), r.PrevLogEntry, r.PrevLogTerm, r.LeaderCommitIndex)
		}
	case *raft.RequestVoteRequest:
		term = r.Term
		w.noteLocked(m, "<- n%d vote request, term %d, log %d@%d", from.number, r.Term, r.LastLogIndex, r.LastLogTerm)
	case *raft.RequestPreVoteRequest:
		w.noteLocked(m, "<- n%d pre-vote request, term %d", from.number, r.Term)
	case *raft.InstallSnapshotRequest:
		term = r.Term
		w.noteLocked(m, "<- n%d snapshot, term %d, at %d@%d", from.number, r.Term, r.LastLogIndex, r.LastLogTerm)
	case *raft.TimeoutNowRequest:
		w.noteLocked(m, "<- n%d request to take over", from.number)
	}
	if p.state.Ready && term > p.state.Term {
		signal(p.request)
	}
}

// transport implements raft.Transport and raft.WithPreVote.
type transport struct{ p *process }

func (t transport) Consumer() <-chan raft.RPC     { return t.p.calls }
func (t transport) LocalAddr() raft.ServerAddress { return raft.ServerAddress(t.p.name) }

func (t transport) EncodePeer(_ raft.ServerID, address raft.ServerAddress) []byte {
	return []byte(address)
}
func (t transport) DecodePeer(b []byte) raft.ServerAddress { return raft.ServerAddress(b) }

func (t transport) SetHeartbeatHandler(f func(raft.RPC)) { t.p.w.locked(func() { t.p.heartbeat = f }) }

func (t transport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (t transport) AppendEntries(
	_ raft.ServerID, to raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	sent := *args
	sent.Entries = copyEntries(args.Entries)
	return call(t.p, to, &sent, nil, resp)
}

func (t transport) RequestVote(
	_ raft.ServerID, to raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	return call(t.p, to, new(*args), nil, resp)
}

func (t transport) RequestPreVote(
	_ raft.ServerID, to raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	return call(t.p, to, new(*args), nil, resp)
}

func (t transport) TimeoutNow(
	_ raft.ServerID, to raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse,
) error {
	return call(t.p, to, new(*args), nil, resp)
}

func (t transport) InstallSnapshot(
	_ raft.ServerID, to raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse,
	snapshot io.Reader,
) error {
	data, err := io.ReadAll(snapshot)
	if err != nil {
		return err
	}
	return call(t.p, to, new(*args), data, resp)
}
