package messaging_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/pop"
)

// TestDispatchDoesNotWaitForThoseWhoWait: the filters of a waiting read and receive take for ever.
func TestDispatchDoesNotWaitForThoseWhoWait(t *testing.T) {
	n, stuck := popNode(t), make(chan struct{})
	slow := func(int64) bool { <-stuck; return true }
	read := n.read(0, time.Hour, func(r *messaging.Read) { r.Filter.Tags = slow })
	req := receiveOf("g")
	req.Match = slow
	var wg sync.WaitGroup
	wg.Go(func() { n.receive(req, "a") })
	eventually(t, "a waiting receive", func() bool { return n.Pop.WaitingReceives("g", "T", pop.AllQueues) == 1 })
	for i, body := range []string{"a", "b", "c"} {
		n.put("T", "TAGS="+body, body)
		n.stored("T", 0, int64(i))
	}
	close(stuck)
	read.ends(messaging.Found, 3, "a", "b", "c")
	wg.Wait()
}

// BenchmarkDispatchBesideWaitingReceives stores messages with two tags in turn, and waits until they can be read. The
// receives want a third tag.
func BenchmarkDispatchBesideWaitingReceives(b *testing.B) {
	for _, receives := range []int{0, 10_000} {
		b.Run(fmt.Sprint("receives=", receives), func(b *testing.B) {
			n := newNodeOn(b, store.Config{})
			n.change(command.Raise{Level: command.Newest})
			rare, _ := n.Compile(nil, []byte("rare"))
			ctx, cancel := context.WithCancel(b.Context())
			var waiting, sending sync.WaitGroup
			for i := range receives {
				req := receiveOf(fmt.Sprint("g", i/1000))
				req.Match, req.Wait = rare.Tags, time.Hour
				waiting.Go(func() { _, _ = n.Pop.Receive(ctx, req) })
			}
			eventually(b, "the receives", func() bool { return n.Stats().Pop.Receives >= int64(receives) })
			sends := make([]*messaging.Send, 1000)
			for b.Loop() {
				for i := range sends {
					sends[i] = message("T", []string{"TAGS=a", "TAGS=b"}[i%2], "body")
					sends[i].Done = func(error) { sending.Done() }
					sending.Add(1)
					is(b, n.Send(sends[i]), nil)
				}
				sending.Wait()
				_, end := n.raft.Store.LogRange()
				_ = await(func(done func(error)) { n.raft.Store.WaitDispatched(end, func() { done(nil) }) })
			}
			b.ReportMetric(float64(b.N*len(sends))/b.Elapsed().Seconds(), "messages/s")
			cancel()
			waiting.Wait()
		})
	}
}
