package messaging_test

import (
	"context"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/pop"
)

// receivedBacklog runs a test in simulated time. Queue 0 of T has a backlog of messages "old", queue 1 is empty, and
// group g has just received one message slowly.
func receivedBacklog(t *testing.T, pace bool, test func(*node)) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, func(c *messaging.Config) { c.PaceBacklogReads, c.BacklogBytes = pace, 1000 })
		n.change(command.Raise{Level: command.Newest})
		n.change(command.TopicPut{Topic: messaging.NewTopic("other", 1)})
		for range 8 {
			n.fill("old")
		}
		n.put("other", "", strings.Repeat("x", 1000))
		n.receive(slowReceive(), "old")
		test(n)
	})
}

// slowReceive takes as long as one that reads from a disk.
func slowReceive() pop.Request {
	req := receiveOf("g")
	req.FromFirst = true
	req.Match = func(int64) bool {
		time.Sleep(time.Millisecond)
		return true
	}
	return req
}

// occupyWorkers lets pulls of the backlog hang in all workers, until the returned function is called.
func (n *node) occupyWorkers() (free func()) {
	gate := make(chan struct{})
	var reads []*reading
	for range max(runtime.GOMAXPROCS(0)/2, 1) {
		reads = append(reads, n.read(0, 0, fromDisk(gate), func(r *messaging.Read) { r.Group = []byte("puller") }))
	}
	synctest.Wait()
	return func() {
		close(gate)
		for _, r := range reads {
			r.ends(messaging.Found, 1, "old")
		}
	}
}

type receiveOutcome struct {
	handles []pop.Handle
	err     error
}

// startReceive returns when the receive has ended or waits.
func (n *node) startReceive(ctx context.Context, req pop.Request) <-chan receiveOutcome {
	done := make(chan receiveOutcome, 1)
	go func() {
		b, err := n.Pop.Receive(ctx, req)
		if err != nil {
			done <- receiveOutcome{err: err}
			return
		}
		b.Release()
		done <- receiveOutcome{handles: b.Handles()}
	}()
	synctest.Wait()
	return done
}

// gets wants the message at an offset.
func (n *node) gets(done <-chan receiveOutcome, offset int64) pop.Handle {
	n.t.Helper()
	got := <-done
	if got.err != nil || len(got.handles) != 1 || got.handles[0].Offset != offset {
		n.t.Fatalf("received %+v, want offset %d", got, offset)
	}
	return got.handles[0]
}

func TestReceivesOfABacklogRestAsPullsDo(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2)) // one worker
	for pace, want := range map[bool]time.Duration{false: 4 * time.Millisecond, true: 10 * time.Millisecond} {
		receivedBacklog(t, pace, func(n *node) {
			began := time.Now()
			for range 4 {
				n.receive(slowReceive(), "old")
			}
			if took := time.Since(began); took != want {
				n.t.Errorf("with pacing %t, four reads of 1 ms took %v, want %v", pace, took, want)
			}
		})
	}
}

func TestReceivesOfABacklogArePacedOnlyBesideSends(t *testing.T) {
	receivedBacklog(t, true, func(n *node) {
		time.Sleep(time.Second)
		n.receive(slowReceive(), "old")
		if n.receive(slowReceive(), "old"); n.Stats().PacedPulls > 0 {
			n.t.Error("receives are paced although nothing is stored")
		}
	})
}

func TestAPacedReceiveKeepsItsInvisibleTime(t *testing.T) {
	receivedBacklog(t, true, func(n *node) {
		free, req := n.occupyWorkers(), receiveOf("g")
		req.Invisible = 10 * time.Second
		done := n.startReceive(n.t.Context(), req)
		if time.Sleep(30 * time.Second); len(done) > 0 {
			n.t.Fatal("the receive has not waited for a worker")
		}
		free()
		h := n.gets(done, 1)
		time.Sleep(req.Invisible - 100*time.Millisecond)
		if stale, err := n.Pop.Ack(n.t.Context(), "g", "T", []pop.Handle{h}); err != nil || stale[0] {
			n.t.Errorf("an acknowledgement in time: stale %v, error %v", stale, err)
		}
	})
}

func TestAPacedReceiveAnswersWithinItsPollingTime(t *testing.T) {
	for wait, want := range map[time.Duration]time.Duration{0: 50 * time.Millisecond, time.Minute: time.Minute} {
		receivedBacklog(t, true, func(n *node) {
			free, req, began := n.occupyWorkers(), receiveOf("g"), time.Now()
			req.Wait = wait
			if n.gets(n.startReceive(n.t.Context(), req), 1); time.Since(began) != want {
				n.t.Errorf("a receive that may wait for %v took %v, want %v", wait, time.Since(began), want)
			}
			free()
			time.Sleep(time.Second) // the worker must not read for it again
			n.gets(n.startReceive(n.t.Context(), req), 2)
		})
	}
}

func TestAPacedReceiveHoldsUpNobody(t *testing.T) {
	receivedBacklog(t, true, func(n *node) {
		free, began := n.occupyWorkers(), time.Now()
		paced := n.startReceive(n.t.Context(), receiveOf("g"))
		b, err := n.Pop.Peek(receiveOf("g")) // it needs the subscription's lock
		is(n.t, err, nil)
		b.Release()
		fresh := message("T", "", "new")
		fresh.Message.QueueID = 1
		is(n.t, n.send(fresh), nil)
		synctest.Wait()
		both := receiveOf("g") // of all queues, one of which has a new message
		both.Max = pop.MaxMessages
		if got := <-n.startReceive(n.t.Context(), both); len(got.handles) != 8 || time.Since(began) > 0 {
			n.t.Errorf("after %v, a receive with a new message has got %+v", time.Since(began), got)
		}
		if len(paced) > 0 {
			n.t.Error("the receive of the backlog has not waited")
		}
		free()
		n.fill("last") // the paced one has found nothing, and waits for messages as any other
		n.gets(paced, 8)
	})
}

func TestAPacedReceiveEndsWithItsConsumerOrItsNode(t *testing.T) {
	receivedBacklog(t, true, func(n *node) {
		free, began := n.occupyWorkers(), time.Now()
		ctx, leave := context.WithCancel(n.t.Context())
		gone, released := n.startReceive(ctx, receiveOf("g")), n.startReceive(n.t.Context(), receiveOf("g"))
		if leave(); (<-gone).err == nil {
			n.t.Error("a consumer that has left gets messages")
		}
		n.ReleaseReads()
		if n.gets(released, 1); time.Since(began) > 0 {
			n.t.Errorf("the receives have ended after %v", time.Since(began))
		}
		free()
	})
}

func TestReceivesThatFallBehindAreNotPaced(t *testing.T) {
	receivedBacklog(t, true, func(n *node) {
		req := slowReceive()
		slow := req.Match
		req.Match = func(code int64) bool {
			n.put("other", "", strings.Repeat("x", 2000)) // the log grows by more than the receive advances
			return slow(code)
		}
		n.receive(req, "old")
		if n.receive(slowReceive(), "old"); n.Stats().PacedPulls != 1 {
			n.t.Errorf("%d receives were paced, want only the first", n.Stats().PacedPulls)
		}
	})
}
