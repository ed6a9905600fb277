package messaging

import (
	"context"
	"strconv"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
)

// One entry resends at most maxResend dead letters of maxResendBytes together.
const (
	maxResend      = 256
	maxResendBytes = 1 << 20
)

// Resent describes a group's dead letter queue after a call of ResendDeadLetters.
type Resent struct {
	First, End int64 // the offsets that the queue has
	Next       int64 // the offset of the first dead letter that was not resent yet
	Sent       int   // how many this call has resent
}

// ResendDeadLetters delivers a group's next dead letters below the offset to again, at most limit of them. Each is
// resent once, because one Raft entry stores the copies and the offset up to which they were made. A call reads that
// offset only when the outcome of the call before is known, and a new leader has applied all entries of earlier ones.
func (s *Service) ResendDeadLetters(ctx context.Context, group string, to int64, limit int) (Resent, error) {
	topic := record.DLQPrefix + group
	if _, ok := s.Tables.Topic(topic); !ok {
		return Resent{}, nil
	}
	select {
	case s.resending <- struct{}{}:
	case <-ctx.Done():
		return Resent{}, s.typed(ctx.Err())
	}
	span := s.Span(topic, 0)
	next, _ := s.Tables.ConsumerOffset(record.ResendGroup, topic, 0)
	r := Resent{First: span.First, End: span.End, Next: span.Next(next)}
	done := make(chan error, 1)
	finish := func(_ command.Result, err error) {
		<-s.resending
		done <- s.typed(err)
	}
	records, err := s.copyDeadLetters(group, &r, min(int64(min(limit, maxResend)), min(to, r.End)-r.Next))
	if err != nil || r.Sent == 0 {
		<-s.resending
		return r, err
	}
	commit, err := command.AppendJSON(nil, command.KindOffsetsCommit, command.OffsetsCommit{
		Offsets: []command.ConsumerOffset{{Topic: topic, Group: record.ResendGroup, Offset: r.Next}},
	})
	count := 2
	if begin := s.beginPopRetries(group, record.View(records).Topic()); begin != nil {
		commit, count = begin.Encode(commit, 0), 3
	}
	encode := func(dst []byte, ms int64) []byte { return append(appendRecords(dst, records, r.Sent, ms), commit...) }
	if err == nil {
		err = s.ProposeRecords(&command.Proposal{Encode: encode, Count: count, Applied: finish})
	}
	if err != nil {
		finish(command.Result{}, err)
	}
	select {
	case err := <-done:
		return r, err
	case <-ctx.Done():
		return r, s.typed(ctx.Err())
	}
}

// copyDeadLetters makes up to limit records for the group's retry topic, and sets r to what it will be when they are
// stored. Consumers get each copy as if it had never failed, under its first topic.
func (s *Service) copyDeadLetters(group string, r *Resent, limit int64) (records []byte, err error) {
	if limit <= 0 {
		return nil, nil
	}
	g, err := s.Group([]byte(group))
	if err != nil || g.RetryQueueNums <= 0 {
		return nil, failure(ErrInvalid,
			"group %s takes no messages for a retry: raftmq group set %[1]s --retry-queue-nums 1", group)
	}
	var retryTopic []byte
	var queueID int32
	var found store.GetResult // it has no records while they are not dispatched yet
	defer found.Release()
	s.Get(&store.GetRequest{
		Topic:    []byte(record.DLQPrefix + group),
		Offset:   r.Next,
		MaxMsgs:  int(limit),
		MaxBytes: maxResendBytes,
	}, &found)
	dropped := append([]string{"RECONSUME_TIME", // a client sets this one itself
		record.PropertyDLQOriginTopic, record.PropertyDLQOriginMessageID,
	}, renewedProperties...)
	popped := ""
	for v := range Records(&found) {
		var m record.Message
		if _, err := record.Decode(v, &m); err != nil {
			return nil, failure(ErrFailed, "dead letter %d of %s is damaged on this node: %w", r.Next, group, err)
		}
		if to := s.popRetryTopicOf(group, m.Properties); r.Sent == 0 {
			popped = to
			if retryTopic, queueID, err = s.resendQueue(g, to); err != nil {
				return nil, err
			}
		} else if to != popped {
			break // the next call takes it
		}
		m.Properties = record.AppendPropertiesWithout(nil, m.Properties, dropped...)
		if popped != "" { // a receive accepts only copies that have this property
			now := strconv.FormatInt(s.Now().UnixMilli(), 10)
			m.Properties = record.AppendProperty(m.Properties, record.PropertyFirstPopTime, now)
		}
		m.Topic, m.QueueID, m.ReconsumeTimes = retryTopic, queueID, 0
		m.StoreHost, m.PreparedTransactionOffset = s.StoreHost, 0
		if !s.Fits(&m, 0) {
			return nil, failure(ErrIllegalMessage, "dead letter %d of %s is too large to be delivered again",
				m.QueueOffset, group)
		}
		if int64(len(records)+m.Size()+record.BlankMinSize) > s.RecordLimit() {
			break // the next call takes it
		}
		records, r.Next, r.Sent = record.Append(records, &m), m.QueueOffset+1, r.Sent+1
	}
	return records, nil
}

// popRetryTopicOf returns the retry topic of POP to which a dead letter goes back, or "" for the group's own retry
// topic. Consumers over gRPC never read that one.
func (s *Service) popRetryTopicOf(group string, props []byte) string {
	origin, popped := record.Property(props, record.PropertyDLQOriginTopic)
	name := inflight.Subscription{Topic: string(origin), Group: group}
	if mode, set := s.Tables.Pop.Mode(name); !popped || set && !mode.Pop || s.Tables.Level() < command.LevelPop {
		return ""
	}
	return s.pop.engine.RetryTopic(name)
}

func (s *Service) resendQueue(g command.GroupConfig, popRetryTopic string) (topic []byte, queueID int32, err error) {
	if popRetryTopic == "" {
		return s.retryQueue(g, false)
	}
	_, err = s.GroupTopic(NewTopic(popRetryTopic, 1))
	return []byte(popRetryTopic), 0, err
}

// beginPopRetries returns the command that gives a group an offset in a retry topic of POP, and that is refused if it
// has one. For any other topic it returns nil.
func (s *Service) beginPopRetries(group string, topic []byte) *inflight.Take {
	k := inflight.KeyOf(group, string(topic), 0)
	if !k.Retry {
		return nil
	}
	return &inflight.Take{
		Head:   inflight.Head{Subscription: k.Subscription},
		Queues: []inflight.Taken{{Place: k.Place, Expected: inflight.NoOffset, Next: s.Span(k.Stored(), 0).End}},
	}
}
