package broker

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop"
	"raftmq/fsm/pop/inflight"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// queryAssignment tells a consumer which queues it consumes, and whether by pop or pull. Every node answers, and says
// "not known" where it would refuse another request: after one error, Java clients up to 5.3.1 never ask again.
func (b *Broker) queryAssignment(r transport.Responder, cmd *remoting.Command) {
	if err := checkPopSize(cmd); err != nil {
		answer.Result(r, err)
		return
	}
	var q remoting.AssignmentQuery
	if err := json.Unmarshal(cmd.Body, &q); err != nil {
		answer.BadRequest(r, err)
		return
	}
	b.cfg.Clients.NoteRequest([]byte(q.ConsumerGroup), r.Conn.ID())
	// This comes first, because the node may catch up just after it has read outdated tables.
	caughtUp := b.svc.CaughtUp()
	mode, _ := b.cfg.Tables.Pop.Mode(inflight.Subscription{Topic: q.Topic, Group: q.ConsumerGroup})
	shares, _ := b.cfg.Tables.RoutedShares(q.Topic, b.cfg.Down)
	// A broadcasting consumer would forget its offsets in the queues that it loses. Other consumers that pull get the
	// readable queues of the route, which other members may divide by themselves.
	if q.MessageModel == remoting.Broadcasting || !mode.Pop && b.cfg.Tables.StaysReadable(q.Topic) {
		shares = b.cfg.Tables.Shares(q.Topic)
	}
	shares = b.cfg.Guest.WithHostShares(q.Topic, shares)
	if len(shares) == 0 || !caughtUp {
		answer.JSON(r, remoting.Assignments{})
		return
	}
	reply := func(members []string) {
		slices.Sort(members)
		answer.JSON(r, assignments(&q, mode, shares, slices.Compact(members)))
	}
	members := b.cfg.Clients.Consumers(q.ConsumerGroup)
	if mode.Pop && mode.Share <= 0 || leader.Forwarded(cmd) ||
		!b.calls.OthersMayKnow(slices.Contains(members, q.ClientID)) {
		reply(members)
	} else if !b.leader.Go(func() { reply(append(members, b.calls.OtherConsumerIDs(q.ConsumerGroup)...)) }) {
		answer.JSON(r, remoting.Assignments{})
	}
}

// assignments divides the queues of all shares of a topic, because a client asks only one of their broker groups.
func assignments(
	q *remoting.AssignmentQuery, mode inflight.Mode, shares []command.Share, members []string,
) (out remoting.Assignments) {
	shares = slices.DeleteFunc(shares, func(s command.Share) bool {
		return s.Perm&metadata.PermRead == 0 || s.Read <= 0
	})
	var total int32
	for i := range shares {
		shares[i].Read = min(shares[i].Read, record.MaxQueueID)
		total += shares[i].Read
	}
	numbers := assign(q, mode, total, members)
	if numbers != nil {
		out.List = []remoting.Assignment{}
	}
	var first int32 // the number of a share's queue 0
	for _, s := range shares {
		for _, id := range numbers {
			if id != pop.AllQueues {
				if id -= first; id < 0 || id >= s.Read {
					continue
				}
			}
			queue := remoting.MessageQueue{BrokerName: s.BrokerGroup, QueueID: id, Topic: q.Topic}
			out.List = append(out.List, remoting.Assignment{Queue: queue, Mode: modeName(mode)})
		}
		first += s.Read
	}
	return out
}

func modeName(m inflight.Mode) string {
	if m.Pop {
		return remoting.ModePop
	}
	return remoting.ModePull
}

// assign returns the numbers of a consumer's queues among the sorted members of its group, or nil if they are not
// known.
func assign(q *remoting.AssignmentQuery, mode inflight.Mode, queues int32, members []string) []int32 {
	own, count := slices.Index(members, q.ClientID), len(members)
	broadcast := q.MessageModel == remoting.Broadcasting
	switch {
	case queues <= 0:
		return []int32{}
	case broadcast:
		own, count, mode.Share = 0, 1, 0
	case mode.Pop && (mode.Share <= 0 || int(mode.Share) >= count-1):
		return []int32{pop.AllQueues}
	case own < 0 || q.Strategy != "AVG" && q.Strategy != "AVG_BY_CIRCLE":
		return nil
	case mode.Pop && count > int(queues):
		return []int32{int32(own) % queues}
	}
	shared := 0
	if mode.Pop {
		shared = int(mode.Share)
	}
	ids := []int32{}
	for id := range queues {
		owner := int(id) % count
		if q.Strategy != "AVG_BY_CIRCLE" {
			owner = averageOwner(int(id), int(queues), count)
		}
		if (owner-own+count)%count <= shared {
			ids = append(ids, id)
		}
	}
	return ids
}

// averageOwner is the member that has a queue when each has a stretch of them, and the first members have one more.
func averageOwner(id, queues, members int) int {
	each, larger := queues/members, queues%members
	if id < larger*(each+1) {
		return id / (each + 1)
	}
	return larger + (id-larger*(each+1))/each
}

// setMode serves SET_MESSAGE_REQUEST_MODE on the leader.
func (b *Broker) setMode(r transport.Responder, cmd *remoting.Command) {
	var in remoting.RequestMode
	if err := json.Unmarshal(cmd.Body, &in); err != nil {
		answer.BadRequest(r, err)
		return
	}
	m := inflight.Mode{Pop: strings.EqualFold(in.Mode, remoting.ModePop), Share: in.Share}
	m.Topic, m.Group = in.Topic, in.ConsumerGroup
	if !strings.EqualFold(in.Mode, modeName(m)) {
		answer.Refused(r, answer.Refuse(remoting.ResponseInvalidParameter,
			"the mode is %.40q, allowed are POP and PULL", in.Mode))
		return
	}
	ctx, cancel := context.WithTimeout(b.ctx, leader.Patience)
	defer cancel()
	err := b.svc.Pop.SetMode(ctx, m)
	if err == nil {
		b.calls.GroupChanged(m.Group) // its consumers ask for their queues at once
	}
	answer.Result(r, err)
}

// allModes serves GET_ALL_MESSAGE_REQUEST_MODE.
func (b *Broker) allModes(cmd *remoting.Command) func(transport.Responder) {
	all := map[string]map[string]remoting.RequestMode{}
	for _, m := range b.cfg.Tables.Pop.Modes() {
		if !b.cfg.Access.ListsGroup(cmd, m.Group) {
			continue
		}
		if all[m.Topic] == nil {
			all[m.Topic] = map[string]remoting.RequestMode{}
		}
		all[m.Topic][m.Group] = remoting.RequestMode{
			ConsumerGroup: m.Group,
			Mode:          modeName(m),
			Share:         m.Share,
			Topic:         m.Topic,
		}
	}
	return func(r transport.Responder) { answer.JSON(r, remoting.RequestModes{ByTopicAndGroup: all}) }
}
