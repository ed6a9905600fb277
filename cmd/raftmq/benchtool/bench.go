// Package benchtool has "raftmq bench", which measures a running cluster over its ordinary wire protocol.
package benchtool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"sync"
	"time"

	"raftmq/cmd/raftmq/benchtool/payload"
	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/quantity"
	"raftmq/fsm/settings"
	"raftmq/transport/adminclient"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Values of --mode.
const (
	benchProduce = "produce"
	benchConsume = "consume"
	benchBoth    = "both"
)

// benchOptions are bench's flags.
type benchOptions struct {
	topic       string
	create      bool
	queues      int
	size        int64
	body        string
	connections int
	inFlight    int
	batch       int
	rate        float64
	duration    time.Duration
	warmup      time.Duration
	mode        string
	pullBatch   int
	from        string
	group       string
	serialize   string
	uniqueKeys  bool
	asJSON      bool
}

// NewCommand returns "raftmq bench".
func NewCommand() *cobra.Command {
	var flags cli.Flags
	var o benchOptions
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Measure throughput and latency of RaftMQ or any RocketMQ broker",
		Long: `Sends messages over pipelined connections, or reads a topic. It reports throughput, latency
percentiles, errors by code and the longest time without an acknowledged send. It uses the plain
RocketMQ protocol and follows leader changes.

Without --rate, each connection keeps --in-flight requests open and sends the next one when a
response arrives (closed loop). With --rate, requests are sent on a fixed schedule and latency
counts from the scheduled time, so a stall shows in every request that it delays (open loop).

The consumer uses one connection per queue. It starts at the first message and stops when it has
read all messages that existed at its start.`,
		Example: `  raftmq bench --create --topic speed --size 1KiB --duration 30s
  raftmq bench --topic speed --connections 1 --in-flight 1            # one synchronous client
  raftmq bench --topic speed --rate 10000 --duration 60s
  raftmq bench --topic speed --mode consume
  raftmq bench --name-servers 10.0.0.9:9876 --topic speed --batch 16  # a RocketMQ broker`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := o.validate(cmd.Flags().Changed); err != nil {
				return err
			}
			try, err := flags.Attempt(cli.NeedLeader)
			if err != nil {
				return err
			}
			ctx, cancel := cli.UntilSignal(cmd)
			defer cancel()
			return runBench(ctx, try, flags.Timeout, &o, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	flags.Register(cmd, 10*time.Second, "a request fails if it gets no response within this time")
	o.register(cmd.Flags())
	return cmd
}

func (o *benchOptions) register(fs *pflag.FlagSet) {
	fs.StringVar(&o.topic, "topic", "raftmq-bench", "`topic` to send to or read")
	fs.BoolVar(&o.create, "create", false, "create the topic first if it does not exist, or change it to --queues")
	fs.IntVar(&o.queues, "queues", 0, "`number` of queues to use (default all; a topic that --create creates has 8)")
	setting.SizeVar(fs, &o.size, "size", setting.KiB, "`size` of a message body")
	fs.StringVar(&o.body, "body", payload.Random,
		"`kind` of body: random, which cannot be compressed, or json, the orders of a shop; all bodies differ")
	fs.IntVar(&o.connections, "connections", 4, "`number` of connections that send")
	fs.IntVar(&o.inFlight, "in-flight", 256, "`number` of requests that each connection keeps open")
	fs.IntVar(&o.batch, "batch", 1, "`number` of messages per request")
	fs.Float64Var(&o.rate, "rate", 0,
		"messages per second over all connections, on schedule; 0 sends as fast as responses arrive")
	fs.DurationVar(&o.duration, "duration", 10*time.Second, "how long to measure")
	fs.DurationVar(&o.warmup, "warmup", 2*time.Second, "how long to send before measuring")
	fs.StringVar(&o.mode, "mode", benchProduce, "`mode`: produce, consume or both")
	fs.IntVar(&o.pullBatch, "pull-batch", 32, "`number` of messages to request per pull")
	fs.StringVar(&o.from, "from", "", "where to begin reading: first or last (default first; last with --mode both)")
	fs.StringVar(&o.group, "group", "raftmq-bench", "consumer `group` to read as; nothing is committed")
	fs.StringVar(&o.serialize, "serialize", "json",
		"header `format`: json, the default of stock clients, or rocketmq (binary)")
	fs.BoolVar(&o.uniqueKeys, "unique-keys", false, "give each message a UNIQ_KEY property, as stock clients do")
	fs.BoolVar(&o.asJSON, "json", false, "print the result as JSON")
}

func (o *benchOptions) validate(changed func(string) bool) error {
	var errs []error
	check := func(flag string, value any, kind setting.Kind) {
		if err := kind.CheckFlag(flag, value); err != nil {
			errs = append(errs, err)
		}
	}
	if o.mode != benchProduce && o.mode != benchConsume && o.mode != benchBoth {
		errs = append(errs, setting.FlagError("mode", o.mode, "allowed: produce, consume and both"))
	}
	if err := adminclient.CheckName(o.topic, remoting.MaxTopicLen); err != nil {
		errs = append(errs, setting.FlagError("topic", o.topic, err.Error()))
	}
	if err := adminclient.CheckName(o.group, remoting.MaxGroupLen); err != nil {
		errs = append(errs, setting.FlagError("group", o.group, err.Error()))
	}
	if o.serialize != "json" && o.serialize != "rocketmq" {
		errs = append(errs, setting.FlagError("serialize", o.serialize, "allowed: json and rocketmq"))
	}
	if err := o.checkBody(); err != nil {
		errs = append(errs, err)
	}
	if o.from == "" && o.mode == benchBoth {
		o.from = cli.FromLast
	}
	from, err := cli.ParseFrom(cmp.Or(o.from, cli.FromFirst))
	if err != nil {
		errs = append(errs, err)
	}
	o.from = from
	least := 0
	if o.create && changed("queues") {
		least = 1
	}
	check("queues", o.queues, setting.Number(least, cli.MaxTopicQueues))
	check("connections", o.connections, setting.Number(1, 4096))
	check("in-flight", o.inFlight, setting.Number(1, maxSlots))
	check("batch", o.batch, setting.Number(1, 4096))
	check("pull-batch", o.pullBatch, setting.Number(1, 4096))
	check("size", o.size, setting.Size(1, maxRequestBody))
	if total := o.size * int64(o.batch); total > maxRequestBody && len(errs) == 0 {
		errs = append(errs, setting.FlagError("batch", o.batch,
			fmt.Sprintf("contradicts --size %s: a request carries at most %s", quantity.FormatSize(o.size),
				quantity.FormatSize(maxRequestBody))))
	}
	if o.rate < 0 || math.IsInf(o.rate, 0) || math.IsNaN(o.rate) {
		errs = append(errs, setting.FlagError("rate", o.rate, "allowed: 0 and more"))
	}
	check("duration", o.duration, setting.Duration(100*time.Millisecond, setting.Day, 0))
	check("warmup", o.warmup, setting.Duration(0, time.Hour, 0))
	if o.mode == benchConsume {
		for _, flag := range []string{
			"size", "body", "connections", "in-flight", "batch", "rate", "warmup", "unique-keys",
		} {
			if changed(flag) {
				errs = append(errs, fmt.Errorf("--%s contradicts --mode consume, which sends nothing", flag))
			}
		}
	}
	return errors.Join(errs...)
}

func (o *benchOptions) checkBody() error {
	switch {
	case o.body != payload.Random && o.body != payload.JSON:
		return setting.FlagError("body", o.body, "allowed: random and json")
	case o.body == payload.JSON && o.size < payload.MinJSON:
		return setting.FlagError("body", o.body,
			fmt.Sprintf("contradicts --size %d: an order has at least %d bytes", o.size, payload.MinJSON))
	}
	return nil
}

// bench is one run. Its goroutines are those of the producers and consumers, which end when
// stop is called and what is in flight has been answered, and one that watches them.
type bench struct {
	o       *benchOptions
	timeout time.Duration
	target  *benchTarget
	epoch   time.Time // of all times in nanoseconds below
	style   remoting.RequestStyle
	gap     gapMeter

	producers []*producer
	consumers []*consumer
	// stopping is closed when nothing new is to be sent.
	stopping chan struct{}
	stopOnce sync.Once
}

func (b *bench) now() int64 { return int64(time.Since(b.epoch)) }

func (b *bench) stopped() bool {
	select {
	case <-b.stopping:
		return true
	default:
		return false
	}
}

func (b *bench) stop() {
	b.stopOnce.Do(func() {
		close(b.stopping)
		for _, p := range b.producers {
			p.wake()
		}
		for _, c := range b.consumers {
			c.close()
		}
	})
}

func runBench(
	ctx context.Context, try *cli.Attempt, timeout time.Duration, o *benchOptions, out, progress io.Writer,
) error {
	target := newBenchTarget(try.Addrs, o.topic)
	defer target.close()
	b := &bench{o: o, timeout: timeout, target: target, epoch: time.Now(), stopping: make(chan struct{})}
	if o.serialize == "rocketmq" {
		b.style.Serialize = remoting.SerializeRocketMQ
	}
	if err := try.Run(ctx, b.prepare); err != nil {
		return err
	}
	result := b.run(ctx, progress)
	if err := result.write(out, o.asJSON); err != nil {
		return err
	}
	if result.failed() {
		return cli.ErrReported
	}
	return nil
}

// prepare creates the topic if that is wanted, looks it up and makes producers and consumers for its queues.
func (b *bench) prepare(ctx context.Context) error {
	if b.o.create {
		ctx, cancel := context.WithTimeout(ctx, max(b.timeout, 10*time.Second))
		defer cancel()
		change := adminclient.TopicChange{Topic: b.o.topic, Values: settings.Values{settings.Perm: "rw"}}
		if b.o.queues > 0 {
			change.Values[settings.Queues] = strconv.Itoa(b.o.queues)
		}
		if _, err := adminclient.New(b.target.clusters[0]).ChangeTopic(ctx, change); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, b.timeout)
	defer cancel()
	route, err := cli.RouteWithRetry(ctx, b.target.clusters[0], b.o.topic)
	if errors.Is(err, adminclient.ErrNoTopic) {
		return fmt.Errorf("topic %s does not exist; --create creates it", b.o.topic)
	}
	if err != nil {
		return fmt.Errorf("topic %s: %w", b.o.topic, err)
	}
	if b.o.mode != benchConsume {
		if err := b.prepareProducers(route); err != nil {
			return err
		}
	}
	if b.o.mode != benchProduce {
		return b.prepareConsumers(ctx, route)
	}
	return nil
}

// groupQueues is how many of a topic's queues in one broker group are used.
type groupQueues struct {
	broker string
	queues int
}

func (b *bench) groups(
	route *remoting.TopicRouteData, perm int, queues func(remoting.QueueData) int,
) ([]groupQueues, error) {
	var groups []groupQueues
	for _, q := range route.QueueDatas {
		n := queues(q)
		if b.o.queues > 0 {
			n = min(n, b.o.queues)
		}
		if int(q.Perm)&perm != 0 && n > 0 {
			groups = append(groups, groupQueues{q.BrokerName, n})
		}
	}
	if len(groups) == 0 {
		return nil, fmt.Errorf("topic %s has no queue with the permission %s", b.o.topic, cli.PermText(perm))
	}
	return groups, nil
}

func (b *bench) prepareProducers(route *remoting.TopicRouteData) error {
	groups, err := b.groups(route, int(remoting.PermWrite),
		func(q remoting.QueueData) int { return int(q.WriteQueueNums) })
	if err != nil {
		return err
	}
	for i := range max(b.o.connections, len(groups)) { // A connection serves one broker group.
		b.producers = append(b.producers, newProducer(b, i, groups[i%len(groups)]))
	}
	return nil
}

func (b *bench) prepareConsumers(ctx context.Context, route *remoting.TopicRouteData) error {
	groups, err := b.groups(route, int(remoting.PermRead),
		func(q remoting.QueueData) int { return int(q.ReadQueueNums) })
	if err != nil {
		return err
	}
	for _, g := range groups {
		leader, ok := route.Leader(g.broker)
		if !ok {
			return cli.NoLeaderOf(g.broker)
		}
		for queue := range g.queues {
			r, err := cli.RangeOf(ctx, b.target.clusters[0], leader, b.o.topic, g.broker, queue)
			if err != nil {
				return err
			}
			b.consumers = append(b.consumers, newConsumer(b, g.broker, r))
		}
	}
	return nil
}

// run lets them work for the warm-up and the measured time, and returns what was measured.
func (b *bench) run(ctx context.Context, progress io.Writer) *benchResult {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var sending, reading sync.WaitGroup
	for _, p := range b.producers {
		sending.Go(func() { p.run(ctx) })
	}
	for _, c := range b.consumers {
		reading.Go(func() { c.run(ctx) })
	}
	watching := make(chan struct{})
	// Also after an interrupt, since it ends requests that get no answer.
	watchCtx, endWatch := context.WithCancel(context.WithoutCancel(ctx))
	go func() {
		defer close(watching)
		b.watch(watchCtx)
	}()
	readAll := make(chan struct{})
	go func() {
		reading.Wait()
		close(readAll)
	}()
	m := newMeter(b, progress)
	if b.o.mode == benchConsume {
		m.measure(ctx, b.o.duration, readAll)
	} else {
		m.warmUp(ctx, b.o.warmup)
		m.measure(ctx, b.o.duration, nil)
	}
	sending.Wait()
	<-readAll
	endWatch()
	<-watching
	return m.result()
}

// watch ends requests that got no answer and connections to brokers that no longer lead.
func (b *bench) watch(ctx context.Context) {
	tick := time.NewTicker(watchInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		moved := map[string]string{} // silent address → its group's leader
		for _, p := range b.producers {
			broker, addr, silent := p.check()
			if !silent {
				continue
			}
			leader, asked := moved[addr]
			if !asked {
				leader = b.lookUp(ctx, broker, addr)
				moved[addr] = leader
			}
			if leader != "" && leader != addr {
				p.leave(addr)
			}
		}
	}
}

// lookUp asks who leads instead of addr; "" when that is not known.
func (b *bench) lookUp(ctx context.Context, broker, addr string) string {
	ctx, cancel := context.WithTimeout(ctx, lookUpTimeout)
	defer cancel()
	leader, err := b.target.leader(ctx, broker, addr)
	if err != nil {
		return ""
	}
	return leader
}

const (
	watchInterval = 200 * time.Millisecond
	// maxRequestBody keeps frames below the 16 MiB that brokers accept.
	maxRequestBody = 15 * setting.MiB
)
