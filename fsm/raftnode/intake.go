package raftnode

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-metrics"
	"github.com/hashicorp/raft"
)

// intake is between the transport and Raft. One goroutine gives Raft the calls of other nodes, one
// at a time, and receives each answer before it gives the next call. So it knows what Raft's main
// loop is doing, and can correct a call on its way in.
type intake struct {
	readSnapshot func(stream io.Reader) ([]byte, error)
	receive      func(ctx context.Context, leader string, snapshot []byte) error
	term         func() uint64 // Raft's; 0 before it runs
	// beyond reports that Raft's log has an entry of this index and term, or has applied it, and
	// continues behind it.
	beyond func(index, term uint64) bool
	// precedesLog reports that an entry is the last one of the snapshot, and that the log begins right behind it.
	precedesLog func(index, term uint64) bool
	// follows reports whether Raft is a follower in a term.
	follows func(term uint64) bool
	// campaigning reports whether Raft is a candidate.
	campaigning func() bool
	// noteRival sees each request for a pre-vote.
	noteRival func(req *raft.RequestPreVoteRequest)
	// settle waits until the FSM has applied the entries up to an index; nil: answers do not wait
	// for that.
	settle func(commit uint64)
	// obeys reports whether this node takes over leadership when a server asks it to.
	obeys func(req *raft.TimeoutNowRequest) bool
	// beside is Raft's function that handles a heartbeat outside of its main loop.
	beside func(raft.RPC)
	logEnd *logEnd
	votes  voteGuard

	from       <-chan raft.RPC // the transport's calls; owned by run
	rpcs       chan raft.RPC   // to Raft's main loop
	heartbeats chan raft.RPC   // from the goroutines of connections
	snapshots  chan raft.RPC   // snapshots that can be installed at once
	// answers has no buffer: Raft's main loop stays in a call until its answer is received.
	answers chan raft.RPCResponse
	waiting []raft.RPC // calls that arrived while the main loop was busy; owned by run

	snapshotting chan struct{} // holds a value while a snapshot is installed or taken
	installed    atomic.Pointer[snapshotAt]

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
	mu     sync.Mutex
	closed bool // guarded by mu
}

func newIntake(
	read func(stream io.Reader) ([]byte, error),
	receive func(ctx context.Context, leader string, snapshot []byte) error, term func() uint64,
	beyond func(index, term uint64) bool,
) *intake {
	in := &intake{
		readSnapshot: read,
		receive:      receive,
		term:         term,
		beyond:       beyond,
		precedesLog:  func(uint64, uint64) bool { return false },
		campaigning:  func() bool { return false },
		noteRival:    func(*raft.RequestPreVoteRequest) {},
		rpcs:         make(chan raft.RPC),
		heartbeats:   make(chan raft.RPC),
		snapshots:    make(chan raft.RPC),
		answers:      make(chan raft.RPCResponse),
		snapshotting: make(chan struct{}, 1),
	}
	in.ctx, in.cancel = context.WithCancel(context.Background())
	return in
}

// close ends intake: Raft gets no more calls.
func (in *intake) close() {
	in.mu.Lock()
	in.closed = true
	in.mu.Unlock()
	in.cancel()
	in.wg.Wait()
}

// begin counts a goroutine that close waits for; false when it is too late.
func (in *intake) begin() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	if !in.closed {
		in.wg.Add(1)
	}
	return !in.closed
}

// Consumer implements raft.Transport.
func (l *link) Consumer() <-chan raft.RPC { return l.intake.rpcs }

// SetHeartbeatHandler implements raft.Transport. The transport never gets Raft's handler: on a
// connection's goroutine it changes term and role while the main loop acts on the old ones. A deposed
// leader then stores an entry with its successor's term, and the logs differ for good.
func (l *link) SetHeartbeatHandler(handler func(raft.RPC)) {
	l.intake.beside = handler
	l.Transport.SetHeartbeatHandler(l.intake.heartbeat)
}

// heartbeat hands a heartbeat to run, past the other calls that wait.
func (in *intake) heartbeat(rpc raft.RPC) {
	select {
	case in.heartbeats <- rpc:
	case <-in.ctx.Done():
		rpc.Respond(nil, raft.ErrTransportShutdown)
	}
}

// run passes incoming calls to Raft.
func (in *intake) run(from <-chan raft.RPC) {
	defer in.wg.Done()
	in.from = from
	for {
		select {
		case rpc := <-from:
			in.handle(rpc)
		case rpc := <-in.heartbeats:
			in.handleHeartbeat(rpc)
		case rpc := <-in.snapshots:
			in.callInstall(rpc)
		case <-in.ctx.Done():
			for _, rpc := range in.waiting {
				rpc.Respond(nil, raft.ErrTransportShutdown)
			}
			return
		}
		for len(in.waiting) > 0 && in.ctx.Err() == nil {
			rpc := in.waiting[0]
			in.waiting = slices.Delete(in.waiting, 0, 1)
			in.handle(rpc)
		}
	}
}

// handleHeartbeat is handle with the metric that Raft records only for heartbeats beside its main loop.
func (in *intake) handleHeartbeat(rpc raft.RPC) {
	defer metrics.MeasureSince([]string{"raft", "rpc", "processHeartbeat"}, time.Now())
	in.handle(rpc)
}

// handle answers one call of another node, or has it answered.
func (in *intake) handle(rpc raft.RPC) {
	var got raft.RPCResponse
	switch req := rpc.Command.(type) {
	case *raft.InstallSnapshotRequest:
		go in.read(rpc, req)
		return
	case *raft.AppendEntriesRequest:
		in.appendEntries(rpc, req)
		return
	case *raft.RequestVoteRequest:
		got = in.votes.vote(*req, in.ask)
	case *raft.RequestPreVoteRequest:
		got = in.votes.preVote(*req, in.ask)
		in.noteRival(req)
	case *raft.TimeoutNowRequest:
		got.Error = errFormerLeader
		if in.obeys(req) {
			got = in.ask(req)
		}
	default:
		got = in.ask(req)
	}
	rpc.Respond(got.Response, got.Error)
}

func (in *intake) appendEntries(rpc raft.RPC, sent *raft.AppendEntriesRequest) {
	req := *sent
	boundCommit(&req)
	if in.isInstalled(req.PrevLogEntry, req.PrevLogTerm) {
		in.logEnd.correct(&req, in.ask)
	}
	if in.precedesLog(req.PrevLogEntry, req.PrevLogTerm) {
		// Raft would look for that entry in its log, and refuse the request. The leader then sends the snapshot, which
		// changes nothing, and the same request again. The comparison is made, so Raft need not make it.
		req.PrevLogEntry, req.PrevLogTerm = 0, 0
	}
	got := in.call(raft.RPC{Command: &req}, req.Term)
	if resp, ok := got.Response.(*raft.AppendEntriesResponse); ok && resp.Term == req.Term && in.forgetLeader() {
		got = raft.RPCResponse{Response: &raft.AppendEntriesResponse{}, Error: errCampaigns}
	}
	if got.Error == nil && len(req.Entries) == 0 && req.LeaderCommitIndex > 0 {
		in.respondSettled(rpc, got, req.LeaderCommitIndex)
		return
	}
	rpc.Respond(got.Response, got.Error)
}

var errCampaigns = errors.New("raftnode: this node campaigns, and follows no leader until its election has timed out")

// forgetLeader makes Raft forget its leader if it is still a candidate after that leader's call, and reports whether it
// was. Raft remains a candidate after a snapshot, and after any call of its own term if it was asked to take over. But
// only a follower forgets a silent leader, so this node would refuse all other candidates for good. It would also
// extend a lease, and then campaign before that has ended.
func (in *intake) forgetLeader() bool {
	if !in.campaigning() {
		return false
	}
	noSender := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	in.ask(&raft.AppendEntriesRequest{RPCHeader: noSender, Term: in.term()})
	return true
}

// boundCommit lowers a request's commit index to the last entry that the request makes equal. A
// follower of hashicorp/raft commits up to the end of its own log, and entries behind the request
// may be those of a former leader that were never committed.
func boundCommit(req *raft.AppendEntriesRequest) {
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, lastOf(req))
}

// ask gives Raft a request during which all heartbeats wait.
func (in *intake) ask(request any) raft.RPCResponse { return in.call(raft.RPC{Command: request}, 0) }

// call gives Raft a call and returns its answer. leaderTerm is the term of the leader whose entries
// or snapshot the call carries, or 0.
//
// Such a call may wait long for the disk, and the leader must get answers to its heartbeats
// meanwhile. Raft's handler may run beside the main loop then: the loop cannot leave the call before
// its answer is received here, and neither of them changes term or role of a follower in that term.
func (in *intake) call(rpc raft.RPC, leaderTerm uint64) raft.RPCResponse {
	stopped := raft.RPCResponse{Error: raft.ErrTransportShutdown}
	if in.ctx.Err() != nil {
		return stopped
	}
	rpc.RespChan = in.answers
	select {
	case in.rpcs <- rpc:
	case <-in.ctx.Done():
		return stopped
	}
	for {
		select {
		case got := <-in.answers:
			return got
		case next := <-in.from:
			if req, ok := next.Command.(*raft.InstallSnapshotRequest); ok {
				go in.read(next, req) // it is answered in time even while Raft installs
			} else {
				in.waiting = append(in.waiting, next)
			}
		case beat := <-in.heartbeats:
			if req, ok := beat.Command.(*raft.AppendEntriesRequest); ok && req.Term == leaderTerm &&
				in.follows(leaderTerm) {
				in.beside(beat)
			} else {
				in.waiting = append(in.waiting, beat)
			}
		case <-in.ctx.Done():
			go func() { <-in.answers }() // Raft hangs in a write; this ends when the write does
			return stopped
		}
	}
}
