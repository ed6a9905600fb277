package pop

import (
	"context"
	"errors"
	"fmt"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"
)

// AllQueues is the queue id that stands for all queues of a topic.
const AllQueues = -1

const (
	defaultMaxBytes = 4 << 20
	// lookAgain is how often waiting receives look at their queues although nothing has woken them. So they notice
	// resets, changed topics, and that a queue is below its limit again.
	lookAgain = time.Second
	// maxRounds bounds the takes without a message that a receive makes after its time is over.
	maxRounds = 16
)

// Request is a receive.
type Request struct {
	Group, Topic string
	QueueID      int32 // negative for all queues
	// Client is the consumer's id, which operators see. It may be empty.
	Client string
	// Max is the most messages, from 1 to MaxMessages. MaxBytes bounds their size, but the first always comes; 0 means
	// 4 MiB.
	Max, MaxBytes int
	// Invisible is for how long no other receive gets the messages. Wait is how long this one waits for any.
	Invisible, Wait time.Duration
	// Match and MatchProperties are the filter, as the store takes it.
	Match           func(tagsCode int64) bool
	MatchProperties func(properties []byte) bool
	// FromFirst makes a new group begin with the first message of each queue. Otherwise it begins at the end, unless
	// the queue is so new that its very first message is still in memory.
	FromFirst bool
	// Ordered delivers the messages of a message group in order, to one consumer at a time; those of a queue that have
	// none count as one message group. MessageGroups does so only for messages that have one. OneAtATime is for a
	// consumer that does not keep the order within a batch.
	Ordered, MessageGroups, OneAtATime bool
	// OneStream limits a receive from lite topics to the messages of one name.
	OneStream bool
	// AttemptID makes a receive get the ordered messages that an earlier one with that id holds.
	AttemptID string
	// Deliveries is after how many failures a message becomes a dead letter; 0 means never.
	Deliveries int32
	// Silences is how often a message's invisible time may pass without a word from the consumer before that is a
	// failure. It is for consumers that report failures, and keep messages that their listener has not seen yet.
	Silences int32
	// Moves makes Notify also return when a receive would only move the group's offsets: for a new group, or past
	// messages that the filter skips. A caller that receives only when it is notified would never get beyond those.
	Moves bool
	// Check is called before each look at the queues, and again after a look that would store a group's first offsets.
	// May is called for each message. Their errors end the receive. Both may be nil.
	Check func() error
	May   func(record.View) error
}

// CheckRanges returns ErrLimit for a receive that asks for too much or too little.
func (r *Request) CheckRanges() error {
	if r.Max < 1 || r.Max > MaxMessages {
		return fmt.Errorf("%w: %d messages were asked for, allowed is 1 to %d", ErrLimit, r.Max, MaxMessages)
	}
	return checkInvisible(r.Invisible)
}

// attempt is the hash of the attempt id, or 0 without an id.
func (r *Request) attempt() uint64 {
	if r.AttemptID == "" {
		return 0
	}
	return hashOf([]byte(r.AttemptID)) | 1
}

// Message is a delivery.
type Message struct {
	// Record is a view of the log, valid until Batch.Release. Its topic is the retry topic if the handle says
	// so.
	Record record.View
	Handle Handle
	// Attempt counts the deliveries of the message from 1, this one included.
	Attempt int32
}

// Batch is what a receive has got. Messages of one queue follow each other, in the order of their offsets.
type Batch struct {
	Messages []Message
	// Rest is how many messages the queues have behind what was taken, whether or not they match.
	Rest int64

	views []*store.GetResult
	// How long the store took to read them, and how far the oldest is before the end of the log.
	readTime time.Duration
	behind   int64
}

// Release gives the records back.
func (b *Batch) Release() {
	for _, v := range b.views {
		v.Release()
	}
	b.views = nil
}

// Handles returns the handles of all messages.
func (b *Batch) Handles() []Handle {
	handles := make([]Handle, len(b.Messages))
	for i := range b.Messages {
		handles[i] = b.Messages[i].Handle
	}
	return handles
}

// Receive hands messages to a consumer, and waits for some if there are none. The caller has checked that the group may
// consume the topic. The batch is empty when the time is over. ctx ends when the consumer is gone.
func (e *Engine) Receive(ctx context.Context, req Request) (*Batch, error) {
	if err := req.CheckRanges(); err != nil {
		return nil, err
	}
	return e.await(ctx, &req, func(s *subscription, w *waiter) (*Batch, bool, error) { return e.try(ctx, s, w) })
}

// errMoves ends the wait of a Notify; see Request.Moves.
var errMoves = errors.New("a receive would move the offsets")

// Notify waits as Receive does, until there is something to receive, and takes nothing.
func (e *Engine) Notify(ctx context.Context, req Request) (bool, error) {
	req.Max = 1
	b, err := e.await(ctx, &req, func(s *subscription, w *waiter) (*Batch, bool, error) {
		e.listen(s, w)
		c, err := e.peek(s, &req)
		if err == nil && req.Moves && len(c.take.Queues) > 0 {
			c.batch.Release()
			err = errMoves
		}
		if err != nil || len(c.batch.Messages) > 0 {
			e.unlisten(s, w, true)
		}
		return c.batch, false, err
	})
	if err == errMoves {
		return true, nil
	} else if err != nil {
		return false, err
	}
	defer b.Release()
	return len(b.Messages) > 0, nil
}

// Peek returns what a receive would get now, and takes nothing. The handles are not valid.
func (e *Engine) Peek(req Request) (*Batch, error) {
	s, _, err := e.join(inflight.Subscription{Topic: req.Topic, Group: req.Group})
	if err != nil {
		return nil, err
	}
	defer e.leave(s)
	req.Max = min(max(req.Max, 1), MaxMessages)
	c, err := e.peek(s, &req)
	if err == nil && c.fetching && len(c.batch.Messages) == 0 {
		c.batch.Release()
		err = queues.ErrFetching
	}
	return c.batch, err
}

func (e *Engine) peek(s *subscription, req *Request) (*choice, error) {
	s.choosing.Lock()
	defer s.choosing.Unlock()
	return e.choose(s, req, false)
}

// look is one look at the queues by a waiter, which begins to listen. It has stopped again if it returns messages,
// again or an error. again means that another look may find something at once.
type look func(s *subscription, w *waiter) (b *Batch, again bool, err error)

func (e *Engine) await(ctx context.Context, req *Request, look look) (*Batch, error) {
	began := time.Now()
	deadline := began.Add(req.Wait)
	s, released, err := e.join(inflight.Subscription{Topic: req.Topic, Group: req.Group})
	if err != nil {
		return nil, err
	}
	defer e.leave(s)
	w := &waiter{req: req, began: began, woken: make(chan struct{}, 1)}
	for late := 0; ; {
		if err := ctx.Err(); err != nil {
			e.wakeFor(s.Subscription, nil) // in case this one was woken for a message
			return nil, err
		}
		var b *Batch
		var again bool
		err := queues.Await(ctx, func() (err error) { // The start of a new consumer group may need the bucket.
			b, again, err = look(s, w)
			return err
		})
		if err != nil || len(b.Messages) > 0 {
			return b, err
		}
		b.Release()
		left := time.Until(deadline)
		if left <= 0 {
			late++
		}
		if !again {
			err = e.sleep(ctx, s, w, released, deadline)
			e.unlisten(s, w, false)
		}
		if err != nil {
			return nil, err
		}
		if left <= 0 && (!again || late == maxRounds) {
			return b, nil
		}
	}
}

// sleep waits until a receive should look at its queues again. Of those that nothing wakes, only one looks for all in
// each period; the others just repeat their checks.
func (e *Engine) sleep(ctx context.Context, s *subscription, w *waiter, released <-chan struct{}, end time.Time) error {
	for left := time.Until(end); left > 0; left = time.Until(end) {
		select {
		case <-released:
			return ErrReleased
		case <-w.woken:
			return nil
		case <-ctx.Done():
			return nil
		case <-time.After(min(left, lookAgain)):
		}
		if e.mustLook(s, w.req.QueueID) || w.req.Check != nil && w.req.Check() != nil {
			break
		}
	}
	return nil
}

// try is the look of a receive: it proposes a take, if there is anything to take, and waits until that is applied.
func (e *Engine) try(ctx context.Context, s *subscription, w *waiter) (b *Batch, again bool, err error) {
	var c *choice
	applied := make(chan error, 1)
	if gone := e.pace(ctx, s, w, func() *Batch {
		e.listen(s, w) // not before: a receive that is held back must not take the wake-up of one that sleeps
		c, err = e.take(s, w.req, applied)
		return c.batch
	}); gone != nil {
		e.wakeFor(s.Subscription, nil) // in case this one was woken for a message
		return nil, false, gone
	}
	takes := err == nil && len(c.take.Queues) > 0
	if err != nil || takes {
		e.unlisten(s, w, err != nil || c.batch.Rest > 0 || c.room == 0)
	}
	if !takes {
		return c.batch, false, err
	}
	if err = <-applied; err == nil {
		e.countLost(s.Subscription, c.gone)
	}
	if err == nil && ctx.Err() == nil {
		e.count(s, c.batch.Messages)
		return c.batch, true, nil
	}
	if err == nil && len(c.batch.Messages) > 0 {
		e.Extend(s.Group, s.Topic, c.batch.Handles(), 0, func([]bool, error) {}) // nobody gets them
	}
	c.batch.Release()
	if err == nil || errors.Is(err, inflight.ErrOutdated) {
		return &Batch{}, true, nil
	}
	return nil, false, err
}

// take chooses messages, and proposes their take if there is anything to take. Then applied gets its outcome.
func (e *Engine) take(s *subscription, req *Request, applied chan<- error) (*choice, error) {
	s.choosing.Lock()
	defer s.choosing.Unlock()
	c, err := e.choose(s, req, true)
	if err != nil || len(c.take.Queues) == 0 {
		return c, err
	}
	e.begin(s, &c.take)
	done := func(_ command.Result, err error) {
		e.end(s, &c.take, err == nil)
		applied <- err
	}
	if err := e.cfg.Propose(&command.Proposal{Encode: c.take.Encode, Applied: done}); err != nil {
		done(command.Result{}, err)
	}
	return c, nil
}

func (e *Engine) count(s *subscription, messages []Message) {
	e.delivered.Add(uint64(len(messages)))
	for from, i := 0, 1; i <= len(messages) && e.cfg.Delivered != nil; i++ {
		if place := messages[from].Handle.place(); i == len(messages) || messages[i].Handle.place() != place {
			e.cfg.Delivered(inflight.Key{Subscription: s.Subscription, Place: place}, messages[from:i])
			from = i
		}
	}
}
