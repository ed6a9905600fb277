package messaging

import (
	"bytes"
	"errors"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

// A transaction that is given up has a copy in TRANS_CHECK_MAX_TIME_TOPIC. It stays given up until its producer ends it
// after all, an operator ends or resumes it, or retention deletes the copy.

// GivenUp returns the number of transactions that are given up, and when that happened to the last of them.
func (ts *Transactions) GivenUp() (count, lastMillis int64) {
	span := ts.s.Span(record.CheckMaxTopic, 0)
	count, last := ts.s.tables.GivenUpAmong(min(span.First, span.End), span.End)
	if count == 0 {
		return 0, 0
	}
	return count, max(0, ts.s.StoreTime(record.CheckMaxTopic, 0, last))
}

// readHalf reads the half message that an end names. If retention has deleted the half message of a transaction that is
// given up, then use gets the record of the copy, and the message with the half message's topic and offsets.
func (ts *Transactions) readHalf(req *End, use func(record.View, *record.Message) error) error {
	var found bool
	err := ts.s.readWithExpired(req.PhyOffset, func(v record.View, half *record.Message) error {
		found = true
		return use(v, half)
	})
	if found || !errors.Is(err, ErrNoMessage) {
		return err
	}
	at, givenUp := ts.s.tables.CopyOfHalf(req.QueueOffset)
	if !ts.isBelowLog(req.PhyOffset) || !givenUp || req.byOperator {
		return err
	}
	if unread := ts.visitRecord(record.CheckMaxTopic, at, func(copied record.View) {
		err = ts.s.decode(copied, func(v record.View, m *record.Message) error {
			m.Topic, m.QueueOffset, m.PhyOffset = halfTopic, req.QueueOffset, req.PhyOffset
			return use(v, m)
		})
	}); unread != nil {
		return ts.s.typed(unread)
	}
	return err
}

// keepGivenUp returns the response to a rollback that leaves the copy at a queue offset as it is.
func (ts *Transactions) keepGivenUp(copy int64) error {
	if ts.s.tables.NextGivenUp(copy) != copy {
		return &Error{Reason: ErrResumed}
	}
	return nil
}

// adoptGivenUp looks for the copy of a half message that has ended without a recorded outcome: below
// command.LevelOutcomes, in RocketMQ, or long ago. If there is one, it proposes to record that the transaction was
// given up, so that an end which is proposed next is accepted.
func (ts *Transactions) adoptGivenUp(half *record.Message) (found bool, err error) {
	if span := ts.s.Span(record.CheckMaxTopic, 0); span.First >= span.End {
		return false, nil
	}
	copied, found, err := ts.laterCopy(half, record.CheckMaxTopic, half.PhyOffset)
	if !found || err != nil {
		return false, err
	}
	switch _, resumed, err := ts.laterCopy(half, record.HalfTopic, copied.PhyOffset); {
	case err != nil:
		return false, err
	case resumed:
		return false, &Error{Reason: ErrResumed}
	case ts.s.tables.Level() < command.LevelOutcomes:
		return false, &Error{Reason: ErrGivenUp}
	}
	adopt := command.TransactionAdopt{Half: half.QueueOffset, Copy: copied.QueueOffset}
	return true, ts.s.proposeChange(command.KindTransactionAdopt, adopt, func(error) {}) // the end fails with it
}

// laterCopy returns where a topic has a copy of a half message after a physical offset, as far as the key index knows.
func (ts *Transactions) laterCopy(
	half *record.Message, topic string, after int64,
) (at command.Result, found bool, _ error) {
	key, _ := record.Property(half.Properties, record.PropertyUniqKey)
	if len(key) == 0 {
		return at, false, nil
	}
	realTopic, _, _ := record.RealQueue(half.Properties)
	var unread error
	err := ts.s.store.Candidates(topic, string(key), 0, func(phyOffset int64) bool {
		if phyOffset <= after {
			return false
		}
		err := ts.s.readLocal(phyOffset, func(_ record.View, m *record.Message) error {
			theirKey, _ := record.Property(m.Properties, record.PropertyUniqKey)
			theirTopic, _, _ := record.RealQueue(m.Properties)
			found = string(m.Topic) == topic && bytes.Equal(theirKey, key) && bytes.Equal(theirTopic, realTopic) &&
				m.BornTimestamp == half.BornTimestamp && m.BornHost == half.BornHost && bytes.Equal(m.Body, half.Body)
			at = command.Result{QueueOffset: m.QueueOffset, PhyOffset: m.PhyOffset}
			return nil
		})
		if !errors.Is(err, ErrNoMessage) {
			unread = err
		}
		return !found && unread == nil
	})
	if err != nil && !errors.Is(err, store.ErrIndexOff) { // Without an index, nothing is known.
		return at, false, &Error{Reason: ErrBusy, Cause: err}
	}
	return at, found, unread
}

// ResumeHalf turns a message of TRANS_CHECK_MAX_TIME_TOPIC into a new half message, so that its producers are asked
// again. It refuses any other message, which RocketMQ 4.9.4 would store as a half message, and one whose transaction is
// no longer given up. It calls done once, perhaps before it returns.
func (ts *Transactions) ResumeHalf(phyOffset int64, may Permission, done func(error)) {
	ts.resumeHalf(phyOffset, may, func(_ command.Result, err error) { done(err) })
}

func (ts *Transactions) resumeHalf(phyOffset int64, may Permission, done func(command.Result, error)) {
	err := ts.s.readWithExpired(phyOffset, func(v record.View, m *record.Message) error {
		if err := may.check(v); err != nil {
			return err
		}
		topic, _, ok := record.RealQueue(m.Properties)
		givenUp := ok && string(m.Topic) == record.CheckMaxTopic
		m.Topic, m.QueueID, m.StoreHost = halfTopic, 0, ts.s.StoreHost
		m.Properties = record.WithCheckTimes(m.Properties, 0)
		if !givenUp || !ts.s.Fits(m, len(topic)) {
			return &Error{Reason: ErrNotResumable}
		}
		if _, err := ts.s.EnsureTopic(NewTopic(record.HalfTopic, 1)); err != nil {
			return err
		}
		if ts.s.tables.Level() < command.LevelOutcomes {
			ts.s.StoreMessage(m, done)
			return nil
		}
		return ts.resume(&command.TransactionResume{Copy: m.QueueOffset, Record: record.Append(nil, m)}, done)
	})
	if err != nil {
		done(command.Result{}, err)
	}
}

func (ts *Transactions) resume(r *command.TransactionResume, done func(command.Result, error)) error {
	ts.resuming.Add(1)
	err := ts.s.ProposeRecords(&command.Proposal{
		Encode: func(dst []byte, storeMillis int64) []byte {
			record.PatchStoreTimestamps(r.Record, storeMillis)
			return command.AppendTransactionResume(dst, r)
		},
		Applied: func(at command.Result, err error) {
			ts.resuming.Add(-1)
			if errors.Is(err, metadata.ErrSettled) {
				done(at, &Error{Reason: ErrNotResumable})
			} else {
				done(at, ts.s.written(err))
			}
		},
	})
	if err != nil {
		ts.resuming.Add(-1)
	}
	return err
}
