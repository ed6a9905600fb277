package messaging

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/lite"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"
	"raftmq/fsm/raftnode"
)

// Pop serves the consumers that receive and acknowledge single messages. It runs POP's engine while this node leads.
type Pop struct {
	s      *Service
	engine *pop.Engine
	terms  chan context.Context // the newest leadership, until run takes it
	end    context.CancelFunc   // of that one
}

func (p *Pop) init(s *Service) {
	p.s = s
	p.terms, p.end = make(chan context.Context, 1), func() {}
	p.engine = pop.New(pop.Config{
		Store:    s.Source,
		Queues:   s.Queues,
		Tables:   s.tables,
		Streams:  s.Lite,
		Proposer: s,
		EnsureTopic: func(name string) error {
			_, err := s.EnsureTopic(NewTopic(name, 1))
			return err
		},
		CommandBytes:  s.CommandBytes,
		MaxUnfinished: s.MaxUnfinished,
		Pace:          s.backlog.look,
		Delivered:     s.Pop.countPopped,
		Copied: func(of inflight.Subscription, to string, messages, bytes int) {
			s.Counts.SentBack(of.Topic, of.Group, int64(messages))
			s.Counts.PutTopic(s.Counts.Topic([]byte(to), 1), 0, int64(messages), int64(bytes))
		},
		StoreHost: s.StoreHost,
		Now:       s.Now,
		Logger:    s.Logger.Named("pop"),
	})
}

func (p *Pop) leaderChanged(ctx context.Context, last, now raftnode.State) {
	if last.Ready == now.Ready && last.Term == now.Term {
		return
	}
	p.end()
	select {
	case <-p.terms:
		p.engine.Release()
	default:
	}
	if now.Ready {
		ctx, p.end = context.WithCancel(ctx)
		p.terms <- ctx
	}
}

func (p *Pop) run() {
	for {
		select {
		case term := <-p.terms:
			var wg sync.WaitGroup
			wg.Go(func() { p.moveRetries(term) })
			wg.Go(func() { p.s.Lite.Lead(term) })
			p.engine.Run(term)
			wg.Wait()
		case <-p.s.ctx.Done():
			p.engine.Release()
			return
		}
	}
}

func (p *Pop) countPopped(k inflight.Key, messages []pop.Message) {
	size, again := 0, int64(0)
	for i := range messages {
		m := &messages[i]
		size += len(m.Record)
		if m.Attempt-1 > max(m.Record.ReconsumeTimes(), 0) {
			again++ // it has stayed in its queue, so no copy has counted the failure
		}
	}
	p.s.Counts.Failed(k.Group, again)
	p.s.readsFound.Add(1)
	p.s.readMessages.Add(uint64(len(messages)))
	p.s.readBytes.Add(uint64(size))
	last := messages[len(messages)-1].Record
	_, end := p.s.store.LogRange()
	p.s.Counts.Got(p.s.Counts.Pull(last.Topic(), []byte(k.Group), k.QueueID), int64(len(messages)), int64(size), 0,
		end-last.PhyOffset(), p.s.Now().UnixMilli()-last.StoreTimestamp())
}

// typed turns an error of POP's engine into an Error.
func (p *Pop) typed(err error) error {
	for cause, reason := range popReasons {
		if errors.Is(err, cause) {
			return &Error{Reason: reason, Cause: err}
		}
	}
	return p.s.typed(err)
}

var popReasons = map[error]Reason{
	pop.ErrStale:          ErrStaleHandle,
	pop.ErrHandle:         ErrInvalid,
	pop.ErrNotHeld:        ErrInvalid,
	pop.ErrLimit:          ErrInvalid,
	pop.ErrNoCopy:         ErrIllegalMessage,
	pop.ErrTooManyWaiting: ErrTooManyWaiting,
	pop.ErrReleased:       ErrNotLeader,

	lite.ErrName:                 ErrLiteTopic,
	lite.ErrBinding:              ErrLiteBinding,
	lite.ErrWildcard:             ErrInvalid,
	lite.ErrTooManyNames:         ErrLiteTopicLimit,
	lite.ErrTooManySubscriptions: ErrLiteSubscriptionLimit,
}

// available returns nil if this node leads a cluster that has POP.
func (p *Pop) available() error {
	switch {
	case p.s.ctx.Err() != nil || !p.s.raft.State().Ready:
		return &Error{Reason: ErrNotLeader}
	case p.s.tables.Level() < command.LevelPop:
		return failure(ErrLevel, "POP needs feature level %d, and the cluster has level %d: upgrade all nodes, then "+
			"run raftmq cluster upgrade", command.LevelPop, p.s.tables.Level())
	}
	return nil
}

// pushSilences is how often the messages of a push consumer over gRPC may be left without a word before that counts as
// a failure. It ends the loop of a message that crashes its consumers.
const pushSilences = command.DefaultRetries

// Group returns a group's settings, and whether it was set orderly. It creates a missing group if that is allowed.
// Below LevelAccounted the new group is orderly if one of the topics is a FIFO topic, because a leader of release 0.3
// keeps an order only in such groups.
func (p *Pop) Group(
	ctx context.Context, name string, topics ...string,
) (g command.GroupConfig, orderly bool, err error) {
	_, exists := p.s.tables.Group(name)
	if !exists && p.s.tables.Level() < command.LevelAccounted && p.s.mayCreateGroup(name) &&
		slices.ContainsFunc(topics, p.isFIFO) {
		if err := p.createOrderlyGroup(ctx, name); err != nil {
			return g, false, p.s.typed(err)
		}
	}
	if g, err = p.s.Group([]byte(name)); err != nil {
		return g, false, p.s.notFound(err.(*Error))
	}
	orderly, _ = p.orderly(name)
	return g, orderly, nil
}

// orderly returns a group's setting consumeMessageOrderly, and whether it has one.
func (p *Pop) orderly(group string) (orderly, set bool) {
	setting := p.s.tables.GroupExtensions(group).ConsumeMessageOrderly
	return setting != nil && *setting, setting != nil
}

// FollowGroup sets the order and the silences of a receive whose consumer leaves them to the broker, as those over gRPC
// do. In a group without a setting, order belongs to the messages that have a message group. Its push consumers work
// on a batch concurrently, so that a message without one holds up no other.
func (p *Pop) FollowGroup(req *pop.Request, push bool) {
	orderly, set := p.orderly(req.Group)
	req.Ordered, req.MessageGroups = orderly, !set && p.s.tables.Level() >= command.LevelAccounted
	if push {
		req.OneAtATime, req.Silences = req.MessageGroups, pushSilences
	}
}

func (p *Pop) isFIFO(topic string) bool { return p.s.tables.MessageType(topic) == metadata.FIFO }

func (p *Pop) createOrderlyGroup(ctx context.Context, name string) error {
	g := metadata.Group{GroupConfig: command.DefaultGroup(name)}
	g.ConsumeMessageOrderly = new(true)
	changes, _ := p.s.tables.GroupChanges(g, 0) // these settings always encode
	changes[len(changes)-1] = command.GroupPut{Group: g.GroupConfig, OnlyIfAbsent: true, Millis: p.s.Now().UnixMilli()}
	err := p.s.Commit(ctx, changes...)
	if err == nil {
		p.s.Logger.Info("subscription group created on first use", "group", name, "orderly", true)
	}
	return err
}

// Check returns the group's settings if it may pop from a queue of the topic, or from all with a negative id.
func (p *Pop) Check(group, topic string, queueID int32) (command.GroupConfig, error) {
	return p.check(group, topic, queueID, false)
}

func (p *Pop) check(group, topic string, queueID int32, waited bool) (command.GroupConfig, error) {
	if err := p.available(); err != nil {
		return command.GroupConfig{}, err
	}
	if _, own := record.PopOrigin(group, topic); own || topic == record.RetryPrefix+group {
		return command.GroupConfig{}, failure(ErrForbidden, "%s is a retry topic: pop from the topic itself", topic)
	}
	r := Read{waited: waited}
	r.Group, r.Topic, r.QueueID = []byte(group), []byte(topic), max(queueID, 0)
	err := p.s.CheckRead(&r)
	return r.GroupConfig, err
}

// checked adds to a request the checks that are repeated while it waits.
func (p *Pop) checked(req pop.Request) pop.Request {
	check, may := req.Check, Permission(req.May)
	_, _ = p.Check(req.Group, req.Topic, req.QueueID) // It creates the consumer group. An error comes again below.
	hadGroup := p.s.hasGroup(req.Group)
	req.Check = func() error {
		_, err := p.check(req.Group, req.Topic, req.QueueID, hadGroup)
		if err == nil && hadGroup && !p.s.hasGroup(req.Group) { // A take would store its offsets again.
			err = p.s.notFound(&Error{Reason: ErrNoGroup, Name: req.Group})
		}
		if err == nil && check != nil {
			err = forbidden(check())
		}
		return err
	}
	if may != nil {
		req.May = may.check
	}
	return req
}

// Receive hands messages to a consumer; see pop.Engine.Receive. An error of the request's Check or May becomes
// ErrForbidden. After ErrNotLeader and ErrOutcomeUnknown, the receive continues at the next leader.
func (p *Pop) Receive(ctx context.Context, req pop.Request) (*pop.Batch, error) {
	req = p.checked(req)
	check := req.Check
	if p.s.tables.Directory().Several() && !p.s.tables.HasOffsets(req.Group, req.Topic) && check() == nil {
		p.s.Offsets.RefreshStart(ctx, req.Group, req.Topic)
	}
	req.Check = func() error {
		err := check()
		if err == nil {
			p.s.readers.noteReceive(req.Group, req.Topic, p.s.Now())
		}
		return err
	}
	b, err := p.engine.Receive(ctx, req)
	if err != nil {
		return nil, p.typed(err)
	}
	return b, nil
}

// Peek returns what a receive would get, and takes nothing.
func (p *Pop) Peek(req pop.Request) (*pop.Batch, error) {
	b, err := p.engine.Peek(p.checked(req))
	return b, p.typed(err)
}

// Notify waits until a receive would get something, and reports whether that happened in time.
func (p *Pop) Notify(ctx context.Context, req pop.Request) (bool, error) {
	has, err := p.engine.Notify(ctx, p.checked(req))
	return has, p.typed(err)
}

// WaitingReceives is the number of a group's receives that wait for exactly this queue id.
func (p *Pop) WaitingReceives(group, topic string, queueID int32) int {
	return p.engine.Waiting(group, topic, queueID)
}

// CheckHandle returns nil if the queue of a handle exists and its offset is at most beyond the last message. Acks and
// changes need no such check; it is for front ends that report these cases.
func (p *Pop) CheckHandle(group, topic string, h pop.Handle, beyond int64) error {
	if h.Retry {
		topic = record.PopRetryTopic(group, topic)
	}
	t, ok := p.s.tables.Topic(topic)
	if !ok {
		return p.s.notFound(&Error{Reason: ErrNoTopic, Name: topic})
	}
	if h.QueueID < 0 || h.QueueID >= t.ReadQueueNums {
		return p.s.notFound(&Error{Reason: ErrNoQueue, Name: topic, Number: int64(h.QueueID), Topic: t})
	}
	if span := p.s.Span(topic, h.QueueID); h.Offset < span.First || h.Offset >= span.End+beyond {
		return p.s.notFound(&Error{Reason: ErrNoMessage, Number: h.Offset})
	}
	return nil
}

// popCall makes a call of the engine if that is allowed, and gives done an Error.
func popCall[T any](s *Service, done func(T, error), call func(done func(T, error))) {
	if err := s.Pop.available(); err != nil {
		var none T
		done(none, err)
		return
	}
	call(func(v T, err error) {
		if err != nil {
			err = s.Pop.typed(err)
		}
		done(v, err)
	})
}

// StartAck is pop.Engine.Ack.
func (p *Pop) StartAck(group, topic string, handles []pop.Handle, done func(stale []bool, err error)) {
	popCall(p.s, done, func(done func([]bool, error)) { p.engine.Ack(group, topic, handles, done) })
}

// StartChange is pop.Engine.Change.
func (p *Pop) StartChange(group, topic string, h pop.Handle, c pop.Change, done func(pop.Handle, error)) {
	popCall(p.s, done, func(done func(pop.Handle, error)) { p.engine.Change(group, topic, h, c, done) })
}

// Ack is StartAck for a caller that waits.
func (p *Pop) Ack(ctx context.Context, group, topic string, handles []pop.Handle) (stale []bool, err error) {
	stale, err = pop.Await(ctx, func(done func([]bool, error)) { p.StartAck(group, topic, handles, done) })
	return stale, p.s.typed(err)
}

// ChangeInvisible is StartChange for a caller that waits.
func (p *Pop) ChangeInvisible(
	ctx context.Context, group, topic string, h pop.Handle, c pop.Change,
) (pop.Handle, error) {
	next, err := pop.Await(ctx, func(done func(pop.Handle, error)) { p.StartChange(group, topic, h, c, done) })
	if err != nil {
		return h, p.s.typed(err)
	}
	return next, nil
}

// Extend is pop.Engine.Extend for a caller that waits.
func (p *Pop) Extend(
	ctx context.Context, group, topic string, handles []pop.Handle, d time.Duration,
) (stale []bool, err error) {
	stale, err = pop.Await(ctx, func(done func([]bool, error)) {
		popCall(p.s, done, func(done func([]bool, error)) { p.engine.Extend(group, topic, handles, d, done) })
	})
	return stale, p.s.typed(err)
}

// DeadLetter moves a message that a consumer holds to the group's dead letters.
func (p *Pop) DeadLetter(ctx context.Context, group, topic string, h pop.Handle) error {
	if err := p.available(); err != nil {
		return err
	}
	return p.typed(queues.Await(ctx, func() error { return p.engine.DeadLetter(ctx, group, topic, h) }))
}

// SetMode stores whether the consumers of a group that ask for their queues pop or pull a topic.
func (p *Pop) SetMode(ctx context.Context, m inflight.Mode) error {
	if err := p.available(); err != nil {
		return err
	}
	if strings.HasPrefix(m.Topic, record.RetryPrefix) {
		return failure(ErrForbidden, "%s is a retry topic, which is always pulled", m.Topic)
	}
	_, exists := p.s.tables.Topic(m.Topic)
	if !exists && len(p.s.tables.Shares(m.Topic)) == 0 { // mqadmin tells every broker group
		return p.s.notFound(&Error{Reason: ErrNoTopic, Name: m.Topic})
	}
	if _, err := p.s.Group([]byte(m.Group)); err != nil {
		return p.s.notFound(err.(*Error))
	}
	return p.s.Commit(ctx, m)
}
