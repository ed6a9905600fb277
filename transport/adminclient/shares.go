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
	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/settings"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

const (
	// leastPause is how long a pause lasts at least, so that the sends that a share took last are among its messages.
	leastPause = time.Second
	// FindingTime is how long a consumer may need to find a new share: 30 s for its route, and 20 s for a rebalance.
	FindingTime = time.Minute
	// consumersAtOnce is how many consumer groups one request gives their first offsets.
	consumersAtOnce = 200
)

// ErrNeedsPause: the shares of a topic cannot change while producers send.
var ErrNeedsPause = errors.New("its shares change only with a pause")

// Move is a change of the broker groups or of the queues in which a topic takes sends. It keeps nothing that it cannot
// read again, so a new Move completes one that was given up. Call Obstacle until it returns "", then Begin, then
// Waiting until it returns "", and then Finish.
type Move struct {
	Topic string
	// From are the groups whose shares were open, and To those that are wanted.
	From, To []string
	// Down are the broker groups whose shares are closed without them.
	Down []string

	a        *Client
	host     Host // nil unless some shares are on RocketMQ
	home     string
	pause    bool
	homeDown bool
	options  MoveOptions
	reopens  bool // a share that takes sends afterwards has existed before
	// Broadcasting consumers begin at the end of a queue that they find, so it must be empty until then.
	broadcasts bool
	shares     map[string]*api.ShareDetails
	like       api.CatalogTopic
}

// MoveOptions say how a topic moves.
type MoveOptions struct {
	// Pause refuses sends until all messages are consumed, so that keys keep their order.
	Pause bool
	// New: a topic that has never had a message needs no pause.
	New bool
	// Anyway waits for nothing, whatever becomes of the order and of broadcasting consumers. It also closes the shares
	// of broker groups that are down.
	Anyway bool
	// ReadQueues and WriteQueues, unless they are 0, change during the pause.
	ReadQueues, WriteQueues int
	// Hide allows that even if it removes queues whose messages nobody has read.
	Hide bool
}

// PlanMove returns the Move after which a topic takes sends in some broker groups. It changes nothing. With a pause,
// on may be empty: the topic then stays where it is.
func (a *Client) PlanMove(ctx context.Context, topic string, on []string, o MoveOptions) (*Move, error) {
	p, err := a.Placement(ctx, topic)
	if err != nil {
		return nil, err
	}
	m := &Move{Topic: topic, a: a, home: p.Home, pause: o.Pause, shares: map[string]*api.ShareDetails{}}
	if m.To, err = Resolve(p, topic, on); err != nil {
		return nil, err
	}
	m.From = openShares(p)
	m.options = o
	resizes := o.ReadQueues+o.WriteQueues > 0
	if len(on) == 0 && resizes {
		if m.To, err = presentShares(p, topic); err != nil {
			return nil, err
		}
	}
	if slices.Equal(m.From, m.To) && !anyPaused(p) && !resizes && !anyDown(p) {
		return m, nil // It needs no more rights than the placement.
	} else if len(m.To) == 0 || record.OfGroup(topic) && !hasOnlyNames(p) {
		return nil, fmt.Errorf("topic %s %w: name broker groups, and a topic of an application", topic, ErrPlacement)
	}
	err = m.readServing(ctx, p, o)
	if len(p.BrokerGroups) == 1 && !resizes &&
		(errors.Is(err, ErrOldNode) || answered(err, remoting.ResponseNoPermission)) {
		m.From = m.To // There is nowhere else.
		return m, nil
	} else if err != nil {
		return nil, err
	}
	paused, used := m.survey(o.Anyway)
	m.surveyDown(p)
	if err := m.checkHidden(ctx, o.Hide); err != nil {
		return nil, err
	}
	if !hasOnlyNames(p) {
		m.like.Order = p.OrderedQueues != "" // The copy in a further group may be late.
	}
	if err := checkOpening(p, topic, m.To, m.From, m.like.DedupWindow > 0); err != nil || !m.Changes() {
		return m, err
	}
	if why := needsPause(m.like); paused && !o.Pause && !o.Anyway {
		return nil, fmt.Errorf("topic %s is paused: go on with --pause, or open it at once with --yes", topic)
	} else if why != "" && !o.Pause && !paused && (used || !o.New) && !m.closesDown() {
		return nil, fmt.Errorf("topic %s %s, so %w", topic, why, ErrNeedsPause)
	} else if m.like.Order && !m.homeDown {
		return m, a.reach(ctx, union(m.To, []string{m.home}))
	}
	return m, nil
}

// anyDown reports whether a topic has a closed share in a broker group that is down.
func anyDown(p *api.Placement) bool {
	return slices.ContainsFunc(p.BrokerGroups, func(g api.BrokerGroupUse) bool {
		return g.Down && p.Shares[g.Name].State == command.ShareClosed
	})
}

func anyPaused(p *api.Placement) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(p.Shares)),
		func(s command.Share) bool { return s.State == command.SharePaused })
}

// needsPause says why a topic's keys must not move while producers send, or returns "".
func needsPause(t api.CatalogTopic) string {
	switch {
	case settings.KeepsOrder(t.MessageType):
		return "is of type " + t.MessageType
	case t.Order:
		return "is ordered"
	case t.DedupWindow > 0:
		return "has a dedup window"
	}
	return ""
}

// read asks the leaders of some broker groups for their shares.
func (m *Move) read(ctx context.Context, brokers []string) error {
	found := make([]api.ShareDetails, len(brokers))
	if err := each(brokers, func(i int, broker string) error {
		if m.host != nil {
			return m.host.ReadShare(ctx, broker, m.Topic, &found[i])
		}
		return Operate(ctx, m.a, broker, api.GetShare, api.ShareRequest{Topic: m.Topic}, &found[i])
	}); err != nil {
		return err
	}
	clear(m.shares)
	for i, s := range found {
		if s.Topic.TopicName != "" {
			m.shares[brokers[i]] = &s
		}
	}
	if len(m.shares)+len(m.Down) == 0 {
		return NoTopic(m.Topic)
	}
	return nil
}

func (m *Move) holders() []string { return slices.Sorted(maps.Keys(m.shares)) }

// survey takes from the shares which are open, and the settings of new ones.
func (m *Move) survey(anyway bool) (paused, used bool) {
	m.From = nil
	for _, broker := range m.holders() {
		s := m.shares[broker]
		if m.like.TopicName == "" || m.like.State == command.ShareClosed && s.Topic.State != command.ShareClosed {
			m.like = s.Topic
		}
		if s.Topic.State == command.ShareOpen {
			m.From = append(m.From, broker)
		}
		paused = paused || s.Topic.State == command.SharePaused
		used = used || s.Topic.Used
		m.broadcasts = m.broadcasts || s.Broadcasts && !anyway
		m.reopens = m.reopens || slices.Contains(m.To, broker) && (s.Topic.Used || s.Topic.State != command.ShareClosed)
	}
	return paused, used
}

// Changes reports whether there is anything to do.
func (m *Move) Changes() bool {
	return !slices.Equal(m.From, m.To) || m.resizes() || slices.ContainsFunc(m.holders(),
		func(broker string) bool { return m.shares[broker].Topic.State == command.SharePaused })
}

// change gives the shares of some broker groups a state, one after the other.
func (m *Move) change(ctx context.Context, brokers []string, c api.ShareChange, state command.ShareState) error {
	c.Topic = m.like
	c.Topic.State = state
	c.Closes = m.Down
	if m.host != nil {
		return m.host.ChangeShares(ctx, HostedMove{m}, brokers, c)
	}
	for _, broker := range brokers {
		if err := Operate(ctx, m.a, broker, api.ChangeShare, c, nil); err != nil {
			return err
		}
	}
	return nil
}

// prepare creates the wanted shares that are missing, in a state, and gives consumer groups their first offsets in
// all that are about to open.
func (m *Move) prepare(ctx context.Context, state command.ShareState) error {
	opening := slices.DeleteFunc(slices.Clone(m.To),
		func(broker string) bool { return !m.pause && slices.Contains(m.From, broker) })
	return m.welcome(ctx, opening, state)
}

// consumers returns the topic's consumer groups by their names.
func (m *Move) consumers() map[string]api.CatalogGroup {
	byName := map[string]api.CatalogGroup{}
	for _, broker := range slices.Concat(m.holders(), m.From) { // The settings of an open share count.
		if slices.Contains(m.Down, broker) {
			continue
		}
		for _, g := range m.shares[broker].Consumers {
			byName[g.GroupName] = g
		}
	}
	return byName
}

// welcome is prepare for the shares of some broker groups.
func (m *Move) welcome(ctx context.Context, opening []string, state command.ShareState) error {
	for left := slices.Collect(maps.Values(m.consumers())); ; {
		part := left[:min(len(left), consumersAtOnce)]
		err := m.change(ctx, opening, api.ShareChange{Consumers: part}, state)
		left = left[len(part):]
		if err != nil || len(left) == 0 {
			return err
		}
	}
}

// putOrder gives an ordered topic the list of the wanted shares. Its producers ignore the permissions of a route.
func (m *Move) putOrder(ctx context.Context) error {
	if !m.like.Order || m.homeDown {
		return nil
	}
	if m.host != nil {
		return m.host.PutOrder(ctx, HostedMove{m}, m.pause)
	}
	return m.a.putOrder(ctx, m.home, m.Topic, m.wantedQueues())
}

// wantedQueues returns the number of write queues in each wanted share.
func (m *Move) wantedQueues() map[string]int {
	queues := map[string]int{}
	for _, broker := range m.To {
		queues[broker] = int(m.like.WriteQueueNums)
		if m.shares[broker] != nil {
			queues[broker] = int(m.shares[broker].Topic.WriteQueueNums)
		}
		queues[broker] = cmp.Or(m.options.WriteQueues, queues[broker])
	}
	return queues
}

// Obstacle says why a pause would not end if it began now, or returns "". The topic still takes sends meanwhile.
func (m *Move) Obstacle(ctx context.Context) (string, error) {
	if !m.pause || len(m.From) == 0 {
		return "", nil
	}
	if err := m.read(ctx, m.holders()); err != nil {
		return "", err
	}
	stopped := map[string]int64{}
	for _, s := range m.shares {
		for _, group := range s.Stopped {
			stopped[group] += s.Unread[group]
		}
	}
	if len(stopped) == 0 {
		return "", nil
	}
	skip := "raftmq group reset or raftmq group delete"
	if m.host != nil {
		skip = "mqadmin resetOffsetByTime"
	}
	return "unconsumed messages: " + byGroup(stopped) + ". No consumer reads them, so a pause would not end. Start " +
		"the consumers, or skip the messages with " + skip, nil
}

// Abandoned describes the messages for which a pause does not wait, because their consumer groups no longer subscribe
// to the topic. It returns "" if there are none.
func (m *Move) Abandoned() string {
	abandoned := map[string]int64{}
	for _, s := range m.shares {
		for group, n := range s.Abandoned {
			abandoned[group] += n
		}
	}
	return byGroup(abandoned)
}

// Begin creates the new shares, and with a pause closes all.
func (m *Move) Begin(ctx context.Context) error {
	if !m.Changes() {
		return nil
	} else if !m.pause {
		return m.prepare(ctx, command.ShareClosed)
	}
	// A share that cannot be created must not leave the topic paused.
	missing := slices.DeleteFunc(slices.Clone(m.To), func(broker string) bool { return m.shares[broker] != nil })
	err := m.change(ctx, missing, api.ShareChange{}, command.ShareClosed)
	if err == nil {
		// A closed share stays closed, so that a repeated command still sees where the topic took sends.
		pausing := slices.DeleteFunc(m.holders(), func(broker string) bool { return m.shares[broker].Refuses() })
		err = m.change(ctx, pausing, api.ShareChange{}, command.SharePaused)
	}
	if err == nil {
		err = m.putOrder(ctx)
	}
	if err == nil {
		err = m.prepare(ctx, command.SharePaused) // The time of the pause counts from here.
	}
	return err
}

// Waiting says what must still happen before Finish, or returns "".
func (m *Move) Waiting(ctx context.Context) (string, error) {
	if !m.pause && !m.broadcasts || !m.Changes() {
		return "", nil
	}
	if err := m.read(ctx, union(m.holders(), m.To)); err != nil {
		return "", err
	}
	isNew := func(broker string) bool {
		s := m.shares[broker]
		return s != nil && s.Topic.State != command.ShareOpen && !slices.Contains(m.From, broker) &&
			s.RefusingMillis < FindingTime.Milliseconds()
	}
	if m.broadcasts && slices.ContainsFunc(m.To, isNew) {
		return "broadcasting consumers to find the new share, which takes a minute", nil
	} else if !m.pause {
		return "", nil
	}
	unread, paused := map[string]int64{}, time.Duration(1<<62)
	for broker, s := range m.shares {
		if s.Topic.State != command.SharePaused && (!s.Refuses() || slices.Contains(m.To, broker)) {
			return "", fmt.Errorf("another command has changed the share of %s in broker group %s", m.Topic, broker)
		}
		paused = min(paused, time.Duration(s.RefusingMillis)*time.Millisecond)
		for group, n := range s.Unread {
			unread[group] += n
		}
	}
	switch {
	case len(unread) > 0:
		return "unconsumed messages: " + byGroup(unread), nil
	case m.like.DedupWindow > max(paused, 0):
		return fmt.Sprintf("the dedup window of %s to pass", quantity.FormatDuration(m.like.DedupWindow)), nil
	case m.reopens && paused < command.ClosingTime: // They would send a key to its former queue once that is open.
		return fmt.Sprintf("producers to drop their routes, which takes %v", command.ClosingTime), nil
	case paused < leastPause:
		return "the last sends", nil
	}
	return "", nil
}

// Finish opens the wanted shares, and closes the others.
func (m *Move) Finish(ctx context.Context) error {
	if !m.Changes() {
		return nil
	}
	others := slices.DeleteFunc(m.holders(), func(broker string) bool { return slices.Contains(m.To, broker) })
	open := func() error { return m.change(ctx, m.To, api.ShareChange{}, command.ShareOpen) }
	closeOthers := func() error { return m.change(ctx, others, api.ShareChange{Gently: true}, command.ShareClosed) }
	steps := []func() error{open, func() error { return m.putOrder(ctx) }, closeOthers}
	if m.pause { // Routes show no share as open until the last one is.
		resize := func() error { return m.resize(ctx) }
		steps = []func() error{resize, func() error { return m.prepare(ctx, command.SharePaused) }, closeOthers, open}
	} else if m.like.DedupWindow > 0 {
		steps = []func() error{closeOthers, open, steps[1]} // One-Window, for a topic without messages
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	if m.host != nil {
		return nil // Each change has waited for the routes.
	}
	return m.a.awaitPlacement(ctx, m.Topic, func(p *api.Placement) bool {
		return slices.Equal(openShares(p), m.To) && !anyPaused(p)
	})
}

// awaitPlacement waits until a name server knows of a change.
func (a *Client) awaitPlacement(ctx context.Context, topic string, shown func(*api.Placement) bool) error {
	for {
		p, err := a.Placement(ctx, topic)
		if err != nil || hasOnlyNames(p) || shown(p) {
			return err
		} else if err := pause(ctx, routePause); err != nil {
			return fmt.Errorf("topic %s was changed, but routes do not show it: %w", topic, err)
		}
	}
}

// byGroup writes figures of consumer groups, as in "3 of group billing, 1 of group audit".
func byGroup(counts map[string]int64) string {
	var parts []string
	for _, group := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%d of group %s", counts[group], group))
	}
	return some(parts)
}

// some joins the first elements of a list.
func some(list []string) string {
	const most = 10
	if len(list) > most {
		return fmt.Sprintf("%s, and %d more", strings.Join(list[:most], ", "), len(list)-most)
	}
	return strings.Join(list, ", ")
}
