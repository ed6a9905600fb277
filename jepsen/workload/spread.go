package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"raftmq/jepsen/checker"
	"raftmq/jepsen/cluster"
	"raftmq/jepsen/history"
	"raftmq/transport/client"
)

// Spread is the gRPC workload on a topic in two broker groups. As the kind reshare, the topic begins in one group and
// keeps moving, and one consumer group is offline all that time.
type Spread struct {
	*Queue
	wake func() error // starts the consumer of that group
}

// SetUp creates the shares and starts the consumers.
func (s *Spread) SetUp(ctx context.Context) error {
	if s.cfg.Kind == checker.Spread {
		home := s.cluster.Home().ClientAddrs()
		if err := CreateTopic(ctx, home, s.cfg.Topic, s.cfg.Queues, s.cfg.Attributes...); err != nil {
			return err
		}
		create := s.cluster.Command(ctx, "topic", "create", checker.OrderedTopic, "--order", "--on", "all")
		if out, err := create.CombinedOutput(); err != nil {
			return fmt.Errorf("create the ordered topic: %w: %s", err, out)
		}
	}
	if err := s.Queue.SetUp(ctx); err != nil || s.cfg.Kind == checker.Spread {
		return err
	}
	// The last group has received once, which fixes where it begins.
	last := len(s.groups) - 1
	for _, c := range s.consumers[last*s.cfg.Consumers:] {
		c.Close()
	}
	s.consumers = s.consumers[:last*s.cfg.Consumers]
	s.wake = func() error {
		c, err := s.newConsumer(ctx, s.cluster.BrokerAddrs(), last, 0)
		if err == nil {
			s.consumers = append(s.consumers, c)
		}
		return err
	}
	return nil
}

// Produce sends, and meanwhile watches the routes or changes the shares.
func (s *Spread) Produce(ctx context.Context) (err error) {
	var wg sync.WaitGroup
	if s.cfg.Kind == checker.Reshare {
		wg.Go(func() { s.reshare(ctx) })
	} else {
		for _, n := range s.cluster.AllNodes() {
			wg.Go(func() { s.watchRoutes(ctx, n, s.cfg.Topic) })
			wg.Go(func() { s.watchRoutes(ctx, n, checker.OrderedTopic) })
		}
	}
	err = s.Queue.Produce(ctx)
	if wg.Wait(); s.wake != nil {
		err = errors.Join(err, s.wake())
	}
	return err
}

// Drain reads nothing: the checks of single queues know only one broker group.
func (s *Spread) Drain(context.Context) {}

// watchRoutes records the list of queues that a producer would make of a node's routes.
func (s *Spread) watchRoutes(ctx context.Context, n *cluster.Node, topic string) {
	asked := client.NewCluster([]string{n.Addrs.Client})
	defer asked.Close()
	for sleep(ctx, 200*time.Millisecond) {
		route, err := asked.StockRoute(ctx, topic)
		if err != nil {
			continue
		}
		op := history.Op{Kind: history.Get, Process: "routes", Outcome: history.OK, Node: n.ID, Topic: topic}
		for _, q := range route.QueueDatas {
			if _, led := route.Leader(q.BrokerName); led {
				op.Detail += fmt.Sprintf("%s:%d ", q.BrokerName, q.WriteQueueNums)
			}
		}
		s.rec.Add(op)
	}
}

// reshare moves the topic from group to group. It kills each command at a random moment, and repeats it.
func (s *Spread) reshare(ctx context.Context) {
	rng := rand.New(rand.NewPCG(s.cfg.Seed, 36))
	both := cluster.BrokerGroup + "," + cluster.HomeGroup
	places := []string{both, cluster.HomeGroup, both, cluster.BrokerGroup}
	for turn := 0; sleep(ctx, 2*time.Second); turn++ {
		place := places[turn%len(places)]
		op := s.rec.Begin(history.Op{Kind: history.Put, Process: "operator", Topic: s.cfg.Topic, Detail: place})
		limit := time.Duration(rng.Int64N(int64(300 * time.Millisecond)))
		for ; op.Outcome != history.OK && ctx.Err() == nil; limit = time.Minute {
			running, cancel := context.WithTimeout(ctx, limit)
			out, err := s.cluster.Command(running, "topic", "set", s.cfg.Topic, "--on", place).CombinedOutput()
			if cancel(); err == nil {
				op.Outcome = history.OK
			} else {
				op.Error = fmt.Sprint(err, ": ", strings.TrimSpace(string(out)))
				sleep(ctx, 200*time.Millisecond)
			}
			op.Attempts++
		}
		s.rec.End(op)
	}
}
