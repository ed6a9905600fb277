package raftnode

import (
	"bytes"
	"context"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// The intake gives a leader's snapshot to Raft only when it can be installed at once (see install.go).

type snapshotAt struct{ index, term uint64 }

// read takes a snapshot from the connection, whose goroutine waits for the answer. It ends with the
// connection, which is the transport's.
func (in *intake) read(rpc raft.RPC, req *raft.InstallSnapshotRequest) {
	counted := &countReader{r: rpc.Reader}
	snapshot, err := in.readSnapshot(io.LimitReader(counted, maxSnapshotBytes))
	_, _ = io.Copy(io.Discard, counted) // the connection's next call begins behind it
	if err == nil && counted.n != req.Size {
		err = fmt.Errorf("raftnode: a snapshot of %d bytes, expected %d: %w", counted.n, req.Size, io.ErrUnexpectedEOF)
	}
	own := *req
	own.Size, req = int64(len(snapshot)), &own
	resp := &raft.InstallSnapshotResponse{Term: in.term()}
	switch {
	case err != nil:
		rpc.Respond(resp, err)
	case !in.begin():
		rpc.Respond(resp, raft.ErrTransportShutdown)
	default:
		defer in.wg.Done()
		in.take(rpc, req, resp, snapshot)
	}
}

// take answers an InstallSnapshot.
func (in *intake) take(
	rpc raft.RPC, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, snapshot []byte,
) {
	ctx, cancel := context.WithTimeout(in.ctx, installHold)
	defer cancel()
	if req.Term < resp.Term { // of a former leader
		rpc.Respond(resp, nil)
		return
	}
	if resp.Term == 0 || !in.lockSnapshots(ctx.Done()) {
		rpc.Respond(resp, ErrNotYet)
		return
	}
	defer in.unlockSnapshots()
	if in.isInstalled(req.LastLogIndex, req.LastLogTerm) { // the answer came too late for the call before
		resp.Success = true
		rpc.Respond(resp, nil)
		return
	}
	if in.alreadyCovered(rpc, req, resp) {
		return
	}
	leader, _ := splitServerID(raft.ServerID(req.ID))
	if err := in.receive(ctx, leader, snapshot); err != nil {
		rpc.Respond(resp, err)
		return
	}
	if in.alreadyCovered(rpc, req, resp) { // receive may have taken a while
		return
	}
	in.install(ctx, rpc, req, resp, snapshot)
}

// lockSnapshots waits until no snapshot is being installed or taken, and returns false if it gives
// up. Raft records a snapshot of its own as the newest one when it is complete, even if a later one
// was installed meanwhile.
func (in *intake) lockSnapshots(giveUp <-chan struct{}) bool {
	select {
	case in.snapshotting <- struct{}{}:
		return true
	case <-giveUp:
		return false
	}
}

func (in *intake) unlockSnapshots() { <-in.snapshotting }

// isInstalled reports whether the last snapshot that Raft has installed ends with this entry.
func (in *intake) isInstalled(index, term uint64) bool {
	last := in.installed.Load()
	return last != nil && *last == snapshotAt{index, term}
}

// alreadyCovered answers a snapshot that contains nothing new: this node's log covers it and has
// more entries after it. A leader sends one when it does not know yet how far this node's log
// reaches, or means a former incarnation of this node at the same address. Raft would remove the
// whole log for it (removeOldLogs, for a monotonic log store), including the acknowledged entries
// after the snapshot, and then continue as if it still had them.
func (in *intake) alreadyCovered(
	rpc raft.RPC, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse,
) bool {
	if !in.beyond(req.LastLogIndex, req.LastLogTerm) {
		return false
	}
	resp.Success = true
	rpc.Respond(resp, nil)
	return true
}

// install gives a snapshot to Raft and passes its answer on if it comes soon. It returns when Raft
// has answered.
func (in *intake) install(
	ctx context.Context, rpc raft.RPC, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse,
	snapshot []byte,
) {
	answer := make(chan raft.RPCResponse, 1)
	select {
	case in.snapshots <- raft.RPC{Command: req, Reader: bytes.NewReader(snapshot), RespChan: answer}:
	case <-ctx.Done():
		rpc.Respond(resp, ErrNotYet)
		return
	}
	select {
	case got := <-answer:
		rpc.Respond(got.Response, got.Error)
	case <-ctx.Done():
		rpc.Respond(resp, ErrNotYet)
		<-answer // Raft logs a failure; the leader retries
	}
}

// callInstall has Raft install a snapshot that is complete.
func (in *intake) callInstall(rpc raft.RPC) {
	req := rpc.Command.(*raft.InstallSnapshotRequest)
	// Entries may have been stored since take has looked.
	if in.alreadyCovered(rpc, req, &raft.InstallSnapshotResponse{Term: in.term()}) {
		return
	}
	got := in.call(rpc, req.Term)
	resp, ok := got.Response.(*raft.InstallSnapshotResponse)
	if ok && got.Error == nil && resp.Success {
		in.installed.Store(&snapshotAt{req.LastLogIndex, req.LastLogTerm})
	}
	if ok && resp.Term == req.Term {
		in.forgetLeader()
	}
	rpc.Respond(got.Response, got.Error)
}

// countReader counts what is read.
type countReader struct {
	r io.Reader
	n int64
}

// Read implements io.Reader.
func (c *countReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.n += int64(n)
	return n, err
}
