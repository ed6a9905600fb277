package consumergroups

import (
	"context"
	"slices"
	"sync"
	"time"

	"raftmq/fsm/metadata"
	"raftmq/membership/clients"
	"raftmq/transport/clientcall"
	"raftmq/transport/remoting"
)

// maxReminderPause is the most rounds between two searches for the consumers of an unnoticed reset.
const maxReminderPause = 256

// topicReset is an operator's reset of some queues of a topic.
type topicReset struct {
	group, topic string
	id           int64
}

type queueResets map[metadata.GroupQueue]metadata.PendingReset

// RemindOfResets runs on the leader until ctx ends. It sends the offsets of a reset to the push consumers that do not
// pull, because their cache is full. A consumer group may stay offline for long, so the pauses between searches double.
func (gs *Groups) RemindOfResets(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var rounds map[topicReset]int
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		before := rounds
		rounds = map[topicReset]int{}
		for reset, queues := range gs.unnoticedResets() {
			round := before[reset] + 1
			rounds[reset] = round
			if isPowerOfTwo := round&(round-1) == 0; isPowerOfTwo || round%maxReminderPause == 0 {
				gs.cfg.Leader.Go(func() { gs.remind(reset, queues) })
			}
		}
	}
}

func (gs *Groups) unnoticedResets() map[topicReset]queueResets {
	all := map[topicReset]queueResets{}
	for q, pending := range gs.svc.Resets.Unnoticed() {
		reset := topicReset{q.Group, q.Topic, pending.ID}
		if all[reset] == nil {
			all[reset] = queueResets{}
		}
		all[reset][q] = pending
	}
	return all
}

// remind sends each member the offsets of those queues in which it is still elsewhere.
func (gs *Groups) remind(reset topicReset, queues queueResets) {
	g := gs.Members(reset.group)
	stale := make([][]metadata.GroupQueue, len(g.Members))
	var asking sync.WaitGroup
	for i, m := range g.Members {
		if takesOffsets(g, m) {
			asking.Go(func() { stale[i] = gs.staleQueues(m, reset.topic, queues) })
		}
	}
	asking.Wait()
	if !gs.cfg.Leader.Leads() {
		return
	}
	type position struct {
		queue       metadata.GroupQueue
		broadcaster uint64
	}
	due := map[position]bool{}
	for i, m := range g.Members {
		offsets := map[int32]int64{}
		for _, q := range stale[i] {
			at := position{q, broadcasterOf(g, m)}
			due[at] = due[at] || gs.svc.Resets.Remind(q, queues[q], at.broadcaster)
			if due[at] {
				offsets[q.QueueID] = queues[q].Offset
			}
		}
		if len(offsets) > 0 {
			m.ResetOffsets(reset.topic, gs.OffsetTable(reset.topic, offsets))
		}
	}
}

// broadcasterOf returns the connection of a broadcasting member of this node, and 0 for other members.
func broadcasterOf(g *clientcall.Group, m clientcall.Member) uint64 {
	if g.MessageModel != clients.Broadcasting || m.Node != "" {
		return 0
	}
	return m.Client.Conn.ID()
}

// takesOffsets reports whether a member continues at offsets that it is sent.
func takesOffsets(g *clientcall.Group, m clientcall.Member) bool {
	if otherProtocol(m) || m.Version < remoting.VersionMinResetOffset || g.ConsumeType == remoting.ConsumeActively {
		return false
	}
	return g.MessageModel != clients.Broadcasting || remoting.StoresMovedOffset(m.Language, m.Version)
}

// staleQueues asks a member in which queues its offset differs from the reset's. Without a response it returns all
// queues of a reset that was made while consumers were running.
func (gs *Groups) staleQueues(m clientcall.Member, topic string, queues queueResets) (stale []metadata.GroupQueue) {
	own, responded := m.Offsets(topic)
	for q, reset := range queues {
		differs := func(o remoting.QueueOffset) bool {
			return o.Queue == gs.queue(topic, q.QueueID) && o.Offset != reset.Offset
		}
		if !responded && reset.Consumers != metadata.Stopped || slices.ContainsFunc(own, differs) {
			stale = append(stale, q)
		}
	}
	return stale
}
