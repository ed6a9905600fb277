package pop

import (
	"bytes"
	"cmp"
	"hash/fnv"
	"iter"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/pop/inflight"
)

const (
	// retryFirstEvery says that every fifth receive reads the retry topic first, as with RocketMQ.
	retryFirstEvery = 5
	// lookAhead is how many messages one take looks at in a queue in which a message group is blocked.
	lookAhead = 512
	// anyBytes lifts the store's own limit on the size of what is read.
	anyBytes = 1 << 30
)

// choice is a take that is being built, with the messages that it delivers.
type choice struct {
	e     *Engine
	s     *subscription
	req   *Request
	take  inflight.Take
	batch *Batch
	room  int // messages that still fit
	bytes int // of those that were chosen
	// refusal is why a message may not be delivered.
	refusal error
}

// choose reads the queues of a request, with s.choosing held. After an error the batch holds nothing.
func (e *Engine) choose(s *subscription, req *Request) (*choice, error) {
	c := &choice{e: e, s: s, req: req, batch: &Batch{}, room: req.Max}
	if req.Check != nil {
		if err := req.Check(); err != nil {
			return c, err
		}
	}
	c.take.Head = e.head(s.Group, s.Topic)
	c.take.PopTime = c.take.Now
	places := c.places()
	if req.Ordered && req.AttemptID != "" {
		c.take.Attempt = hashOf([]byte(req.AttemptID)) | 1
		for _, p := range places {
			c.queue(p, true)
		}
	}
	if len(c.take.Queues) == 0 {
		for _, p := range places {
			c.queue(p, false)
		}
	}
	if c.refusal != nil && len(c.batch.Messages) == 0 {
		c.batch.Release()
		return c, c.refusal
	}
	c.take.Deadline = c.take.PopTime + req.Invisible.Milliseconds()
	for i := range c.batch.Messages {
		c.batch.Messages[i].Handle.PopTime = c.take.PopTime
	}
	return c, nil
}

// places lists the queues in the order in which this receive reads them.
func (c *choice) places() []inflight.Place {
	topic, _ := c.e.cfg.Tables.Topic(c.s.Topic)
	queues := int(min(max(topic.ReadQueueNums, 0), record.MaxQueueID))
	c.s.turn++
	retry, retryFirst := inflight.Place{Retry: true}, c.s.turn%retryFirstEvery == 0
	if c.req.handsOver {
		return []inflight.Place{retry}
	}
	places := make([]inflight.Place, 0, queues+1)
	if retryFirst {
		places = append(places, retry)
	}
	for i := range queues {
		// The receives that begin with the retry topic do not count, or some queues would never come first.
		id := int32((c.s.turn - c.s.turn/retryFirstEvery + i) % queues)
		if c.req.QueueID < 0 || c.req.QueueID == id {
			places = append(places, inflight.Place{QueueID: id})
		}
	}
	if !retryFirst {
		places = append(places, retry)
	}
	return places
}

// queue adds what a queue has to give. With repeat, that is only what the request's attempt holds already.
func (c *choice) queue(p inflight.Place, repeat bool) {
	next, entries, underWay, ok := c.e.position(c.s, p)
	if !ok || next == inflight.NoOffset && p.Retry || repeat && entries == 0 {
		return // the first copy in the retry topic gives the group its offset there
	}
	k := inflight.Key{Subscription: c.s.Subscription, Place: p}
	r := c.e.reader(k)
	in := inflight.Taken{Place: p, First: r.first, Expected: next, Next: min(max(next, r.first), r.end)}
	if next == inflight.NoOffset && !c.req.FromFirst && !r.isNew() {
		in.Next = r.end
	}
	var blocked map[uint64]bool
	ordered := c.req.Ordered && !p.Retry
	if ordered && underWay {
		return
	}
	if underWay && c.hasReady(k, r.first) {
		// A staying message can be taken only while no take is under way, so no further one may follow these.
		if !c.e.drain(c.s, p) {
			c.queue(p, repeat)
		}
		return
	}
	if entries > 0 && !underWay && c.room > 0 {
		var ready []inflight.Entry
		attempt := uint64(0)
		if repeat {
			attempt = c.take.Attempt
		}
		ready, blocked = c.e.state.Ready(k, r.first, c.take.Now, attempt, c.room)
		if !c.again(&r, &in, ready, repeat) {
			in.Next, repeat = next, true // nothing new may overtake what could not be read
		}
	}
	free := min(MaxUnfinished-entries, max(MaxUnfinishedTotal-c.e.state.Entries(), MaxMessages-entries))
	if repeat {
		in.Next = next
	} else if c.room > 0 && free > 0 && in.Next < r.end {
		c.fresh(&r, &in, ordered, blocked, free)
	}
	c.batch.Rest += max(0, r.end-in.Next)
	if in.Next != next || len(in.Again) > 0 {
		c.take.Queues = append(c.take.Queues, in)
	}
}

// hasReady reports whether a staying message of a queue may be delivered again.
func (c *choice) hasReady(k inflight.Key, first int64) bool {
	ready, _ := c.e.state.Ready(k, first, c.take.Now, 0, 1)
	return len(ready) > 0
}

// again adds staying entries. It reports whether it has added all of them.
func (c *choice) again(r *reader, in *inflight.Taken, ready []inflight.Entry, repeat bool) bool {
	for len(ready) > 0 {
		run := 1
		for run < len(ready) && ready[run].Offset == ready[0].Offset+int64(run) {
			run++
		}
		got := r.get(c.batch, store.GetRequest{Offset: ready[0].Offset, MaxMsgs: run})
		if got.Count == 0 {
			return false
		}
		for v := range records(got) {
			earlier := ready[0].Count
			if repeat {
				earlier--
			}
			if v.QueueOffset() != ready[0].Offset {
				return false
			}
			flags, ok := c.add(in.Place, v, earlier)
			if !ok {
				return false
			}
			c.take.PopTime = max(c.take.PopTime, ready[0].PopTime+1)
			in.Again, ready = append(in.Again, inflight.Pick{Offset: v.QueueOffset(), Flags: flags}), ready[1:]
		}
	}
	return true
}

// fresh adds at most free messages that were never taken.
func (c *choice) fresh(r *reader, in *inflight.Taken, ordered bool, blocked map[uint64]bool, free int) {
	req := store.GetRequest{
		Offset:          in.Next,
		MaxMsgs:         min(c.room, free),
		Match:           c.req.Match,
		MatchProperties: c.req.MatchProperties,
	}
	if ordered && len(blocked) > 0 {
		req.MaxMsgs = min(lookAhead, free)
	}
	if in.Retry {
		req.MatchProperties = func(props []byte) bool {
			return !c.s.isForeign(props) && (c.req.MatchProperties == nil || c.req.MatchProperties(props))
		}
	}
	got := r.get(c.batch, req)
	in.New = make([]inflight.Pick, 0, got.Count)
	for v := range records(got) {
		pick := inflight.Pick{Offset: v.QueueOffset()}
		if ordered {
			key, _ := record.Property(v.Properties(), record.PropertyShardingKey)
			pick.Flags, pick.Chain = inflight.Stays, hashOf(key)
			pick.Waits = blocked[pick.Chain]
		}
		if !pick.Waits {
			flags, ok := c.add(in.Place, v, 0)
			if !ok {
				in.Next = pick.Offset
				return
			}
			pick.Flags |= flags
		}
		in.New = append(in.New, pick)
	}
	if got.Status == store.Found || got.Status == store.NoMatchedMessage {
		in.Next = max(in.Next, got.NextBeginOffset)
	}
}

// isPopRetry reports whether POP has stored a record in a retry topic. That topic may also belong to a group that
// pulls, whose retries have no time of a first pop, or have waited for this topic.
func isPopRetry(props []byte, retryTopic string) bool {
	_, popped := record.Property(props, record.PropertyFirstPopTime)
	waitedFor, _ := record.Property(props, record.PropertyRealTopic)
	return popped && string(waitedFor) != retryTopic
}

// IsRetryOfAnother reports whether a record in the retry topic of a group that pulls is one that POP has stored there
// for another group: group a_b shares its retry topic with group a in topic b. RocketMQ's copies name no topic.
func IsRetryOfAnother(props []byte, retryTopic string) bool {
	origin, _ := record.Property(props, record.PropertyRetryTopic)
	return isPopRetry(props, retryTopic) && (len(origin) == 0 || strings.HasSuffix(retryTopic, "_"+string(origin)))
}

// isForeign reports whether a record of the retry topic belongs to another group with the same retry topic: group a_b
// in topic c shares it with group a in topic b_c, and with a group a_b_c that pulls.
func (s *subscription) isForeign(props []byte) bool {
	if !isPopRetry(props, s.retryTopic) {
		return true
	}
	origin, _ := record.Property(props, record.PropertyRetryTopic)
	rest, ends := bytes.CutSuffix([]byte(s.retryTopic), origin)
	return ends && string(origin) != s.Topic && bytes.HasSuffix(rest, []byte("_"))
}

// add puts a message into the batch if there is room. It was delivered from its queue some times earlier.
func (c *choice) add(p inflight.Place, v record.View, earlier int32) (flags inflight.Flags, ok bool) {
	if c.room == 0 || c.bytes > 0 && c.bytes+len(v) > cmp.Or(c.req.MaxBytes, defaultMaxBytes) {
		c.room = 0
		return 0, false
	}
	if c.req.May != nil {
		if err := c.req.May(v); err != nil {
			c.refusal = err
			return 0, false
		}
	}
	if c.batch.Messages == nil {
		c.batch.Messages = make([]Message, 0, c.room)
	}
	m := Message{Record: v, Attempt: attemptOf(v, earlier)}
	m.Handle = Handle{Retry: p.Retry, Ordered: c.req.Ordered, QueueID: p.QueueID, Offset: v.QueueOffset()}
	m.Handle.Invisible = c.req.Invisible.Milliseconds()
	c.batch.Messages, c.room, c.bytes = append(c.batch.Messages, m), c.room-1, c.bytes+len(v)
	if c.req.Deliveries > 0 && m.Attempt >= c.req.Deliveries {
		flags = inflight.Last
	}
	if c.req.FollowsMode {
		flags |= inflight.FollowsMode
	}
	if c.req.handsOver {
		flags |= inflight.Unseen
	}
	return flags, true
}

// attemptOf is the number of a delivery. Producers may have put any number into the record.
func attemptOf(v record.View, earlier int32) int32 {
	const most = 1 << 29
	return min(max(v.ReconsumeTimes(), 0), most) + min(earlier, most) + 1
}

func hashOf(b []byte) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(b)
	return h.Sum64()
}

// reader reads a queue whose messages are [first, end).
type reader struct {
	store             *store.Store
	topic             []byte
	queueID           int32
	floor, first, end int64
}

func (e *Engine) reader(k inflight.Key) reader {
	topic := k.Stored()
	r := reader{store: e.cfg.Store, topic: []byte(topic), queueID: k.QueueID}
	r.floor = e.cfg.Tables.QueueFloor(r.topic, k.QueueID)
	r.first = max(r.store.MinOffset(topic, k.QueueID), r.floor)
	r.end = max(r.store.MaxOffset(topic, k.QueueID), r.floor)
	return r
}

// get reads into views that the batch releases.
func (r *reader) get(b *Batch, req store.GetRequest) *store.GetResult {
	got := &store.GetResult{}
	req.Topic, req.QueueID, req.MinFloor, req.MaxBytes = r.topic, r.queueID, r.floor, anyBytes
	r.store.Get(&req, got)
	b.views = append(b.views, got)
	return got
}

// isNew reports whether the queue's very first message is still in memory, or cannot be read yet.
func (r *reader) isNew() bool {
	if r.first > r.floor {
		return false
	}
	var b Batch
	defer b.Release()
	for v := range records(r.get(&b, store.GetRequest{Offset: r.first})) {
		return r.store.Hot(v.PhyOffset())
	}
	return true
}

func records(got *store.GetResult) iter.Seq[record.View] {
	return func(yield func(record.View) bool) {
		for _, buf := range got.Buffers {
			for len(buf) > 0 {
				n := record.View(buf).Size()
				if !yield(buf[:n]) {
					return
				}
				buf = buf[n:]
			}
		}
	}
}
