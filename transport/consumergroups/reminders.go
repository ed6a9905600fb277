package consumergroups

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/fsm/metadata"
	"raftmq/fsm/resets"
	"raftmq/membership/clients"
	"raftmq/transport/clientcall"
	"raftmq/transport/remoting"
)

// maxReminderPause is the most rounds between two searches for the consumers of an unnoticed reset.
const maxReminderPause = 256

// groupTopic is what one reminder can cover.
type groupTopic struct{ group, topic string }

// search looks for the consumers of a topic's unnoticed resets.
type search struct {
	queues resets.Pending
	rounds atomic.Int64
}

// RemindOfResets runs on the leader until ctx ends. It sends reminders of resets to the push consumers that do not
// pull, because their cache is full. A consumer group may stay offline for long, so the pauses between searches double.
func (gs *Groups) RemindOfResets(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var searches map[groupTopic]*search
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		before := searches
		searches = gs.unnoticedResets()
		for of, s := range searches {
			if earlier := before[of]; earlier != nil && maps.Equal(earlier.queues, s.queues) {
				s = earlier
				searches[of] = s
			}
			round := s.rounds.Add(1)
			if isPowerOfTwo := round&(round-1) == 0; isPowerOfTwo || round%maxReminderPause == 0 {
				gs.cfg.Leader.Go(func() { gs.remind(of, s) })
			}
		}
	}
}

func (gs *Groups) unnoticedResets() map[groupTopic]*search {
	all := map[groupTopic]*search{}
	for q, pending := range gs.svc.Resets.Unnoticed() {
		of := groupTopic{q.Group, q.Topic}
		if all[of] == nil {
			all[of] = &search{queues: resets.Pending{}}
		}
		all[of].queues[q] = pending
	}
	return all
}

// remind sends each member one reminder for those queues in which it is still elsewhere.
func (gs *Groups) remind(of groupTopic, s *search) {
	g := gs.Members(of.group)
	reminders := make([]resets.Reminder, len(g.Members))
	var asking sync.WaitGroup
	for i, m := range g.Members {
		if takesOffsets(g, m) {
			reminders[i] = resets.Reminder{Runner: runnerOf(m, of), Broadcaster: broadcasterOf(g, m)}
			usesStoredOffsets := g.MessageModel != clients.Broadcasting && !m.Client.Broadcasts()
			reminders[i].HasPlaceholder = queuesReminders(m) && usesStoredOffsets
			queues := s.queues
			if !usesStoredOffsets {
				queues = resetsOfRunningConsumers(queues)
			}
			asking.Go(func() { reminders[i].Queues = gs.staleQueues(m, of.topic, queues) })
		}
	}
	asking.Wait()
	if !gs.cfg.Leader.Leads() {
		return
	}
	postponed := gs.svc.Resets.Remind(reminders)
	if postponed {
		s.rounds.Store(0)
	}
	for i, m := range g.Members {
		offsets := map[int32]int64{}
		for q, reset := range reminders[i].Queues {
			offsets[q.QueueID] = reset.Offset
			if reminders[i].HasPlaceholder {
				offsets[q.QueueID] = resets.Placeholder
			}
		}
		if len(offsets) > 0 {
			m.ResetOffsets(of.topic, gs.OffsetTable(of.topic, offsets))
		}
	}
}

// resetsOfRunningConsumers leaves out the resets of a stopped consumer group. Those resets only store offsets, which a
// broadcasting consumer does not use.
func resetsOfRunningConsumers(all resets.Pending) resets.Pending {
	running := maps.Clone(all)
	maps.DeleteFunc(running, func(_ metadata.GroupQueue, reset metadata.PendingReset) bool {
		return reset.Consumers == metadata.Stopped
	})
	return running
}

// queuesReminders reports whether a member's client runs the reminders of all its consumers one at a time, in any
// order. Go's client runs each reminder when it arrives.
func queuesReminders(m clientcall.Member) bool {
	return m.Language == remoting.LanguageName(remoting.LanguageJava)
}

// runnerOf returns resets.Reminder.Runner.
func runnerOf(m clientcall.Member, of groupTopic) string {
	if queuesReminders(m) {
		return m.ClientID
	}
	return m.ClientID + " " + of.group + " " + of.topic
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
func (gs *Groups) staleQueues(m clientcall.Member, topic string, queues resets.Pending) resets.Pending {
	stale := resets.Pending{}
	own, responded := m.Offsets(topic)
	for q, reset := range queues {
		differs := func(o remoting.QueueOffset) bool {
			return o.Queue == gs.queue(topic, q.QueueID) && o.Offset != reset.Offset
		}
		if !responded && reset.Consumers != metadata.Stopped || slices.ContainsFunc(own, differs) {
			stale[q] = reset
		}
	}
	return stale
}
