package workload

import (
	"context"
	"fmt"
	"time"

	"raftmq/jepsen/history"
	"raftmq/transport/remoting"
)

// backlogConsumers is how many consumers share what a group that pops has left.
const backlogConsumers = 4

// popping returns the consumer of a group that pops the topic from its first message on, and fails nothing.
func (b *Books) popping(group string, ordered bool) popper {
	return popper{&Caller{Name: group + "-c"}, popWorker{rec: b.Rec, ordered: ordered},
		popHeader(group, b.Topic, ordered)}
}

// atLeader calls try with a connection to the leader until it succeeds or ctx ends.
func (b *Books) atLeader(ctx context.Context, c *Caller, try func() error) error {
	for {
		leader, err := b.Cluster.Leader(ctx)
		if err != nil {
			return err
		}
		if c.Conn, err = leader.Dial(ctx); err == nil {
			err = try()
			_ = c.Conn.Close()
		}
		if err == nil || !sleep(ctx, booksPause) {
			return err
		}
	}
}

// join pops once, which gives a new group its starting position.
func (b *Books) join(ctx context.Context, p popper) error {
	p.Caller, p.header.MaxMsgNums, p.header.PollTime = &Caller{Name: p.Name}, 1, 0
	if err := b.atLeader(ctx, p.Caller, func() error { return p.consume(ctx) }); err != nil {
		return fmt.Errorf("workload: first receive of %s: %w", p.header.ConsumerGroup, err)
	}
	s := history.Subscription{FromEnd: !p.header.FromFirst}
	if p.header.Expression != "" {
		s.Tags = []string{p.header.Expression}
	}
	b.Subscribed(p.header.ConsumerGroup, s)
	return nil
}

// finish lets a group pop all that it has left, and closes its books.
func (b *Books) finish(ctx context.Context, p popper) {
	for i := range backlogConsumers {
		p.Caller = &Caller{Name: fmt.Sprint(p.header.ConsumerGroup, "-last", i+1)}
		defer p.start(ctx, b.Cluster.ClientAddrs(), i).Close()
	}
	b.Close(ctx, p.header.ConsumerGroup)
}

// FinishPopping is for a group that has used Caller.Pop. It records how much the group has left, lets it consume that,
// and closes its books.
func (b *Books) FinishPopping(ctx context.Context, group string, ordered bool) error {
	p := b.popping(group, ordered)
	if err := b.join(ctx, p); err != nil {
		return err
	}
	b.Report(ctx, group)
	b.finish(ctx, p)
	return nil
}

// sleeper is the group of the retention workload that consumes nothing while the load lasts, and so loses messages.
func (w *Queue) sleeper() string { return w.cfg.Topic + "-sleeper" }

// putToSleep creates that group, with the offset 0 in each queue.
func (w *Queue) putToSleep(ctx context.Context) error {
	if err := CreateGroup(ctx, w.cluster.ClientAddrs(), w.sleeper(), `"consumeEnable":true`); err != nil {
		return err
	}
	c := &Caller{}
	for q := range int32(w.cfg.Queues) {
		commit := commitRequest(&history.Op{Group: w.sleeper(), Topic: w.cfg.Topic, Queue: q})
		err := w.books.atLeader(ctx, c, func() error {
			ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
			defer cancel()
			resp, err := c.invoke(ctx, commit)
			if err == nil && resp.Code != remoting.ResponseSuccess {
				err = fmt.Errorf("workload: commit of %s: code %d, %s", w.sleeper(), resp.Code, resp.Remark)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	w.books.Subscribed(w.sleeper(), history.Subscription{Pulls: true})
	return nil
}

// wakeSleeper lets that group consume what is still there, and closes its books.
func (w *Queue) wakeSleeper(ctx context.Context) {
	var queues []int32
	for q := range int32(w.cfg.Queues) {
		queues = append(queues, q)
	}
	c := NewRawConsumer(ctx, w.cluster.ClientAddrs(), 0, w.sleeper(), w.cfg.Topic, queues, func(d Delivery) {
		op := d.op(history.Receive, w.sleeper()+"-c", d.Node)
		op.Group = w.sleeper()
		w.rec.Add(op)
	})
	defer c.Close()
	w.books.Close(ctx, w.sleeper())
}
