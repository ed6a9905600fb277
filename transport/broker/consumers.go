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
	if g := gatewayOf(r.Conn); g != nil && !b.serves(g) { // The other members are leaving for the next leader.
		b.leader.Refuse(r)
		return
	}
	if ids, releases := b.Failover.MembersToRelease(r.Conn, cmd, group); releases {
		list := remoting.ConsumerList{ConsumerIDList: ids}
		r.Reply(&remoting.Command{Ext: []remoting.Field{}, Body: list.Encode()})
		return
	}
	forwarded, wait := leader.Forwarded(cmd), b.untilGatewaysReturn()
	patience := b.heartbeatPatience(r, cmd, group)
	if forwarded || wait == 0 || !slices.ContainsFunc(b.cfg.Clients.Members(group), b.isRelayed) {
		b.listConsumers(r, group, forwarded, patience)
		return
	}
	started := b.leader.Go(func() {
		b.sleep(wait)
		b.listConsumers(r, group, false, patience)
	})
	if !started {
		answer.Busy(r)
	}
}

// heartbeatPatience returns how long a request for the members waits for a heartbeat if no member is known.
func (b *Broker) heartbeatPatience(r transport.Responder, cmd *remoting.Command, group string) time.Duration {
	switch {
	case leader.Forwarded(cmd):
		return 0
	case b.isRelayedGo(r.Conn, cmd.Language) && len(b.goConsumers.candidates(group, b.clientOf(r, cmd, ""))) > 0:
		return goMembersTimeout
	case b.calls.JustStarted():
		return leader.Patience
	}
	return 0
}

// listConsumers responds with all members of a consumer group. Only the leader knows the members behind gateways.
func (b *Broker) listConsumers(r transport.Responder, group string, forwarded bool, patience time.Duration) {
	ids := b.cfg.Clients.Consumers(group)
	elsewhere := !forwarded && (b.calls.OthersMayKnow(len(ids) > 0) || b.cfg.HasGateways() && !b.leader.Leads())
	wait := len(ids) == 0 && patience > 0
	if !elsewhere && !wait {
		replyConsumers(r, group, ids)
		return
	}
	if !b.leader.Go(func() {
		if elsewhere {
			ids = append(ids, b.calls.OtherConsumerIDs(group)...)
		}
		if len(ids) == 0 && wait {
			ids = b.awaitConsumers(group, patience)
		}
		slices.Sort(ids)
		replyConsumers(r, group, slices.Compact(ids))
	}) {
		answer.Busy(r)
	}
}

// awaitConsumers waits for a heartbeat of a consumer of the group, and returns none after a while.
func (b *Broker) awaitConsumers(group string, patience time.Duration) []string {
	ctx, cancel := context.WithTimeout(b.ctx, patience)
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
