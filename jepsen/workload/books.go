package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"raftmq/commitlog/record"
	"raftmq/jepsen/cluster"
	"raftmq/jepsen/history"
	"raftmq/scripts/accounted"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

const (
	// booksPause is the time between two readings of figures that are not final yet.
	booksPause = 50 * time.Millisecond
	// booksPatience is for the last reading after the time for consumers is over.
	booksPatience = 10 * time.Second
)

// Books records what the product reports of the groups of a topic, for the check of Accounted-For. What cannot be read
// is missing in the history, and the check says so.
type Books struct {
	Cluster *cluster.Cluster
	Rec     *history.Recorder
	Topic   string
	Spread  bool // the home group has the topic too
}

// Subscribed records that a group has its starting position.
func (b *Books) Subscribed(group string, s history.Subscription) {
	b.Rec.Add(history.Op{
		Kind:         history.Subscribe,
		Process:      "harness",
		Outcome:      history.OK,
		Group:        group,
		Topic:        b.Topic,
		Subscription: &s,
	})
}

// Report records the figures of a group.
func (b *Books) Report(ctx context.Context, group string) {
	if op, ok := b.read(ctx, group); ok {
		b.Rec.Add(op)
	}
}

// Close waits until the product says that a group has consumed everything, at most until ctx ends. Then it records the
// group's figures and its dead letters. The group's consumers must run meanwhile.
func (b *Books) Close(ctx context.Context, group string) {
	op, ok := b.read(ctx, group)
	for ok && op.Figures.Lag+op.Figures.WaitingRetries > 0 && sleep(ctx, booksPause) {
		op, ok = b.read(ctx, group)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), booksPatience)
	defer cancel()
	if !ok {
		op, ok = b.read(ctx, group)
	}
	letters, err := b.readTopic(ctx, record.DLQPrefix+group)
	if !ok || err != nil {
		return
	}
	for _, d := range letters {
		letter := d.op(history.Dead, "harness", "")
		letter.Group, letter.Topic, letter.Offset = group, b.Topic, d.Origin
		b.Rec.Add(letter)
	}
	op.Kind = history.LastReport
	b.Rec.Add(op)
}

// read asks until it has figures from a moment in which no message has moved, or ctx ends.
func (b *Books) read(ctx context.Context, group string) (op history.Op, ok bool) {
	for {
		op = history.Op{Kind: history.Report, Process: "harness", Outcome: history.OK, Group: group, Topic: b.Topic}
		op.Start = b.Rec.Now()
		figures, err := b.figures(ctx, group)
		if op.Figures, op.End = &figures, b.Rec.Now(); err == nil || !sleep(ctx, booksPause) {
			return op, err == nil
		}
	}
}

// figures adds up those of the broker groups that have the topic.
func (b *Books) figures(ctx context.Context, group string) (accounted.Figures, error) {
	sum, err := figuresOf(ctx, b.Cluster, group)
	if err != nil || !b.Spread {
		return sum, err
	}
	home, err := figuresOf(ctx, b.Cluster.Home(), group)
	sum.Lag, sum.InFlight, sum.Lost = sum.Lag+home.Lag, sum.InFlight+home.InFlight, sum.Lost+home.Lost
	sum.WaitingRetries, sum.DeadLetters = sum.WaitingRetries+home.WaitingRetries, sum.DeadLetters+home.DeadLetters
	return sum, err
}

// figuresOf asks the leader. A message moves between queues by way of the commit log, so that must stand still.
func figuresOf(ctx context.Context, c *cluster.Cluster, group string) (none accounted.Figures, _ error) {
	ctx, cancel := context.WithTimeout(ctx, rawPullTimeout)
	defer cancel()
	leader, err := c.Leader(ctx)
	if err != nil {
		return none, err
	}
	var page api.GroupPage
	before, err := leader.Status(ctx)
	err = errors.Join(err, leader.Admin(ctx, api.ListGroups.Code, api.ListRequest{Group: group}, &page))
	after, aerr := leader.Status(ctx)
	i := slices.IndexFunc(page.Groups, func(g api.GroupSummary) bool { return g.Group == group })
	switch err = errors.Join(err, aerr); {
	case err != nil:
		return none, err
	case i < 0 || !before.Ready || !after.Ready || before.Term != after.Term || before.DispatchedTo < after.LogMax:
		return none, fmt.Errorf("workload: %s has no settled figures of %s", leader.ID, group)
	}
	g := &page.Groups[i]
	return accounted.Figures{
		Lag:            g.Lag,
		InFlight:       g.InFlight,
		WaitingRetries: g.WaitingRetries,
		DeadLetters:    g.DeadLetters,
		Lost:           g.Lost,
	}, nil
}

// readTopic reads the only queue of a topic that the broker creates when it needs it. It tries until ctx ends.
func (b *Books) readTopic(ctx context.Context, topic string) (read []Delivery, err error) {
	for {
		leader, err := b.Cluster.Leader(ctx)
		if err != nil {
			return nil, err
		}
		var c *client.Client
		if c, err = leader.Dial(ctx); err == nil {
			read = nil
			_, err = ReadQueue(ctx, c, "jepsen-drain", topic, 0, func(d Delivery) { read = append(read, d) })
			_ = c.Close()
		}
		if err == nil || errors.Is(err, errNoTopic) {
			return read, nil
		}
		if !sleep(ctx, booksPause) {
			return nil, err
		}
	}
}

// CreateGroup creates a group with some further fields of its settings, in JSON.
func CreateGroup(ctx context.Context, addrs []string, group, settings string) error {
	cl := client.NewCluster(addrs)
	defer cl.Close()
	names, err := cl.BrokerNames(ctx)
	for _, name := range names {
		resp, err := cl.InvokeBroker(ctx, name, &remoting.Command{
			Code: remoting.RequestUpdateAndCreateSubscriptionGroup,
			Body: fmt.Appendf(nil, `{"groupName":%q,%s}`, group, settings),
		})
		if err != nil || resp.Code != remoting.ResponseSuccess {
			return fmt.Errorf("workload: create group %s: %v, %w", group, resp, err)
		}
	}
	return err
}
