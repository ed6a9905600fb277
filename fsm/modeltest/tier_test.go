package modeltest

import (
	"context"
	"errors"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/objects"
	"raftmq/fsm/rollback"
	"raftmq/fsm/tier"

	"github.com/hashicorp/go-hclog"
)

// fetchAgain covers the longest pause of a fetch that has failed.
const fetchAgain = 2 * time.Second

var errBucketAway = errors.New("the bucket is away")

// tierBucket has the tiered objects of a broker group. It responds without a delay.
type tierBucket struct {
	objects.Target // Nothing lists or deletes.
	stored         *sync.Map
	away           *atomic.Bool
}

func (u tierBucket) Where(name string) string { return name }

func (u tierBucket) Put(_ context.Context, name string, data []byte) error {
	if u.away.Load() {
		return errBucketAway
	}
	u.stored.Store(name, slices.Clone(data))
	return nil
}

func (u tierBucket) Get(_ context.Context, name string, offset, length int64) ([]byte, error) {
	value, found := u.stored.Load(name)
	if u.away.Load() {
		return nil, errBucketAway
	} else if !found {
		return nil, os.ErrNotExist
	}
	data := value.([]byte)[offset:]
	return slices.Clone(data[:min(length, int64(len(data)))]), nil
}

// tiering is what a broker group has for tiered storage.
type tiering struct {
	tiered sync.Map // the objects, by name
	// The model reads through its own source, so it needs no healthy bucket and leaves the node's cache cold.
	source, modelSource *tier.Source
}

func (b *brokerGroup) openSource(away *atomic.Bool) *tier.Source {
	return tier.NewSource(tier.SourceConfig{
		Store:      b.node.Store,
		Tables:     b.node.Tables,
		Bucket:     tierBucket{stored: &b.tiered, away: away},
		CacheBytes: 8 << 20,
		Unpaced:    true,
		Logger:     hclog.NewNullLogger(),
	})
}

// offloadSegment records the segment's checksum first, as the audit does.
func (b *brokerGroup) offloadSegment(ctx context.Context, from int64, terms command.Terms) (*command.Offload, error) {
	sum, _ := b.node.Store.SegmentSum(from)
	_ = b.svc.Commit(ctx, command.SegmentSum{From: from, Sum: sum}) // The Offloader refuses without a checksum.
	offloader := tier.Offloader{
		Store:      b.node.Store,
		Tables:     b.node.Tables,
		Bucket:     tierBucket{stored: &b.tiered, away: &b.network.bucketAway},
		Generation: func(context.Context, int64) (string, error) { return "g", nil },
		Confirm:    func(context.Context, command.TieredSegment) error { return nil },
	}
	return offloader.Offload(ctx, from, terms)
}

// untilFetched repeats a call until it starts no further download. No time passes.
func (b *brokerGroup) untilFetched(call func()) {
	if len(b.node.Tables.Tier().Segments) == 0 {
		call()
		return
	}
	for quiet := 0; quiet < 2; quiet++ { // A search within cached blocks also ends only after its first call.
		before := b.source.ReadStats().Bytes
		call()
		synctest.Wait()
		if b.source.ReadStats().Bytes != before {
			quiet = 0
		}
	}
}

func (w *world) turnTierOn() {
	w.tiered = true
	w.mustIn(w.all(), func(b *brokerGroup) error {
		if b.node.Tables.TieredStorage() {
			return nil
		}
		b.reserved.Store(int64(longRetention))
		return b.svc.Commit(ctx, b.node.Tables.SettingChanges(metadata.TieredStorageSetting, "true")...)
	})
}

// offload fills the disks for a moment. With "all", every message that was sent may leave them. The model is told of no
// loss, so it still demands every message.
func (w *world) offload(s step) {
	w.turnTierOn()
	for on, b := range w.cluster {
		if s[1] == "all" {
			for range 3 {
				w.must(on, (*brokerGroup).fillSegment)
			}
		}
		w.catchUp()
		b.usedBytes.Store(new(func() int64 { return diskSize / 100 * (forcedPercent + 1) }))
		w.keepsYounger(longRetention, func() { w.moveOlder(b, longRetention) })
		b.usedBytes.Store(nil)
	}
}

// moveOlder runs retention. The half message of a transaction that has ended or was given up is not offloaded, so its
// producer cannot end that transaction any more.
func (w *world) moveOlder(b *brokerGroup, age time.Duration) {
	rows := len(b.node.Tables.Tier().Segments)
	below, lost := b.deleteOlder(age)
	for range len(b.node.Tables.Tier().Segments) - rows {
		w.note("tiered segment", brokerNames[b.on], "below", below)
	}
	if lost[""] > 0 {
		violate("needless loss", "%d waiting messages are deleted, and the bucket could have them", lost[""])
	}
	for _, t := range w.transactions {
		if t.half.on == b.on && t.half.at < below {
			w.messages[t.id].halfTiered = true
		}
	}
}

// lacksHalf reports whether a transaction's half message may be gone although nothing has expired.
func (w *world) lacksHalf(t *transaction) bool {
	return w.messages[t.id].halfTiered && w.cluster[t.half.on].node.Tables.HalfEnded(t.half.offset)
}

// outlive lets the whole log expire while all topics have a long retention, or keep their unread messages. Their
// retries and dead letters inherit that, so no consumer group may lose anything.
func (w *world) outlive(s step) {
	w.turnTierOn()
	w.awaitCopies()
	w.catchUp()
	if !w.allInherit() {
		return
	}
	keeping := record.RetentionAttribute + "=1"
	if s[1] == "unread" {
		keeping = record.KeepUnreadAttribute + "=true"
	}
	w.setKeeping(keeping)
	before := w.readable()
	for on, b := range w.cluster {
		w.moveOlder(b, 0)
		w.must(on, func(b *brokerGroup) (err error) {
			topics := b.topicRetention()
			topics.Reserved = func() time.Duration { return time.Millisecond }
			b.untilFetched(func() { err = topics.Expire(ctx) })
			return err
		})
	}
	for _, t := range w.transactions { // The copy of a transaction that is given up has the default retention.
		w.messages[t.id].exposed = w.messages[t.id].exposed || w.lacksHalf(&t)
	}
	after := w.readable()
	for _, i := range slices.DeleteFunc(before, func(i id) bool { return slices.Contains(after, i) }) {
		if s[1] != "unread" {
			violate("early expiry", "%v is gone, and its topic has a long retention", i)
		}
		w.note("expired after it was read", i)
		w.messages[i].exposed = true // It is not excused, so a consumer group that is owed it must still get it.
	}
	w.setKeeping("")
}

// allInherit is false if a consumer group may have retries or dead letters without reading their topic.
func (w *world) allInherit() bool {
	for _, a := range w.accounts {
		for i, s := range a.of {
			if m := &w.messages[i]; (s.retried || s.handed) && (m.orphan || !a.topics[m.topic].joined) {
				return false
			}
		}
	}
	return true
}

// setKeeping gives all topics an attribute in place of their retention, until they are changed again.
func (w *world) setKeeping(attribute string) {
	for _, name := range slices.Sorted(maps.Keys(w.topics)) {
		t := w.topics[name]
		t.keeping = attribute
		w.mustIn(w.holders(name), func(b *brokerGroup) error { return b.putTopic(name, t) })
	}
	w.awaitCopies()
}

// loseBucket takes the bucket away for some seconds, in which consumers ask for messages and the disks fill. With
// "cold", the leaders are new nodes with empty caches.
func (w *world) loseBucket(s step) {
	w.need(w.all()...)
	w.catchUp()
	since := time.Now()
	w.network.bucketAway.Store(true)
	if s[1] == "cold" {
		for _, on := range w.all() {
			w.electIn(on, true)
		}
	}
	for _, g := range groups {
		w.fetchOnly(step{"fetch", g, "oldest", "3"})
	}
	w.offload(step{"offload", "old"})
	w.wait(step{"wait", s[2]})
	w.network.bucketAway.Store(false)
	w.pass(fetchAgain)
	for _, on := range w.all() {
		w.resume(on, since)
	}
}

// awaitFetch follows a call that has missed the cache. As a broker group does, the bucket comes back for a call.
func (b *brokerGroup) awaitFetch() {
	b.network.bucketAway.Store(false)
	for synctest.Wait(); b.source.ReadStats().Failing > 0; synctest.Wait() {
		time.Sleep(10 * time.Millisecond)
	}
}

// verdict repeats a question to the guard against stale offsets until it is decided, as a client repeats its request.
func (b *brokerGroup) verdict(ask func() (resume int64, stale bool)) (resume int64, stale bool) {
	for {
		resume, stale = ask()
		if !stale || resume != rollback.Undecided {
			return resume, stale
		}
		b.awaitFetch()
	}
}
