package messaging_test

import (
	"sync/atomic"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
)

// bucket is a source of messages that can be away or have holes, like that of tiered storage.
type bucket struct {
	*store.Store
	tables    *metadata.Tables
	away      atomic.Bool
	awayBelow atomic.Int64 // Only the messages below this queue offset are away.
	downloads atomic.Int64 // It counts the tiered messages that were read.
}

func (b *bucket) Get(req *store.GetRequest, res *store.GetResult) {
	if b.away.Load() || req.Offset < b.awayBelow.Load() {
		res.Release()
		res.Status, res.Count, res.NextBeginOffset = store.Fetching, 0, req.Offset
		return
	}
	tiered, limited := b.tables.TieredQueue(string(req.Topic), req.QueueID), *req
	if hole, found := tiered.Holes.At(req.Offset); found {
		res.Release()
		res.Status, res.Count, res.NextBeginOffset = store.NoMatchedMessage, 0, hole.To
		return
	}
	if ahead := tiered.Holes.Within(req.Offset, tiered.End); len(ahead) > 0 {
		limited.MaxMsgs = min(req.MaxMsgs, int(ahead[0].From-req.Offset))
	}
	b.Store.Get(&limited, res)
	if req.Offset < tiered.End {
		b.downloads.Add(int64(res.Count))
	}
}

// useBucket restarts the service, which then reads all queues from a bucket.
func (n *node) useBucket(change ...func(*messaging.Config)) *bucket {
	b := &bucket{Store: n.raft.Store, tables: n.raft.Tables}
	n.restart(append(change, func(c *messaging.Config) { c.Source = b })...)
	return b
}

// offload records that the messages below an offset of queue 0 are in the bucket, in a segment that begins at since.
func (n *node) offload(topic string, since, end int64) {
	n.t.Helper()
	tables := n.raft.Tables
	cluster, _ := tables.Settings()
	trim := command.LogTrim{MinOffset: since + cluster.SegmentSize, Offload: &command.Offload{
		From:    since,
		Kept:    map[string][]command.QueuePart{topic: {{To: end, LastMillis: time.Now().UnixMilli()}}},
		Segment: &command.TieredSegment{From: since},
		Terms:   command.Terms{Settings: tables.ChangedSettings()},
	}}
	is(n.t, tables.Offload(trim, since, trim.MinOffset+1), nil)
}

// loseTiered makes a hole of the messages [from, to) of queue 0.
func (n *node) loseTiered(topic string, from, to int64) {
	n.t.Helper()
	n.change(command.TierDrop{Holes: map[string]command.TopicHoles{topic: {
		Since:  n.raft.Tables.Tier().Topics[topic].Since,
		Queues: map[int32]command.Stretches{0: {{From: from, To: to}}},
	}}})
}
