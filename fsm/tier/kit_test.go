package tier

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path"
	"slices"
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
	"raftmq/fsm/objects"
	"raftmq/fsm/queues"
	"raftmq/fsm/retention"

	"github.com/hashicorp/go-hclog"
)

const (
	segmentSize = 64 << 10
	reserved    = time.Minute
	latency     = 30 * time.Millisecond
)

var errAway = errors.New("the bucket is away")

// memoryBucket responds to reads after a latency.
type memoryBucket struct {
	away, hangs, damages atomic.Bool
	gets                 atomic.Int64

	mu      sync.Mutex
	objects map[string][]byte
}

func (b *memoryBucket) Where(name string) string { return "memory/" + name }

func (b *memoryBucket) Put(_ context.Context, name string, data []byte) error {
	if b.away.Load() {
		return errAway
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.objects[name] = slices.Clone(data)
	return nil
}

func (b *memoryBucket) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	b.gets.Add(1)
	time.Sleep(latency)
	if b.hangs.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	object, found := b.objects[name]
	if b.away.Load() {
		return nil, errAway
	} else if !found {
		return nil, os.ErrNotExist
	}
	size := int64(len(object))
	data := slices.Clone(object[min(offset, size):min(offset+length, size)])
	if b.damages.Load() {
		data[len(data)/2]++
	}
	return data, nil
}

func (b *memoryBucket) List(_ context.Context, dir string) (list []objects.Object, _ error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(b.objects)) {
		if path.Dir(name) == dir {
			list = append(list, objects.Object{Name: name, Size: int64(len(b.objects[name]))})
		}
	}
	return list, nil
}

func (b *memoryBucket) Delete(_ context.Context, name string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.objects, name)
	return nil
}

// node is a leader with tiered storage and running retention, in simulated time.
type node struct {
	*messagingtest.Raft
	t         *testing.T
	svc       *messaging.Service
	source    *Source
	bucket    *memoryBucket
	offloader *Offloader
	loop      *retention.Loop
	topics    *retention.Topics

	usedPercent atomic.Int64
	unshared    atomic.Bool // The other voters have another bucket.
	// sent has the records as the store had them before any trim.
	sent map[queueName][]record.View
}

func withNode(t *testing.T, cacheBytes int64, test func(t *testing.T, n *node)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := &node{t: t, bucket: &memoryBucket{objects: map[string][]byte{}}, sent: map[queueName][]record.View{}}
		settings := messagingtest.Settings()
		settings.SegmentSize = segmentSize
		n.Raft = messagingtest.Open(t, settings, store.Config{
			SegmentSize:     segmentSize,
			FS:              faultfile.New(),
			QueueFileSize:   4000,
			JournalFileSize: 32 << 10,
			ScrubRate:       -1,
			PointInterval:   time.Second,
			Disk: func(string) store.Disk {
				free := (100 - n.usedPercent.Load()) << 30
				return store.Disk{Total: 100 << 30, Free: free, Usable: free}
			},
		})
		n.source = NewSource(SourceConfig{
			Store:      n.Store,
			Tables:     n.Tables,
			Bucket:     n.bucket,
			CacheBytes: cacheBytes,
			Logger:     hclog.NewNullLogger(),
		})
		t.Cleanup(n.source.Stop)
		n.svc = n.Service(func(cfg *messaging.Config) { cfg.Source = n.source })
		n.Lead(1)
		n.change(command.Raise{Level: command.LevelTier}, command.GroupPut{Group: command.DefaultGroup("g")})
		n.setTiered("true")
		n.startRetention()
		test(t, n)
	})
}

func (n *node) startRetention() {
	always := func() bool { return true }
	n.offloader = &Offloader{Store: n.Store, Tables: n.Tables, Bucket: n.bucket}
	n.offloader.Generation = func(context.Context, int64) (string, error) { return "c", nil }
	n.offloader.Confirm = func(context.Context, command.TieredSegment) error {
		if n.unshared.Load() {
			return os.ErrNotExist
		}
		return nil
	}
	ages := &retention.Ages{Log: n.Store, Tier: n.Tables.Tier, Now: n.Now, InStep: always}
	ages.ClockError = func() time.Duration { return 0 }
	counter := &retention.Counter{Queues: n.svc.Queues, Tables: n.Tables, Retries: n.svc.Retries.Each}
	counter.Reads = func(string, string) bool { return true }
	n.topics = &retention.Topics{Store: n.Store, Counter: counter, Commit: n.svc.Commit, Ages: ages, Now: n.Now}
	n.topics.Reserved, n.topics.Logger = func() time.Duration { return reserved }, hclog.NewNullLogger()
	limits := retention.Limits{FileReservedTime: reserved, MaxUsedRatio: 75, CleanForciblyRatio: 85, RefuseRatio: 90}
	limits.CleanForcibly = true // This leader lacks the flag.
	n.loop = retention.New(retention.Config{
		Store:    n.Store,
		Tables:   n.Tables,
		Commit:   n.svc.Commit,
		Ages:     ages,
		Current:  func() retention.Limits { return limits },
		Unread:   counter.Unread,
		Topics:   n.topics,
		CaughtUp: always,
		Offload:  n.offload,
		Describe: func(*retention.Outlook) string { return "" },
		Interval: time.Second,
		Now:      n.Now,
	})
	var wg sync.WaitGroup
	wg.Go(func() { n.loop.Run(n.t.Context()) })
	wg.Go(func() { n.loop.Watch.Run(n.t.Context()) })
	n.t.Cleanup(wg.Wait)
}

// offload records the segment's checksum first, as the audit does.
func (n *node) offload(ctx context.Context, from int64, terms command.Terms) (*command.Offload, error) {
	sum, _ := n.Store.SegmentSum(from)
	_ = n.svc.Commit(ctx, command.SegmentSum{From: from, Sum: sum}) // A test may have recorded another checksum.
	return n.offloader.Offload(ctx, from, terms)
}

func (n *node) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) change(changes ...command.Change) {
	n.t.Helper()
	n.must(n.svc.Commit(n.t.Context(), changes...))
}

func (n *node) setTiered(value string) {
	n.change(n.Tables.SettingChanges(metadata.TieredStorageSetting, value)...)
}

// topic creates or changes a topic.
func (n *node) topic(name string, queues int32, attributes string) {
	n.change(command.TopicPut{Topic: messaging.NewTopic(name, queues)},
		command.KVPut{Namespace: metadata.AttributesNamespace, Key: name, Value: attributes})
}

// commit stores an offset of consumer group g in queue 0.
func (n *node) commit(topic string, offset int64) {
	n.change(command.OffsetsCommit{Offsets: []command.ConsumerOffset{{Topic: topic, Group: "g", Offset: offset}}})
}

// send stores messages of 1,000 bytes with the tag A.
func (n *node) send(topic string, id int32, count int) {
	q := queueName{topic, id}
	for range count {
		done, offset := make(chan error, 1), len(n.sent[q])
		m := &messaging.Send{Done: func(err error) { done <- err }}
		m.Message = record.Message{Topic: []byte(topic), QueueID: id, Body: fmt.Appendf(nil, "%1000d", offset)}
		m.Message.Properties = record.AppendProperty(nil, "TAGS", "A")
		m.Message.BornHost = netip.MustParseAddrPort("10.0.0.7:4000")
		n.must(n.svc.Send(m))
		n.must(<-done)
		n.AwaitDispatch()
		n.must(n.svc.Queues.MessageAt(topic, id, int64(offset), func(v record.View) error {
			n.sent[q] = append(n.sent[q], slices.Clone(v))
			return nil
		}))
	}
}

func (n *node) logMin() int64 {
	low, _ := n.Store.LogRange()
	return low
}

// pull reads once as consumer group g, checks the records, and returns their offsets and the next offset.
func (n *node) pull(q queueName, offset int64, deadline time.Time) (got []int64, next int64) {
	done := make(chan error, 1)
	r := &messaging.Read{Done: func(err error) { done <- err }}
	defer r.Reset()
	r.Query = messaging.Query{Group: []byte("g"), Topic: []byte(q.topic), QueueID: q.id, Offset: offset, Max: 32}
	r.Deadline, r.Filter.Tags = deadline, func(code int64) bool { return code == 'A' }
	n.svc.Read(r)
	if err := <-done; err != nil {
		n.t.Error(err)
	}
	for v := range r.Result.Records {
		got = append(got, v.QueueOffset())
		if !slices.Equal(v, n.sent[q][v.QueueOffset()]) {
			n.t.Errorf("offset %d of %v has changed", v.QueueOffset(), q)
		}
	}
	return got, r.Next
}

// consume returns the offsets of all messages that a consumer gets from the beginning of a queue on.
func (n *node) consume(q queueName) (all []int64) {
	deadline := time.Now().Add(15 * time.Second)
	for next := int64(0); next < int64(len(n.sent[q])) && time.Now().Before(deadline); {
		var got []int64
		got, next = n.pull(q, next, deadline)
		all = append(all, got...)
	}
	return all
}

// wantFrom checks that queue 0 of a topic has exactly the messages from an offset on.
func (n *node) wantFrom(topic string, first int) {
	n.t.Helper()
	q := queueName{topic, 0}
	if got := n.consume(q); len(got) != len(n.sent[q])-first || len(got) > 0 && got[0] != int64(first) {
		n.t.Errorf("%s has the offsets %v, want %d up to %d", topic, got, first, len(n.sent[q]))
	}
}

func (n *node) wantLost(byAge, byDisk int64) {
	n.t.Helper()
	if got := n.Tables.Losses().Messages; got.Age != byAge || got.Disk != byDisk {
		n.t.Errorf("lost: %+v, want %d by age and %d by disk", got, byAge, byDisk)
	}
}

func (n *node) await(read func() error) error { return queues.Await(n.t.Context(), read) }
