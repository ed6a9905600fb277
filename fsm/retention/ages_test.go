package retention

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/faultfile"
	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/messagingtest"
	"raftmq/fsm/metadata"

	"github.com/hashicorp/go-hclog"
)

// kept is the retention of the log, or of the topic T, in the tests with a real store.
const kept = 40 * time.Second

// node is a leader with a real store and the topic T, in simulated time.
type node struct {
	*messagingtest.Raft
	t          *testing.T
	svc        *messaging.Service
	loop       *Loop
	limits     Limits
	clockError atomic.Int64
	stop       func()

	usedPercent atomic.Int64 // of the disk, by other programs
}

func newNode(t *testing.T, level command.Level, byTopic bool) *node {
	settings := messagingtest.Settings()
	settings.SegmentSize = segment
	n := &node{t: t, stop: func() {}}
	n.limits = Limits{FileReservedTime: kept, MaxUsedRatio: 75, CleanForciblyRatio: 85, RefuseRatio: 90}
	n.limits.CleanForcibly = true
	n.Raft = messagingtest.Open(t, settings, store.Config{
		SegmentSize:     segment,
		FS:              faultfile.New(),
		QueueFileSize:   4000,
		JournalFileSize: 32 << 10,
		HotBytes:        segment / 4,
		ScrubRate:       -1,
		PointInterval:   time.Second,
		Disk: func(string) store.Disk {
			free := (100 - n.usedPercent.Load()) << 30
			return store.Disk{Total: 100 << 30, Free: free, Usable: free}
		},
	})
	n.svc = n.Service()
	n.Lead(1)
	n.change(command.Raise{Level: level})
	n.change(command.TopicPut{Topic: messaging.NewTopic("T", 1)})
	if byTopic {
		attribute := record.RetentionAttribute + "=" + kept.String()
		n.change(command.KVPut{Namespace: metadata.AttributesNamespace, Key: "T", Value: attribute})
	} else {
		for hour := range 24 {
			n.limits.DeleteWhen = append(n.limits.DeleteWhen, hour)
		}
	}
	n.restart()
	t.Cleanup(func() { n.stop() })
	return n
}

func (n *node) change(c command.Change) {
	n.t.Helper()
	if err := n.svc.Commit(n.t.Context(), c); err != nil {
		n.t.Fatal(err)
	}
}

// restart starts retention anew, so that it no longer knows when the messages came.
func (n *node) restart() {
	n.stop()
	always := func() bool { return true }
	ages := &Ages{Log: n.Store, Now: n.Now, InStep: always}
	ages.ClockError = func() time.Duration { return time.Duration(n.clockError.Load()) }
	counter := &Counter{Queues: n.svc.Queues, Tables: n.Tables, Retries: n.svc.Retries.Each}
	topics := &Topics{n.Store, counter, n.svc.Commit, ages, nil, n.Now, hclog.NewNullLogger()}
	n.loop = New(Config{
		Store:    n.Store,
		Tables:   n.Tables,
		Commit:   n.svc.Commit,
		Ages:     ages,
		Current:  func() Limits { return n.limits },
		Unread:   counter.Unread,
		Topics:   topics,
		CaughtUp: always,
		Holders:  []Holder{{"timers", n.svc.Timers.Keep}},
		Describe: func(*Outlook) string { return "" },
		Interval: time.Second,
		Now:      n.Now,
	})
	ctx, cancel := context.WithCancel(n.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { n.loop.Run(ctx) })
	wg.Go(func() { n.loop.Watch.Run(ctx) })
	n.stop = func() {
		cancel()
		wg.Wait()
	}
	synctest.Wait()
}

func (n *node) setClock(ahead time.Duration) {
	n.Clock.Store(int64(ahead))
	n.StoreClock.Store(int64(ahead))
}

func (n *node) trySend() error { return n.trySendWith(1000, nil) }

func (n *node) trySendWith(bodySize int, properties []byte) error {
	done := make(chan error, 1)
	m := &messaging.Send{Done: func(err error) { done <- err }}
	m.Message = record.Message{Topic: []byte("T"), Body: make([]byte, bodySize), Properties: properties}
	m.Message.BornHost = netip.MustParseAddrPort("10.0.0.7:4000")
	if err := n.svc.Send(m); err != nil {
		return err
	}
	return <-done
}

func (n *node) send() {
	n.t.Helper()
	if err := n.trySend(); err != nil {
		n.t.Fatal(err)
	}
}

// hasAfter lets time pass, and compares how many messages consumers can still get.
func (n *node) hasAfter(d time.Duration, messages int64) {
	n.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	if span := n.svc.Span("T", 0); span.End-span.First != messages {
		n.t.Fatalf("the queue has the offsets from %d to %d, want %d messages", span.First, span.End, messages)
	}
}

func TestMessagesExpireOnTimeWhateverAClockSays(t *testing.T) {
	const wrong = 8 * time.Hour
	for name, sendOne := range map[string]func(*node){
		"all clocks are right": (*node).send,
		"the clock steps forward": func(n *node) {
			n.send()
			n.setClock(wrong)
		},
		"the clock steps back": func(n *node) {
			n.send()
			n.setClock(-wrong)
		},
		"the clock steps forward after a restart": func(n *node) {
			n.send()
			n.restart()
			n.setClock(wrong)
		},
		"the node starts with a clock that is ahead of the others": func(n *node) {
			n.send()
			n.setClock(wrong)
			n.clockError.Store(int64(wrong))
			n.restart()
		},
		"the store time is too early": func(n *node) {
			time.Sleep(2 * kept)
			n.setClock(-wrong)
			n.send()
			n.setClock(0)
		},
		"the store time is too late": func(n *node) {
			n.setClock(wrong)
			n.send()
			n.setClock(0)
		},
		"another node's clock stays wrong": func(n *node) {
			n.clockError.Store(int64(wrong))
			n.send()
		},
	} {
		for kind, byTopic := range map[string]bool{"topic": true, "log": false} {
			t.Run(name+"/"+kind, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					n := newNode(t, command.Newest, byTopic)
					sendOne(n)
					n.hasAfter(kept-2*time.Second, 1)
					n.send()
					n.hasAfter(kept/2, 1)
				})
			})
		}
	}
}

func TestARestartDoesNotRenewMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, command.Newest, true)
		n.send()
		n.hasAfter(kept-2*time.Second, 1)
		n.restart()
		n.hasAfter(4*time.Second, 0)
	})
}
