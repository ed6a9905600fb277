package messaging_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/scripts/testkit"
)

// withRoomForThree runs a test for each way in which a measurement finds a message. The test must store two messages in
// the topic T. The quota must then accept exactly one more message.
func withRoomForThree(t *testing.T, storeTwo func(n *node, properties string)) {
	for name, properties := range map[string]string{"plain": "", "delayed": "DELAY=18"} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				n := newNode(t)
				n.put("T", properties, "x")
				n.setQuota(command.Quota{Name: "T", MaxStored: 4 * n.use().Stored["T"]})
				storeTwo(n, properties)
				is(t, n.send(message("T", properties, "x")), nil)
				is(t, n.send(message("T", properties, "x")), messaging.ErrQuota)
			})
		})
	}
}

// beginMeasurement returns when the measurement has ended or waits for something.
func (n *node) beginMeasurement() (wait func()) {
	var measuring sync.WaitGroup
	measuring.Go(func() { n.Quotas.Measure(n.t.Context()) })
	synctest.Wait()
	return measuring.Wait
}

func TestASendDuringAMeasurementCountsOnce(t *testing.T) {
	withRoomForThree(t, func(n *node, properties string) {
		n.change(command.TopicPut{Topic: messaging.NewTopic("U", 1)})
		n.raft.AwaitDispatch()
		held, release := n.raft.HoldDispatch()
		defer release()
		n.put("U", "", "x")
		<-held
		n.put("T", properties, "x")
		measured := n.beginMeasurement()
		n.put("T", properties, "x")
		release()
		measured()
	})
}

func TestASendThatIsStoredButNotAcknowledgedCountsOnce(t *testing.T) {
	withRoomForThree(t, func(n *node, properties string) {
		// The two sends share an entry, and the end of the first send delays the end of the second send.
		stored, proceed := make(chan error), make(chan struct{})
		first, second := message("T", properties, "x"), message("T", properties, "x")
		first.Done = func(err error) {
			stored <- err
			<-proceed
		}
		second.Done = func(err error) { stored <- err }
		n.raft.Paused.Store(true)
		is(n.t, n.Send(first), nil)
		is(n.t, n.Send(second), nil)
		n.raft.Paused.Store(false)
		is(n.t, <-stored, nil)
		synctest.Wait()
		measured := n.beginMeasurement()
		close(proceed)
		is(n.t, <-stored, nil)
		measured()
	})
}

func TestAMeasurementCountsTheSendsInWriteBuffers(t *testing.T) {
	n := newNodeOn(t, store.Config{
		SegmentSize:            1 << 20,
		TransientStorePoolSize: 3,
		CommitInterval:         time.Hour,
		CommitThoroughInterval: time.Hour,
	})
	n.setQuota(command.Quota{Name: "T", MaxStored: 2500})
	n.put("T", "", kilobyte)
	n.put("T", "", kilobyte)
	if stored := n.use().Stored["T"]; stored < 2000 {
		t.Errorf("two acknowledged kilobytes count as %d bytes", stored)
	}
	is(t, n.send(message("T", "", kilobyte)), messaging.ErrQuota)
}

func TestASlowMeasurementDoesNotHoldUpANewLeader(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t)
		n.setQuota(command.Quota{Name: "T", MaxStored: 1 << 20})
		held, release := n.raft.HoldDispatch()
		defer release()
		n.put("T", "", kilobyte)
		<-held
		n.put("T", "", kilobyte)
		began := time.Now()
		n.Quotas.PrepareToLead(t.Context())
		if waited := time.Since(began); waited != 200*time.Millisecond {
			t.Errorf("the new leader has waited for %v", waited)
		}
		release()
		time.Sleep(10 * time.Millisecond) // The next periodic measurement is two seconds away.
		if stored := n.Quotas.Last().Stored["T"]; stored < 2000 {
			t.Errorf("the late measurement counts two kilobytes as %d bytes", stored)
		}
	})
}
