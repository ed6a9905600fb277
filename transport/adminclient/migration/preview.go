package migration

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"raftmq/commitlog/quantity"
	"raftmq/transport/adminclient/rocketmq"
	"raftmq/transport/api"
)

const (
	// rateTime is for how long Preview counts a topic's new messages.
	rateTime = 2 * time.Second
	// routeSkew is how far apart two consumers may learn of a new route.
	routeSkew = 30 * time.Second
)

// Preview says in sentences what a Topic would do.
type Preview struct {
	Topic          string        `json:"topic"`
	Shares         []ListedShare `json:"shares,omitempty"`
	ConsumerGroups []string      `json:"consumerGroups,omitempty"`
	Changes        []string      `json:"changes,omitempty"`
	Effects        []string      `json:"effects,omitempty"`
	Differences    []string      `json:"differences,omitempty"`
	Refusals       []string      `json:"refusals,omitempty"`
}

// Preview describes the result of Plan. It only reads.
func (g *Migration) Preview(ctx context.Context, moves []*Topic) ([]Preview, error) {
	if err := pause(ctx, rateTime); err != nil {
		return nil, err
	}
	if err := g.refresh(ctx, brokersOf(moves)); err != nil {
		return nil, err
	}
	previews := make([]Preview, len(moves))
	return previews, each(moves, func(i int, t *Topic) (err error) {
		previews[i], err = t.preview(ctx)
		return err
	})
}

func (t *Topic) preview(ctx context.Context) (Preview, error) {
	p := Preview{Topic: t.Name, Refusals: t.Refusals}
	if len(t.move.Shares()) == 0 {
		return p, nil
	}
	before := t.allStored()
	err := t.read(ctx)
	if err != nil {
		return p, err
	}
	rate := float64(t.allStored()-before) / time.Since(t.plannedAt).Seconds()
	p.Shares, err = t.g.listShares(ctx, t.Name, t.brokers, true)
	for _, g := range t.groups() {
		p.ConsumerGroups = append(p.ConsumerGroups, t.describeGroup(g))
	}
	if len(t.Refusals) == 0 && t.Stage != StageDone {
		p.Changes = t.changes(p.Shares)
		p.Effects = t.effects(rate)
		p.Differences = t.Differences()
	}
	return p, err
}

func (t *Topic) allStored() (n int64) {
	for _, s := range t.move.Shares() {
		n += s.Stored
	}
	return n
}

func (t *Topic) describeGroup(g api.CatalogGroup) string {
	var members []string
	for _, s := range t.move.Shares() {
		members = union(members, s.Members[g.GroupName])
	}
	text := fmt.Sprintf("%s: %d online", g.GroupName, len(members))
	if len(members) == 0 {
		text = g.GroupName + ": offline, or behind a proxy"
	}
	switch mode, hasOffsets := g.Modes[t.Name]; {
	case !hasOffsets:
		text += ", broadcasting"
	case mode.Pop:
		text += ", POP"
	}
	return text
}

// sentences collects the lines of a Preview.
type sentences []string

func (s *sentences) add(applies bool, format string, args ...any) {
	if line := fmt.Sprintf(format, args...); applies && !slices.Contains(*s, line) {
		*s = append(*s, line)
	}
}

func (t *Topic) changes(shares []ListedShare) (list sentences) {
	m := t.move
	for _, broker := range t.opening() {
		isNew := m.Share(broker) == nil
		list.add(isNew, "%s: create the topic with %d queues, read-only", broker, m.Settings().WriteQueueNums)
		list.add(t.isRead(), "%s: add the settings, modes and first offsets that the consumer groups lack", broker)
		list.add(!isNew && t.isUnseen(broker), "%s: show the queues to consumers (permission 4)", broker)
	}
	for _, broker := range m.From {
		list.add(m.Pauses() && m.Changes(), "%s: stop the sends (permission 4), and wait for the consumers", broker)
	}
	for _, broker := range m.To {
		opens := m.Pauses() && m.Changes() || !slices.Contains(m.From, broker)
		list.add(opens, "%s: open the queues for sends (permission 6)", broker)
	}
	was, wanted := orderedList(t.routes), m.WantedList(false)
	list.add(was != "" && was != wanted, "each name server: change the ordered list from %s to %s", was, wanted)
	for _, broker := range t.closing() {
		list.add(!m.Pauses(), "%s: close the queues for sends (permission 4)", broker)
	}
	for _, s := range shares {
		if slices.Contains(m.To, s.Broker) {
			continue
		}
		isLate := s.State == stateHidden && len(s.Holds) > 0 && !t.options.Abandon
		list.add(isLate, "%s: show the queues to consumers again (permission 4)", s.Broker)
		list.add(isLate || s.State != stateHidden,
			"%s: hide the queues when they are consumed (permission 0)", s.Broker)
	}
	return list
}

func (t *Topic) effects(rate float64) (list sentences) {
	m := t.move
	list.add(m.Changes() && !m.Pauses(), "No send fails, but a message can overtake an earlier message of its key.")
	list.add(m.Changes() && m.Pauses(), "Sends fail for about a minute, and for longer if consumers are behind.")
	isSeen := func(broker string) bool { return !t.isUnseen(broker) }
	rebalances := slices.ContainsFunc(m.To, t.isUnseen) || slices.ContainsFunc(t.others(), isSeen)
	list.add(rebalances, "Consumers rebalance when queues are shown or hidden, so messages can be a minute late.")
	const duplicates = "A consumer group can then get the messages of %v twice"
	list.add(rebalances && rate > 0, duplicates+": up to %.0f at the present rate.",
		routeSkew, math.Ceil(rate*routeSkew.Seconds()))
	list.add(rebalances && rate <= 0, duplicates+". The topic got no message during this dry run.", routeSkew)
	list.add(len(t.closing()) > 0, "Some consumers are idle until the closed queues are hidden.")
	list.add(len(t.opening()) > 0, "A broadcasting consumer that is offline now can miss messages in the new queues.")
	list.add(len(t.opening()) > 0, "A consumer that assigns its queues itself must add the new queues.")
	return list
}

// Differences says what behaves differently after the move.
func (t *Topic) Differences() []string {
	var list sentences
	m, own := t.move, t.g.own
	retention := m.Settings().Retention
	for _, broker := range t.closing() {
		list.add(true, "Consumed messages stay on %s. A consumer cannot rewind to them once they are hidden.", broker)
	}
	for _, b := range t.hostBrokers(t.opening()) {
		list.add(m.Settings().DedupWindow > 0, "%s has no dedup window.", b.Name)
		list.add(m.Settings().KeepUnread, "%s has no keep-unread, so unread messages expire there.", b.Name)
		list.add(retention > 0, "%s keeps messages for its fileReservedTime, and not for the topic's retention of %s.",
			b.Name, quantity.FormatDuration(retention))
		list.add(!b.IsVersion5(), "%s has no timer messages, and delivers them at once.", b.Name)
		t.compareSettings(&list, b)
	}
	if !slices.Contains(t.opening(), own) {
		return list
	}
	for _, b := range t.hostBrokers(m.From) {
		t.compareSettings(&list, b)
		list.add(retention > 0, "%s applies reserve.time only to tiered storage. On %s, messages expire after %s, "+
			"also if they are unread.", b.Name, own, quantity.FormatDuration(retention))
		list.add(b.Properties.IsOn("enableMultiDispatch"), "%s has enableMultiDispatch. On %s, a send for light "+
			"message queues (INNER_MULTI_DISPATCH) succeeds, but never arrives in those queues.", b.Name, own)
	}
	list.add(t.g.guest.Security.AccessControl == enforcing,
		"Each producer needs a user on %s, also a producer that RocketMQ admits by its address.", own)
	list.add(len(t.g.nodes) < 3, "%s has fewer than three running nodes, so it stops if one of them fails.", own)
	list.add(true, "If the leader of %s fails, clients find the next leader within 30 s.", own)
	return list
}

func (t *Topic) compareSettings(list *sentences, b *rocketmq.Broker) {
	for _, name := range []string{"fileReservedTime", "maxMessageSize", "transactionTimeOut",
		"transactionCheckInterval", "transactionCheckMax", "autoCreateSubscriptionGroup", "traceTopicEnable"} {
		here, there := t.g.properties[name], b.Properties[name]
		list.add(here != there, "The setting %s is %s on %s, and %s on %s.", name, there, b.Name, here, t.g.own)
	}
}
