package messaging_test

import (
	"math"
	"slices"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/scripts/testkit"
)

func TestARetryThatMovesDuringAScanIsVisitedOnce(t *testing.T) {
	n := newNode(t)
	n.change(command.TopicPut{Topic: messaging.NewTopic("%RETRY%g", 1)})
	delay := func(level string) int64 {
		m := n.put("%RETRY%g", "RETRY_TOPIC=T,DELAY="+level, "x")
		n.raft.AwaitDispatch()
		return m.PhyOffset
	}
	delay("2")
	n.raft.Tables.AdvanceDelay(2, 1)
	moving, staying := delay("1"), delay("2")
	var visited []int64
	is(t, n.Retries.Each(0, math.MaxInt64, func(r messaging.Retry) {
		visited = append(visited, r.RecordOffset)
		if r.RecordOffset == moving {
			n.raft.Tables.AdvanceDelay(1, 1)
			delay("2")
		}
	}), nil)
	if want := []int64{moving, staying}; !slices.Equal(visited, want) {
		t.Errorf("the scan has visited the physical offsets %v, want %v", visited, want)
	}
}

func TestAScanOfRetriesIncludesItsStartAndExcludesItsEnd(t *testing.T) {
	n := newNode(t)
	n.change(command.TopicPut{Topic: messaging.NewTopic("%RETRY%g", 1)})
	var stored, visited []int64
	for range 3 {
		stored = append(stored, n.put("%RETRY%g", "RETRY_TOPIC=T,DELAY=1", "x").PhyOffset)
	}
	n.raft.AwaitDispatch()
	visit := func(r messaging.Retry) { visited = append(visited, r.RecordOffset) }
	is(t, n.Retries.Each(stored[1], stored[2], visit), nil)
	if !slices.Equal(visited, stored[1:2]) {
		t.Errorf("the scan has visited the physical offsets %v, want only %d", visited, stored[1])
	}
}

func TestAScanVisitsARetryThatAConsumerHolds(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, req := popNode(t), receiveOf("g")
		req.Invisible = time.Second
		n.put("T", "", "a")
		n.receive(req, "a")
		time.Sleep(time.Minute)
		n.receive(receiveOf("g"), "a")
		is(t, n.wantRetries(0, math.MaxInt64, 0), nil)
	})
}

func TestAScanOfRetriesEndsWhereDispatchHasCome(t *testing.T) {
	n := newNode(t)
	n.change(command.TopicPut{Topic: messaging.NewTopic("%RETRY%g", 1)})
	held, release := n.raft.HoldDispatch()
	defer release()
	n.put("%RETRY%g", "RETRY_TOPIC=T,DELAY=1", "dispatched")
	<-held
	n.put("%RETRY%g", "RETRY_TOPIC=T,DELAY=1", "only stored")
	is(t, n.wantRetries(0, math.MaxInt64, 0), nil)
}
