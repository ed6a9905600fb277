package workload

import (
	"context"
	"errors"
	"fmt"

	"raftmq/jepsen/cluster"
	"raftmq/jepsen/history"
)

// Quiet is a topic beside a workload's, with one message before the load and one after it. Its consumer group is
// stopped in between, so the first message is old when it is consumed. It needs a history of its own.
type Quiet struct{ books Books }

const (
	quietTopic  = "quiet"
	quietGroup  = "quiet-group"
	quietQueues = 2
)

// StartQuiet creates the topic and its consumer group, and sends the first message.
func StartQuiet(ctx context.Context, c *cluster.Cluster, rec *history.Recorder) (*Quiet, error) {
	q := &Quiet{Books{Cluster: c, Rec: rec, Topic: quietTopic}}
	if err := CreateTopic(ctx, c.RunningAddrs(), quietTopic, quietQueues); err != nil {
		return nil, err
	}
	if err := q.books.join(ctx, q.consumer()); err != nil {
		return nil, err
	}
	return q, q.send(ctx, 0)
}

// consumer begins at the end, so it gets the first message only if the cluster has kept its starting position.
func (q *Quiet) consumer() popper {
	p := q.books.popping(quietGroup, false)
	p.header.FromFirst = false
	return p
}

func (q *Quiet) send(ctx context.Context, queue int32) error {
	c, attempt := &Caller{Name: "quiet-p"}, 0
	return q.books.atLeader(ctx, c, func() error {
		attempt++
		m := NewMessage(fmt.Sprintf("quiet-%d-%d", queue, attempt), 100)
		if _, ok := c.Send(ctx, q.books.Rec, quietTopic, queue, m, nil); !ok {
			return errors.New("workload: the quiet topic does not take a message")
		}
		return nil
	})
}

// Finish sends the second message, lets the consumer group consume, and closes its books.
func (q *Quiet) Finish(ctx context.Context) error {
	if err := q.send(ctx, 1); err != nil {
		return err
	}
	q.books.finish(ctx, q.consumer())
	for _, n := range q.books.Cluster.Nodes() { // The check needs to know whether the first message has expired.
		if n.Running() {
			DrainTopic(ctx, q.books.Rec, n, quietTopic, quietQueues)
		}
	}
	return nil
}
