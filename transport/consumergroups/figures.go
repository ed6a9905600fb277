package consumergroups

import (
	"hash/crc32"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/stats"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"
	"raftmq/membership/clients"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// Backlog returns how far a group is behind in a queue. committed is 0 without a commit.
func (gs *Groups) Backlog(group, topic string, queueID int32, committed int64) queues.Backlog {
	_, online, broadcasting := gs.cfg.Clients.Lookup([]byte(group), nil)
	return gs.svc.Backlog(group, topic, queueID, committed, online && !broadcasting)
}

// TopicLag is the figure for autoscalers; see messaging.Service.TopicLag.
func (gs *Groups) TopicLag(filled queues.Filled, group, topic string) int64 {
	return gs.svc.TopicLag(filled, group, topic)
}

// StoreTimes returns a reader of store times for one report; see messaging.Service.StoreTimes.
func (gs *Groups) StoreTimes() messaging.TimeReader { return gs.svc.StoreTimes() }

// report is what the figures of many groups share.
type report struct {
	topics map[string][]string // by group
	filled queues.Filled
}

func (gs *Groups) newReport() report {
	return report{gs.tables.OffsetTopics(), queues.FilledOf(gs.cfg.Store, gs.tables)}
}

// eachConsumed visits the topics that count for a group's lag, with those of their queues that hold messages. The
// parent of a bound consumer group comes without queues.
func (gs *Groups) eachConsumed(r report, group string, visit func(topic string, queues []int32)) {
	topics := r.topics[group]
	if retry := record.RetryPrefix + group; !slices.Contains(topics, retry) {
		topics = append(topics, retry)
	}
	parent := gs.tables.BoundParent(group)
	if parent != "" {
		visit(parent, nil)
	}
	for _, topic := range topics {
		if t, ok := gs.ConsumedTopic(group, topic); ok && topic != parent {
			visit(topic, r.filled(topic, t.ReadQueueNums))
		}
	}
}

// Lags reports the lag of each group in each of its topics, as the list of groups adds it up.
func (gs *Groups) Lags(report func(group, topic string, lag int64)) {
	groups, _ := gs.tables.Groups()
	r := gs.newReport()
	for _, g := range groups {
		lite := gs.LiteLag(g.GroupName)
		gs.eachConsumed(r, g.GroupName, func(topic string, queues []int32) {
			if topic == lite.Parent {
				if !lite.Unknown {
					report(g.GroupName, topic, lite.Messages())
				}
				return
			}
			lag := int64(0)
			for _, q := range queues {
				committed, _ := gs.tables.ConsumerOffset(g.GroupName, topic, q)
				lag += gs.svc.Backlog(g.GroupName, topic, q, committed, false).Lag
			}
			report(g.GroupName, topic, lag)
		})
	}
}

// Summaries returns the figures of all groups but the broker's own, by name.
func (gs *Groups) Summaries() []api.GroupSummary {
	groups, _ := gs.tables.Groups()
	var names []string
	for _, g := range groups {
		if !record.IsSystemGroup(g.GroupName) {
			names = append(names, g.GroupName)
		}
	}
	return gs.SummariesOf(names)
}

// SummariesOf returns the figures of groups. Commands, console, status and metrics all get them from here.
func (gs *Groups) SummariesOf(names []string) []api.GroupSummary {
	out := make([]api.GroupSummary, len(names))
	r, waiting := gs.newReport(), gs.svc.Retries.Waiting()
	storeTime := gs.StoreTimes()
	for _, i := range rand.Perm(len(names)) {
		name := names[i]
		out[i] = gs.summary(r, name, storeTime)
		out[i].WaitingRetries += waiting[name]
	}
	return out
}

func (gs *Groups) summary(r report, name string, storeTime messaging.TimeReader) api.GroupSummary {
	s := api.GroupSummary{Group: name, GroupLosses: gs.groupLosses(name)}
	info, _ := gs.cfg.Clients.Consumer(name)
	s.Members, s.ConsumeType, s.MessageModel = len(info.Members), info.Type, info.Model
	s.Consuming = gs.consuming(r, name, info)
	s.Lite = gs.LiteLag(name)
	s.Lag, s.LagMillis = s.Lite.Messages(), s.Lite.LagMillis
	s.InFlight, s.WaitingRetries = s.Lite.InFlight, s.Lite.Retrying
	now := gs.svc.Now()
	gs.eachConsumed(r, name, func(topic string, queues []int32) {
		lag := int64(0)
		for _, q := range queues {
			committed, _ := gs.tables.ConsumerOffset(name, topic, q)
			b := gs.Backlog(name, topic, q, committed)
			if b.Lag == 0 {
				continue
			}
			lag += b.Lag
			s.InFlight += b.InFlight
			s.WaitingRetries += b.Returned
			if stored := storeTime(topic, q, b.Oldest); stored > 0 {
				s.LagMillis = max(s.LagMillis, now.UnixMilli()-stored)
			}
		}
		s.Lag += lag
		s.ConsumeTPS += gs.svc.Counts.Items.Find(stats.GroupGetNums, topic+"@"+name).Rate(now)
		if _, ofPop := record.PopOrigin(name, topic); ofPop || topic == record.RetryPrefix+name {
			s.Retries += lag
		} else {
			s.Topics++
		}
	})
	s.FailTPS = gs.svc.Counts.Items.Find(stats.GroupFailNums, name).Rate(now)
	s.DeadLetters = gs.svc.DeadLetters.Of(name).Waiting().Count()
	return s
}

// consuming says how the members of a group get their messages.
func (gs *Groups) consuming(r report, group string, info clients.Info) (c api.Consuming) {
	overGRPC := slices.ContainsFunc(info.Members, func(m clients.Client) bool { return !remotes(m) })
	switch overRemoting := slices.ContainsFunc(info.Members, remotes); {
	case overGRPC && overRemoting:
		c.Protocol = "grpc+remoting"
	case overGRPC:
		c.Protocol = "grpc"
	case overRemoting:
		c.Protocol = "remoting"
	default:
		return c
	}
	pops := func(s *clients.Subscription) bool { return gs.hasPopped(r, group, s.Topic) }
	switch active := info.Type == remoting.ConsumeActively; {
	case active && overGRPC:
		c.Mode = "simple"
	case active:
		c.Mode = "pull"
	case !overGRPC && info.Model != clients.Broadcasting &&
		(info.Type == remoting.ConsumePop || slices.ContainsFunc(info.Subscriptions, pops)):
		c.Mode = "pop"
	default:
		c.Mode = "push"
	}
	return c
}

// hasPopped reports whether a group's push consumers pop a topic. Their heartbeats do not say it, and the mode alone
// does not either: a client that chooses its queues itself pulls in every mode.
// In an empty topic only the mode counts.
func (gs *Groups) hasPopped(r report, group, topic string) bool {
	mode, _ := gs.tables.Pop.Mode(inflight.Subscription{Topic: topic, Group: group})
	t, exists := gs.tables.Topic(topic)
	if !mode.Pop || !exists {
		return false
	}
	filled := r.filled(topic, t.ReadQueueNums)
	return len(filled) == 0 || slices.ContainsFunc(filled, func(q int32) bool {
		_, popped := gs.tables.Pop.Progress(inflight.KeyOf(group, topic, q), math.MaxInt64)
		return popped
	})
}

// ConsumedTopic returns a topic if it exists and counts for a group's progress. It does not count while the group's
// members are all push consumers of other topics. Its own retry topic always counts.
func (gs *Groups) ConsumedTopic(group, topic string) (command.TopicConfig, bool) {
	t, ok := gs.tables.Topic(topic)
	return t, ok && (topic == record.RetryPrefix+group || !gs.cfg.Clients.HasLeft(group, topic))
}

// Sets returns the checksums of the members and the topics of each consumer group.
func (gs *Groups) Sets(groups []api.GroupSummary) (sets []api.GroupSets) {
	r := gs.newReport()
	for _, g := range groups {
		sets = append(sets, gs.setsOf(r, g.Group))
	}
	return sets
}

func (gs *Groups) setsOf(r report, group string) (s api.GroupSets) {
	for _, id := range gs.cfg.Clients.Consumers(group) {
		s.Members = append(s.Members, crc32.ChecksumIEEE([]byte(id)))
	}
	gs.eachConsumed(r, group, func(topic string, _ []int32) {
		if !strings.HasPrefix(topic, record.RetryPrefix) {
			s.Topics = append(s.Topics, crc32.ChecksumIEEE([]byte(topic)))
		}
	})
	return s
}
