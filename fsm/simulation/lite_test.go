package simulation

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/lite"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop"
	"raftmq/fsm/pop/inflight"
	described "raftmq/fsm/settings"
)

const liteParent = "sessions"

// Each name gets half as many messages as the name before it, so the state forgets the last names, and trims end them.
var liteNames = []string{"p", "q", "r", "s", "t", "u", "v"}

// liteGroup is a consumer group that is bound to the parent.
type liteGroup struct {
	name                        string
	consumers                   int
	exclusive, wildcard, asleep bool
}

var liteGroups = []liteGroup{
	{name: "lite-shared", consumers: 2},
	{name: "lite-exclusive", consumers: 2, exclusive: true},
	{name: "lite-wildcard", consumers: 1, wildcard: true},
	{name: "lite-asleep", consumers: 1, wildcard: true, asleep: true},
}

func (g liteGroup) inParent() inflight.Subscription {
	return inflight.Subscription{Topic: liteParent, Group: g.name}
}

// openLite creates the parent and its consumer groups, and starts their applications.
func (w *world) openLite() {
	w.books.lite = liteBooks{sent: map[int64]string{}, consumed: map[liteCopy]time.Duration{}}
	w.await(func() error {
		_, err := invoke(w, func(ctx context.Context, p *process) (any, error) { return nil, p.createLite(ctx) })
		return err
	})
	for _, g := range liteGroups {
		for number := range g.consumers {
			c := &liteConsumer{w: w, liteGroup: g, number: number, names: map[string]bool{}}
			c.luck = newDice(w.seed, w.plan.Uint64())
			go c.run()
		}
	}
	luck := newDice(w.seed, w.plan.Uint64())
	w.books.producers.Go(func() { w.produceLite(luck) })
}

func (p *process) createLite(ctx context.Context) error {
	parent := metadata.Topic{Topic: described.NewTopic(liteParent)}
	parent.MessageType, parent.ReadQueueNums, parent.WriteQueueNums = described.Lite, queues, queues
	changes := p.tables.TopicChanges(parent, 1)
	for _, g := range liteGroups {
		group := metadata.Group{GroupConfig: command.DefaultGroup(g.name)}
		group.LiteParent, group.LiteExclusive, group.LiteWildcard = liteParent, g.exclusive, g.wildcard
		more, err := p.tables.GroupChanges(group, 1)
		if err != nil {
			return err
		}
		changes = append(changes, more...)
	}
	return p.broker.Commit(ctx, changes...)
}

func (w *world) produceLite(luck dice) {
	for n := 0; w.holds(func() bool { return !w.books.stopping }); n++ {
		i := 0
		for i < len(liteNames)-1 && luck.chance(0.5) {
			i++
		}
		w.books.producers.Go(func() { w.sendLite(liteNames[i], fmt.Sprint(liteNames[i], n)) })
		time.Sleep(luck.upTo(3 * max(w.timeout, 100*time.Millisecond)))
	}
}

func (w *world) sendLite(name, body string) {
	m := &messaging.Send{Message: record.Message{Topic: []byte(liteParent), QueueID: -1, BornHost: host}}
	m.Message.Body, m.Message.Properties = []byte(body), record.AppendProperty(nil, record.PropertyLiteTopic, name)
	position, err := invoke(w, func(ctx context.Context, p *process) (int64, error) {
		return pop.Await(ctx, func(done func(int64, error)) {
			m.Done = func(err error) { done(m.PhyOffset, err) }
			p.broker.sending <- struct{}{}
			defer func() { <-p.broker.sending }()
			if err := p.broker.Send(m); err != nil {
				m.Done(err)
			}
		})
	})
	if err == nil {
		w.locked(func() { w.books.lite.sent[position] = body })
	}
}

// liteConsumer changes its names at random. After the faults it wants all names.
type liteConsumer struct {
	liteGroup
	w    *world
	luck dice
	// A change without a response may take effect at any later time, so the consumer then begins another life.
	number, life int
	names        map[string]bool
}

func (c *liteConsumer) id() string { return fmt.Sprint(c.number, "-", c.life) }

func (c *liteConsumer) run() {
	w := c.w
	for idle := false; w.holds(func() bool { return !w.books.closed }); {
		stopping := w.holds(func() bool { return w.books.stopping })
		switch {
		case c.asleep && !stopping:
			time.Sleep(time.Second)
			continue
		case c.wildcard:
		case stopping:
			c.change(command.LiteAdd, liteNames...)
		case c.luck.chance(0.2):
			c.change(oneOf(c.luck, command.LiteAdd, command.LiteAdd, command.LiteRemove), oneOf(c.luck, liteNames...))
		case idle:
			c.change(command.LiteReplace, slices.Collect(maps.Keys(c.names))...)
		}
		batch, err := c.receive()
		idle = err == nil && len(batch) == 0
		c.work(batch)
	}
}

func (c *liteConsumer) change(action command.LiteAction, names ...string) {
	change := lite.Change{Action: action, Names: names}
	change.Subscription, change.Client = c.inParent(), c.id()
	republish := c.luck.chance(0.05)
	_, err := invoke(c.w, func(ctx context.Context, p *process) (any, error) {
		if republish {
			p.broker.Lite.Republish()
		}
		return nil, p.broker.Pop.SubscribeLite(ctx, change)
	})
	if err != nil {
		c.life++
	}
	for _, name := range names {
		if action == command.LiteRemove {
			delete(c.names, name)
		} else {
			c.names[name] = true
		}
	}
}

// liteDelivery is a lite message that a consumer holds.
type liteDelivery struct {
	liteCopy
	name   string
	link   record.LiteLink
	handle pop.Handle
}

func (c *liteConsumer) receive() ([]liteDelivery, error) {
	w := c.w
	req := w.request(group{name: c.name}, liteParent)
	req.Client = c.id()
	var start time.Duration
	w.locked(func() { start = w.nowLocked() })
	batch, err := invoke(w, func(ctx context.Context, p *process) (batch []liteDelivery, _ error) {
		b, err := p.broker.Pop.ReceiveLite(ctx, req, "")
		if err != nil {
			return nil, err
		}
		defer b.Release()
		for _, m := range b.Messages {
			link, name, _ := record.LiteLinkOf(m.Record)
			batch = append(batch, liteDelivery{liteCopy{c.name, m.Record.PhyOffset()}, string(name), link, m.Handle})
		}
		return batch, nil
	})
	w.locked(func() { c.checkBatchLocked(batch, start) })
	return batch, err
}

// work leaves the rest of a stream after a message that is not known to be finished.
func (c *liteConsumer) work(batch []liteDelivery) {
	left := map[int64]bool{}
	for _, d := range batch {
		if !left[d.link.Stream] {
			left[d.link.Stream] = !c.listen(d)
		}
	}
}

func (c *liteConsumer) listen(d liteDelivery) (finished bool) {
	w := c.w
	if c.luck.chance(0.05) {
		suspend := c.luck.chance(0.5)
		soon := pop.Change{Invisible: 100 * time.Millisecond, Suspend: suspend, Failed: !suspend}
		_, _ = invoke(w, func(ctx context.Context, p *process) (pop.Handle, error) { // Otherwise its time passes.
			return p.broker.Pop.ChangeInvisible(ctx, c.name, liteParent, d.handle, soon)
		})
		return false
	}
	w.locked(func() { w.consumeLiteLocked(d) })
	stale, err := invoke(w, func(ctx context.Context, p *process) ([]bool, error) {
		return p.broker.Pop.Ack(ctx, c.name, liteParent, []pop.Handle{d.handle})
	})
	if err != nil || stale[0] {
		return false
	}
	w.locked(func() { w.books.lite.consumed[d.liteCopy] = w.nowLocked() })
	return true
}
