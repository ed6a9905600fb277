package migration

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/transport/adminclient"
	"raftmq/transport/adminclient/rocketmq"
	"raftmq/transport/remoting"
)

const readWrite = remoting.PermRead | remoting.PermWrite

// Options say how topics move between RocketMQ and this cluster.
type Options struct {
	// On names the brokers that take the sends afterwards.
	On []string
	// Pause is as in adminclient.MoveOptions.
	Pause bool
	// Now opens and closes the shares without waiting for consumers, whatever becomes of the order of keys and of
	// broadcasting consumers.
	Now bool
	// Abandon hides a closed share although it has messages that no running consumer reads, or that cannot be counted.
	Abandon bool
	// Wait is how long applications may hold up a move. A pause without progress is given up after that time.
	Wait time.Duration
}

// Topic is one topic's part of a Migration. Its Move opens and closes the shares. Before that, it shows the new
// shares to the consumers, and afterwards it hides the closed shares when they are empty. Like a Move, it keeps nothing
// that it cannot read again: a new Topic continues or reverses an earlier one, and only begins its waits anew.
type Topic struct {
	Name string
	// Refusals say why the topic cannot move.
	Refusals []string
	Stage    Stage
	// Since is when the Stage has begun.
	Since time.Time
	// WaitsFor says what keeps the topic in its Stage. Err is the error of the last attempt to go on.
	WaitsFor string
	Err      error
	// Stalled says that the wait depends on applications, and does not end by itself after a known time.
	Stalled bool

	g         *Migration
	options   Options
	move      adminclient.HostedMove
	plannedAt time.Time
	routes    []rocketmq.Route
	brokers   []string // all that have or get a share
	paused    bool     // a pause has begun
	// resumesPause says that an earlier command has begun the pause.
	resumesPause bool
	formerList   string // the ordered list at the time of the plan
	progress     pauseProgress
	// unlisted says that this cluster has a topic of the name which RocketMQ's clients do not see.
	unlisted bool
	outdated string                       // the broker whose share a route has last shown wrongly
	steady   stopwatch[string]            // the routes
	stored   map[string]*stopwatch[int64] // api.ShareDetails.Stored, by broker
}

// Plan reads what moving some topics takes. It changes nothing.
func (g *Migration) Plan(ctx context.Context, topics []string, o Options) ([]*Topic, error) {
	o.On = union(o.On)
	known := union(g.host.BrokerNames(), []string{g.own})
	for _, name := range o.On {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("there is no broker %.127q; --on takes these names: %s", name,
				strings.Join(known, ", "))
		}
	}
	topics = union(topics)
	moves := make([]*Topic, len(topics))
	if err := each(topics, func(i int, topic string) error {
		moves[i] = &Topic{Name: topic, Since: time.Now(), g: g, options: o, stored: map[string]*stopwatch[int64]{}}
		return moves[i].locate(ctx)
	}); err != nil {
		return nil, err
	}
	if err := g.refresh(ctx, brokersOf(moves)); err != nil {
		return nil, err
	}
	return moves, each(moves, func(_ int, t *Topic) error { return t.plan(ctx) })
}

func brokersOf(moves []*Topic) (names []string) {
	for _, t := range moves {
		names = union(names, t.brokers)
	}
	return names
}

// locate finds the topic's brokers in RocketMQ's routes.
func (t *Topic) locate(ctx context.Context) (err error) {
	t.routes, err = t.g.host.Routes(ctx, t.Name)
	t.brokers = union(t.options.On, []string{t.g.own}, t.routedBrokers())
	return err
}

// routedBrokers names the brokers of RocketMQ that any name server has in the topic's route.
func (t *Topic) routedBrokers() (names []string) {
	for _, r := range t.routes {
		for _, q := range r.QueueDatas {
			if t.g.host.Broker(q.BrokerName) != nil {
				names = append(names, q.BrokerName)
			}
		}
	}
	return union(names)
}

func (t *Topic) refuse(format string, args ...any) {
	t.Refusals = append(t.Refusals, fmt.Sprintf(format, args...))
}

func (t *Topic) plan(ctx context.Context) error {
	g := t.g
	m := adminclient.NewHostedMove(g, t.Name, t.options.On, t.options.Pause)
	t.move = m
	if t.isInternal() {
		t.refuse("it belongs to a broker or to a consumer group, and only the topics of applications move")
		return nil
	}
	err := m.Read(ctx, t.brokers)
	t.plannedAt = time.Now()
	if errors.Is(err, adminclient.ErrNoTopic) {
		t.refuse("it exists neither on RocketMQ nor on %s", g.own)
		return nil
	}
	if err != nil {
		return err
	}
	if own := m.Share(g.own); own != nil && !own.Moved && len(m.Shares()) > 1 && !t.isRouted(g.own) {
		t.unlisted = true
		own.Topic.State = command.ShareClosed
	}
	t.paused = m.Survey() // StageFind waits for all consumers.
	t.paused = t.paused || len(m.From) == 0 && m.Share(g.own) != nil
	t.resumesPause = t.paused
	t.formerList = orderedList(t.routes)
	t.chooseSettings()
	if t.paused && !slices.ContainsFunc(m.To, t.isUnseen) { // The earlier command has waited for the consumers.
		t.Stage = StageSwitch
	}
	return t.check(ctx)
}

func (t *Topic) isInternal() bool {
	own := command.Settings{ClusterName: t.g.leader.ClusterName, BrokerName: t.g.own}
	return own.IsSystemTopic(t.Name) || record.OfGroup(t.Name) ||
		slices.ContainsFunc(t.hostBrokers(t.brokers), func(b *rocketmq.Broker) bool { return b.IsInternal(t.Name) })
}

// hostBrokers returns those of some brokers that are RocketMQ's.
func (t *Topic) hostBrokers(names []string) (list []*rocketmq.Broker) {
	for _, name := range names {
		if b := t.g.host.Broker(name); b != nil {
			list = append(list, b)
		}
	}
	return list
}

func (t *Topic) isRouted(broker string) bool {
	return slices.ContainsFunc(t.routes, func(r rocketmq.Route) bool {
		perm, _ := r.Perm(broker)
		return perm != 0
	})
}

// isUnseen reports whether consumers do not have a share's queues.
func (t *Topic) isUnseen(broker string) bool {
	s := t.move.Share(broker)
	return s == nil || s.Hidden() || broker == t.g.own && t.unlisted
}

// opening names the shares that begin to take sends, closing those that end it, and others all that are not wanted.
func (t *Topic) opening() []string { return except(t.move.To, t.move.From) }
func (t *Topic) closing() []string { return except(t.move.From, t.move.To) }
func (t *Topic) others() []string  { return except(t.move.Holders(), t.move.To) }

// chooseSettings completes the settings of a new share. If it replaces several shares, it gets all their queues, so
// that no consumer is left without a queue.
func (t *Topic) chooseSettings() {
	m := t.move
	m.Settings().Perm = readWrite
	m.Settings().Order = m.Settings().Order || orderedList(t.routes) != ""
	if own := m.Share(t.g.own); own != nil {
		m.Settings().DedupWindow = own.Topic.DedupWindow
	}
	if len(m.To) > 1 || len(m.From) < 2 {
		return
	}
	m.Settings().ReadQueueNums = 0
	m.Settings().WriteQueueNums = 0
	for _, broker := range m.From {
		m.Settings().ReadQueueNums += m.Share(broker).Topic.ReadQueueNums
		m.Settings().WriteQueueNums += m.Share(broker).Topic.WriteQueueNums
	}
}
