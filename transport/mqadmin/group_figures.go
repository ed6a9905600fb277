package mqadmin

import (
	"math"
	"math/rand/v2"
	"slices"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/stats"
	"raftmq/fsm/pop/inflight"
	"raftmq/membership/clients"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// Backlog returns how far a group is behind in a queue. committed is 0 without a commit.
func (a *Admin) Backlog(group, topic string, queueID int32, committed int64) messaging.Backlog {
	_, online, broadcasting := a.cfg.Clients.Lookup([]byte(group), nil)
	return a.svc.Backlog(group, topic, queueID, committed, online && !broadcasting)
}

// StoreTimes returns a reader of store times for one report; see messaging.Service.StoreTimes.
func (a *Admin) StoreTimes() messaging.TimeReader { return a.svc.StoreTimes() }

// report is what the figures of many groups share.
type report struct {
	topics map[string][]string // by group
	filled messaging.Filled
}

func (a *Admin) newReport() report {
	return report{a.tables.OffsetTopics(), messaging.FilledOf(a.store, a.tables)}
}

// eachConsumed visits the topics that count for a group's lag, with those of their queues that hold messages.
func (a *Admin) eachConsumed(r report, group string, visit func(topic string, queues []int32)) {
	topics := r.topics[group]
	if retry := record.RetryPrefix + group; !slices.Contains(topics, retry) {
		topics = append(topics, retry)
	}
	for _, topic := range topics {
		if t, ok := a.consumedTopic(group, topic); ok {
			visit(topic, r.filled(topic, t.ReadQueueNums))
		}
	}
}

// Lags reports the lag of each group in each of its topics, as the list of groups adds it up.
func (a *Admin) Lags(report func(group, topic string, lag int64)) {
	groups, _ := a.tables.Groups()
	r := a.newReport()
	for _, g := range groups {
		a.eachConsumed(r, g.GroupName, func(topic string, queues []int32) {
			lag := int64(0)
			for _, q := range queues {
				committed, _ := a.tables.ConsumerOffset(g.GroupName, topic, q)
				lag += a.svc.Backlog(g.GroupName, topic, q, committed, false).Lag
			}
			report(g.GroupName, topic, lag)
		})
	}
}

// Summaries returns the figures of all groups but the broker's own, by name.
func (a *Admin) Summaries() []api.GroupSummary {
	groups, _ := a.tables.Groups()
	var names []string
	for _, g := range groups {
		if !record.IsSystemGroup(g.GroupName) {
			names = append(names, g.GroupName)
		}
	}
	return a.summaries(names)
}

// summaries returns the figures of groups. Commands, console, status and metrics all get them from here.
func (a *Admin) summaries(names []string) []api.GroupSummary {
	out := make([]api.GroupSummary, len(names))
	r, waiting := a.newReport(), a.svc.Retries.Waiting()
	storeTime := a.StoreTimes()
	for _, i := range rand.Perm(len(names)) {
		name := names[i]
		out[i] = a.summary(r, name, storeTime)
		out[i].WaitingRetries += waiting[name]
	}
	return out
}

func (a *Admin) summary(r report, name string, storeTime messaging.TimeReader) api.GroupSummary {
	s := api.GroupSummary{Group: name, GroupLosses: a.groupLosses(name)}
	info, _ := a.cfg.Clients.Consumer(name)
	s.Members, s.ConsumeType, s.MessageModel = len(info.Members), info.Type, info.Model
	s.Consuming = a.consuming(r, name, info)
	now := a.svc.Now()
	a.eachConsumed(r, name, func(topic string, queues []int32) {
		lag := int64(0)
		for _, q := range queues {
			committed, _ := a.tables.ConsumerOffset(name, topic, q)
			b := a.Backlog(name, topic, q, committed)
			if b.Lag == 0 {
				continue
			}
			lag, s.InFlight, s.WaitingRetries = lag+b.Lag, s.InFlight+b.InFlight, s.WaitingRetries+b.Returned
			if stored := storeTime(topic, q, b.Oldest); stored > 0 {
				s.LagMillis = max(s.LagMillis, now.UnixMilli()-stored)
			}
		}
		s.Lag += lag
		s.ConsumeTPS += a.svc.Counts.Items.Find(stats.GroupGetNums, topic+"@"+name).Rate(now)
		if _, ofPop := record.PopOrigin(name, topic); ofPop || topic == record.RetryPrefix+name {
			s.Retries += lag
		} else {
			s.Topics++
		}
	})
	s.FailTPS = a.svc.Counts.Items.Find(stats.GroupFailNums, name).Rate(now)
	s.DeadLetters = a.svc.DeadLetters.Of(name).Waiting().Count()
	return s
}

// consuming says how the members of a group get their messages.
func (a *Admin) consuming(r report, group string, info clients.Info) (c api.Consuming) {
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
	pops := func(s *clients.Subscription) bool { return a.hasPopped(r, group, s.Topic) }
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
func (a *Admin) hasPopped(r report, group, topic string) bool {
	mode, _ := a.tables.Pop.Mode(inflight.Subscription{Topic: topic, Group: group})
	t, exists := a.tables.Topic(topic)
	if !mode.Pop || !exists {
		return false
	}
	filled := r.filled(topic, t.ReadQueueNums)
	return len(filled) == 0 || slices.ContainsFunc(filled, func(q int32) bool {
		_, popped := a.tables.Pop.Progress(inflight.KeyOf(group, topic, q), math.MaxInt64)
		return popped
	})
}
