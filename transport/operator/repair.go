package operator

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/datadir"
	"raftmq/fsm/raftnode"
	"raftmq/transport/api"
	"raftmq/transport/metrics"
)

// mark appends a mark to the log. Leader only.
func (o *Service) mark(ctx context.Context, req api.MarkRequest) (api.MarkRequest, error) {
	if req.ID == "" {
		req.ID = rand.Text()
	}
	return req, o.cfg.Messaging.Commit(ctx, command.Mark{ID: req.ID})
}

// maxMarkWait limits how long a request for checksums waits for its mark.
const maxMarkWait = time.Hour

// checksum returns the checksums of this node's state at a mark.
func (o *Service) checksum(ctx context.Context, req api.ChecksumRequest) (api.ChecksumAnswer, error) {
	if req.Log && req.To > 0 {
		sum, err := o.logChecksum(req.From, req.To)
		return api.ChecksumAnswer{LogFrom: req.From, LogTo: req.To, Log: sum}, err
	}
	wait := time.Duration(min(max(req.WaitMillis, 1000), maxMarkWait.Milliseconds())) * time.Millisecond
	waiting, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	held, err := o.cfg.Marks.State(waiting, req.ID)
	if err != nil {
		return api.ChecksumAnswer{}, err
	}
	answer := api.ChecksumAnswer{
		NodeID:      o.cfg.Self.NodeID,
		Incarnation: o.cfg.Incarnation,
		Index:       held.Index,
		LogMin:      held.LogMin,
		LogEnd:      held.LogEnd,
		LogApplied:  held.LogApplied,
		Tables:      held.Tables,
		Queues:      held.Queues,
	}
	if req.Log {
		answer.LogFrom = req.From
		answer.Log, err = o.logChecksum(req.From, held.LogEnd)
	}
	return answer, err
}

func (o *Service) logChecksum(from, to int64) (string, error) {
	sum, err := o.cfg.Store.Checksum(from, to)
	if err != nil {
		return "", fmt.Errorf("checksum of log bytes [%d,%d): %w", from, to, err)
	}
	return fmt.Sprintf("%08x", sum), nil
}

// progress returns this node's running sums. A node that has not caught up ignores marks, so it
// cannot be compared yet.
func (o *Service) progress(_ context.Context, req api.ProgressRequest) (api.ProgressAnswer, error) {
	if !o.cfg.Peers.CaughtUp() {
		return api.ProgressAnswer{}, nil
	}
	p, _ := o.cfg.FSM.ProgressAt(req.Index)
	return api.ProgressAnswer(p), nil
}

// AsideMetrics are the metrics of data that a node has set aside. A node that is down has them too.
func AsideMetrics(dir datadir.Dir, gauge metrics.Report) {
	gauge("data_aside_folders", "folders in aside/ with data that was damaged or differed from the majority's",
		float64(len(dir.Aside())))
}

// Aside lists the data that a node has set aside, as its status shows it.
func Aside(dir datadir.Dir) (list []api.DataAside) {
	for _, a := range dir.Aside() {
		list = append(list, api.DataAside{Folder: a.Folder, Reason: a.Reason})
	}
	return list
}

// repairLog compares log bytes with other nodes' and replaces damaged ones.
func (o *Service) repairLog(_ context.Context, req api.RepairLogRequest) (api.Empty, error) {
	return api.Empty{}, o.cfg.Store.QuarantineLog(req.From, req.To,
		fmt.Errorf("the leader asks for a comparison: %s", req.Reason))
}

// rejoin serves the leader's request to join again: this node's state differs from the majority's.
func (o *Service) rejoin(_ context.Context, req api.RejoinRequest) (api.Empty, error) {
	if req.NodeID != o.cfg.Self.NodeID {
		return api.Empty{}, fmt.Errorf("%w: this node is %s, but the request is for %s", ErrRefused, o.cfg.Self.NodeID,
			req.NodeID)
	}
	if o.cfg.Raft.State().Role == raftnode.Leader {
		return api.Empty{}, fmt.Errorf("%w: this node leads", ErrRefused)
	}
	o.cfg.Rejoin(req.Reason)
	return api.Empty{}, nil
}

// snapshot takes a Raft snapshot now.
func (o *Service) snapshot(context.Context, api.Empty) (api.SnapshotAnswer, error) {
	if err := o.cfg.Raft.Snapshot(); err != nil {
		return api.SnapshotAnswer{}, err
	}
	return api.SnapshotAnswer{NodeID: o.cfg.Self.NodeID, Index: o.cfg.Raft.Indexes().Snapshot}, nil
}
