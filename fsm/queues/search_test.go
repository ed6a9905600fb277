package queues_test

import (
	"errors"
	"testing"

	"raftmq/fsm/queues"
)

// fixedTime gives all messages the same store time.
type fixedTime struct {
	queues.Source
	millis int64
}

func (s fixedTime) StoreTimeAt(string, int32, int64) int64 { return s.millis }

func TestOnlyANegativeStoreTimeIsUnknown(t *testing.T) {
	n := newNode(t)
	n.send()
	for millis, want := range map[int64]error{-1: queues.ErrNotYet, 0: nil, 1: nil} {
		reader := queues.New(queues.Config{Source: fixedTime{n.Store, millis}, Tables: n.Raft.Tables})
		if got, err := reader.StoreTime("T", 0, 0); got != millis || !errors.Is(err, want) {
			t.Errorf("the store time %d is read as %d with the error %v, want the error %v", millis, got, err, want)
		}
	}
}
