package main

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/scripts/accounted"

	sdk "github.com/apache/rocketmq-clients/golang/v5"
)

// kind is a kind of consumer. Clients.java has the same words for its own.
type kind string

const (
	javaPush    kind = "push"
	javaOrderly kind = "orderly"
	javaLite    kind = "lite"
	javaPop     kind = "pop" // lets the broker assign its queues, and pops or pulls as the group's mode says
	goPush      kind = "gopush"
	goSimple    kind = "gosimple"

	javaAssigning     kind = "assign" // a lite pull consumer that assigns its queues itself
	goRemotingPush    kind = "goremoting"
	goRemotingOrderly kind = "goorderly"
)

func (k kind) orderly() bool { return k == javaOrderly || k == goRemotingOrderly }

// answer is what a listener says.
type answer string

const (
	succeed answer = "succeed"
	fail    answer = "fail"
	refuse  answer = "refuse"  // fail, now and at every later delivery
	putOff  answer = "put off" // fail; javaPop and goSimple also ask for a pause of ten minutes
)

// delivery is a message at a listener.
type delivery struct {
	*message
	count    int // of its deliveries to the group, with this one
	question int64
	view     *sdk.MessageView
}

type listener func(*delivery) answer

// failing fails the first deliveries of each message.
func failing(times int) listener {
	return func(d *delivery) answer {
		if d.count <= times {
			return fail
		}
		return succeed
	}
}

// taking succeeds after some time.
func taking(work time.Duration) listener {
	return func(*delivery) answer {
		time.Sleep(work)
		return succeed
	}
}

// consumer describes one. Zero values take the defaults in parentheses.
type consumer struct {
	kind       kind
	group      string        // ("g")
	topics     []string      // ("t")
	tag        string        // ("*")
	listen     listener      // (succeeds)
	threads    int           // (4); a simple consumer runs one loop for each
	invisible  time.Duration // of javaPop and goSimple (20 s)
	retries    int           // Java's maxReconsumeTimes (its own default)
	from       string        // Java's ConsumeFromWhere (its own default)
	via        way
	java4      bool // it is a client of 4.9.4
	callbacks  int  // Java's threads for responses (one for each core)
	broadcasts bool
	// watches says that nothing is owed to it, as to one that reads another group's dead letters.
	watches bool
}

// member is a consumer that runs.
type member struct {
	consumer
	run  *run
	gone atomic.Bool
	// stop shuts the client down in good order. vanish ends it as a crash does: its listeners never answer.
	stop, vanish func()
}

func (c consumer) withDefaults() consumer {
	c.group, c.tag, c.threads = cmp.Or(c.group, "g"), cmp.Or(c.tag, "*"), cmp.Or(c.threads, 4)
	c.invisible = cmp.Or(c.invisible, 20*time.Second)
	if c.topics == nil {
		c.topics = []string{"t"}
	}
	if c.listen == nil {
		c.listen = failing(0)
	}
	return c
}

func (r *run) start(c consumer) *member {
	c = c.withDefaults()
	r.step("start %s of %s in %v, way %d", c.kind, c.group, c.topics, c.via)
	r.subscribe(c)
	m := &member{consumer: c, run: r}
	start := m.startJava
	switch c.kind {
	case goPush, goSimple:
		start = m.startGo
	case goRemotingPush, goRemotingOrderly:
		start = m.startGoRemoting
	}
	stop, cut := start()
	var once sync.Once
	m.stop = func() {
		once.Do(func() {
			stop()
			r.step("%s of %s has stopped", c.kind, c.group)
		})
	}
	m.vanish = func() {
		r.step("%s of %s vanishes", c.kind, c.group)
		m.gone.Store(true)
		cut()
		once.Do(func() { go stop() })
	}
	r.atEnd(m.stop)
	return m
}

// subscribe notes a group's first consumer. Stock clients do not say whether an acknowledgement has succeeded, so every
// group is judged like one that pulls: a message may come again.
func (r *run) subscribe(c consumer) {
	if c.watches || locked(r, func() bool { return r.groups[c.group] != nil }) {
		return
	}
	for _, topic := range c.topics {
		e := accounted.Event{Kind: accounted.Subscribe, Group: c.group, Topic: topic, Pulls: true}
		e.Polls = c.kind == javaLite
		if c.tag != "*" {
			e.Tags = []string{c.tag}
		}
		r.record(e)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.groups[c.group] = &group{topics: c.topics, tag: c.tag, deliveries: map[string]int{}, settled: map[string]bool{}}
}

// arrive notes a delivery, and reports whether the message is one of the group's.
func (m *member) arrive(d *delivery, name string) bool {
	r := m.run
	r.mu.Lock()
	defer r.mu.Unlock()
	r.active, d.message = time.Now(), r.sent[name]
	r.result.Deliveries++
	if m.watches {
		r.result.Arrived[m.group+" "+name] = true
		return false
	}
	g := r.groups[m.group]
	if d.message == nil || !g.wants(d.message) {
		return false
	}
	g.deliveries[name]++
	if d.count = g.deliveries[name]; d.count == 1 {
		r.result.Arrived[m.group+" "+name] = false
	}
	return true
}

// handle runs the listener. It returns nothing if the consumer has vanished.
func (m *member) handle(d *delivery, topic, body string) answer {
	if m.gone.Load() {
		return ""
	}
	r, name := m.run, nameOf(body)
	own := m.arrive(d, name)
	if m.watches {
		return succeed
	}
	e := accounted.Event{Kind: accounted.Deliver, Group: m.group, Message: name, Start: r.now()}
	if r.record(e); !own {
		return succeed
	}
	if topic != r.full(d.topic) {
		r.fault("%s was sent to %s, and comes to %s under the topic %s", name, d.topic, m.group, topic)
	}
	said := m.listen(d)
	if m.gone.Load() {
		said = ""
	}
	if e.Kind = accounted.Fail; said == succeed {
		e.Kind, e.Outcome = accounted.Consume, accounted.Unknown
	}
	r.record(e)
	r.mu.Lock()
	defer r.mu.Unlock()
	g, key := r.groups[m.group], m.group+" "+name
	if said == succeed && !r.result.Arrived[key] {
		r.result.Arrived[key], g.consumed = true, append(g.consumed, name)
	}
	g.settled[name] = g.settled[name] || said == succeed || said == refuse
	return said
}

func (m *member) nameServers() string {
	if m.via == gateway {
		return m.run.endpoints[gateway]
	}
	return m.run.servers
}

// startJava starts a remoting consumer. One that vanishes still says goodbye, but does not wait for its listeners.
func (m *member) startJava() (stop, cut func()) {
	r := m.run
	o := order{
		Do:         string(m.kind),
		Servers:    m.nameServers(),
		Callbacks:  m.callbacks,
		Broadcasts: m.broadcasts,
		Group:      r.full(m.group),
		Tag:        m.tag,
		Threads:    m.threads,
		Millis:     m.invisible.Milliseconds(),
		Retries:    m.retries,
		Value:      m.from,
		Topics:     r.allFull(m.topics),
	}
	jvm := r.java
	if m.java4 {
		jvm = r.oldJava
	}
	client, err := jvm.start(o, func(q reply) string {
		return string(m.handle(&delivery{question: q.ID}, q.Topic, q.Body))
	})
	r.must(err, "the start of a consumer")
	return func() {
		m.gone.Store(true) // Java's shutdown does not wait for listeners
		_ = jvm.do(order{Do: "stop", Client: client})
	}, func() {}
}

// startGo starts a gRPC consumer behind a relay, so that its connections can be cut.
func (m *member) startGo() (stop, cut func()) {
	r := m.run
	relay, err := newRelay(strings.Split(r.endpoints[m.via], ";"))
	r.must(err, "a relay")
	config := sdkConfig(relay.address(), r.full(m.group))
	filters := map[string]*sdk.FilterExpression{}
	for _, topic := range m.topics {
		filters[r.full(topic)] = sdk.NewFilterExpression(m.tag)
	}
	if m.kind == goPush {
		client := started(r, func() (sdk.PushConsumer, error) {
			return sdk.NewPushConsumer(config, sdk.WithPushSubscriptionExpressions(filters),
				sdk.WithPushConsumptionThreadCount(int32(m.threads)),
				sdk.WithPushMessageListener(&sdk.FuncMessageListener{Consume: m.pushed}))
		})
		return func() { _ = client.GracefulStop() }, relay.cut
	}
	client := started(r, func() (sdk.SimpleConsumer, error) {
		return sdk.NewSimpleConsumer(config, sdk.WithSimpleSubscriptionExpressions(filters),
			sdk.WithSimpleAwaitDuration(5*time.Second))
	})
	var loops sync.WaitGroup
	var stopping atomic.Bool
	for range m.threads {
		loops.Go(func() {
			for !stopping.Load() {
				m.receive(client)
			}
		})
	}
	return func() {
		stopping.Store(true)
		loops.Wait()
		_ = client.GracefulStop()
	}, relay.cut
}

func (m *member) pushed(view *sdk.MessageView) sdk.ConsumerResult {
	if m.handle(&delivery{view: view}, view.GetTopic(), string(view.GetBody())) == succeed {
		return sdk.SUCCESS
	}
	return sdk.FAILURE
}

// receive is one round of a simple consumer. In a message group it stops at the first failure, as the manual advises.
func (m *member) receive(client sdk.SimpleConsumer) {
	ctx := context.Background()
	views, err := client.Receive(ctx, 16, m.invisible)
	if err != nil && !strings.Contains(err.Error(), "MESSAGE_NOT_FOUND") {
		if !m.gone.Load() {
			m.run.step("a receive of %s: %v", m.group, err)
		}
		time.Sleep(time.Second)
	}
	held := map[string]bool{}
	for _, view := range views {
		key := ""
		if view.GetMessageGroup() != nil {
			key = *view.GetMessageGroup()
		}
		if held[key] {
			continue
		}
		said := m.handle(&delivery{view: view}, view.GetTopic(), string(view.GetBody()))
		switch held[key] = key != "" && said != succeed; said {
		case succeed:
			err = client.Ack(ctx, view)
		case putOff:
			err = client.ChangeInvisibleDuration(view, 10*time.Minute)
		case fail, refuse:
			err = client.ChangeInvisibleDuration(view, 2*time.Second)
		}
		if err != nil {
			m.run.step("the answer of %s to %s: %v", m.group, nameOf(string(view.GetBody())), err)
		}
	}
}
