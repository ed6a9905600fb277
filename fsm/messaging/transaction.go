package messaging

import (
	"bytes"
	"errors"
	"strconv"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/timer"
)

// End names a half message and the outcome of its transaction.
type End struct {
	PhyOffset, QueueOffset int64
	Group                  string // the producer's
	Commit                 bool
	// May, if not nil, checks the caller's right to the half message, which it gets with its real topic and queue.
	May func(half *record.Message) error
}

// EndTransaction stores the real message of a commit, the op record and the mark that the half message has ended, in
// one command. A half message ends once: a second end succeeds and changes nothing, where RocketMQ would store a second
// message. It calls done once, perhaps before it returns.
func (s *Service) EndTransaction(req End, done func(error)) {
	end, err := s.endCommand(&req)
	if err != nil || !s.duplicates.beginEnd(end.Half, req.Commit) {
		done(err)
		return
	}
	err = s.ProposeRecords(&command.Proposal{
		Encode: func(dst []byte, storeMillis int64) []byte {
			record.PatchStoreTimestamps(end.Records, storeMillis)
			return command.AppendTransactionEnd(dst, end)
		},
		Applied: func(_ command.Result, err error) {
			s.duplicates.finishEnd(end.Half)
			if first := record.View(end.Records); bytes.Equal(first.Topic(), timerTopic) &&
				len(timer.RecalledKey(first.Properties(), nil)) > 0 {
				s.duplicates.recalls.Add(1)
			}
			if errors.Is(err, metadata.ErrTransactionEnded) {
				err = nil
			}
			done(s.written(err))
		},
	})
	if err != nil {
		s.duplicates.finishEnd(end.Half)
		done(err)
	}
}

// endCommand checks the half message and builds the records of its end.
func (s *Service) endCommand(req *End) (*command.TransactionEnd, error) {
	end := &command.TransactionEnd{Outcome: command.RolledBack, Half: req.QueueOffset, Count: 1}
	return end, s.ReadMessage(req.PhyOffset, func(_ record.View, m *record.Message) error {
		if string(m.Topic) != record.HalfTopic || !toRealQueue(m) {
			return &Error{Reason: ErrNoMessage, Number: req.PhyOffset}
		}
		if req.May != nil {
			if err := req.May(m); err != nil {
				return forbidden(err)
			}
		}
		switch group, _ := record.Property(m.Properties, record.PropertyProducerGroup); {
		case string(group) != req.Group:
			return &Error{Reason: ErrWrongProducerGroup}
		case m.QueueOffset != req.QueueOffset:
			return &Error{Reason: ErrWrongHalfOffset}
		case req.Commit:
			m.SysFlag = m.SysFlag&^record.SysFlagTransaction | record.SysFlagCommit
			m.PreparedTransactionOffset = m.PhyOffset
			s.startTimer(m)
			end.Outcome, end.Records, end.Count = command.Committed, record.Append(nil, m), 2
		}
		end.Records = record.Append(end.Records, &record.Message{
			Topic:         []byte(record.OpHalfTopic),
			Body:          strconv.AppendInt(nil, end.Half, 10),
			Properties:    []byte("TAGS\x01d\x02WAIT\x01true"),
			BornTimestamp: s.Now().UnixMilli(),
			BornHost:      s.StoreHost,
			StoreHost:     s.StoreHost,
		})
		return nil
	})
}

// toRealQueue gives a hidden message the topic and queue that it is for. It returns false if it names none.
func toRealQueue(m *record.Message) (ok bool) {
	m.Topic, m.QueueID, ok = record.RealQueue(m.Properties)
	return ok
}

// ResumeHalf turns a message of TRANS_CHECK_MAX_TIME_TOPIC into a new half message, so that its producers are asked
// again. It refuses any other message, which RocketMQ 4.9.4 would store as a half message. It calls done once, perhaps
// before it returns.
func (s *Service) ResumeHalf(phyOffset int64, may Permission, done func(error)) {
	err := s.ReadMessage(phyOffset, func(v record.View, m *record.Message) error {
		if err := may.check(v); err != nil {
			return err
		}
		topic, _, ok := record.RealQueue(m.Properties)
		givenUp := ok && string(m.Topic) == record.CheckMaxTopic
		m.Topic, m.QueueID, m.StoreHost = halfTopic, 0, s.StoreHost
		m.Properties = record.WithCheckTimes(m.Properties, 0)
		if !givenUp || !s.Fits(m, len(topic)) {
			return &Error{Reason: ErrNotResumable}
		}
		_, err := s.EnsureTopic(NewTopic(record.HalfTopic, 1))
		if err == nil {
			s.StoreMessage(m, func(_ command.Result, err error) { done(err) })
		}
		return err
	})
	if err != nil {
		done(err)
	}
}
