package adminclient

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// Groups returns a page of the cluster's consumer groups, by name; the next one begins after the last of it.
// With req.Sort it returns the largest ones.
func (a *Client) Groups(ctx context.Context, req api.ListRequest) (*api.GroupPage, error) {
	brokers, err := a.allCovered(ctx)
	if err != nil {
		return nil, err
	}
	pages := make([]api.GroupPage, len(brokers))
	err = each(brokers, func(i int, broker string) error {
		if req.Sort != "" && len(brokers) > 1 {
			return a.allGroups(ctx, broker, req, &pages[i]) // The largest sum need not be large in any one of them.
		}
		err := Operate(ctx, a, broker, api.ListGroups, req, &pages[i])
		return cmp.Or(err, checkSort(req, broker, pages[i].Sort))
	})
	if err != nil {
		return nil, err
	}
	merged, more := merge(pages, func(p api.GroupPage) ([]api.GroupSummary, bool) {
		return p.Groups, p.More && req.Sort == ""
	}, func(g api.GroupSummary) string { return g.Group })
	out, sets := &api.GroupPage{Groups: []api.GroupSummary{}, More: more}, map[string]api.GroupSets{}
	for _, p := range pages {
		out.Losses = addLosses(out.Losses, p.Losses)
		for i, s := range p.Sets[:min(len(p.Sets), len(p.Groups))] {
			have := sets[p.Groups[i].Group]
			sets[p.Groups[i].Group] = api.GroupSets{
				Members: append(have.Members, s.Members...),
				Topics:  append(have.Topics, s.Topics...),
			}
		}
	}
	for _, g := range merged {
		if last := len(out.Groups) - 1; last < 0 || out.Groups[last].Group != g.Group {
			out.Groups = append(out.Groups, g)
		} else {
			out.Groups[last].Add(g, sets[g.Group])
		}
	}
	if figure := api.GroupOrders[req.Sort]; figure != nil {
		more = slices.ContainsFunc(pages, func(p api.GroupPage) bool { return p.More })
		out.Groups, out.More = largest(out.Groups, more, req, figure)
	}
	return out, nil
}

// allGroups reads all pages of a broker group's list, by name.
func (a *Client) allGroups(ctx context.Context, broker string, req api.ListRequest, all *api.GroupPage) error {
	for req.Sort, req.Limit = "", 0; ; {
		var page api.GroupPage
		err := Operate(ctx, a, broker, api.ListGroups, req, &page)
		all.Groups = append(all.Groups, page.Groups...)
		all.Sets = append(all.Sets, page.Sets...)
		if err != nil || !page.More || len(page.Groups) == 0 {
			return err
		}
		req.After = page.Groups[len(page.Groups)-1].Group
	}
}

// merge puts the pages of several broker groups into one order. What sorts behind the end of a page that has more is
// left for the next question.
func merge[P, T any](pages []P, entries func(P) ([]T, bool), name func(T) string) (all []T, more bool) {
	end := ""
	for _, p := range pages {
		list, unfinished := entries(p)
		all = append(all, list...)
		if unfinished && len(list) > 0 {
			if last := name(list[len(list)-1]); !more || last < end {
				end = last
			}
			more = true
		}
	}
	slices.SortStableFunc(all, func(x, y T) int { return cmp.Compare(name(x), name(y)) })
	if more {
		all = slices.DeleteFunc(all, func(e T) bool { return name(e) > end })
	}
	return all, more
}

// Group is a consumer group with its members and queues.
type Group struct {
	Group        string `json:"group"`
	ConsumeType  string `json:"consumeType,omitempty"` // these three of the members that are online
	MessageModel string `json:"messageModel,omitempty"`
	FromWhere    string `json:"consumeFromWhere,omitempty"`
	api.Consuming

	Members       []Member       `json:"members"`
	Subscriptions []Subscription `json:"subscriptions"`
	Queues        []GroupQueue   `json:"queues"`

	Lag         int64   `json:"lag"`       // messages, of all queues
	LagMillis   int64   `json:"lagMillis"` // the largest of all queues
	Retries     int64   `json:"retries"`   // part of the lag: messages that wait in the retry topic
	DeadLetters int64   `json:"deadLetters"`
	ConsumeTPS  float64 `json:"consumeTps"`

	// These are as in api.GroupSummary.
	InFlight       int64       `json:"inFlight"`
	WaitingRetries int64       `json:"waitingRetries"`
	FailTPS        float64     `json:"failTps"`
	Lite           api.LiteLag `json:"lite,omitzero"`
	api.GroupLosses
	// Losses has the lost messages by topic.
	Losses []api.Loss `json:"losses,omitempty"`
	// Troubles names what is wrong with the group, the worst first.
	Troubles []string `json:"troubles,omitempty"`

	// Settings are RocketMQ's SubscriptionGroupConfig.
	Settings *remoting.SubscriptionGroupConfig `json:"settings,omitempty"`
}

// Member is a consumer that is online.
type Member struct {
	ClientID string `json:"clientId"`
	Address  string `json:"address"`
	Language string `json:"language"`
	Version  string `json:"version"`
	// Queues is how many it consumes, -1 if it did not say.
	Queues int `json:"queues"`
	// Silent is set if it is connected and did not answer in time: its process is frozen or overloaded.
	Silent bool `json:"silent,omitempty"`

	broker string // a broker group to which it is connected
}

// Subscription is a topic that the group consumes now, and which of its messages.
type Subscription struct {
	Topic      string `json:"topic"`
	Type       string `json:"type"` // TAG or SQL92
	Expression string `json:"expression"`
}

// GroupQueue is how far a group is in a queue.
type GroupQueue struct {
	Topic          string `json:"topic"`
	Broker         string `json:"broker"`
	Queue          int32  `json:"queue"`
	ConsumerOffset int64  `json:"consumerOffset"` // of the next message
	MaxOffset      int64  `json:"maxOffset"`
	Lag            int64  `json:"lag"`
	// Priority is the level whose messages the queue has, in a topic of that type.
	Priority *int32 `json:"priority,omitempty"`
	// InFlight is the part of the lag that a consumer has got, and has not acknowledged or committed.
	InFlight int64 `json:"inFlight,omitempty"`
	// LagMillis is how long the next message has been stored, 0 without a lag.
	LagMillis int64 `json:"lagMillis"`
	// Owner is the client id of the consumer that has the queue, "" if none said that it has.
	Owner string `json:"owner,omitempty"`
}

// Group describes a consumer group.
func (a *Client) Group(ctx context.Context, name string) (*Group, error) {
	brokers, err := a.allCovered(ctx)
	if err != nil {
		return nil, err
	}
	g := &Group{Group: name, Members: []Member{}, Subscriptions: []Subscription{}, Queues: []GroupQueue{}}
	if g.Settings, err = a.anySettings(ctx, brokers, name); err != nil {
		return nil, err
	}
	if err := a.members(ctx, brokers, g); err != nil {
		return nil, err
	}
	// A retry moves between the waiting retries and a queue. To miss it in neither direction, the waiting retries are
	// read before and after the queues.
	before := &Group{Group: name}
	if err := a.addFigures(ctx, before); err != nil {
		return nil, err
	}
	for _, broker := range brokers {
		if err := a.progress(ctx, broker, g); err != nil {
			return nil, err
		}
		waiting, err := a.deadLetters(ctx, broker, name)
		if err != nil {
			return nil, err
		}
		g.DeadLetters += waiting
	}
	if g.Settings == nil && len(g.Members)+len(g.Queues) == 0 {
		return nil, NoGroup(name)
	}
	if err := a.addFigures(ctx, g); err != nil {
		return nil, err
	}
	g.WaitingRetries = max(g.WaitingRetries, before.WaitingRetries)
	a.owners(ctx, g)
	slices.SortFunc(g.Queues, func(x, y GroupQueue) int {
		return cmp.Or(cmp.Compare(x.Topic, y.Topic), cmp.Compare(x.Broker, y.Broker), cmp.Compare(x.Queue, y.Queue))
	})
	for _, q := range g.Queues {
		g.Lag += q.Lag
		g.InFlight += q.InFlight
		g.LagMillis = max(g.LagMillis, q.LagMillis)
		if strings.HasPrefix(q.Topic, record.RetryPrefix) {
			g.Retries += q.Lag
		}
	}
	return g, nil
}

// addFigures adds what the list of groups says of a group and its queues do not show.
func (a *Client) addFigures(ctx context.Context, g *Group) error {
	page, err := a.Groups(ctx, api.ListRequest{Group: g.Group, Match: g.Group, All: true})
	if errors.Is(err, ErrOldNode) {
		return nil
	} else if err != nil {
		return err
	}
	for _, s := range page.Groups {
		if s.Group == g.Group {
			g.WaitingRetries, g.FailTPS, g.ConsumeTPS = s.WaitingRetries, s.FailTPS, s.ConsumeTPS
			g.Lite = s.Lite
			g.Troubles, g.GroupLosses, g.Losses, g.Consuming = s.Troubles(), s.GroupLosses, page.Losses, s.Consuming
		}
	}
	return nil
}

// groupSettings returns a group's configuration, nil if it has none.
func (a *Client) groupSettings(
	ctx context.Context, broker, name string,
) (*remoting.SubscriptionGroupConfig, error) {
	resp, err := a.ask(ctx, broker, remoting.RequestGetSubscriptionGroupConfig, nil, "group", name)
	if answered(err, remoting.ResponseSubscriptionGroupNotExist, remoting.ResponseRequestCodeNotSupported) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	settings := new(remoting.SubscriptionGroupConfig)
	return settings, settings.Decode(resp.Body)
}

// anySettings returns a group's configuration in the first of some broker groups that has it, nil if none has.
func (a *Client) anySettings(
	ctx context.Context, brokers []string, name string,
) (settings *remoting.SubscriptionGroupConfig, err error) {
	for i := 0; i < len(brokers) && settings == nil && err == nil; i++ {
		settings, err = a.groupSettings(ctx, brokers[i], name)
	}
	return settings, err
}

// members fills in what the group's members have said of themselves to some broker groups, each member once.
func (a *Client) members(ctx context.Context, brokers []string, g *Group) error {
	for _, broker := range brokers {
		if err := a.connections(ctx, broker, g); err != nil {
			return err
		}
	}
	slices.SortStableFunc(g.Members, func(x, y Member) int { return cmp.Compare(x.ClientID, y.ClientID) })
	slices.SortStableFunc(g.Subscriptions, func(x, y Subscription) int { return cmp.Compare(x.Topic, y.Topic) })
	g.Subscriptions = slices.CompactFunc(g.Subscriptions, func(x, y Subscription) bool { return x.Topic == y.Topic })
	return nil
}

func (a *Client) connections(ctx context.Context, broker string, g *Group) error {
	resp, err := a.ask(ctx, broker, remoting.RequestGetConsumerConnectionList, nil, "consumerGroup", g.Group)
	if answered(err, remoting.ResponseConsumerNotOnline) {
		return nil
	} else if err != nil {
		return err
	}
	var body remoting.ConsumerConnections
	if err := json.Unmarshal(resp.Body, &body); err != nil {
		return fmt.Errorf("members of %s: %w", g.Group, err)
	}
	g.ConsumeType, g.MessageModel, g.FromWhere = body.ConsumeType, body.MessageModel, body.ConsumeFromWhere
	known := g.Members
	for _, c := range body.ConnectionSet {
		if slices.ContainsFunc(known, func(m Member) bool { return m.ClientID == c.ClientID }) {
			continue
		}
		g.Members = append(g.Members, Member{
			broker:   broker,
			ClientID: c.ClientID,
			Address:  c.ClientAddr,
			Language: c.Language,
			Version:  remoting.VersionName(c.Version),
			Queues:   -1,
		})
	}
	for _, topic := range slices.Sorted(maps.Keys(body.SubscriptionTable)) {
		s := body.SubscriptionTable[topic]
		g.Subscriptions = append(g.Subscriptions, Subscription{topic, s.ExpressionType, s.SubString})
	}
	return nil
}

// progress adds the group's queues of one broker group.
func (a *Client) progress(ctx context.Context, broker string, g *Group) error {
	all, err := a.consumeStats(ctx, broker, g.Group)
	if err != nil {
		return err
	}
	topics := map[string]bool{}
	for _, q := range all.OffsetTable {
		topics[q.Queue.Topic] = true
	}
	var fresh []string // without an offset yet
	if retry := record.RetryPrefix + g.Group; !topics[retry] {
		fresh = append(fresh, retry)
	}
	for _, s := range g.Subscriptions {
		if !topics[s.Topic] && s.Topic != record.RetryPrefix+g.Group {
			fresh = append(fresh, s.Topic)
		}
	}
	found := make([]remoting.ConsumeStats, len(fresh))
	if err := each(fresh, func(i int, topic string) (err error) {
		found[i], err = a.consumeStats(ctx, broker, g.Group, "topic", topic)
		return err
	}); err != nil {
		return err
	}
	for i, topic := range fresh {
		topics[topic] = len(found[i].OffsetTable) > 0
		all.OffsetTable = append(all.OffsetTable, found[i].OffsetTable...)
	}
	names := slices.Sorted(maps.Keys(topics))
	ages, ranked := make([]map[int32]int64, len(names)), make([]bool, len(names))
	if err := each(names, func(i int, topic string) (err error) {
		ranked[i] = a.hasPriorities(ctx, broker, topic)
		ages[i], err = a.ages(ctx, broker, g.Group, topic)
		return err
	}); err != nil {
		return err
	}
	g.ConsumeTPS += all.ConsumeTPS
	for _, s := range all.OffsetTable {
		q := GroupQueue{
			Topic:          s.Queue.Topic,
			Broker:         broker,
			Queue:          s.Queue.QueueID,
			ConsumerOffset: s.ConsumerOffset,
			MaxOffset:      s.BrokerOffset,
			Lag:            s.Lag,
			InFlight:       s.InFlight,
		}
		i, _ := slices.BinarySearch(names, q.Topic)
		if q.Lag > 0 {
			q.LagMillis = ages[i][q.Queue]
		}
		if ranked[i] {
			q.Priority = new(q.Queue)
		}
		g.Queues = append(g.Queues, q)
	}
	return nil
}

// hasPriorities is false too if the user may see only the group, or the topic was deleted meanwhile.
func (a *Client) hasPriorities(ctx context.Context, broker, topic string) bool {
	if record.OfGroup(topic) {
		return false
	}
	attributes, err := a.Attributes(ctx, broker, topic)
	return err == nil && attributes.MessageType == "PRIORITY"
}

// consumeStats asks for a group's offsets and lag in each queue; more are further fields of the request.
func (a *Client) consumeStats(
	ctx context.Context, broker, group string, more ...string,
) (stats remoting.ConsumeStats, err error) {
	fields := append([]string{"consumerGroup", group, remoting.LagField, "true"}, more...)
	err = a.askInto(ctx, broker, remoting.RequestGetConsumeStats, &stats, fields...)
	return stats, err
}

// ages are how long the next message of each queue has been stored, in ms.
func (a *Client) ages(ctx context.Context, broker, group, topic string) (map[int32]int64, error) {
	resp, err := a.ask(ctx, broker, remoting.RequestQueryConsumeTimeSpan, nil, "group", group, "topic", topic,
		remoting.LagField, "true")
	if answered(err, remoting.ResponseTopicNotExist, remoting.ResponseNoPermission) {
		return nil, nil // deleted meanwhile, or the user may see the group only
	} else if err != nil {
		return nil, err
	}
	var spans remoting.TimeSpans
	if err := json.Unmarshal(resp.Body, &spans); err != nil {
		return nil, fmt.Errorf("time spans of %s: %w", topic, err)
	}
	ages := map[int32]int64{}
	for _, q := range spans.Queues {
		ages[q.MessageQueue.QueueID] = q.AgeMillis(time.Now().UnixMilli())
	}
	return ages, nil
}

// ownersTime is how long consumers may take to say which queues they have.
const ownersTime = 1500 * time.Millisecond

// owners asks each member which queues it has. Those that do not answer in time have none.
func (a *Client) owners(ctx context.Context, g *Group) {
	ctx, cancel := context.WithTimeout(ctx, ownersTime)
	defer cancel()
	type key struct {
		topic, broker string
		queue         int32
	}
	found := make([][]remoting.MessageQueue, len(g.Members))
	_ = each(g.Members, func(i int, m Member) error {
		if ctx.Err() != nil {
			return nil
		}
		var info remoting.ConsumerRunningInfo
		began := time.Now()
		if a.askInto(ctx, m.broker, remoting.RequestGetConsumerRunningInfo, &info, "consumerGroup", g.Group,
			"clientId", m.ClientID, "jstackEnable", "false") == nil {
			found[i], g.Members[i].Queues = info.Queues, len(info.Queues)
		} else {
			g.Members[i].Silent = time.Since(began) > ownersTime/2 // a client that cannot say it refuses at once
		}
		return nil
	})
	owner := map[key]string{}
	for i, queues := range found {
		for _, q := range queues {
			owner[key{q.Topic, q.BrokerName, q.QueueID}] = g.Members[i].ClientID
		}
	}
	if g.MessageModel == remoting.Broadcasting {
		return // each member has all queues
	}
	for i, q := range g.Queues {
		substitute := command.SubstituteName(q.Broker)
		g.Queues[i].Owner = cmp.Or(owner[key{q.Topic, substitute, q.Queue}], owner[key{q.Topic, q.Broker, q.Queue}])
	}
}

// deadLetters counts those of a group that were not delivered again.
func (a *Client) deadLetters(ctx context.Context, broker, group string) (int64, error) {
	state, err := a.DeadLetters().deadLetterQueue(ctx, broker, group)
	if errors.Is(err, ErrOldNode) {
		return 0, nil
	}
	return state.Waiting().Count(), err
}

// DeleteGroup deletes a group with its offsets, its retry and its dead letter topic.
func (a *Client) DeleteGroup(ctx context.Context, name string) error {
	brokers, err := a.reachAll(ctx)
	if err != nil {
		return err
	}
	for _, broker := range brokers {
		if _, err := a.ask(ctx, broker, remoting.RequestDeleteSubscriptionGroup, nil, "groupName", name,
			"removeOffset", "true", "cleanOffset", "true", remoting.GroupTopicsField, "true"); err != nil {
			return err
		}
		// RocketMQ and earlier releases ignore that field.
		for _, topic := range []string{record.RetryPrefix + name, record.DLQPrefix + name} {
			if _, err := a.ask(ctx, broker, remoting.RequestDeleteTopicInBroker, nil, "topic", topic); err != nil {
				return err
			}
		}
	}
	return nil
}

func itoa[T int | int32 | int64](n T) string { return strconv.FormatInt(int64(n), 10) }
