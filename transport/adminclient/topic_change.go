package adminclient

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

const (
	// orderNamespace is where name servers keep the queues of ordered topics (RocketMQ NamesrvUtil): a topic that
	// is there is ordered, whatever its settings at brokers say.
	orderNamespace = "ORDER_TOPIC_CONFIG"

	routePause = 50 * time.Millisecond
)

// DefaultTopicQueues is how many queues a new topic has.
const DefaultTopicQueues = 8

// MaxTopicQueues is the most queues that commands and the console give a topic.
const MaxTopicQueues = 1024

// TopicSettings is a topic in one broker group (RocketMQ's TopicConfig).
type TopicSettings struct {
	ReadQueues  int    `json:"readQueueNums"`
	WriteQueues int    `json:"writeQueueNums"`
	Perm        int    `json:"perm"`
	Order       bool   `json:"order"`
	FilterType  string `json:"topicFilterType"`
	SysFlag     int    `json:"topicSysFlag"`
	// On names the broker groups in which the topic takes sends. Only ChangeTopic sets it, if the cluster has several.
	On string `json:"on,omitempty"`
}

// TopicChange is a requested change of a topic. What is not given (0, nil, "") an existing topic keeps.
type TopicChange struct {
	Topic                   string
	ReadQueues, WriteQueues int
	Perm                    int
	Order                   *bool
	MessageType             string // the attribute message.type of 5.x
	DedupWindow             string // the attribute dedup.window, such as 2m; 0 removes it
	Retention               string // the attribute reserve.time; 0 removes it
	Standby                 string // whether it gets a standby name (remoting.StandbyField)
	// On names the broker groups of a new topic, or has AllBrokerGroups. Without it, the topic goes to the group with
	// the fewest queues. A topic that exists stays where it is: see PlanMove.
	On []string
	// Exists: the topic must exist. New: it must not.
	Exists, New bool
	// Complete creates the shares of On that an interrupted command has left out, if that disturbs no order.
	Complete bool
	// Anyway: also if messages can no longer be read then.
	Anyway bool

	releaseQueues bool // command.KeepQueuesAttribute is turned off
	furtherQueues int  // as in remoting.FurtherQueuesField
}

// of is the topic as it is wanted, where it was t.
func (c *TopicChange) of(t TopicSettings) TopicSettings {
	t.ReadQueues = cmp.Or(c.ReadQueues, t.ReadQueues)
	t.WriteQueues = cmp.Or(c.WriteQueues, t.WriteQueues)
	t.Perm = cmp.Or(c.Perm, t.Perm)
	if c.Order != nil {
		t.Order = *c.Order
	}
	return t
}

// attributes returns the changes of attributes in RocketMQ's form.
func (c *TopicChange) attributes() string {
	var changes []string
	if c.MessageType != "" {
		changes = append(changes, "+message.type="+strings.ToUpper(c.MessageType))
	}
	if c.DedupWindow != "" {
		changes = append(changes, "+"+record.DedupAttribute+"="+c.DedupWindow)
	}
	if c.Retention != "" {
		changes = append(changes, "+"+record.RetentionAttribute+"="+c.Retention)
	}
	if c.releaseQueues {
		changes = append(changes, "+"+command.KeepQueuesAttribute+"=false")
	}
	return strings.Join(changes, ",")
}

// ErrHidden: a change after which messages could no longer be read; TopicChange.Anyway does it all the same.
var ErrHidden = errors.New("which can no longer be read")

// ErrTopicExists: a topic that was to be new.
var ErrTopicExists = errors.New("exists already")

// checkExistence refuses a change that needs the opposite.
func (c *TopicChange) checkExistence(exists bool) error {
	switch {
	case c.Exists && !exists:
		return fmt.Errorf("topic %s %w", c.Topic, ErrNoTopic)
	case c.New && exists:
		return fmt.Errorf("topic %s %w", c.Topic, ErrTopicExists)
	}
	return nil
}

// ChangeTopic creates a topic, or changes all its shares. It waits until routes show it, and returns what it is in the
// last one.
func (a *Client) ChangeTopic(ctx context.Context, c TopicChange) (is TopicSettings, err error) {
	what := "create topic " + c.Topic
	if c.Exists {
		what = "change topic " + c.Topic
	}
	plan, err := a.planTopic(ctx, &c)
	if errors.Is(err, ErrNoTopic) || errors.Is(err, ErrTopicExists) || errors.Is(err, ErrPlacement) {
		return is, err
	} else if err != nil {
		return is, fmt.Errorf("%s: %w", what, err)
	}
	for _, broker := range slices.Sorted(maps.Keys(plan.wanted)) {
		if is = plan.wanted[broker]; is == plan.was[broker] && c.attributes() == "" && c.Standby == "" {
			continue
		}
		c.furtherQueues = plan.addedAfter(broker)
		stored, err := a.putTopic(ctx, broker, &c, is, plan.reorder && len(plan.BrokerGroups) == 1)
		if err != nil {
			return is, fmt.Errorf("%s: %w", what, brokerResponseOf(err))
		}
		plan.reorder = plan.reorder && !stored
	}
	if err := a.setOrder(ctx, c.Topic, plan); err != nil {
		return is, fmt.Errorf("%s: %w", what, brokerResponseOf(err))
	}
	if !hasOnlyNames(plan.Placement) {
		is.On = strings.Join(plan.open, ",")
	}
	return is, a.awaitRoute(ctx, c.Topic, plan)
}

// topicPlan is a TopicChange for each broker group.
type topicPlan struct {
	*api.Placement
	was, wanted map[string]TopicSettings
	open        []string // the groups whose shares are open
	reorder     bool     // the list of an ordered topic changes
}

// addedAfter counts the queues that the plan adds in the broker groups whose turn comes later.
func (plan *topicPlan) addedAfter(broker string) (n int) {
	for name, wanted := range plan.wanted {
		if was := plan.was[name]; name > broker {
			n += max(wanted.ReadQueues, wanted.WriteQueues) - max(was.ReadQueues, was.WriteQueues)
		}
	}
	return n
}

// complete adds the shares of TopicChange.Complete to a plan.
func (a *Client) complete(ctx context.Context, c *TopicChange, plan *topicPlan, on []string) error {
	if len(plan.open) != len(plan.Shares) || !slices.Equal(union(on, plan.open), on) {
		return fmt.Errorf("topic %s %w: only an administrator closes or reopens a share", c.Topic, ErrPlacement)
	}
	first := plan.open[0]
	share := plan.Shares[first]
	hasOrder := plan.OrderedQueues != "" || share.MessageType == "FIFO"
	if share.Dedup || hasOrder && a.overtaking(ctx, c.Topic) != "" {
		return fmt.Errorf("topic %s %w: %w, which only an administrator makes", c.Topic, ErrPlacement, ErrNeedsPause)
	}
	c.MessageType = cmp.Or(c.MessageType, share.MessageType)
	for _, broker := range on {
		plan.wanted[broker] = cmp.Or(plan.wanted[broker], plan.wanted[first])
	}
	plan.open = on
	plan.reorder = plan.reorder || plan.OrderedQueues != ""
	return nil
}

// planTopic asks all broker groups that a change needs, so that it is refused before it begins if one is down.
func (a *Client) planTopic(ctx context.Context, c *TopicChange) (*topicPlan, error) {
	p, err := a.placement(ctx, api.PlacementRequest{Topic: c.Topic, Count: !c.Exists})
	if err != nil {
		return nil, err
	}
	on, err := Resolve(p, c.Topic, c.On)
	if err != nil {
		return nil, err
	}
	c.releaseQueues = c.Exists && c.Order != nil && !*c.Order &&
		slices.ContainsFunc(slices.Collect(maps.Values(p.Shares)), command.Share.KeepsQueues)
	plan := &topicPlan{p, map[string]TopicSettings{}, map[string]TopicSettings{}, openShares(p), false}
	holders := slices.Sorted(maps.Keys(p.Shares))
	if len(holders) == 0 {
		if holders = on; len(on) == 0 && hasOnlyNames(p) {
			holders = namesOf(p)
		} else if len(on) == 0 {
			holders = a.chooseServing(ctx, p, c.Topic)
		}
		plan.open = holders
	}
	for _, broker := range holders {
		t, exists, err := a.TopicSettings(ctx, broker, c.Topic)
		if err != nil {
			return nil, brokerResponseOf(err)
		} else if exists {
			if !hasOnlyNames(p) {
				t.Order = p.OrderedQueues != "" // The copy in a further group may be late.
			}
			plan.was[broker] = t
		} else {
			t = newTopic
		}
		is := c.of(t)
		plan.wanted[broker] = is
		plan.reorder = plan.reorder || is.Order != t.Order || hasOnlyNames(p) && is.Order && is != t
	}
	if c.Complete {
		if err := a.complete(ctx, c, plan, on); err != nil {
			return nil, err
		}
	}
	plan.reorder = plan.reorder || !hasOnlyNames(p) && plan.outdatedOrder(c)
	return plan, a.checkTopic(ctx, c, plan, on)
}

// outdatedOrder reports whether a change must write the list of an ordered topic, or delete that of a deleted one. A
// list that has the right entries in another order stays, because keys would move.
func (plan *topicPlan) outdatedOrder(c *TopicChange) bool {
	if plan.OrderedQueues == "" || len(plan.Shares) == 0 {
		return plan.OrderedQueues != ""
	}
	var wanted []string
	for _, broker := range plan.open {
		wanted = append(wanted, fmt.Sprint(broker, ":", plan.wanted[broker].WriteQueues))
	}
	return (c.WriteQueues > 0 || c.Order != nil) && len(wanted) > 0 &&
		!slices.Equal(union(wanted), union(strings.Split(plan.OrderedQueues, ";")))
}

func (a *Client) checkTopic(ctx context.Context, c *TopicChange, plan *topicPlan, on []string) error {
	window, _ := record.ParseDedupWindow(c.DedupWindow) // 0 if it is absent; the leader refuses a wrong one
	err := cmp.Or(c.checkExistence(len(plan.was) > 0),
		checkOpening(plan.Placement, c.Topic, plan.open, slices.Collect(maps.Keys(plan.was)), window > 0))
	if plan.reorder {
		on = append(on, plan.Home)
	}
	if err == nil {
		err = a.reach(ctx, union(on, plan.open))
	}
	for broker, was := range plan.was {
		if err == nil && !c.Anyway {
			err = a.checkHidden(ctx, broker, c.Topic, was, plan.wanted[broker])
		}
	}
	return err
}

// newTopic is a topic before its first change.
var newTopic = TopicSettings{
	ReadQueues:  DefaultTopicQueues,
	WriteQueues: DefaultTopicQueues,
	Perm:        int(remoting.PermRead | remoting.PermWrite),
	FilterType:  remoting.FilterSingleTag,
}

// brokerResponseOf leaves only the broker's answer of an error that has one.
func brokerResponseOf(err error) error {
	var refused *client.ResponseError
	if _, named := errors.AsType[*Unreached](err); !named && errors.As(err, &refused) {
		return refused
	}
	return err
}

// putTopic stores a topic at one broker. withOrder asks it to do setOrder's work too, and ordered says that it has.
func (a *Client) putTopic(
	ctx context.Context, broker string, c *TopicChange, t TopicSettings, withOrder bool,
) (ordered bool, err error) {
	fields := []string{"topic", c.Topic, "defaultTopic", record.AutoCreateTopic, "readQueueNums", itoa(t.ReadQueues),
		"writeQueueNums", itoa(t.WriteQueues), "perm", itoa(t.Perm), "topicFilterType", t.FilterType,
		"topicSysFlag", itoa(t.SysFlag), "order", fmt.Sprint(t.Order)}
	if attributes := c.attributes(); attributes != "" {
		fields = append(fields, "attributes", attributes)
	}
	if c.Standby != "" {
		fields = append(fields, remoting.StandbyField, c.Standby)
	}
	if c.furtherQueues > 0 {
		fields = append(fields, remoting.FurtherQueuesField, itoa(c.furtherQueues))
	}
	if withOrder {
		fields = append(fields, remoting.OrderedField, fmt.Sprint(t.Order))
	}
	resp, err := a.ask(ctx, broker, remoting.RequestUpdateAndCreateTopic, nil, fields...)
	if err == nil && resp.GetString(remoting.StandbyField) != c.Standby {
		return false, fmt.Errorf("the other settings were stored, but the leader of %s has no choice of standby "+
			"names by topic: upgrade the cluster", broker)
	}
	return err == nil && resp.GetString(remoting.OrderedField) != "", err
}

// standbyPatience is how long nodes may take to open their standby ports and tell each other.
const standbyPatience = 3 * time.Second

// AwaitStandby returns the standby name of a topic whose choice was changed, "" for none, as soon as the route shows
// that choice. Some topics and clusters cannot have one: it returns what the route shows after a few seconds.
func (a *Client) AwaitStandby(ctx context.Context, topic, choice string) (name string, err error) {
	for end := time.Now().Add(standbyPatience); ; {
		b, err := a.cluster.StandbyName(ctx, topic)
		if err != nil {
			return "", brokerResponseOf(err)
		}
		if name = ""; b != nil {
			name = b.BrokerName
		}
		if choice == fmt.Sprint(b != nil) || time.Now().After(end) || pause(ctx, routePause) != nil {
			return name, nil
		}
	}
}

// setOrder marks a topic as ordered, with the queues of its open shares, or as not ordered.
func (a *Client) setOrder(ctx context.Context, topic string, plan *topicPlan) error {
	if !plan.reorder {
		return nil
	}
	queues := map[string]int{}
	for broker, t := range plan.wanted {
		if t.Order && (slices.Contains(plan.open, broker) || len(plan.open) == 0) {
			queues[broker] = t.WriteQueues
		}
	}
	if !hasOnlyNames(plan.Placement) {
		return a.putOrder(ctx, plan.Home, topic, queues)
	}
	return a.atNameServers(ctx, orderChange(topic, queues))
}

// atNameServers sends a change to all name servers that can be reached: RocketMQ's do not tell each other.
func (a *Client) atNameServers(ctx context.Context, cmd *remoting.Command) error {
	for _, addr := range a.cluster.NameServers() {
		c, err := a.cluster.Client(ctx, addr)
		if err != nil {
			continue // it has forgotten the topic with its life, or hears of it from its brokers
		}
		resp, err := c.Invoke(ctx, cmd)
		if err == nil {
			err = refusalOf(cmd.Code, resp)
		}
		if err != nil {
			return fmt.Errorf("name server %s: %w", addr, err)
		}
	}
	return nil
}

// TopicSettings asks a leader for a topic. false: it has none.
func (a *Client) TopicSettings(ctx context.Context, broker, topic string) (t TopicSettings, ok bool, err error) {
	resp, err := a.ask(ctx, broker, remoting.RequestGetTopicConfig, nil, "topic", topic)
	switch {
	case answered(err, remoting.ResponseTopicNotExist):
		return t, false, nil
	case answered(err, remoting.ResponseRequestCodeNotSupported): // RocketMQ 4.x
		var all map[string]TopicSettings
		if all, err = a.AllTopics(ctx, broker); err == nil {
			t, ok = all[topic]
		}
	case err == nil:
		ok, err = true, json.Unmarshal(resp.Body, &t)
	}
	t.FilterType = cmp.Or(t.FilterType, remoting.FilterSingleTag)
	return t, ok, err
}

// AllTopics asks the leader of a broker group for all its topics at once, as RocketMQ's tools do. Topics is for large
// clusters, and needs a leader that is not older than this version.
func (a *Client) AllTopics(ctx context.Context, broker string) (map[string]TopicSettings, error) {
	resp, err := a.ask(ctx, broker, remoting.RequestGetAllTopicConfig, nil)
	if err != nil {
		return nil, err
	}
	var body struct { // RocketMQ's TopicConfigSerializeWrapper
		Topics map[string]TopicSettings `json:"topicConfigTable"`
	}
	if err := json.Unmarshal(resp.Body, &body); err != nil {
		return nil, fmt.Errorf("topics of %s: %w", broker, err)
	}
	return body.Topics, nil
}

// checkHidden refuses a change after which queues with messages can no longer be read.
func (a *Client) checkHidden(ctx context.Context, broker, topic string, was, becomes TopicSettings) error {
	if becomes.ReadQueues >= was.ReadQueues {
		return nil
	}
	queues, err := a.ranges(ctx, broker, topic)
	if err != nil {
		return err
	}
	messages := int64(0)
	for _, q := range queues {
		if int(q.Queue) >= becomes.ReadQueues {
			messages += q.Max - q.Min
		}
	}
	if messages == 0 {
		return nil
	}
	return fmt.Errorf("queues %d to %d on %s hold %d messages, %w", becomes.ReadQueues, was.ReadQueues-1, broker,
		messages, ErrHidden)
}

// awaitRoute waits until a name server shows clients the topic as it is now.
func (a *Client) awaitRoute(ctx context.Context, topic string, plan *topicPlan) error {
	for {
		route, err := a.cluster.Route(ctx, topic)
		if err == nil {
			shown := true
			for broker, t := range plan.wanted {
				shown = shown && slices.ContainsFunc(route.QueueDatas, func(q remoting.QueueData) bool {
					// A share that is closed has no permission to write.
					return q.BrokerName == broker && int(q.WriteQueueNums) == t.WriteQueues &&
						int(q.ReadQueueNums) == t.ReadQueues && (int(q.Perm) == t.Perm ||
						int(q.Perm|remoting.PermWrite) == t.Perm && a.isClosed(ctx, topic, broker, plan))
				})
			}
			if _, ok := route.Leader(""); ok && shown {
				return nil
			}
			err = errors.New("the route does not show it yet")
		}
		if pause(ctx, routePause) != nil {
			return fmt.Errorf("topic %s was created, but clients cannot see it: %w", topic, brokerResponseOf(err))
		}
	}
}

// isClosed reports whether a share is closed or its topic paused. One may be left when the other groups have retired.
func (a *Client) isClosed(ctx context.Context, topic, broker string, plan *topicPlan) bool {
	if !hasOnlyNames(plan.Placement) {
		return plan.Shares[broker].State != command.ShareOpen || anyPaused(plan.Placement)
	}
	listed, _, _ := a.Topics(ctx, api.ListRequest{Topic: topic, Match: topic, All: true})
	return len(listed) == 1 && listed[0].State != command.ShareOpen
}

// DeleteTopic deletes a topic: on the brokers first, so that none of them registers it again with a name server that
// has forgotten it. (In RaftMQ both are one.)
func (a *Client) DeleteTopic(ctx context.Context, topic string) error {
	if _, err := a.Ranges(ctx, topic); err != nil {
		return err
	}
	p, err := a.Placement(ctx, topic)
	if err != nil {
		return err
	}
	if p.OrderedQueues != "" { // A send may create the topic again in another group than the list names.
		if err := a.putOrder(ctx, p.Home, topic, nil); err != nil && !answered(err, remoting.ResponseNoPermission) {
			return brokerResponseOf(err)
		}
	}
	for _, broker := range namesOf(p) {
		if _, has := p.Shares[broker]; !has && !hasOnlyNames(p) {
			continue
		} else if _, err := a.ask(ctx, broker, remoting.RequestDeleteTopicInBroker, nil, "topic", topic,
			remoting.WholeTopicField, "true"); err != nil {
			return brokerResponseOf(err)
		}
	}
	if !hasOnlyNames(p) {
		return a.awaitPlacement(ctx, topic, func(p *api.Placement) bool { return len(p.Shares) == 0 })
	}
	cmd := &remoting.Command{Code: remoting.RequestDeleteTopicInNameServer}
	cmd.Set("topic", topic)
	return a.atNameServers(ctx, cmd)
}
