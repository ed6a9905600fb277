package mqadmin

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"raftmq/fsm/messaging"
	"raftmq/fsm/pop/inflight"
	"raftmq/membership/clients"
	"raftmq/transport/answer"
	"raftmq/transport/api"
	"raftmq/transport/clientcall"
	"raftmq/transport/remoting"
)

// resetOffset serves INVOKE_BROKER_TO_RESET_OFFSET. Consumers that are online get their new offsets and store them
// themselves. If none is online, the offsets are stored here for a 5.x tool; an older tool stores them itself.
func (a *Admin) resetOffset(ctx context.Context, cmd *remoting.Command) *remoting.Command {
	var h remoting.ResetOffsetHeader
	if err := h.Decode(cmd); err != nil {
		return withExt(result(err))
	}
	v5 := cmd.Version >= remoting.Version5_0_0
	offsets, err := a.resetTargets(&h, v5)
	if err != nil {
		return result(err)
	}
	resp, g := encoded(a.offsetTable(h.Topic, offsets)), a.cfg.Calls.Group(h.Group)
	if a.cfg.Calls.OthersMayKnow(len(g.Members) > 0) { // whichever node got the tool's request
		g.AddOtherNodes()
	}
	if err := a.svc.Offsets.MoveGroup(ctx, h.Group, messaging.Offsets{h.Topic: offsets}, func() (err error) {
		switch {
		case len(g.Members) == 0 && !v5:
			resp = refusal(remoting.ResponseConsumerNotOnline,
				"Consumer not online, so can not reset offset, Group: %s Topic: %s Timestamp: %d", h.Group, h.Topic,
				h.Timestamp)
		case len(g.Members) == 0:
			err = a.svc.Offsets.Reset(ctx, h.Group, h.Topic, offsets, false)
		case a.pops(g, h.Topic):
			err = a.resetPopping(ctx, g, h.Topic, offsets)
		default:
			body := resp.Body
			if cmd.Language == remoting.LanguageCPP {
				body = (&remoting.ResetOffsetForC{OffsetTable: a.offsetTable(h.Topic, offsets).OffsetTable}).Encode()
			}
			h.Force, resp.Remark = false, answer.RemarkNoCode // as 4.9.4 does
			if err = checkVersions(g); err == nil {
				g.ResetOffsets(&h, body)
			}
		}
		return err
	}); err != nil {
		return result(err)
	}
	return resp
}

// resetTargets returns the offsets that a group goes to. A queue in which it has no offset gets one, as in 5.x. For
// older tools, a group that has never consumed the topic does not exist.
func (a *Admin) resetTargets(h *remoting.ResetOffsetHeader, v5 bool) (offsets map[int32]int64, err error) {
	t, ok := a.tables.Topic(h.Topic)
	if !ok {
		return nil, fmt.Errorf("[reset-offset] reset offset failed, no topic in this broker. topic=%s", h.Topic)
	}
	consumed := a.tables.GroupOffsets(h.Group)[h.Topic]
	if _, ok := a.tables.Group(h.Group); len(consumed) == 0 && !(ok && v5) {
		return nil, answer.Refuse(remoting.ResponseSystemError, "THe consumer group <%s> not exist", h.Group)
	}
	offsets = map[int32]int64{}
	from, end := int32(0), t.ReadQueueNums
	if h.QueueID >= end {
		return nil, messaging.NoReadQueue(t, h.QueueID)
	} else if h.QueueID >= 0 {
		from, end = h.QueueID, h.QueueID+1
	}
	for q := from; q < end; q++ {
		span := a.svc.Span(h.Topic, q)
		to := span.End
		if h.QueueID >= 0 && h.Offset >= 0 {
			if to = h.Offset; to != span.Next(to) {
				return nil, answer.Refuse(remoting.ResponseSystemError,
					"Target offset %d not in consume queue range [%d-%d]", to, span.First, span.End)
			}
		} else if h.Timestamp >= 0 {
			if to, err = a.svc.Offsets.AtTime(h.Topic, q, h.Timestamp, false); err != nil {
				return nil, answer.Refuse(remoting.ResponseSystemBusy,
					"[reset-offset] the offset of queue %d is not known now: %v", q, err)
			}
		}
		if have, ok := consumed[q]; ok && !h.Force && h.Offset < 0 {
			to = min(to, have)
		}
		offsets[q] = to
	}
	return offsets, nil
}

func (a *Admin) offsetTable(topic string, offsets map[int32]int64) *remoting.OffsetTable {
	var list []remoting.QueueOffset
	for _, id := range slices.Sorted(maps.Keys(offsets)) {
		list = append(list, remoting.QueueOffset{Queue: a.queue(topic, id), Offset: offsets[id]})
	}
	return &remoting.OffsetTable{OffsetTable: list}
}

// pops reports whether members of a group may pop a topic: its mode says so, or they do not speak remoting.
func (a *Admin) pops(g *clientcall.Group, topic string) bool {
	mode, _ := a.tables.Pop.Mode(inflight.Subscription{Topic: topic, Group: g.Name})
	return mode.Pop || slices.ContainsFunc(g.Members, otherProtocol)
}

func otherProtocol(m clientcall.Member) bool { return m.Node == "" && !remotes(m.Client) }

// remotes reports whether a client of this node's registry speaks remoting. The others speak gRPC.
func remotes(c clients.Client) bool {
	_, is := c.Conn.(clientcall.Remoting)
	return is
}

// resetPopping stores the offsets, because consumers that pop keep none. It tells the members too: those that assign
// their queues themselves pull, whatever the mode is.
func (a *Admin) resetPopping(ctx context.Context, g *clientcall.Group, topic string, offsets map[int32]int64) error {
	err := a.svc.Offsets.Reset(ctx, g.Name, topic, offsets, false)
	if err == nil {
		g.Members = slices.DeleteFunc(g.Members, otherProtocol)
		a.tell(g, topic, offsets)
	}
	return err
}

// tell sends new offsets to the members of a group.
func (a *Admin) tell(g *clientcall.Group, topic string, offsets map[int32]int64) {
	h := remoting.ResetOffsetHeader{Topic: topic, Group: g.Name, QueueID: -1, Offset: -1}
	g.ResetOffsets(&h, a.offsetTable(topic, offsets).Encode())
}

// ResetOffsets serves api.ResetOffsets, which is resetOffset with an offset for each queue.
func (a *Admin) ResetOffsets(ctx context.Context, req api.ResetRequest) (api.ResetAnswer, error) {
	if err := a.svc.Offsets.CheckReset(req.Group, req.Topic, req.Offsets); err != nil {
		return api.ResetAnswer{}, err
	}
	var moved api.ResetAnswer
	err := a.svc.Offsets.MoveGroup(ctx, req.Group, messaging.Offsets{req.Topic: req.Offsets}, func() (err error) {
		moved.Notified, err = a.moveGroup(ctx, &req)
		return err
	})
	return moved, err
}

// PlanReset serves api.PlanReset.
func (a *Admin) PlanReset(_ context.Context, req api.ResetRequest) (api.ResetEffects, error) {
	if err := a.svc.Offsets.CheckReset(req.Group, req.Topic, req.Offsets); err != nil {
		return api.ResetEffects{}, err
	}
	_, pulls := a.pullers(req.Group, req.Topic)
	effects := api.ResetEffects{Queues: map[int32]api.ResetEffect{}}
	for id, offset := range req.Offsets {
		to := messaging.ResetTarget{Offset: offset, Forward: req.Forward && !pulls}
		if _, entries := a.tables.Pop.Next(inflight.KeyOf(req.Group, req.Topic, id)); entries > 0 && !pulls {
			to.Skip = req.Skip
		}
		e := a.svc.Offsets.PlanReset(req.Group, req.Topic, id, to)
		effects.Queues[id] = api.ResetEffect{To: e.To, Skipped: e.Skipped, Repeated: e.Repeated}
		effects.Forward = effects.Forward || e.Forward
	}
	return effects, nil
}

// pullers returns a group's members on all nodes, and whether they pull a topic and so keep its offsets themselves.
func (a *Admin) pullers(group, topic string) (g *clientcall.Group, pulls bool) {
	g = a.cfg.Calls.Group(group)
	g.AddOtherNodes()
	_, subscribed := g.SubscriptionTable[topic]
	return g, subscribed && !a.pops(g, topic)
}

// moveGroup stores the offsets of a reset, or has the group's members store them.
func (a *Admin) moveGroup(ctx context.Context, req *api.ResetRequest) (notified int, err error) {
	g, pulls := a.pullers(req.Group, req.Topic)
	if _, subscribed := g.SubscriptionTable[req.Topic]; !subscribed || req.Forward && !pulls {
		return 0, a.svc.Offsets.Reset(ctx, req.Group, req.Topic, req.Offsets, req.Forward)
	}
	if !pulls {
		return 0, a.resetPopping(ctx, g, req.Topic, req.Offsets)
	}
	if g.ConsumeType == remoting.ConsumeActively {
		return 0, fmt.Errorf(
			"the consumers of %s pull by themselves and cannot be notified of new offsets: stop them first", req.Group)
	}
	if err := checkVersions(g); err != nil {
		return 0, err
	}
	a.tell(g, req.Topic, req.Offsets)
	return len(g.Members), nil
}

// ResendDeadLetters serves api.ResendDeadLetters.
func (a *Admin) ResendDeadLetters(ctx context.Context, req api.ResendRequest) (api.ResendAnswer, error) {
	r, err := a.svc.DeadLetters.Resend(ctx, req.Group, req.To, req.Max)
	if req.Max > 0 {
		r.Settled = nil
	}
	return api.ResendAnswer{DeadLetterQueue: r.DeadLetterQueue, Sent: r.Sent}, err
}

// SettleDeadLetters serves api.SettleDeadLetters.
func (a *Admin) SettleDeadLetters(ctx context.Context, req api.SettleRequest) (api.SettleAnswer, error) {
	next, err := a.svc.DeadLetters.Settle(ctx, req.Group, req.Chosen, req.Discard)
	return api.SettleAnswer{Next: next}, err
}
