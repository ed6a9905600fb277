package drill

import (
	"context"
	"fmt"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/jepsen/workload"
	"raftmq/scripts/testkit/fakerocketmq"
	"raftmq/transport/api"
)

// patience is how long a drill waits for something that the nodes or the clients do. Their times are real ones.
const patience = 3 * time.Minute

// Every site has steady traffic in one topic, which a healthy group reads. Incidents of consumers hit a second group.
const (
	topic        = "orders"
	healthyGroup = "shipping"
	sickGroup    = "billing"
)

// site is where one drill takes place. As with testing.T, a method that fails ends the drill's goroutine.
type site struct {
	Config
	ctx        context.Context
	drill      Drill
	dir        string
	cluster    *cluster.Cluster
	prometheus prometheus
	nameServer *fakerocketmq.NameServer // only in rocketMQDrills

	ends []func()
	err  error
}

// scaled converts a duration of the shipped rules to the drill's time.
func (s *site) scaled(d time.Duration) time.Duration { return d / time.Duration(s.Factor) }

// atEnd makes f run when the drill ends, before those that were given earlier.
func (s *site) atEnd(f func()) { s.ends = append(s.ends, f) }

func (s *site) must(err error) {
	if err != nil {
		s.err = err
		runtime.Goexit()
	}
}

func (s *site) sleep(d time.Duration) {
	select {
	case <-time.After(d):
	case <-s.ctx.Done():
		s.must(s.ctx.Err())
	}
}

// await waits until check returns nil. It allows for a duration of the rules, and for patience.
func (s *site) await(what string, rules time.Duration, check func() error) {
	limit := s.scaled(rules) + patience
	for end := time.Now().Add(limit); ; s.sleep(time.Second) {
		err := check()
		if err == nil {
			return
		} else if time.Now().After(end) {
			s.must(fmt.Errorf("waited %v until %s: %w", limit, what, err))
		}
	}
}

// every calls f again and again in the background, until stop is called or the drill ends.
func (s *site) every(pause time.Duration, f func(ctx context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for ctx.Err() == nil {
			f(ctx)
			select {
			case <-time.After(pause):
			case <-ctx.Done():
			}
		}
	})
	stop = func() { cancel(); wg.Wait() }
	s.atEnd(stop)
	return stop
}

// limited is a context for one step that could hang.
func (s *site) limited() context.Context {
	ctx, cancel := context.WithTimeout(s.ctx, patience)
	s.atEnd(cancel)
	return ctx
}

// try runs a command of raftmq against the cluster, and returns all that it prints.
func (s *site) try(input string, args ...string) (string, error) {
	cmd := exec.CommandContext(s.limited(), s.Binary, args...)
	cmd.Env = []string{"RAFTMQ_NAME_SERVERS=" + strings.Join(s.cluster.ClientAddrs(), ";")}
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("raftmq %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return string(out), err
}

// raftmq runs a command that must succeed.
func (s *site) raftmq(args ...string) {
	_, err := s.try("", args...)
	s.must(err)
}

func (s *site) node(id string) *cluster.Node { return s.cluster.Node(id) }

func (s *site) running() (nodes []*cluster.Node) {
	for _, n := range s.cluster.Nodes() {
		if n.Running() {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// leader waits until all running nodes agree on one.
func (s *site) leader() *cluster.Node {
	n, err := s.cluster.WaitServing(s.limited())
	s.must(err)
	return n
}

// restart stops a node if it runs, and starts it with other flags of its own.
func (s *site) restart(n *cluster.Node, flags ...string) {
	if n.Running() {
		s.must(n.Stop(s.limited()))
	}
	n.Flags = flags
	s.must(n.Start())
	s.leader()
}

// catchUp waits until the running nodes have all that the leader has now.
func (s *site) catchUp() {
	leader, err := s.leader().Status(s.limited())
	s.must(err)
	for _, n := range s.running() {
		_, err := n.WaitStatus(s.limited(), "it has caught up", func(st api.NodeStatus) bool {
			return st.AppliedIndex >= leader.AppliedIndex
		})
		s.must(err)
	}
}

// snapshot makes the running nodes drop from their Raft logs what they have applied.
func (s *site) snapshot() {
	for _, n := range s.running() {
		s.must(n.Admin(s.limited(), api.TakeSnapshot.Code, struct{}{}, nil))
	}
}

// clientName is unique in this process, because stock clients of one name share their connections.
func (s *site) clientName(role string) string { return s.drill.Name + "-" + role }

// produce sends a message of a size after each pause. Sends that fail are part of most incidents, and are not repeated.
func (s *site) produce(topic string, size int, pause time.Duration) (stop func()) {
	sender := workload.NewRawSender(s.cluster.ClientAddrs(), s.clientName(topic), topic, 0)
	if s.drill.stock {
		sender.Close()
		var err error
		sender, err = workload.NewStockSender(s.cluster.ClientAddrs(), s.clientName(topic), topic)
		s.must(err)
	}
	s.atEnd(sender.Close)
	return s.every(pause, func(ctx context.Context) { _, _ = sender.Send(ctx, workload.NewMessage("good", size)) })
}

// fill stores so many MiB in a new topic.
func (s *site) fill(topic string, mebibytes int) {
	s.raftmq("topic", "create", topic, "--queues", "1")
	_, err := s.try(strings.Repeat(strings.Repeat("x", 32<<10)+"\n", 32*mebibytes), "produce", "--topic", topic)
	s.must(err)
}

// consume starts a stock consumer of the steady traffic, which fails what it does not accept.
func (s *site) consume(group string, retries int32, accept func(workload.Delivery) bool) {
	c, err := workload.NewFailingConsumer(s.cluster.ClientAddrs(), s.clientName(group), group, topic, retries, accept)
	s.must(err)
	s.atEnd(c.Close)
}

func acceptAll(workload.Delivery) bool { return true }

// readOne gives a group an offset in the steady traffic, and leaves it without a consumer.
func (s *site) readOne(group string) {
	s.raftmq("consume", "--topic", topic, "--group", group, "--max", "1")
}
