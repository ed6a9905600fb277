package messaging

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"strconv"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/commitlog/suggest"
	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"
)

// DeadLetters counts, resends and settles the dead letters of consumer groups.
type DeadLetters struct {
	s         *Service
	resending chan struct{} // has an element while dead letters are being resent
}

// One entry resends at most maxResend dead letters of maxResendBytes together.
const (
	maxResend      = 256
	maxResendBytes = 1 << 20
)

// maxSettled is how many stretches of chosen dead letters a group may have, which bounds the replicated state.
const maxSettled = 20_000

// Of says what has become of a group's dead letters. Every count of those that wait comes from here. Dead letters in a
// hole of the tier count as discarded.
func (dl *DeadLetters) Of(group string) command.DeadLetterQueue {
	topic := record.DLQPrefix + group
	span := dl.s.Span(topic, 0)
	next, _ := dl.s.tables.ConsumerOffset(record.ResendGroup, topic, 0)
	settled := dl.s.tables.SettledDeadLetters(topic)
	for _, lost := range dl.s.tables.TieredQueue(topic, 0).Holes.Without(settled) {
		lost.Discarded = true
		settled = settled.With(command.Stretches{lost})
	}
	return command.DeadLetterQueue{
		First:   span.First,
		Next:    span.Next(next),
		End:     span.End,
		Settled: settled,
	}
}

// Resent describes a group's dead letter queue after a call of DeadLetters.Resend.
type Resent struct {
	command.DeadLetterQueue
	Sent int // how many this call has resent
}

// Resend delivers a group's next waiting dead letters below the offset to again, at most limit of them.
func (dl *DeadLetters) Resend(ctx context.Context, group string, to int64, limit int) (r Resent, err error) {
	topic := record.DLQPrefix + group
	if _, ok := dl.s.tables.Topic(topic); !ok {
		return r, nil
	}
	err = dl.settle(ctx, group, func(q command.DeadLetterQueue) (records, mark []byte, n int, err error) {
		r.DeadLetterQueue = q
		records, copied, err := dl.copyDeadLetters(group, q.Waiting().Within(0, to).Oldest(int64(limit)))
		if err != nil || len(copied) == 0 {
			return nil, nil, 0, err
		}
		r.Next, r.Sent = copied[len(copied)-1].To, int(copied.Count())
		mark, err = command.AppendJSON(nil, command.KindOffsetsCommit, command.OffsetsCommit{
			Offsets: []command.ConsumerOffset{{Topic: topic, Group: record.ResendGroup, Offset: r.Next}},
		})
		return records, mark, r.Sent, err
	})
	if waiting := r.Waiting(); len(waiting) > 0 {
		r.Next = waiting[0].From
	} else {
		r.Next = r.End
	}
	return r, err
}

// Settle discards or resends those of the chosen dead letters that wait. It may stop early: none of the
// chosen ones below the returned offset waits any more.
func (dl *DeadLetters) Settle(
	ctx context.Context, group string, chosen command.Stretches, discard bool,
) (next int64, err error) {
	switch level := dl.s.tables.Level(); {
	case level < command.LevelChosenDeadLetters:
		return 0, failure(ErrInvalid, "discarding or choosing dead letters needs feature level %d, and the cluster "+
			"has %d: run \"raftmq cluster upgrade\" when all nodes have this version",
			command.LevelChosenDeadLetters, level)
	case len(chosen) == 0 || len(chosen) > maxSettled || !chosen.Valid():
		return 0, failure(ErrInvalid, "choose 1 to %d stretches of offsets that ascend and do not overlap", maxSettled)
	}
	next = chosen[len(chosen)-1].To
	err = dl.settle(ctx, group, func(q command.DeadLetterQueue) (records, mark []byte, n int, err error) {
		todo := chosen.Within(q.Next, q.End).Without(q.Settled)
		for i := range todo {
			todo[i].Discarded = discard
		}
		if !discard && len(todo) > 0 {
			var copied command.Stretches
			if records, copied, err = dl.copyDeadLetters(group, todo); err != nil {
				return nil, nil, 0, err
			}
			if rest := todo.Without(copied); len(rest) > 0 {
				next = rest[0].From
			}
			todo, n = copied, int(copied.Count())
		}
		if len(todo) == 0 {
			return nil, nil, 0, nil
		}
		if after := len(q.Settled.With(todo).Within(q.First, q.End)); after > maxSettled && after > len(q.Settled) {
			return nil, nil, 0, failure(ErrInvalid, "the chosen dead letters of group %s would form more than %d "+
				"separate stretches: resend the waiting ones in order, or delete topic %s%[1]s", group, maxSettled,
				record.DLQPrefix)
		}
		mark, err = command.AppendJSON(nil, command.KindDeadLettersSettle,
			command.DeadLettersSettle{Topic: record.DLQPrefix + group, First: q.First, Settled: todo})
		return records, mark, n, err
	})
	return next, err
}

// settlePlan turns the present state into n copies of dead letters, and the command that marks them. If mark is nil,
// there is nothing to do.
type settlePlan func(command.DeadLetterQueue) (records, mark []byte, n int, err error)

// settle waits for the bucket between its tries, so that it holds up no other consumer group.
func (dl *DeadLetters) settle(ctx context.Context, group string, plan settlePlan) error {
	return queues.Await(ctx, func() error { return dl.trySettle(ctx, group, plan) })
}

// trySettle proposes a plan. Each dead letter is resent once, because one Raft entry holds its copy and its mark. A
// call reads the state only when the outcome of the call before is known, and a new leader has applied all entries of
// earlier leaders. Copies for lite topics are the exception; see storeThenMark.
func (dl *DeadLetters) trySettle(ctx context.Context, group string, plan settlePlan) error {
	select {
	case dl.resending <- struct{}{}:
	case <-ctx.Done():
		return dl.s.typed(ctx.Err())
	}
	records, mark, n, err := plan(dl.Of(group))
	if err != nil || mark == nil {
		<-dl.resending
		return err
	}
	if n > 0 && !record.OfGroup(record.View(records).Topic()) {
		defer func() { <-dl.resending }()
		return dl.storeThenMark(records, mark, n)
	}
	done := make(chan error, 1)
	p := &command.Proposal{Encode: command.Encoded(mark)}
	p.Applied = func(_ command.Result, err error) {
		<-dl.resending
		done <- dl.s.typed(err)
	}
	if n == 0 {
		err = dl.s.raft.Propose(p) // a discard takes no space, so it works on a full disk
	} else {
		p.Count = 2
		if begin := dl.s.Pop.engine.BeginRetries(group, string(record.View(records).Topic())); begin != nil {
			mark, p.Count = begin.Encode(mark, 0), 3
		}
		p.Encode = func(dst []byte, ms int64) []byte { return append(appendRecords(dst, records, n, ms), mark...) }
		err = dl.s.ProposeRecords(p)
	}
	if err != nil {
		p.Applied(command.Result{}, err)
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return dl.s.typed(ctx.Err())
	}
}

// storedDeadLetters yields the first of the wanted dead letters, as many as one entry may resend. It ends with an
// error at a dead letter that is in its queue and cannot be read.
func (dl *DeadLetters) storedDeadLetters(group string, wanted command.Stretches) iter.Seq2[record.View, error] {
	return func(yield func(record.View, error) bool) {
		bytes, maxBytes := 0, cmp.Or(dl.s.CommandBytes, maxResendBytes)
		read := func(r command.Stretch) bool {
			var found store.GetResult // it has no records while they are not dispatched yet
			defer found.Release()
			err := dl.s.Queues.GetWithExpired(&store.GetRequest{
				Topic:    []byte(record.DLQPrefix + group),
				Offset:   r.From,
				MaxMsgs:  int(r.To - r.From),
				MaxBytes: maxBytes,
			}, &found)
			if errors.Is(err, queues.ErrNotYet) && !errors.Is(err, queues.ErrNotDispatched) {
				yield(nil, dl.s.typed(fmt.Errorf("dead letter %d of %s: %w", r.From, group, err)))
				return false
			}
			for v := range found.Records {
				if v.QueueOffset() >= r.To || bytes > 0 && bytes+len(v) > maxBytes || !yield(v, nil) {
					return false
				}
				r.From, bytes = v.QueueOffset()+1, bytes+len(v)
			}
			return r.From == r.To
		}
		for _, r := range wanted.Oldest(maxResend) {
			if !read(r) {
				return
			}
		}
	}
}

// copyDeadLetters makes records for one queue of the first wanted dead letters, and says of which. Consumers get each
// copy as if it had never failed, under its first topic.
func (dl *DeadLetters) copyDeadLetters(
	group string, wanted command.Stretches,
) (records []byte, copied command.Stretches, err error) {
	for v, err := range dl.storedDeadLetters(group, wanted) {
		var m record.Message
		if err == nil {
			m, err = dl.copyOf(group, v)
		}
		if err != nil && copied == nil {
			return nil, nil, err
		} else if err != nil {
			break // the next call reports it
		}
		if first := record.View(records); copied != nil {
			if record.OfGroup(m.Topic) { // Any queue of a retry topic will do.
				m.QueueID = first.QueueID()
			}
			if string(m.Topic) != string(first.Topic()) || m.QueueID != first.QueueID() {
				break // the next call takes it
			}
		}
		if int64(len(records)+m.Size()+record.BlankMinSize) > dl.s.RecordLimit() {
			break // the next call takes it
		}
		records = record.Append(records, &m)
		copied = copied.Append(command.Stretch{From: m.QueueOffset, To: m.QueueOffset + 1})
	}
	return records, copied, nil
}

// copyOf returns the message that delivers a dead letter again. It has the dead letter's queue offset.
func (dl *DeadLetters) copyOf(group string, v record.View) (m record.Message, _ error) {
	if _, err := record.Decode(v, &m); err != nil {
		return m, failure(ErrFailed, "dead letter %d of %s is damaged on this node: %w", v.QueueOffset(), group, err)
	}
	topic := record.TopicOfCopy(group, m.Properties)
	if err := dl.checkNotMoved(topic, m.Properties); err != nil {
		return m, err
	}
	convert := dl.toRetry
	if dl.returnsToLiteTopic(group, topic) {
		convert = dl.toLiteMessage
	}
	if err := convert(&m, group, topic); err != nil {
		return m, err
	}
	m.ReconsumeTimes, m.StoreHost, m.PreparedTransactionOffset = 0, dl.s.StoreHost, 0
	if !dl.s.Fits(&m, 0) {
		return m, failure(ErrIllegalMessage, "dead letter %d of %s is too large to be delivered again",
			m.QueueOffset, group)
	}
	return m, nil
}

// toRetry turns a dead letter into a message of one of its consumer group's retry topics.
func (dl *DeadLetters) toRetry(m *record.Message, group, topic string) error {
	g, err := dl.s.Group([]byte(group))
	if err != nil || g.RetryQueueNums <= 0 {
		return failure(ErrInvalid, "group %s takes no messages for a retry: %s", group,
			suggest.Command("group set", group, "--retry-queue-nums 1"))
	}
	if err := dl.checkResendReaches(group, topic); err != nil {
		return err
	}
	popped := dl.popRetryTopicOf(group, m.Properties)
	dropped := append([]string{"RECONSUME_TIME", // a client sets this one itself
		record.PropertyDLQOriginTopic, record.PropertyDLQOriginMessageID, record.PropertyRetryTopic,
		record.PropertyStoredFirst, // its age begins anew
	}, renewedProperties...)
	m.Properties = record.AppendPropertiesWithout(nil, m.Properties, dropped...)
	m.Properties = record.AppendProperty(m.Properties, record.PropertyRetryTopic, topic)
	if popped != "" { // a receive accepts only copies that have this property
		now := strconv.FormatInt(dl.s.Now().UnixMilli(), 10)
		m.Properties = record.AppendProperty(m.Properties, record.PropertyFirstPopTime, now)
	}
	m.Topic, m.QueueID, err = dl.resendQueue(g, popped)
	return err
}

// checkResendReaches refuses a resend that the leader would make a dead letter again within a second: the group reads
// only retry topics of POP, and cannot have one for this topic.
func (dl *DeadLetters) checkResendReaches(group, topic string) error {
	name := record.PopRetryTopic(group, topic)
	if len(name) <= record.MaxTopicLen {
		return nil
	}
	if receiving, _ := dl.s.readers.stranded(dl.s.Now()); !receiving[group] {
		return nil
	}
	return failure(ErrInvalid, "the consumers of group %s cannot get dead letters of topic %s again, because the name "+
		"of their retry topic would have %d characters, and at most %d are allowed. Resend them while a consumer of "+
		"the group runs over remoting, or save them with: %s", group, topic, len(name), record.MaxTopicLen,
		suggest.Command("dlq export", group))
}

// checkNotMoved refuses to resend a dead letter that was popped, if its topic has left this broker group: consumers
// that pop ask only the groups that have a share.
func (dl *DeadLetters) checkNotMoved(topic string, props []byte) error {
	_, popped := record.Property(props, record.PropertyDLQOriginTopic)
	if _, here := dl.s.tables.Topic(topic); here || !popped || len(dl.s.tables.Shares(topic)) == 0 {
		return nil
	}
	return failure(ErrInvalid, "topic %s has left broker group %s, so its consumers cannot get dead letters from "+
		"there: add the group again with raftmq topic set --on, or save them with raftmq dlq export", topic,
		dl.s.BrokerName)
}

// popRetryTopicOf returns the retry topic of POP to which a dead letter goes back if it was popped, or "" for the
// group's own retry topic. If the group consumes in the other way now, the leader moves it from there. A
// producer may have set the properties, so they count only for a topic that the group has consumed.
func (dl *DeadLetters) popRetryTopicOf(group string, props []byte) string {
	_, popped := record.Property(props, record.PropertyDLQOriginTopic)
	name := inflight.Subscription{Topic: record.TopicOfCopy(group, props), Group: group}
	popped = popped && dl.s.tables.HasOffsets(group, name.Topic)
	if mode, set := dl.s.tables.Pop.Mode(name); !popped || set && !mode.Pop || dl.s.tables.Level() < command.LevelPop {
		return ""
	}
	return dl.s.Pop.engine.RetryTopic(name)
}

func (dl *DeadLetters) resendQueue(
	g command.GroupConfig, popRetryTopic string,
) (topic []byte, queueID int32, err error) {
	if popRetryTopic == "" {
		return dl.s.retryQueue(g, false)
	}
	_, err = dl.s.EnsureTopic(NewTopic(popRetryTopic, 1)) // its settings may be those of another group
	return []byte(popRetryTopic), 0, err
}
