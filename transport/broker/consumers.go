package broker

import (
	"context"
	"slices"
	"time"

	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

const learnPoll = 50 * time.Millisecond

// consumerList serves GET_CONSUMER_LIST_BY_GROUP (ConsumerManageProcessor) from the heartbeats that
// this node got: consumers send them to every node of a route. A node that has not got all
// heartbeats yet asks the other nodes too: members missing from the answer would give up their
// queues. A node that has just started cannot know whether a group has no members: it waits for a
// heartbeat first.
func (b *Broker) consumerList(r transport.Responder, cmd *remoting.Command) {
	var h remoting.ConsumerGroupHeader
	if err := h.Decode(cmd); err != nil {
		answer.BadRequest(r, err)
		return
	}
	group := h.ConsumerGroup
	b.cfg.Clients.NoteRequest([]byte(group), r.Conn.ID())
	ids := b.cfg.Clients.Consumers(group)
	if b.leaderChange.lettingGo(cmd.Language) {
		r.Reply(&remoting.Command{
			Ext:  []remoting.Field{},
			Body: (&remoting.ConsumerList{ConsumerIDList: b.without(ids, group, r.Conn)}).Encode(),
		})
		return
	}
	elsewhere := !leader.Forwarded(cmd) && b.calls.OthersMayKnow(len(ids) > 0)
	wait := len(ids) == 0 && b.calls.JustStarted() && !leader.Forwarded(cmd)
	if !elsewhere && !wait {
		replyConsumers(r, group, ids)
		return
	}
	if !b.leader.Go(func() {
		if elsewhere {
			ids = append(ids, b.calls.OtherConsumerIDs(group)...)
		}
		if len(ids) == 0 && wait {
			ids = b.awaitConsumers(group)
		}
		slices.Sort(ids)
		replyConsumers(r, group, slices.Compact(ids))
	}) {
		answer.Busy(r)
	}
}

// awaitConsumers waits for a heartbeat of a consumer of the group, and returns none after a while.
func (b *Broker) awaitConsumers(group string) []string {
	ctx, cancel := context.WithTimeout(b.ctx, leader.Patience)
	defer cancel()
	tick := time.NewTicker(learnPoll)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			if ids := b.cfg.Clients.Consumers(group); len(ids) > 0 {
				return ids
			}
		case <-ctx.Done():
			return nil
		}
	}
}

func replyConsumers(r transport.Responder, group string, ids []string) {
	if len(ids) == 0 {
		answer.EmptyExt(r, remoting.ResponseSystemError, "no consumer for this group, "+group)
		return
	}
	r.Reply(&remoting.Command{Ext: []remoting.Field{}, Body: (&remoting.ConsumerList{ConsumerIDList: ids}).Encode()})
}
