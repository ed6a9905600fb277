package tool

import (
	"context"
	"fmt"
	"slices"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/commitlog/record"
	"raftmq/commitlog/suggest"
	"raftmq/transport/adminclient"
)

// liteRouteAge is for how long a sender trusts the queues of a LITE topic. A pause of the topic lasts longer.
const liteRouteAge = 10 * time.Second

func (l *line) liteTopic() string {
	name, _ := record.Property(l.properties, record.PropertyLiteTopic)
	return string(name)
}

// findQueues returns the topic's queues, and notes whether the topic has the type LITE.
func (p *lineProducer) findQueues(ctx context.Context, first line) ([]brokerQueue, error) {
	queues, err := writeQueues(ctx, p.s.Cluster, p.o.topic)
	if err != nil {
		return nil, err
	}
	p.isParent, err = adminclient.New(p.s.Cluster).Lite().IsParent(ctx, p.o.topic)
	switch {
	case err != nil:
		return nil, err
	case !p.isParent && p.o.liteTopic != "":
		return nil, fmt.Errorf("--lite-topic needs a topic of type LITE; to make such a topic, run %s",
			suggest.Command("topic create", p.o.topic, "--message-type", "LITE"))
	case !p.isParent:
		return queues, nil
	case first.liteTopic() == "":
		p.s.Warn("topic " + p.o.topic + " has the type LITE, and its bound consumer groups do not get a message " +
			"without --lite-topic")
	}
	return p.wholeList(ctx)
}

func (p *lineProducer) wholeList(ctx context.Context) (queues []brokerQueue, _ error) {
	route, err := cli.RouteWithRetry(ctx, p.s.Cluster, p.o.topic)
	if err != nil {
		return nil, err
	}
	for _, q := range adminclient.WholeList(route.QueueDatas) {
		queues = append(queues, brokerQueue{q.Broker, q.ID})
	}
	if len(queues) == 0 {
		return nil, fmt.Errorf("topic %s has no writable queue", p.o.topic)
	}
	return queues, nil
}

// checkLiteQueues fails when the names of a LITE topic belong to other queues than at the start.
func (q *queueSender) checkLiteQueues(ctx context.Context) error {
	if !q.p.isParent || time.Since(q.checked) < liteRouteAge {
		return nil
	}
	queues, err := q.p.wholeList(ctx)
	if err != nil {
		return err
	}
	if !slices.EqualFunc(queues, q.p.senders, func(is brokerQueue, was *queueSender) bool { return is == was.queue }) {
		return fmt.Errorf("the queues of topic %s have changed, so its lite topics have moved: run the command "+
			"again for the remaining lines", q.p.o.topic)
	}
	q.checked = time.Now()
	return nil
}
