package resources

import (
	"context"
	"maps"
	"slices"
	"sync"

	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
	"raftmq/membership/clients"
	"raftmq/transport/api"
)

// addUnread counts what a consumer group has not finished in some topics, also if its consumers now read others.
func (a *Actions) addUnread(ctx context.Context, to map[string]int64, group string, topics ...string) error {
	for _, topic := range topics {
		if a.tables.IsBoundTo(group, topic) {
			n, err := a.unreadLite(ctx, inflight.Subscription{Topic: topic, Group: group})
			if err != nil {
				return err
			}
			if n > 0 {
				to[group] += n
			}
			continue
		}
		t, _ := a.tables.Topic(topic)
		for q := range queuesOf(t) {
			if n := a.svc.Unread(ctx, group, topic, q); n > 0 {
				to[group] += n
			}
		}
	}
	return nil
}

// classifyUnread finds the consumer groups that are not working on their unread messages.
func (a *Actions) classifyUnread(s *api.ShareDetails) {
	s.Abandoned = map[string]int64{}
	topic := s.Topic.TopicName
	for _, group := range slices.Sorted(maps.Keys(s.Unread)) {
		subscription, _, _ := a.cfg.Clients.Lookup([]byte(group), []byte(topic))
		switch {
		case a.cfg.Clients.OnlyBroadcasts(group): // The offsets are left from a time in which it did not broadcast.
			delete(s.Unread, group)
		case subscription != nil || a.svc.StillReads(group, topic):
		case a.cfg.Clients.HasLeft(group, topic) && !a.tables.IsBoundTo(group, topic):
			s.Abandoned[group] = s.Unread[group]
			delete(s.Unread, group)
		default:
			s.Stopped = append(s.Stopped, group)
		}
	}
}

// addBroadcasting counts, for each broadcasting consumer group that is online, what its slowest consumer has not
// finished in a topic.
func (a *Actions) addBroadcasting(ctx context.Context, to map[string]int64, topic string) {
	if a.tables.IsHidden(topic) { // They had finished the share, and no longer tell their offsets in it.
		return
	}
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, group := range a.cfg.Clients.GroupsOfTopic(topic) {
		if !a.broadcasts(group) {
			continue
		}
		for _, member := range a.cfg.Clients.Members(group) {
			asking.Go(func() {
				n := a.unreadBy(ctx, group, member, topic)
				mu.Lock()
				defer mu.Unlock()
				if n > to[group] {
					to[group] = n
				}
			})
		}
	}
	asking.Wait()
}

// unreadBy counts what a broadcasting consumer has not pulled, and what it holds in its memory: it drops those messages
// when their queue leaves the route.
func (a *Actions) unreadBy(ctx context.Context, group string, member clients.Client, topic string) (n int64) {
	t, _ := a.tables.Topic(topic)
	for q := range t.ReadQueueNums {
		n += a.svc.Unpulled(ctx, group, topic, q, member.Conn.ID())
	}
	for q, cached := range a.cfg.Calls.RunningInfo(group, member, countingTime).Cached {
		if q.Topic == topic && command.NamesBroker(q.BrokerName, a.svc.BrokerName) {
			n += cached
		}
	}
	return n
}
