package adminclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"raftmq/commitlog/quantity"
	"raftmq/fsm/command"
	"raftmq/fsm/settings"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

const (
	// OrderNamespace is where name servers keep the queues of ordered topics (RocketMQ NamesrvUtil): a topic that
	// is there is ordered, whatever its settings at brokers say.
	OrderNamespace = "ORDER_TOPIC_CONFIG"

	routePause = 50 * time.Millisecond
)

// TopicChange creates a topic, or changes some of its settings.
type TopicChange struct {
	Topic string
	// Values has the settings that are given. A topic that exists keeps the others.
	Values settings.Values
	// Exists: the topic must exist. New: it must not.
	Exists, New bool
	// Placing says what settings.On means for a topic that exists.
	Placing Placing
	// Anyway makes the change even if messages can no longer be read then, or if a value is risky.
	Anyway bool
}

// Placing is a way to treat the broker groups that are given for a topic that exists.
type Placing int

const (
	// Stay leaves the topic where it is. The caller may move it afterwards with PlanMove.
	Stay Placing = iota
	// MoveNow moves the topic as raftmq apply does, if that needs no pause.
	MoveNow
	// Complete creates the shares that an interrupted command has left out, if that disturbs no order. Unlike a move,
	// it needs no administrator.
	Complete
)

// On returns the broker groups that are given.
func (c *TopicChange) On() []string { return quantity.SplitList(c.Values[settings.On]) }

// ErrTopicExists: a topic that was to be new.
var ErrTopicExists = errors.New("exists already")

// checkExistence refuses a change that needs the opposite.
func (c *TopicChange) checkExistence(exists bool) error {
	switch {
	case c.Exists && !exists:
		return NoTopic(c.Topic)
	case c.New && exists:
		return fmt.Errorf("topic %s %w", c.Topic, ErrTopicExists)
	}
	return nil
}

// ChangeTopic plans a change and carries it out.
func (a *Client) ChangeTopic(ctx context.Context, change TopicChange) (TopicSettings, error) {
	plan, err := a.PlanTopic(ctx, change)
	if err == nil {
		err = plan.Apply(ctx)
	}
	if err != nil {
		return TopicSettings{}, fmt.Errorf("store topic %s: %w", change.Topic, err)
	}
	return plan.Result(), nil
}

// TopicPlan is the Plan of a TopicChange.
type TopicPlan struct {
	plan *Plan
	plannedTopic
}

// PlanTopic reads only the broker groups that the change needs, so that the others may be down. It changes nothing.
func (a *Client) PlanTopic(ctx context.Context, change TopicChange) (*TopicPlan, error) {
	t := api.CatalogTopic{Topic: settings.NewTopic(change.Topic)}
	if err := settings.OfTopics.Set(&t.Topic, change.Values); err != nil {
		return nil, err
	}
	if err := settings.OfTopics.CheckRisks(&t.Topic, change.Values); err != nil && !change.Anyway {
		return nil, err
	}
	p, err := a.placement(ctx, api.PlacementRequest{Topic: change.Topic, Count: !change.Exists})
	if err != nil {
		return nil, err
	}
	on, err := Resolve(p, change.Topic, change.On())
	if err != nil {
		return nil, &settings.Error{Key: settings.On, Err: err}
	}
	brokers := a.brokersToRead(ctx, p, change, on)
	c, err := a.readShares(ctx, p, change.Topic, brokers)
	if err != nil {
		return nil, err
	}
	exists := len(c.topics) > 0
	if err := change.checkExistence(exists); err != nil {
		return nil, err
	}
	t.ReleaseQueues = change.Exists && change.Values.Has(settings.Order) && !t.Order &&
		slices.ContainsFunc(slices.Collect(maps.Values(p.Shares)), command.Share.KeepsQueues)
	plan := a.newPlan(c, change.Anyway, storedKeys(change.Values))
	switch {
	case !exists || hasOnlyNames(p):
		t.On = cmp.Or(t.On, strings.Join(brokers, ","))
	case change.Placing == Stay:
		t.On = ""
	case change.Placing == Complete:
		plan.completes = true
	}
	mayMoveKeys := t.On != "" || len(p.Shares) > 1 && change.Values.Has(settings.Queues, settings.WriteQueues)
	if exists && mayMoveKeys && !hasOnlyNames(p) && a.holdsMessages(ctx, change.Topic) {
		c.markUsed(change.Topic)
	}
	if err := plan.addTopic(t); err != nil {
		return nil, err
	}
	// A move that is refused, as for a user who is no administrator, must not follow a change of the settings.
	if to, moves := plan.moves[change.Topic]; moves {
		if _, err := a.PlanMove(ctx, change.Topic, to, MoveOptions{New: true}); err != nil {
			return nil, err
		}
	}
	if len(plan.orders) > 0 {
		on = append(on, p.Home)
	}
	return &TopicPlan{plan, plan.topics[0]}, a.reach(ctx, union(on, plan.topics[0].open))
}

// storedKeys returns api.CatalogChange.Only for some values.
func storedKeys(values settings.Values) []string {
	keys := []string{} // With nil, all settings would change.
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if key != settings.On {
			keys = append(keys, key)
		}
	}
	return keys
}

// brokersToRead names the broker groups that have a share of the topic, or will get one.
func (a *Client) brokersToRead(ctx context.Context, p *api.Placement, change TopicChange, on []string) []string {
	holders := slices.Sorted(maps.Keys(p.Shares))
	switch {
	case change.Placing == Complete:
		return union(holders, on)
	case len(holders) > 0:
		return holders
	case len(on) > 0:
		return on
	case hasOnlyNames(p):
		return namesOf(p)
	}
	return a.chooseServing(ctx, p, change.Topic)
}

// Warnings is as Plan.Warnings.
func (t *TopicPlan) Warnings(ctx context.Context) Warnings { return t.plan.Warnings(ctx) }

// Check returns the error that Apply would return, as far as the leaders can tell.
func (t *TopicPlan) Check(ctx context.Context) error { return firstRefusal(t.plan.Check(ctx)) }

// Apply changes all shares of the topic, and waits until routes show the change.
func (t *TopicPlan) Apply(ctx context.Context) error {
	if len(t.shares) > 1 { // The refusal of one broker group must not come after another has made the change.
		if err := t.Check(ctx); err != nil {
			return err
		}
	}
	if err := firstRefusal(t.plan.Apply(ctx)); err != nil {
		return err
	}
	if len(t.plan.moves) > 0 { // The move has waited for the routes.
		return nil
	}
	return t.awaitRoute(ctx)
}

// Result returns the topic's last share as it is after Apply.
func (t *TopicPlan) Result() TopicSettings {
	is := settingsOf(t.shares[len(t.shares)-1].becomes.TopicConfig)
	if moved, moves := t.plan.moves[t.name]; moves {
		is.On = strings.Join(moved, ",")
	} else if !hasOnlyNames(t.plan.have.Placement) {
		is.On = strings.Join(t.open, ",")
	}
	return is
}

// awaitRoute waits until a name server shows clients the topic as it is now.
func (t *TopicPlan) awaitRoute(ctx context.Context) error {
	for {
		route, err := t.plan.a.cluster.Route(ctx, t.name)
		if err == nil {
			if t.isShown(ctx, route) {
				return nil
			}
			err = errors.New("the route does not show it yet")
		}
		if pause(ctx, routePause) != nil {
			return fmt.Errorf("the topic was stored, but clients cannot see it: %w", brokerResponseOf(err))
		}
	}
}

func (t *TopicPlan) isShown(ctx context.Context, route *remoting.TopicRouteData) bool {
	for _, s := range t.shares {
		i := slices.IndexFunc(route.QueueDatas, func(q remoting.QueueData) bool { return q.BrokerName == s.broker })
		if i < 0 {
			return false
		}
		q := route.QueueDatas[i]
		if q.WriteQueueNums != s.becomes.WriteQueueNums || q.ReadQueueNums != s.becomes.ReadQueueNums {
			return false
		}
		// A share that is closed has no permission to write.
		if q.Perm != s.becomes.Perm && (q.Perm|remoting.PermWrite != s.becomes.Perm || !t.isClosed(ctx, s.broker)) {
			return false
		}
	}
	_, led := route.Leader("")
	return led
}

// isClosed reports whether a share is closed or its topic paused. A closed share may also be left in a single broker
// group, when the others have retired.
func (t *TopicPlan) isClosed(ctx context.Context, broker string) bool {
	if p := t.plan.have.Placement; !hasOnlyNames(p) {
		return p.Shares[broker].State != command.ShareOpen || anyPaused(p)
	}
	listed, _, _ := t.plan.a.Topics(ctx, api.ListRequest{Topic: t.name, Match: t.name, All: true})
	return len(listed) == 1 && listed[0].State != command.ShareOpen
}

// standbyPatience is how long nodes may take to open their standby ports and tell each other.
const standbyPatience = 3 * time.Second

// AwaitStandby returns the standby name of a topic whose choice was changed, "" for none, as soon as the route shows
// that choice. Some topics and clusters cannot have one: it returns what the route shows after a few seconds.
func (a *Client) AwaitStandby(ctx context.Context, topic, choice string) (string, error) {
	for end := time.Now().Add(standbyPatience); ; {
		b, err := a.cluster.StandbyName(ctx, topic)
		if err != nil {
			return "", brokerResponseOf(err)
		}
		name := ""
		if b != nil {
			name = b.BrokerName
		}
		if choice == fmt.Sprint(b != nil) || time.Now().After(end) || pause(ctx, routePause) != nil {
			return name, nil
		}
	}
}
