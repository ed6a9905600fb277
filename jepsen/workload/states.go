package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"raftmq/commitlog/record"
	"raftmq/jepsen/cluster"
	"raftmq/jepsen/history"
	"raftmq/transport/adminclient"
	"raftmq/transport/client"
)

const (
	wantedTag = "red"
	// opener is the producer that opens transactions.
	opener = "p1"
	// deadAfter is how many deliveries of a message the picky group fails before it is a dead letter.
	deadAfter = 4
	// skipEach is how many messages an operator skips in each queue.
	skipEach = 3
	// holdFor is the invisible time of the messages that are held while figures are read.
	holdFor = 30 * time.Second
	// watchEvery is the pause between two looks for given-up transactions, and watchPatience limits each look.
	watchEvery, watchPatience = 500 * time.Millisecond, 3 * time.Second
)

// States is the workload that brings messages into the states of Accounted-For. All its groups pop:
//
//   - picky wants one tag, and fails some messages until they are dead letters;
//   - late begins at the end of the queues while the load runs;
//   - behind consumes nothing until the load has ended, and an operator skips some of its messages;
//   - new begins at the first message after the load has ended, and holds some while its figures are read.
//
// One producer opens transactions and never ends them. Lost messages are the retention workload's.
type States struct {
	*Queue
	picky, late, behind, fresh popper

	consumedMu sync.Mutex
	consumed   map[[2]string]bool // by group and value

	stopWatching func()          // ends watchGivenUp, and waits for that
	givenUp      map[string]bool // the recorded values; it belongs to watchGivenUp while that runs
}

func newStates(w *Queue) *States {
	s := &States{Queue: w, stopWatching: func() {}, givenUp: map[string]bool{}, consumed: map[[2]string]bool{}}
	group := func(name string) popper {
		p := w.books.popping(w.cfg.Topic+"-"+name, false)
		p.acked = func(value string) {
			s.consumedMu.Lock()
			defer s.consumedMu.Unlock()
			s.consumed[[2]string{name, value}] = true
		}
		return p
	}
	s.picky, s.late, s.behind, s.fresh = group("picky"), group("late"), group("behind"), group("new")
	s.picky.header.ExpressionType, s.picky.header.Expression = "TAG", wantedTag
	s.picky.failEvery, s.picky.hopeless = popFailEvery, func(value string) bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.mu.wish[value] == history.WishDead
	}
	s.late.header.FromFirst = false
	return s
}

// Info tells the checkers what they need to know.
func (s *States) Info() history.RunInfo {
	info := s.Queue.Info()
	info.Tries = deadAfter
	return info
}

// Progress counts a message once for each group that has consumed it, because the groups want different messages. A
// redelivery is no progress.
func (s *States) Progress() (acked, delivered int) {
	acked, _ = s.Queue.Progress()
	s.consumedMu.Lock()
	defer s.consumedMu.Unlock()
	return acked, len(s.consumed)
}

// SetUp creates the topic and the groups that are there from the start.
func (s *States) SetUp(ctx context.Context) error {
	if err := s.Queue.SetUp(ctx); err != nil {
		return err
	}
	addrs := s.cluster.BrokerAddrs()
	err := CreateGroup(ctx, addrs, s.picky.header.ConsumerGroup, fmt.Sprint(`"retryMaxTimes":`, deadAfter))
	if err = errors.Join(err, s.books.join(ctx, s.picky), s.books.join(ctx, s.behind)); err != nil {
		return err
	}
	s.consumers = append(s.consumers, s.picky.start(ctx, addrs, 0))
	watching, stop := context.WithCancel(context.WithoutCancel(ctx))
	var watcher sync.WaitGroup
	watcher.Go(func() { s.watchGivenUp(watching) })
	s.stopWatching = func() {
		stop()
		watcher.Wait()
	}
	return nil
}

// Close stops the clients.
func (s *States) Close() {
	s.stopWatching()
	s.Queue.Close()
}

// Produce sends, and lets the late group join after a second.
func (s *States) Produce(ctx context.Context) error {
	sent := make(chan error, 1)
	go func() { sent <- s.Queue.Produce(ctx) }()
	sleep(ctx, time.Second)
	joining, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Minute)
	defer cancel()
	err := s.books.join(joining, s.late)
	late := s.late.start(ctx, s.cluster.BrokerAddrs(), 1)
	err = errors.Join(err, <-sent)
	s.consumers = append(s.consumers, late)
	return err
}

// AwaitDelivered does what is left to do for each group, and closes its books.
func (s *States) AwaitDelivered(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { s.awaitGivenUp(ctx) })
	wg.Go(func() { s.books.Close(ctx, s.picky.header.ConsumerGroup) })
	wg.Go(func() { s.books.Close(ctx, s.late.header.ConsumerGroup) })
	wg.Go(func() {
		s.books.Report(ctx, s.behind.header.ConsumerGroup)
		s.skip(ctx, s.behind.header.ConsumerGroup)
		s.books.Report(ctx, s.behind.header.ConsumerGroup)
		s.books.finish(ctx, s.behind)
	})
	wg.Go(func() {
		if s.books.join(ctx, s.fresh) == nil {
			s.hold(ctx, s.fresh)
			s.books.finish(ctx, s.fresh)
		}
	})
	wg.Wait()
}

// skip moves a group forward as `raftmq group reset --shift-by` does, and records the number in its question.
func (s *States) skip(ctx context.Context, group string) {
	cl := client.NewCluster(s.cluster.ClientAddrs())
	defer cl.Close()
	a := adminclient.New(cl)
	plan, err := a.Offsets().PlanReset(ctx, group, s.cfg.Topic, -1, adminclient.Target{Shift: skipEach})
	for err != nil && sleep(ctx, booksPause) {
		plan, err = a.Offsets().PlanReset(ctx, group, s.cfg.Topic, -1, adminclient.Target{Shift: skipEach})
	}
	if err != nil {
		return
	}
	told, _, _ := plan.Effects()
	op := s.rec.Begin(history.Op{
		Kind:    history.Skip,
		Process: "operator",
		Group:   group,
		Topic:   s.cfg.Topic,
		Count:   int(told),
	})
	defer s.rec.End(op)
	for err := a.Offsets().ApplyReset(ctx, plan); err != nil; err = a.Offsets().ApplyReset(ctx,
		plan) { // its offsets are absolute
		if op.Error = err.Error(); !sleep(ctx, booksPause) {
			return
		}
	}
	op.Outcome = history.OK
}

// hold pops once, and records the group's figures before it acknowledges.
func (s *States) hold(ctx context.Context, p popper) {
	p.header.InvisibleTime = holdFor.Milliseconds()
	p.holding = func() { s.books.Report(ctx, p.header.ConsumerGroup) }
	_ = s.books.atLeader(ctx, p.Caller, func() error { return p.consume(ctx) }) // it fails only when ctx ends
}

// watchGivenUp records given-up transactions while the load runs, because they expire with the local log.
func (s *States) watchGivenUp(ctx context.Context) {
	for sleep(ctx, watchEvery) {
		looking, cancel := context.WithTimeout(ctx, watchPatience)
		s.recordGivenUp(looking)
		cancel()
	}
}

// awaitGivenUp waits until the broker has given up all acknowledged transactions.
func (s *States) awaitGivenUp(ctx context.Context) {
	s.stopWatching()
	open := s.rec.Select(func(op *history.Op) bool { return op.Wish == history.WishOpen && op.Outcome == history.OK })
	missing := func(op history.Op) bool { return !s.givenUp[op.Value] }
	for slices.ContainsFunc(open, missing) && sleep(ctx, 200*time.Millisecond) {
		s.recordGivenUp(ctx)
	}
}

// recordGivenUp records the given-up transactions that it finds in their topic, if the leader's status counts them too.
func (s *States) recordGivenUp(ctx context.Context) {
	found, _ := s.books.readTopic(ctx, record.CheckMaxTopic) // it fails only when ctx ends
	counted := slices.ContainsFunc(s.cluster.Statuses(ctx, time.Second), func(r cluster.NodeReport) bool {
		return r.Status.Ready && r.Status.GivenUp != nil && r.Status.GivenUp.Count >= int64(len(found))
	})
	for _, d := range found {
		// The topic also has the transactions of other workloads in this cluster, with the same values.
		op := d.op(history.GivenUp, "harness", "")
		if counted && !s.givenUp[d.Value] && strings.HasPrefix(op.UniqKey, s.cfg.Topic+"-") {
			s.givenUp[d.Value] = true
			s.rec.Add(op)
		}
	}
}
