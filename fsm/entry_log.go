package fsm

import (
	"fmt"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
)

// entryLog is the commit log while one entry is applied. It implements command.Log.
type entryLog struct {
	store       Store
	index, term uint64
	begun       bool // the entry has appended something
}

func (l *entryLog) begin() error {
	if l.begun {
		return nil
	}
	l.begun = true
	return l.store.BeginEntry(l.index, l.term)
}

// Range implements command.Log.
func (l *entryLog) Range() (low, end int64) { return l.store.AppliedRange() } // readers may be elsewhere

// NextOffsets implements command.Log.
func (l *entryLog) NextOffsets(topic string) map[int32]int64 { return l.store.NextOffsets(topic) }

// Append implements command.Log.
func (l *entryLog) Append(records []byte, n int) (first command.Result, err error) {
	if n == 0 {
		return first, nil
	}
	if first.Err, err = checkQueues(records, n); first.Err != nil || err != nil {
		return first, err
	}
	if err := l.begin(); err != nil {
		return first, err
	}
	for i := range n {
		v := record.View(records)
		size := v.Size()
		at, err := l.store.Append(v.Topic(), v.QueueID(), records[:size], 1)
		if err != nil {
			return first, err
		}
		if i == 0 {
			first = command.Result{QueueOffset: at.QueueOffset, PhyOffset: at.PhyOffset}
		}
		records = records[size:]
	}
	return first, nil
}

// AppendTogether implements command.Log.
func (l *entryLog) AppendTogether(records []byte, n int, complete func(position int64)) (command.Result, error) {
	v := record.View(records)
	if refusal := store.CheckQueue(v.Topic(), v.QueueID()); refusal != nil {
		return command.Result{Err: refusal}, nil
	}
	if err := l.begin(); err != nil {
		return command.Result{}, err
	}
	complete(l.store.NextPosition(len(records)))
	at, err := l.store.Append(v.Topic(), v.QueueID(), records, n)
	return command.Result{QueueOffset: at.QueueOffset, PhyOffset: at.PhyOffset}, err
}

// checkQueues makes sure that records are n whole records (err), each of a possible queue (refusal): a command is
// stored whole or not at all.
func checkQueues(records []byte, n int) (refusal, err error) {
	for i := range n {
		size, err := record.Check(records, false)
		if err != nil {
			return nil, fmt.Errorf("%w: record %d of %d: %w", command.ErrMalformed, i+1, n, err)
		}
		v := record.View(records[:size])
		if refusal == nil {
			refusal = store.CheckQueue(v.Topic(), v.QueueID())
		}
		records = records[size:]
	}
	if len(records) > 0 {
		return nil, fmt.Errorf("%w: %d bytes behind %d records", command.ErrMalformed, len(records), n)
	}
	return refusal, nil
}
