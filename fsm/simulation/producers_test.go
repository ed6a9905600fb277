package simulation

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/stats"
	"raftmq/fsm/pop"
	"raftmq/scripts/accounted"
)

const (
	producerGroup = "producers"
	// retryFor is how long a producer repeats a call that has failed.
	retryFor = 3 * time.Second
	// lateAfter is when a late commit comes: mostly after its transaction was given up.
	lateAfter = 6 * time.Second
	// longestDelay is that of timer messages and delay levels.
	longestDelay = 2 * time.Second
)

// kind is what a producer does with a message.
type kind int

const (
	plain kind = iota
	delayed
	timed
	recalled
	committed
	rolledBack
	checked   // it is committed as the answer to a check
	late      // no check is answered, and it is committed after lateAfter
	abandoned // it is never ended
)

// job is one message of an application.
type job struct {
	w    *world
	kind kind
	send accounted.Event
	// hopeless messages are failed at each delivery by the groups that have dead letters.
	hopeless   bool
	properties []byte
	queue      int32
	decided    bool // its producer answers checks; guarded by the world's lock
}

// stored is the answer to a send.
type stored struct {
	phyOffset, queueOffset int64
	recallHandle           string
}

// produce starts jobs while the producers are to run. Each job has its own goroutine.
func (w *world) produce(luck dice) {
	for w.holds(func() bool { return !w.books.stopping }) {
		j := w.newJob(luck)
		w.books.producers.Go(j.run)
		time.Sleep(luck.upTo(2 * max(w.timeout, 100*time.Millisecond)))
	}
}

func (w *world) newJob(luck dice) *job {
	j := &job{w: w, hopeless: luck.chance(0.05), queue: luck.Int32N(queues)}
	j.kind = oneOf(luck, plain, plain, plain, plain, plain, delayed, timed, timed, recalled, committed, committed,
		rolledBack, checked, late, abandoned)
	e := &j.send
	w.locked(func() {
		e.Message, e.Start = "m"+strconv.Itoa(len(w.books.jobs)), w.nowLocked()
		w.books.jobs[e.Message] = j
	})
	e.Kind, e.Topic, e.Tag = accounted.Send, oneOf(luck, topics...), oneOf(luck, wantedTag, "other")
	add := func(name, value string) { j.properties = record.AppendProperty(j.properties, name, value) }
	add(record.PropertyUniqKey, e.Message)
	add(record.PropertyTags, e.Tag)
	if e.Topic == priorityTopic { // a message group would take the priority away
		add(record.PropertyPriority, strconv.Itoa(luck.IntN(queues)))
	} else {
		add(record.PropertyShardingKey, fmt.Sprint("key-", j.queue, luck.IntN(3)))
	}
	switch j.kind {
	case plain:
	case delayed:
		level := 1 + luck.IntN(len(settings.DelayLevels()))
		e.Due = e.Start + settings.DelayLevels()[level-1] - time.Millisecond
		add(record.PropertyDelay, strconv.Itoa(level))
	case timed, recalled:
		due := time.Now().Add(luck.upTo(longestDelay)).Truncate(time.Millisecond)
		e.Due = due.Sub(w.began)
		add(record.PropertyTimerDeliverMillis, strconv.FormatInt(due.UnixMilli(), 10))
	default:
		e.Transaction = true
		add(record.PropertyTransaction, "true")
		add(record.PropertyProducerGroup, producerGroup)
	}
	return j
}

// run sends the message, and then does what its kind says.
func (j *job) run() {
	w, attempts := j.w, 0
	var at stored
	err := errDead
	for end := time.Now().Add(retryFor); err != nil && time.Now().Before(end); attempts++ {
		at, err = invoke(w, j.attempt)
	}
	w.locked(func() {
		j.send.End, j.send.Outcome = w.nowLocked(), outcomeOf(err)
		j.decided = j.kind != late && j.kind != abandoned
		if attempts > 1 && err == nil {
			w.tally.events["send that was repeated until it was acknowledged"]++
		}
	})
	switch {
	case j.kind == rolledBack: // whatever is answered, nobody commits it
		w.record(accounted.Event{Kind: accounted.Withdraw, Message: j.send.Message}, nil)
		if err == nil {
			j.end(at.phyOffset, at.queueOffset)
		}
	case err != nil:
	case j.kind == recalled && at.recallHandle != "" && attempts == 1: // an earlier attempt may be stored later
		j.recall(at.recallHandle)
	case j.kind == late:
		time.Sleep(lateAfter)
		fallthrough
	case j.kind == committed:
		j.end(at.phyOffset, at.queueOffset)
	}
}

// attempt sends the message once, and counts the copies that the attempts may have stored.
func (j *job) attempt(ctx context.Context, p *process) (stored, error) {
	m := &messaging.Send{Message: record.Message{Topic: []byte(j.send.Topic), QueueID: j.queue, BornHost: host,
		BornTimestamp: time.Now().UnixMilli(), Body: []byte(j.send.Message), Properties: j.properties}}
	if j.send.Transaction {
		m.Message.SysFlag = record.SysFlagPrepared
	}
	_, err := pop.Await(ctx, func(done func(struct{}, error)) {
		m.Done = func(err error) { done(struct{}{}, err) }
		p.broker.sending <- struct{}{}
		defer func() { <-p.broker.sending }()
		doubts := p.broker.Counts.Items.Get(stats.TopicInDoubt, j.send.Topic)
		before := doubts.Value()
		// The leader may be in doubt only while its key index is behind, or about a timer message that is due.
		_, end := p.store.LogRange()
		mayDoubt := p.store.Indexed() < end || j.send.Due > 0 && time.Since(j.w.began) >= j.send.Due
		if err := p.broker.Send(m); err != nil {
			m.Done(err)
			return
		}
		j.w.locked(func() {
			// A half message that was given up does not stand for its retry, but only one of them can be committed.
			if j.send.Copies == 0 || j.send.Topic != dedupTopic || mayDoubt && doubts.Value() > before {
				j.send.Copies++
			}
		})
	})
	if err != nil {
		return stored{}, err
	}
	return stored{m.PhyOffset, m.QueueOffset, m.RecallHandle}, nil
}

func (j *job) recall(handle string) {
	j.w.record(accounted.Event{Kind: accounted.Withdraw, Message: j.send.Message}, func() error {
		_, err := invoke(j.w, func(ctx context.Context, p *process) (string, error) {
			return pop.Await(ctx, func(done func(string, error)) {
				p.broker.Recall(j.send.Topic, handle, producerGroup, host, done)
			})
		})
		return err
	})
}

// end commits or rolls back a half message, with one attempt.
func (j *job) end(phyOffset, queueOffset int64) {
	end := messaging.End{PhyOffset: phyOffset, QueueOffset: queueOffset, Group: producerGroup}
	end.Commit = j.kind != rolledBack
	attempt := func() error {
		_, err := invoke(j.w, func(ctx context.Context, p *process) (struct{}, error) {
			return pop.Await(ctx, func(done func(struct{}, error)) {
				p.broker.Transactions.End(end, func(err error) { done(struct{}{}, err) })
			})
		})
		return err
	}
	if end.Commit {
		j.w.record(accounted.Event{Kind: accounted.Commit, Message: j.send.Message}, attempt)
	} else {
		_ = attempt() // a check asks again
	}
}

func (j *job) answerCheck(phyOffset, queueOffset int64) {
	if j.w.holds(func() bool { return j.decided }) {
		j.end(phyOffset, queueOffset)
	}
}
