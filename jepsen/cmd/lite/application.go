package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/jepsen/ledger"
	"raftmq/jepsen/workload"
	remote "raftmq/transport/client"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

const (
	queues = 8
	// syncEvery is how often the SDKs repeat their sets.
	syncEvery = 30 * time.Second
)

// application is a topic and a consumer group of the same name, with their clients. Each of its streams is a lite
// topic, or with fifo a message group.
type application struct {
	*bench
	*endpoints
	name        *pb.Resource
	fifo        bool
	nameServers []string
	brokerName  string
	ledger      *ledger.Ledger
	// active is the number of the first streams, which have subscribers and get the senders' messages.
	active        int
	cursors       []int // by sender
	stopConsumers func()
	// RocketMQ may hold a message back for minutes. With mayStall, drain leaves such messages to a later turn, and
	// stalled is how long it has waited for them in vain.
	mayStall bool
	stalled  time.Duration
	// misplaced counts the deliveries that show a wrong offset in one of the other streams.
	misplaced atomic.Int64

	mu      sync.Mutex
	timings timings
	lastGot []time.Time // by consumer
}

// timings describe the first deliveries of some time. pause is the longest time without any at one consumer.
type timings struct {
	latencies []time.Duration
	pause     time.Duration
}

func nameOf(stream int) string { return "session-" + strconv.Itoa(10_000_000+stream) }

// openOwn creates an application on the nodes. Its clients begin at the leader.
func (b *bench) openOwn(ctx context.Context, kind string) (*application, error) {
	leader, err := b.cluster.Leader(ctx)
	if err != nil {
		return nil, err
	}
	return b.open(ctx, kind, b.cluster.ClientAddrs(), b.cluster.ClientAddrs(), leader.Index-1)
}

// open creates a topic of the kind LITE or FIFO, and its consumer group.
func (b *bench) open(ctx context.Context, kind string, nameServers, addrs []string, first int) (*application, error) {
	a := &application{bench: b, fifo: kind == "FIFO", nameServers: nameServers, ledger: ledger.New(b.names)}
	a.name = &pb.Resource{Name: fmt.Sprint("bench-", kind, "-", began.Unix())}
	a.active, a.cursors, a.stopConsumers = b.names, make([]int, b.senders), func() {}
	a.takeTimings()
	if err := workload.CreateTopic(ctx, nameServers, a.name.Name, queues, "+message.type="+kind); err != nil {
		return nil, err
	}
	if err := a.putGroup(ctx, ""); err != nil {
		return nil, err
	}
	brokers := remote.NewCluster(nameServers)
	defer brokers.Close()
	names, err := brokers.BrokerNames(ctx)
	if err != nil {
		return nil, err
	}
	a.brokerName = names[0]
	a.endpoints, err = dial(addrs, first)
	return a, err
}

func (a *application) close() {
	a.stopConsumers()
	a.endpoints.close()
}

// putGroup takes further attributes as JSON, with a leading comma.
func (a *application) putGroup(ctx context.Context, attributes string) error {
	settings := `"consumeMessageOrderly":true,"retryMaxTimes":1000`
	if !a.fifo {
		settings += fmt.Sprintf(`,"attributes":{"+lite.bind.topic":%q,"+lite.sub.client.quota":"%d",`+
			`"+lite.sub.client.max.event.cnt":"%d"%s}`, a.name.Name, a.names, a.names, attributes)
	}
	return workload.CreateGroup(ctx, a.nameServers, a.name.Name, settings)
}

// startConsumers replaces the consumers. They divide so many of the first streams among themselves.
func (a *application) startConsumers(ctx context.Context, subscriptions int) error {
	a.stopConsumers()
	running, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	a.stopConsumers = func() {
		stop()
		wg.Wait()
	}
	for number := range a.consumers {
		c := client{a, fmt.Sprint(a.name.Name, "-consumer-", number)}
		var names []string
		for stream := number; stream < subscriptions; stream += a.consumers {
			names = append(names, nameOf(stream))
		}
		if err := c.introduce(running); err != nil {
			return fmt.Errorf("the settings of a consumer: %w", err)
		}
		if err := c.sync(running, names); err != nil {
			return fmt.Errorf("the names of a consumer: %w", err)
		}
		wg.Go(func() { c.consume(running, ctx, number) })
		wg.Go(func() {
			pause := syncEvery * time.Duration(number+1) / time.Duration(a.consumers)
			for ; sleep(running, pause); pause = syncEvery {
				_ = c.sync(running, names) // drain reports the last error.
			}
		})
	}
	return nil
}

// consume receives again while it acknowledges, as the SDKs' push consumers do. It acknowledges its last batch even
// when it is stopped.
func (c client) consume(running, ctx context.Context, number int) {
	var acknowledging sync.WaitGroup
	defer acknowledging.Wait()
	for running.Err() == nil {
		batch, err := c.receive(running)
		if err != nil || len(batch) == 0 {
			continue
		}
		for _, m := range batch {
			c.listen(number, m)
		}
		acknowledging.Go(func() { _ = c.acknowledge(ctx, batch) }) // drain reports the last error.
	}
}

// bodyOf returns a body that begins with the stream, the number, and the time at which the message was due.
func bodyOf(m ledger.Message, due time.Time, padding []byte) []byte {
	body := make([]byte, 0, headSize+len(padding))
	body = binary.BigEndian.AppendUint32(body, uint32(m.Stream))
	body = binary.BigEndian.AppendUint32(body, uint32(m.Number))
	body = binary.BigEndian.AppendUint64(body, uint64(due.Sub(began)))
	return append(body, padding...)
}

const headSize = 16

func (a *application) listen(consumer int, got *pb.Message) {
	be, now := binary.BigEndian, time.Now()
	m := ledger.Message{Stream: int(be.Uint32(got.Body)), Number: int(be.Uint32(got.Body[4:]))}
	first := a.ledger.Consume(m)
	if m.Stream >= a.active && (!first || got.SystemProperties.GetQueueOffset() != int64(m.Number)) {
		a.misplaced.Add(1)
	}
	if !first {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.timings.latencies = append(a.timings.latencies, now.Sub(began)-time.Duration(be.Uint64(got.Body[8:])))
	if last := a.lastGot[consumer]; !last.IsZero() {
		a.timings.pause = max(a.timings.pause, now.Sub(last))
	}
	a.lastGot[consumer] = now
}

// takeTimings returns the timings since its last call.
func (a *application) takeTimings() timings {
	a.mu.Lock()
	defer a.mu.Unlock()
	taken := a.timings
	a.timings, a.lastGot = timings{}, make([]time.Time, a.consumers)
	return taken
}

// drain waits until the listeners have got all acknowledged messages. It fails if any is lost or out of order.
func (a *application) drain(ctx context.Context) error {
	a.stalled = 0
	consumed, progressed := -1, time.Now()
	for sleep(ctx, time.Millisecond) {
		switch t := a.ledger.Totals(); {
		case t.Disorder != nil || t.Skipped > 0:
			return fmt.Errorf("%s: messages are lost or out of order: %+v", a.name.Name, t)
		case t.Waiting == 0:
			return nil
		case t.Consumed > consumed:
			consumed, progressed = t.Consumed, time.Now()
		case a.mayStall && consumed > 0 && time.Since(progressed) > 2*time.Second:
			a.stalled = time.Since(progressed)
			say("%d messages do not come, and the wait for them does not count", t.Waiting)
			return nil
		case time.Since(progressed) > patience:
			return fmt.Errorf("%s: no more messages come: %+v; the last error: %v", a.name.Name, t, *a.lastError.Load())
		}
	}
	return ctx.Err()
}
