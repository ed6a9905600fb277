package timer

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/scripts/testkit"
)

func far(int) int64 { return epoch + 1e9 }

// A part of a segment would use up the last space and free nothing.
func TestASegmentIsCopiedWholeOrNotAtAll(t *testing.T) {
	testkit.TooSlowForRace(t)
	m := newMachine(t)
	s := m.service()
	m.send(timed{topic: "T", key: "first", due: epoch + 1e9})
	m.send(numbered("due", 8000, func(int) int64 { return epoch })...)
	m.drain(s)
	m.send(numbered("far", 20_000, far)...)
	m.full.Store(true)
	m.room.Store(1000)
	if err := m.trim(s); err != nil || s.Stats().Renewed != 1 {
		t.Fatalf("with room for the first segment: %+v, %v", s.Stats(), err)
	}
	low, end := m.store.LogRange()
	if err := m.trim(s); low == 0 || err == nil || !strings.Contains(err.Error(), "room for only 1000") {
		t.Fatalf("the log begins at %d; with no room for the next segment: %v", low, err)
	}
	if _, now := m.store.LogRange(); now != end {
		t.Fatalf("%d bytes were copied in vain", now-end)
	}
	m.room.Store(2 * segment)
	err := m.trim(s)
	if now, _ := m.store.LogRange(); err != nil || now == low {
		t.Fatalf("with room again, the log begins at %d: %v", now, err)
	}
}

func TestARestFromCopyingDoesNotHoldFinishedTimers(t *testing.T) {
	m := newMachine(t)
	s := m.service()
	m.send(numbered("due", 8000, func(int) int64 { return epoch })...)
	m.drain(s)
	s.restAt = time.Now().Add(time.Hour)
	err := m.trim(s)
	if low, _ := m.store.LogRange(); err != nil || low == 0 {
		t.Fatalf("the log begins at %d: %v", low, err)
	}
}

func TestTimersOfADeletedTopicNeedNoRoom(t *testing.T) {
	m := newMachine(t)
	m.send(numbered("k", 8000, far)...)
	m.table(command.KindTopicPut, command.TopicPut{Topic: command.TopicConfig{TopicName: "T"}})
	m.table(command.KindTopicDelete, command.TopicDelete{Topic: "T"})
	m.full.Store(true)
	m.room.Store(0)
	err := m.trim(m.service())
	if low, _ := m.store.LogRange(); err != nil || low == 0 {
		t.Fatalf("the log begins at %d: %v", low, err)
	}
}

// Otherwise they would be copied round and round.
func TestADiskFullOfDueTimersIsEmptied(t *testing.T) {
	testkit.TooSlowForRace(t)
	m := newMachine(t)
	s := m.service()
	sent := numbered("k", 20_000, func(i int) int64 { return epoch + 1 + int64(i*7919%5000) })
	var want, got []string
	for i, x := range sent {
		if x.recall = true; i%1000 == 0 {
			sent = append(sent, x)
		} else {
			want = append(want, x.key)
		}
	}
	m.send(sent...)
	m.full.Store(true)
	m.clock.Add(5000)
	for range 3 {
		if err := m.trim(s); err != nil {
			t.Fatal(err)
		}
		got = append(got, m.keys("T")...)
	}
	if len(got) < len(want)/2 || s.Stats().Renewed > 20 {
		t.Fatalf("%d messages were delivered on the full disk; %+v", len(got), s.Stats())
	}
	m.full.Store(false)
	m.drain(s)
	if got = append(got, m.keys("T")...); !slices.Equal(slices.Sorted(slices.Values(got)),
		slices.Sorted(slices.Values(want))) {
		t.Fatalf("%d messages were delivered, want %d", len(got), len(want))
	}
}
