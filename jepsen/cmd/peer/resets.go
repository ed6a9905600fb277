package main

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// resetConsumers are the consumers that keep running during resets. The name of each consumer group describes it.
func resetConsumers() []consumer {
	all := []consumer{
		{group: "go-push", kind: goRemotingPush},
		{group: "go-orderly", kind: goRemotingOrderly},
		{group: "go-broadcast", kind: goRemotingPush, broadcasts: true},
		{group: "java4-one-thread", kind: javaOrderly, java4: true, callbacks: 1},
		{group: "java5-pop", kind: javaPop},
		{group: "grpc-push", kind: goPush},
		{group: "grpc-simple", kind: goSimple, threads: len(resetKinds)},
	}
	for _, version := range []string{"java4", "java5"} {
		java4 := version == "java4"
		for _, k := range []kind{javaPush, javaOrderly, javaLite, javaAssigning} {
			all = append(all, consumer{group: version + "-" + string(k), kind: k, java4: java4})
		}
		all = append(all, consumer{group: version + "-broadcast", kind: javaPush, java4: java4, broadcasts: true})
	}
	return all
}

// resetPlan is a program with a topic of one queue for each combination of a consumer, a reset and a moment.
type resetPlan struct {
	consumers []consumer
	kinds     []resetKind
	// moments are the ages of the consumer's waiting pull. Java's pulls wait for 15 s, and Go's for 20 s.
	moments []time.Duration
	length  int
	// afterwards runs as soon as all resets are made. It may be nil.
	afterwards func(*run)
}

func resetPrograms() (all []program) {
	const short, beyondCache = 20, 1200
	moments := []time.Duration{time.Second, 7 * time.Second, 13 * time.Second}
	var orderly, bothWays []consumer
	for _, c := range resetConsumers() {
		if c.kind == javaLite || c.kind == javaAssigning {
			refused := func(r *run) { resetAfterStop(r, c) }
			all = append(all, program{name: "reset-" + c.group, run: refused, alone: true})
			continue
		}
		plan := resetPlan{consumers: []consumer{c}, kinds: resetKinds, moments: moments, length: short}
		if c.kind == javaPop || c.kind == goPush || c.kind == goSimple { // It has no position of its own.
			plan.moments = moments[1:2]
		}
		all = append(all, program{name: "reset-" + c.group, run: plan.run})
		if c.kind.orderly() {
			relayed := c
			relayed.group, relayed.via = c.group+"-gateway", gateway
			orderly, bothWays = append(orderly, c), append(bothWays, c, relayed)
		}
	}
	// A client handles resets one after another, so a single reset has another timing than many.
	single := resetPlan{consumers: orderly, kinds: []resetKind{byDeadLetter}, moments: moments[:1], length: short}
	fullCache := single
	fullCache.moments, fullCache.length = moments[1:2], beyondCache
	leaderChange := resetPlan{
		consumers:  bothWays,
		kinds:      []resetKind{byShift, toEarliest},
		moments:    moments[1:2],
		length:     short,
		afterwards: func(r *run) { r.command("cluster", "transfer", "--forward") },
	}
	return append(all,
		program{name: "reset-single", run: single.run, alone: true},
		program{name: "reset-full-cache", run: fullCache.run},
		program{name: "reset-leader-change", run: leaderChange.run, alone: true, last: true})
}

func (p resetPlan) run(r *run) {
	r.countsItself = true
	var cases []*resetCase
	for _, c := range p.consumers {
		cases = append(cases, p.start(r, c)...)
	}
	sender := r.javaProducer()
	together := func(step func(*resetCase)) {
		var running sync.WaitGroup
		for _, c := range cases {
			running.Go(func() { step(c) })
		}
		running.Wait()
	}
	for _, c := range cases { // Java fetches one route at a time, and guesses the queues if it has waited for 3 s.
		c.send(sender, 0, behindPoison)
	}
	together((*resetCase).awaitConsumer)
	together(func(c *resetCase) { c.fillAndReset(sender) })
	if p.afterwards != nil {
		p.afterwards(r)
	}
	together(func(c *resetCase) { c.check(sender) })
	for _, c := range p.consumers {
		if r.raftmq != "" && !c.broadcasts {
			r.await("the commits of "+c.group, patience, func() bool {
				time.Sleep(2 * time.Second)
				return r.figures(c.group).Lag == 0
			})
		}
	}
}

// start creates the topics of a consumer, and starts the consumer.
func (p resetPlan) start(r *run, c consumer) (cases []*resetCase) {
	for _, k := range p.kinds {
		if k.name == byDeadLetter.name && !c.kind.orderly() {
			continue
		}
		if k.to == queueEnd {
			k.to = p.length
		}
		for _, moment := range p.moments {
			one := &resetCase{resetKind: k, r: r, group: c.group, moment: moment, length: p.length}
			one.topic = fmt.Sprint(c.group, "-", k.name, "-", moment)
			one.stuck, one.broadcasts = k.forward && c.kind.orderly(), c.broadcasts
			r.topic(one.topic, 1)
			cases, c.topics = append(cases, one), append(c.topics, one.topic)
		}
	}
	c.from = "CONSUME_FROM_FIRST_OFFSET"
	c.listen = func(d *delivery) answer {
		if one := cases[slices.Index(c.topics, d.topic)]; one.stuck && d.name == one.message(poisonOffset) {
			return refuse
		}
		return succeed
	}
	r.begin(c)
	return cases
}

// resetCase is one reset of a quiet queue.
type resetCase struct {
	resetKind
	r                 *run
	group, topic      string
	moment            time.Duration
	length            int
	stuck, broadcasts bool

	between time.Time // lies between the poison message and the next message
	before  []int     // counts the deliveries of each offset before the reset
}

func (c *resetCase) message(offset int) string { return fmt.Sprint(c.topic, ".", offset) }

func (c *resetCase) send(sender *producer, from, to int) {
	var all []*message
	for offset := from; offset < to; offset++ {
		all = append(all, &message{name: c.message(offset), topic: c.topic, kind: batch})
	}
	sender.send(all...)
}

// awaitConsumer waits until the consumer has got the messages up to the poison message.
func (c *resetCase) awaitConsumer() {
	c.r.awaitDeliveries(c.group, c.message(poisonOffset), 1)
	// An orderly consumer of Java 4.9.4 begins when it renews its locks, every 20 s. After this pause, it takes the
	// queue again just after a renewal, which leaves the most time for a late commit.
	time.Sleep(11 * time.Second)
	c.between = time.Now().Add(-time.Second)
}

// fillAndReset sends the other messages, after which the consumer begins its waiting pull.
func (c *resetCase) fillAndReset(sender *producer) {
	c.send(sender, behindPoison, c.length)
	for offset := 0; offset < c.length && !c.stuck; offset++ {
		c.r.awaitDeliveries(c.group, c.message(offset), 1)
	}
	time.Sleep(c.moment)
	for offset := range c.length {
		c.before = append(c.before, c.r.deliveries(c.group, c.message(offset)))
	}
	c.apply()
}

// check counts at the listener: every message from the new offset on must arrive, and then a new message.
func (c *resetCase) check(sender *producer) {
	c.r.await("all messages after the reset of "+c.topic, patience, func() bool {
		for offset := c.to; offset < c.length; offset++ {
			if c.r.deliveries(c.group, c.message(offset)) <= c.before[offset] {
				return false
			}
		}
		return true
	})
	c.send(sender, c.length, c.length+1)
	c.r.awaitDeliveries(c.group, c.message(c.length), 1)
}
