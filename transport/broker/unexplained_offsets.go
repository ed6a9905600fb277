package broker

import (
	"context"
	"encoding/json"
	"strconv"
	"time"

	"raftmq/fsm/rollback"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/remoting"
)

// Soon after a start, an offset that no node has given to its consumer shows that the data folders are an earlier copy.
// Followers serve pulls too, so the leader asks them before it decides.

// reportTime is how long the leader waits for the other nodes. A forwarded commit waits for leader.Patience at most.
const reportTime = time.Second

func (p *pull) noteServed() {
	c := rollback.Consumer{Group: p.Group, Topic: p.Topic, QueueID: p.QueueID, Sender: p.sender()}
	p.b.svc.Rollback.Served(c, p.h.QueueOffset, p.Next)
}

// investigate begins a pull again when its offset is no longer unexplained.
func (p *pull) investigate() {
	p.Keep()
	started := p.b.leader.Go(func() {
		p.b.investigate(p.consumer(), p.Offset)
		p.begin()
	})
	if !started {
		answer.Busy(p.r)
		p.free()
	}
}

// investigateCommit does the same for a commit.
func (b *Broker) investigateCommit(r transport.Responder, owned *remoting.Command, queueID int32, offset int64) {
	started := b.leader.Go(func() {
		b.investigate(b.committer(r.Conn, owned, queueID), offset)
		b.leader.Only(b.leader.Refuse, b.updateConsumerOffset)(r, owned)
	})
	if !started {
		answer.Busy(r)
	}
}

func (b *Broker) investigate(c rollback.Consumer, offset int64) {
	responses := b.calls.AskNodes(reportTime, remoting.RequestServedOffsets, "consumerGroup", string(c.Group),
		"topic", string(c.Topic), "queueId", strconv.Itoa(int(c.QueueID)))
	byAddress := map[string]rollback.Report{}
	for _, resp := range responses {
		var report rollback.Report
		if json.Unmarshal(resp.Body, &report) == nil {
			byAddress[resp.Addr] = report
		}
	}
	var reports []rollback.Report
	for _, addr := range b.cfg.Peers.ClientAddrs() {
		reports = append(reports, byAddress[addr])
	}
	ctx, cancel := context.WithTimeout(b.ctx, reportTime)
	defer cancel()
	if !b.leader.Certain() && b.leader.Confirm(ctx) != nil { // A later leader may have given the offset.
		reports = append(reports, rollback.Report{})
	}
	b.svc.Rollback.Investigate(c, offset, reports)
}

// servedOffsets serves RequestServedOffsets.
func (b *Broker) servedOffsets(r transport.Responder, cmd *remoting.Command) {
	var h remoting.QueryConsumerOffsetHeader
	if err := h.Decode(cmd); err != nil {
		answer.BadRequest(r, err)
		return
	}
	answer.JSON(r, b.svc.Rollback.Report(h.ConsumerGroup, h.Topic, h.QueueID))
}
