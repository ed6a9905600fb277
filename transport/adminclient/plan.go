package adminclient

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftmq/commitlog/suggest"
	"raftmq/fsm/command"
	"raftmq/fsm/settings"
	"raftmq/transport/api"
)

// Plan is a change of topics and consumer groups, divided among the broker groups. It decides where a topic goes, when
// the list of an ordered topic changes, and what the user is warned of. Every entrance makes its changes through a
// Plan: raftmq apply with PlanCatalog, and the other commands and the HTTP API with PlanTopic and SetGroup.
type Plan struct {
	a    *Client
	have *catalogs
	// hide and only are as in api.CatalogChange.
	hide bool
	only []string
	// completes creates the missing shares of a topic instead of moving the topic (Complete).
	completes bool

	topics []plannedTopic
	groups []api.CatalogGroup
	// freeing has the deletions and the shares that lose queues. They come first in all broker groups, since a quota
	// counts the queues of all. byBroker has the rest.
	freeing, byBroker map[string]*api.CatalogChange
	// orders has the lists of ordered topics that change, and moves the topics whose open shares change.
	orders   map[string]map[string]int
	moves    map[string][]string
	refusals []api.CatalogRefusal
}

type plannedTopic struct {
	name   string
	shares []plannedShare
	open   []string // the broker groups whose shares are open, before any move
}

type plannedShare struct {
	broker string
	// was is the zero value for a new share.
	was, becomes settings.Topic
}

func (s plannedShare) exists() bool { return s.was.TopicName != "" }

// growth is the number of queues that a quota counts more afterwards.
func (s plannedShare) growth() int32 {
	return max(s.becomes.ReadQueueNums, s.becomes.WriteQueueNums) - max(s.was.ReadQueueNums, s.was.WriteQueueNums)
}

func (a *Client) newPlan(have *catalogs, hide bool, only []string) *Plan {
	p := &Plan{
		a:        a,
		have:     have,
		hide:     hide,
		only:     only,
		freeing:  map[string]*api.CatalogChange{},
		byBroker: map[string]*api.CatalogChange{},
		orders:   map[string]map[string]int{},
		moves:    map[string][]string{},
	}
	for _, broker := range have.brokers {
		p.freeing[broker] = &api.CatalogChange{}
		p.byBroker[broker] = &api.CatalogChange{}
	}
	return p
}

// PlanCatalog plans a change that stores whole topics and consumer groups. It changes nothing.
func (a *Client) PlanCatalog(ctx context.Context, change api.CatalogChange) (*Plan, error) {
	have, err := a.catalogs(ctx)
	if err != nil {
		return nil, brokerResponseOf(err)
	}
	p := a.newPlan(have, change.Hide, nil)
	for _, part := range p.freeing {
		part.DeleteGroups = change.DeleteGroups
	}
	for _, name := range change.DeleteTopics {
		p.deleteTopic(name)
	}
	for _, t := range change.Topics {
		if err := p.addTopic(t); err != nil {
			p.refusals = append(p.refusals, api.RefusalOf(t.TopicName, "", err))
		}
	}
	p.addGroups(change.Groups...)
	return p, nil
}

// addGroups gives all broker groups the same, so that a repetition fixes a change that has ended halfway.
func (p *Plan) addGroups(groups ...api.CatalogGroup) {
	p.groups = append(p.groups, groups...)
	for _, part := range p.byBroker {
		part.Groups = append(part.Groups, groups...)
	}
}

func (p *Plan) deleteTopic(name string) {
	for broker := range p.have.topics[name] {
		p.freeing[broker].DeleteTopics = append(p.freeing[broker].DeleteTopics, name)
	}
	if t, _, _ := p.have.topic(name); t.Order && len(p.have.brokers) > 1 {
		p.orders[name] = nil
	}
}

// addTopic gives a topic to each broker group that has a share of it, or gets one of its first shares.
func (p *Plan) addTopic(t api.CatalogTopic) error {
	holders, open, err := p.place(t)
	if err != nil {
		return &settings.Error{Key: settings.On, Err: err}
	}
	planned := plannedTopic{name: t.TopicName, open: open}
	for _, broker := range holders {
		s := plannedShare{broker: broker, was: p.have.topics[t.TopicName][broker].Topic}
		if s.becomes, err = p.changed(s, t.Topic); err != nil {
			return err
		}
		planned.shares = append(planned.shares, s)
	}
	if err := p.checkLiteQueues(planned); err != nil {
		return err
	}
	p.topics = append(p.topics, planned)
	reorders := p.planOrder(planned)
	t.Reorder = reorders && len(p.have.brokers) == 1 // A single broker group stores the list with the topic.
	for _, s := range planned.shares {
		p.addShare(s, t)
	}
	return nil
}

// place returns the broker groups that store a topic, and those in which it is open. It notes a move if other broker
// groups are wanted.
func (p *Plan) place(t api.CatalogTopic) (holders, open []string, _ error) {
	name, placement := t.TopicName, p.have.Placement
	holders, open = slices.Sorted(maps.Keys(p.have.topics[name])), p.have.inState(name, command.ShareOpen)
	wanted, err := Resolve(placement, name, settings.SplitList(t.On))
	switch {
	case err != nil:
		return nil, nil, err
	case len(wanted) > 0:
	case hasOnlyNames(placement):
		wanted = p.have.brokers
	case len(holders) == 0:
		wanted = emptiest(placement, name, int64(max(t.ReadQueueNums, t.WriteQueueNums)))
	default:
		wanted = open
	}
	if err := checkOpening(placement, name, wanted, open, t.DedupWindow > 0); err != nil {
		return nil, nil, err
	}
	if len(holders) == 0 || hasOnlyNames(placement) {
		return wanted, wanted, nil
	}
	was, _, _ := p.have.topic(name)
	if p.completes {
		return wanted, wanted, checkCompletion(was, holders, open, wanted)
	}
	if !slices.Equal(wanted, open) {
		if why := cmp.Or(needsPause(t), needsPause(was)); why != "" && was.Used {
			return nil, nil, fmt.Errorf("it %s, so %w: run %s", why, ErrNeedsPause,
				suggest.Command("topic set", name, "--on", strings.Join(wanted, ","), "--pause"))
		}
		p.moves[name] = wanted
	}
	return holders, open, nil
}

// checkCompletion refuses what only a move can do.
func checkCompletion(t api.CatalogTopic, holders, open, wanted []string) error {
	if len(open) != len(holders) || !slices.Equal(union(wanted, open), wanted) {
		return fmt.Errorf("topic %s %w: only an administrator closes or reopens a share", t.TopicName, ErrPlacement)
	}
	if t.DedupWindow > 0 || needsPause(t) != "" && t.Used {
		return fmt.Errorf("topic %s %w: %w, which only an administrator makes", t.TopicName, ErrPlacement,
			ErrNeedsPause)
	}
	return nil
}

// changed returns a share as it is after the change.
func (p *Plan) changed(s plannedShare, wanted settings.Topic) (settings.Topic, error) {
	becomes := s.was
	if !s.exists() && p.completes {
		// The share inherits the other attributes at its leader. To send a retention would need a further permission.
		like, _, _ := p.have.topic(wanted.TopicName)
		becomes = settings.Topic{TopicConfig: like.TopicConfig, MessageType: like.MessageType, Standby: like.Standby}
	} else if !s.exists() || p.only == nil {
		return wanted, nil
	}
	err := settings.OfTopics.Set(&becomes, settings.OfTopics.Get(&wanted, p.only))
	return becomes, err
}

// planOrder notes the list of an ordered topic if that list must be written or deleted, and reports whether it must.
func (p *Plan) planOrder(t plannedTopic) bool {
	queues := map[string]int{}
	changes := false
	for _, s := range t.shares {
		if s.becomes.Order && (slices.Contains(t.open, s.broker) || len(t.open) == 0) {
			queues[s.broker] = int(s.becomes.WriteQueueNums)
		}
		if s.becomes.Order != s.was.Order || s.becomes.Order && s.becomes.WriteQueueNums != s.was.WriteQueueNums {
			changes = true
		}
	}
	if p.have.OrderedQueues != "" && len(queues) > 0 && len(p.have.Shares) > 0 {
		changes = len(t.open) > 0 && (changes || p.namesOrder()) && !listsQueues(p.have.OrderedQueues, queues)
	} else if p.have.OrderedQueues != "" { // The topic is no longer ordered, or the list is that of a deleted topic.
		changes = true
	}
	if changes {
		p.orders[t.name] = queues
	}
	return changes
}

// namesOrder reports whether the change names a setting that the list of an ordered topic shows. A repeated command
// then fixes the list that an interrupted command has left.
func (p *Plan) namesOrder() bool {
	return slices.ContainsFunc(p.only, func(key string) bool {
		return key == settings.Order || key == settings.Queues || key == settings.WriteQueues
	})
}

// listsQueues reports whether the list of an ordered topic has these entries. A list that has them in another order
// must stay, because keys would move.
func listsQueues(list string, queues map[string]int) bool {
	var entries []string
	for broker, n := range queues {
		entries = append(entries, fmt.Sprintf("%s:%d", broker, n))
	}
	return slices.Equal(union(entries), union(strings.Split(list, ";")))
}

// addShare adds the request that stores a share, unless there is nothing to store.
func (p *Plan) addShare(s plannedShare, t api.CatalogTopic) {
	if p.only != nil && s.becomes == s.was && !t.ReleaseQueues && !slices.ContainsFunc(p.only, mayBeUnread) {
		return
	}
	if s.exists() {
		t.TopicConfig = s.becomes.TopicConfig
	} else {
		t.Topic = s.becomes
	}
	part := p.byBroker[s.broker]
	if s.growth() < 0 {
		part = p.freeing[s.broker]
	}
	part.Topics = append(part.Topics, t)
}
