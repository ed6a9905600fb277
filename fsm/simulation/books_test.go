package simulation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/scripts/accounted"
)

const (
	dedupTopic    = "once"
	priorityTopic = "ranked"
	// answerWithin is how long an application waits for an answer.
	answerWithin = 3 * time.Second
	// finishWithin is how long after the last fault consumers may need for all that is left.
	finishWithin = 2 * time.Minute
)

var (
	topics   = []string{"orders", dedupTopic, priorityTopic}
	settings = command.Settings{BrokerGroupID: "simulation", ClusterName: "c", BrokerName: "b",
		SegmentSize:        segmentSize,
		DefaultTopicQueues: queues, MessageDelayLevel: "1s 2s"}
)

// books is what the applications have done and seen, for the check of Accounted-For.
type books struct {
	events []accounted.Event // without the sends, which are in the jobs
	jobs   map[string]*job   // by message
	trims  []trim
	lite   liteBooks
	clock  time.Duration

	producers        sync.WaitGroup
	stopping, closed bool // producers stop first, and consumers at the end
}

// trim says that a leader has counted the losses below an offset of the commit log, and may delete them.
type trim struct {
	to int64
	at time.Duration
}

// nowLocked is the simulated time, except that it is later at each call.
func (w *world) nowLocked() time.Duration {
	w.books.clock = max(w.books.clock+1, time.Since(w.began))
	return w.books.clock
}

var eventNames = map[accounted.Kind]string{
	accounted.Commit:   "commit",
	accounted.Withdraw: "rollback or recall",
	accounted.Deliver:  "delivery",
	accounted.Consume:  "acknowledgement",
	accounted.Fail:     "failure of a listener",
	accounted.Release:  "message given back",
	accounted.Report:   "report of a group's figures",
}

func (w *world) addLocked(e accounted.Event) {
	w.books.events = append(w.books.events, e)
	if name := eventNames[e.Kind]; name != "" {
		w.tally.events[name]++
	}
}

func outcomeOf(err error) accounted.Outcome {
	if err != nil {
		return accounted.Unknown
	}
	return accounted.OK
}

// record adds an event with the times and the outcome of do, which may be nil.
func (w *world) record(e accounted.Event, do func() error) (err error) {
	w.locked(func() { e.Start = w.nowLocked() })
	if do != nil {
		err = do()
	}
	w.locked(func() {
		e.End, e.Outcome = w.nowLocked(), outcomeOf(err)
		w.addLocked(e)
	})
	return err
}

// invoke makes a request at one of the nodes that say that they lead. Both the request and the answer take time, and
// are lost with the process. After an error it waits a little, as a client does before it tries again.
func invoke[T any](w *world, request func(context.Context, *process) (T, error)) (none T, _ error) {
	var p *process
	w.locked(func() {
		for _, i := range w.luck.Perm(machines) {
			if q := w.machines[i].process; q != nil && q.state.Ready {
				p = q
			}
		}
	})
	ctx, cancel := context.WithTimeout(context.Background(), answerWithin)
	defer cancel()
	var value T
	done := make(chan error, 1)
	go func() {
		err := errDead
		if p != nil && p.spend(inCode, w.latency) && ctx.Err() == nil {
			if value, err = request(ctx, p); !p.spend(inCode, w.latency) {
				err = errDead
			}
		}
		done <- err
	}()
	select {
	case err := <-done:
		if err == nil {
			return value, nil
		}
		time.Sleep(w.timeout / 2)
		return none, err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

// openBooks creates the topics and groups, and starts the applications.
func (w *world) openBooks() {
	w.books.jobs = map[string]*job{}
	changes := []tableCommand{
		{command.KindSettings, settings},
		{command.KindLevel, command.Raise{Level: command.Newest}},
		{command.KindKVPut, command.KVPut{Namespace: metadata.AttributesNamespace, Key: dedupTopic,
			Value: record.DedupAttribute + "=10m"}},
		{command.KindKVPut, command.KVPut{Namespace: metadata.AttributesNamespace, Key: priorityTopic,
			Value: "message.type=" + metadata.Priority}},
		{command.KindQuotasChange, command.QuotasChange{Set: []command.Quota{{Name: "*", MaxStored: 64 << 20}}}},
	}
	for _, topic := range topics {
		changes = append(changes,
			tableCommand{command.KindTopicPut, command.TopicPut{Topic: messaging.NewTopic(topic, queues)}})
	}
	for _, g := range groups {
		changes = append(changes,
			tableCommand{command.KindGroupPut, command.GroupPut{Group: command.DefaultGroup(g.name)}})
	}
	for _, c := range changes {
		w.await(func() error {
			_, err := invoke(w, func(ctx context.Context, p *process) (any, error) {
				return nil, p.broker.Commit(ctx, c)
			})
			return err
		})
	}
	for _, g := range groups {
		for _, topic := range topics {
			w.subscribe(g, topic)
		}
	}
	w.openLite()
	luck := newDice(w.seed, w.plan.Uint64())
	w.books.producers.Go(func() { w.produce(luck) })
}

// await lets time pass until work has ended, which must succeed.
func (w *world) await(work func() error) {
	err := errors.New("it takes too long")
	go func() {
		result := work()
		w.locked(func() { err = result })
	}()
	if !w.until(finishWithin, func() bool { return err == nil }) {
		w.locked(func() { w.failLocked(checkAccounted, "a step of the applications fails without a fault: %v", err) })
	}
}

// subscribe gives a group its starting position in a topic, and starts its consumers.
func (w *world) subscribe(g group, topic string) {
	e, req := accounted.Event{Kind: accounted.Subscribe, Group: g.name, Topic: topic}, w.request(g, topic)
	if req.Wait = 0; g.picky {
		e.Tags = []string{wantedTag}
	}
	w.await(func() error {
		return w.record(e, func() error { _, err := w.receive(g, req); return err })
	})
	for range g.consumers {
		go w.consume(g, topic, newDice(w.seed, w.plan.Uint64()))
	}
}

// restingLeaderLocked is the leader if it has applied and dispatched all that any node has, else nil.
func (w *world) restingLeaderLocked() *process {
	p := w.leaderLocked()
	if p == nil || p.state.Term != w.history.term || p.failing || p.applying || !p.hasIndexedLite() ||
		p.applied < w.history.lastCommand() || p.store.Stats().DispatchedTo < int64(len(w.history.bytes)) {
		return nil
	}
	return p
}

// reports returns what the leader says of all groups, or nil if it is not at rest. Only the director calls it, after a
// step, so no other goroutine runs meanwhile.
func (w *world) reports() (reports []accounted.Event) {
	var p *process
	var now time.Duration
	if w.locked(func() { p, now = w.restingLeaderLocked(), w.nowLocked() }); p == nil {
		return nil
	}
	for _, s := range p.broker.groups.Summaries() {
		if slices.ContainsFunc(liteGroups, func(g liteGroup) bool { return g.name == s.Group }) {
			continue
		}
		f := accounted.Figures{Lag: s.Lag, InFlight: s.InFlight, WaitingRetries: s.WaitingRetries,
			DeadLetters: s.DeadLetters, Lost: s.Lost}
		// For the checker a dead letter stays one. The product counts it as lost when it is deleted.
		for _, loss := range p.tables.Losses().Of(s.Group) {
			if loss.Topic == record.DLQPrefix+s.Group {
				f.DeadLetters, f.Lost = f.DeadLetters+loss.Messages(), f.Lost-loss.Messages()
			}
		}
		reports = append(reports,
			accounted.Event{Kind: accounted.Report, Start: now, End: now, Group: s.Group, Figures: f})
	}
	return reports
}

func (w *world) addAll(events []accounted.Event) {
	w.locked(func() {
		for _, e := range events {
			w.addLocked(e)
		}
	})
}

// closeBooks lets the applications finish without faults, and judges their history.
func (w *world) closeBooks() {
	w.healLongCut()
	w.awaitWrite()
	w.locked(func() { w.books.stopping, w.clients.stopped = true, true })
	defer w.locked(func() { w.clients.stopped = false })
	w.await(func() error { w.books.producers.Wait(); return nil })
	last := w.awaitRest()
	if w.failed() {
		return
	}
	w.addAll(last)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.books.closed = true
	events := slices.Concat(w.books.events, w.findingsLocked(), w.lostInWaitingLocked())
	for _, name := range slices.Sorted(maps.Keys(w.books.jobs)) {
		events = append(events, w.books.jobs[name].send)
	}
	w.checkGivenUpLocked()
	w.closeLiteLocked()
	verdict := accounted.Check(events)
	w.tally.countStates(verdict.States)
	if !w.checkLocked(checkAccounted, len(verdict.Violations) == 0) {
		w.failLocked(checkAccounted, "%v (%d in all)", verdict.Violations[0], len(verdict.Violations))
		w.trace.end += describeViolations(verdict.Violations, events)
	}
}

// awaitRest waits until nothing is left to deliver, and returns the last reports. If that takes too long, the checker
// says what is left.
func (w *world) awaitRest() (last []accounted.Event) {
	behind := func(e accounted.Event) bool { return e.Figures.Lag > 0 }
	quietSince, size := time.Now(), 0
	for end := time.Now().Add(finishWithin); time.Now().Before(end) && !w.failed(); {
		w.pass(time.Second / 2)
		reports := w.reports()
		busy := reports == nil || slices.ContainsFunc(reports, behind)
		w.locked(func() {
			p := w.leaderLocked()
			busy = busy || size != len(w.history.bytes) ||
				p.tables.OpenHalves(p.store.MaxOffset(record.HalfTopic, 0)) > 0 || w.liteLagLocked(p)
			size = len(w.history.bytes)
		})
		if reports != nil {
			last = reports
		}
		if busy {
			quietSince = time.Now()
		} else if time.Since(quietSince) > 2*longestDelay {
			break
		}
	}
	for i := range last {
		last[i].Drained = true
	}
	return last
}

func (t *tally) countStates(s accounted.States) {
	for state, n := range map[string]int{
		"consumed":                s.Consumed,
		"filtered out":            s.Filtered,
		"dead letter":             s.DeadLetters,
		"lost":                    s.Lost,
		"rolled back or recalled": s.Withdrawn,
		"given up":                s.GivenUp,
	} {
		t.events["message of a group in the end: "+state] += n
	}
}

// describeViolations lists the first violations, each with the events of its message.
func describeViolations(violations []accounted.Violation, events []accounted.Event) string {
	var b strings.Builder
	for _, v := range violations[:min(len(violations), 20)] {
		fmt.Fprintln(&b, v)
		for _, e := range events {
			if v.Message != "" && e.Message == v.Message && (e.Group == "" || e.Group == v.Group) {
				fmt.Fprintln(&b, "   ", e)
			}
		}
	}
	return b.String()
}
