package storm

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/jepsen/checker"
	"raftmq/jepsen/cluster"
	"raftmq/jepsen/history"
	"raftmq/jepsen/workload"
	"raftmq/transport/client"
)

const (
	queues = 4 // of each topic
	group  = "storm"
	// requestTimeout is how long a client waits for an answer, as stock clients do.
	requestTimeout = 3 * time.Second
	// timerEvery is how many sends have one timer message, which falls due during the next faults.
	timerEvery = 7
	// retryTime is how long a send with an unknown outcome is retried, with retryPause between the attempts.
	retryTime, retryPause = 2 * time.Second, 40 * time.Millisecond
	// probeEvery is the time between two sends that only show that the cluster still takes writes.
	probeEvery = 100 * time.Millisecond
)

// load is the clients of one cluster. Each request has a connection on which no other one waits. It is made once,
// except that some sends with an unknown outcome are retried.
// The rounds between two checks have a topic of their own, so that a check reads only what is new.
type load struct {
	rec    *history.Recorder
	rng    *rand.Rand // of the trial's goroutine
	nodes  []*node
	topics []string // the last one is in use
	serial atomic.Int64
	wg     sync.WaitGroup // requests under way
	// gateways get every second connection, whichever node it was meant for.
	gateways []*cluster.Gateway
	dials    atomic.Int64

	mu struct {
		sync.Mutex
		idle    map[*node][]*workload.Caller
		probing map[*node]bool
		ends    [queues]int64 // of the topic in use, as acknowledgements show them
		// lastAck is when a message was last acknowledged, or the load began; zero while the load rests.
		lastAck      time.Time
		lastSent     time.Time // when the newest of the acknowledged messages was sent
		wanted       time.Time // a message that is sent after this time is waited for
		term         uint64    // the highest in which a probe was sent that was then acknowledged
		acknowledged int
		longestStall time.Duration
		stalls       []stall // that are too long and were not judged yet
	}
}

// popGroup names one of the two groups that pop a topic. The product's figures are those of a whole group, so each
// topic has its own.
func popGroup(topic string, ordered bool) string {
	if ordered {
		return topic + "-orderly"
	}
	return topic + "-concurrent"
}

// stall is a time without an acknowledgement.
type stall struct{ from, to time.Time }

func newLoad(path string, seed uint64, number int) (*load, error) {
	rec, err := history.Create(path)
	if err != nil {
		return nil, err
	}
	l := &load{rec: rec, rng: rand.New(rand.NewPCG(^seed, uint64(number)))}
	l.mu.idle, l.mu.probing = map[*node][]*workload.Caller{}, map[*node]bool{}
	return l, nil
}

// describe begins the history with what `chaos check` and `chaos report` need to read it.
func (l *load) describe(seed uint64, nodes []*node) {
	info := &history.RunInfo{
		Workload: checker.Storm,
		Seed:     seed,
		Checks:   checker.Checks(checker.Storm),
		Began:    l.rec.Began().UnixMilli(),
	}
	l.nodes = nodes
	for _, n := range nodes {
		info.Nodes = append(info.Nodes, n.ID)
	}
	l.rec.Add(history.Op{Kind: history.Header, Outcome: history.OK, Run: info})
}

// begin starts the load on a new topic.
func (l *load) begin(topic string) {
	l.topics = append(l.topics, topic)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.lastAck, l.mu.ends = time.Now(), [queues]int64{}
}

// rest stops the probes and waits for the requests that are under way.
func (l *load) rest() {
	l.wg.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.lastAck = time.Time{}
}

func (l *load) close() error {
	l.rest()
	for _, callers := range l.mu.idle {
		for _, c := range callers {
			_ = c.Conn.Close()
		}
	}
	_, err := l.rec.Close()
	return err
}

// take returns an idle connection to a node or a new one, nil if the node accepts none.
func (l *load) take(ctx context.Context, n *node) *workload.Caller {
	l.mu.Lock()
	for idle := l.mu.idle[n]; len(idle) > 0; {
		c := idle[len(idle)-1]
		idle = idle[:len(idle)-1]
		l.mu.idle[n] = idle
		if c.Conn.Err() == nil {
			l.mu.Unlock()
			return c
		}
	}
	l.mu.Unlock()
	id, address := n.ID, n.Addrs.Client
	if turn := int(l.dials.Add(1)); len(l.gateways) > 0 && turn%2 == 0 {
		g := l.gateways[turn/2%len(l.gateways)]
		id, address = g.ID, g.Broker
	}
	conn, err := client.Dial(ctx, address)
	if err != nil {
		return nil
	}
	return &workload.Caller{Name: fmt.Sprint("c", l.serial.Add(1)), Node: id, Conn: conn}
}

func (l *load) giveBack(n *node, callers ...*workload.Caller) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.idle[n] = append(l.mu.idle[n], callers...)
}

// connect opens connections ahead, so that a node that was paused finds requests on them as soon as it continues.
func (l *load) connect(ctx context.Context, n *node, count int) {
	var callers []*workload.Caller
	for range count {
		if c := l.take(ctx, n); c != nil {
			callers = append(callers, c)
		}
	}
	l.giveBack(n, callers...)
}

// call makes a request at a node, if that accepts a connection.
func (l *load) call(ctx context.Context, n *node, request func(context.Context, *workload.Caller)) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if c := l.take(ctx, n); c != nil {
		request(ctx, c)
		l.giveBack(n, c)
	}
}

// send sends one message and reports whether it was acknowledged.
func (l *load) send(ctx context.Context, n *node, topic string, size int, retried bool) (ok bool) {
	l.call(ctx, n, func(ctx context.Context, c *workload.Caller) {
		serial, sent := l.serial.Add(1), time.Now()
		queue := int32(serial % queues)
		m := workload.NewMessage(fmt.Sprint("m", serial), size)
		var again func(func(context.Context, *workload.Caller, int32)) bool
		if serial%timerEvery == 0 {
			m.Delay = time.Duration(1+serial%300) * time.Millisecond
		} else if retried && serial%3 != 0 {
			again = l.retries(context.WithoutCancel(ctx))
		}
		var offset int64
		if offset, ok = c.Send(ctx, l.rec, topic, queue, m, again); !ok {
			return
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.mu.acknowledged++
		gap := time.Since(l.mu.lastAck)
		if l.mu.longestStall = max(l.mu.longestStall, gap); gap > MaxStall {
			l.mu.stalls = append(l.mu.stalls, stall{l.mu.lastAck, time.Now()})
		}
		if l.mu.lastAck = time.Now(); again == nil { // a retried message may be in another queue
			l.mu.ends[queue] = max(l.mu.ends[queue], offset+1)
		}
		if sent.After(l.mu.lastSent) {
			l.mu.lastSent = sent
		}
	})
	return ok
}

// retries returns what makes the further attempts of one send: at one node after the other, for some seconds.
func (l *load) retries(ctx context.Context) func(func(context.Context, *workload.Caller, int32)) bool {
	tries := 0
	var end time.Time
	return func(attempt func(context.Context, *workload.Caller, int32)) bool {
		if tries++; tries == 1 {
			end = time.Now().Add(retryTime)
		}
		time.Sleep(retryPause)
		ctx, cancel := context.WithTimeout(ctx, retryTime/4)
		defer cancel()
		l.call(ctx, l.nodes[tries%len(l.nodes)], func(ctx context.Context, c *workload.Caller) {
			attempt(ctx, c, int32(tries%queues))
		})
		return time.Now().Before(end)
	}
}

func (l *load) topic() string { return l.topics[len(l.topics)-1] }

// burst starts requests at a node and does not wait for them: mostly sends, and some commits, reads of consumer
// offsets and pulls.
func (l *load) burst(ctx context.Context, n *node, count int) {
	topic := l.topic()
	for range count {
		kind, queue, size := l.rng.IntN(20), l.rng.Int32N(queues), 16<<l.rng.IntN(8)
		l.wg.Go(func() {
			if kind > 5 {
				l.send(ctx, n, topic, size, true)
				return
			}
			l.call(ctx, n, func(ctx context.Context, c *workload.Caller) {
				switch kind {
				case 0:
					c.Commit(ctx, l.rec, group, topic, queue, l.serial.Add(1))
				case 1:
					c.Pull(ctx, l.rec, group, topic, queue, max(l.end(queue)-2, 0))
				case 4, 5:
					c.Pop(ctx, l.rec, popGroup(topic, kind == 5), topic, kind == 5)
				default:
					c.Fetch(ctx, l.rec, group, topic, queue)
				}
			})
		})
	}
}

// commit starts a commit of a consumer offset, which a former leader must not hide with an older one.
func (l *load) commit(ctx context.Context, n *node) {
	topic, queue := l.topic(), l.rng.Int32N(queues)
	l.wg.Go(func() {
		l.call(ctx, n, func(ctx context.Context, c *workload.Caller) {
			c.Commit(ctx, l.rec, group, topic, queue, l.serial.Add(1))
		})
	})
}

// bulk sends more bytes than lie between two snapshots, in more entries than stay behind one.
func (l *load) bulk(ctx context.Context, n *node) {
	for range 20 {
		if !l.send(ctx, n, l.topic(), 56<<10, false) {
			return
		}
	}
}

// probe starts a send at the leader of a term, unless the load rests, the last probe of that node still waits, or
// that leader has acknowledged a message a moment ago and nobody waits for another one.
func (l *load) probe(ctx context.Context, leader *node, term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	known := l.mu.term == term && time.Since(l.mu.lastAck) < probeEvery && l.mu.lastSent.After(l.mu.wanted)
	if l.mu.lastAck.IsZero() || l.mu.probing[leader] || known {
		return
	}
	l.mu.probing[leader] = true
	topic := l.topic()
	l.wg.Go(func() {
		ok := l.send(ctx, leader, topic, 64, false)
		l.mu.Lock()
		defer l.mu.Unlock()
		l.mu.probing[leader] = false
		if ok {
			l.mu.term = max(l.mu.term, term)
		}
	})
}

func (l *load) end(queue int32) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.ends[queue]
}

// acknowledgedIn is the highest term whose leader has acknowledged a probe.
func (l *load) acknowledgedIn() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.term
}

// nextAcknowledged is the condition that a message that is sent from now on has been acknowledged.
func (l *load) nextAcknowledged() func() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.wanted = time.Now()
	return func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.mu.lastSent.After(l.mu.wanted)
	}
}

// stalls returns the times without an acknowledgement that were longer than MaxStall and have ended since the last
// call, and the present one if it is as long.
func (l *load) stalls() []stall {
	l.mu.Lock()
	defer l.mu.Unlock()
	found := l.mu.stalls
	l.mu.stalls = nil
	if now := time.Now(); !l.mu.lastAck.IsZero() && now.Sub(l.mu.lastAck) > MaxStall {
		found = append(found, stall{l.mu.lastAck, now})
		l.mu.longestStall = max(l.mu.longestStall, now.Sub(l.mu.lastAck))
	}
	return found
}

func (l *load) totals() (acknowledged int, longestStall time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.acknowledged, l.mu.longestStall
}
