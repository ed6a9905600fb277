package pop

import (
	"cmp"
	"errors"
	"hash/fnv"
	"math/rand/v2"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"
)

const (
	// retryFirstEvery says that every fifth receive reads the retry topic first, as with RocketMQ.
	retryFirstEvery = 5
	// lookAhead is how many messages one take looks at in a queue in which a message group is blocked.
	lookAhead = 512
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
	gone  int // unacknowledged messages that the take drops, because retention has deleted them
	// begun has the chains of the present queue of which this take delivers a message.
	begun map[uint64]bool
	// staying says that every message comes again from its own queue, and ranked that higher queues come first.
	staying, ranked bool
	// taking says that the take will be proposed, so that the next look begins behind what this one has read.
	taking bool
	// refusal is why a message may not be delivered.
	refusal error
	// noStart is why the start of the consumer group in a queue is not known now.
	noStart error
	// fetching says that a queue has messages which are on their way from the bucket.
	fetching bool
}

// choose reads the queues of a request, with s.choosing held. After an error the batch holds nothing.
func (e *Engine) choose(s *subscription, req *Request, taking bool) (*choice, error) {
	c := &choice{e: e, s: s, req: req, batch: &Batch{}, room: req.Max, taking: taking}
	if req.Check != nil {
		if err := req.Check(); err != nil {
			return c, err
		}
	}
	c.take.Head = e.head(s.Group, s.Topic)
	c.take.PopTime = c.take.Now
	c.rank()
	places := c.places()
	if (req.Ordered || req.MessageGroups) && req.AttemptID != "" {
		c.take.Attempt = req.attempt()
		for _, p := range places {
			c.queue(p, true)
		}
	}
	if len(c.take.Queues) == 0 {
		for _, p := range places {
			if !c.queue(p, false) && c.ranked {
				break // no lower level may overtake it; this receive is woken when it can be read
			}
		}
	}
	if req.QueueID >= 0 && len(c.take.Queues) > 0 && !e.cfg.Tables.HasOffsets(s.Group, s.Topic) {
		c.beginOtherQueues()
	}
	if c.noStart != nil && len(c.take.Queues) == 0 && !e.cfg.Tables.HasOffsets(s.Group, s.Topic) {
		c.refusal = c.noStart // An empty response would tell the consumer that all later messages are its own.
	}
	if c.refusal != nil && len(c.batch.Messages) == 0 {
		c.batch.Release()
		return c, c.refusal
	}
	if req.Check != nil && len(c.take.Queues) > 0 && !e.cfg.Tables.HasOffsets(s.Group, s.Topic) {
		// The group looks new if it was deleted after the first check. The take would then store its offsets again.
		if err := req.Check(); err != nil {
			c.batch.Release()
			c.batch.Messages = nil
			return c, err
		}
	}
	c.finish()
	return c, nil
}

// finish completes the take and the handles when all messages are chosen.
func (c *choice) finish() {
	c.take.Deadline = c.take.PopTime + c.req.Invisible.Milliseconds()
	if len(c.batch.Messages) > 0 && c.e.cfg.Tables.Level() >= command.LevelHolders {
		c.take.Holder = inflight.HolderOf(c.req.Client)
	}
	for i := range c.batch.Messages {
		c.batch.Messages[i].Handle.PopTime = c.take.PopTime
	}
}

// rank decides how this receive treats the levels of a priority topic. Messages stay in such a topic, so a retry keeps
// its rank. They stay too if they can have no copy: then the group's offset is before them for a consumer that pulls.
func (c *choice) rank() {
	tables := c.e.cfg.Tables
	levels := tables.MessageType(c.s.Topic) == metadata.Priority
	c.staying = levels || !c.e.takesCopies(c.s.retryTopic)
	if levels && !c.req.Ordered {
		factor := tables.GroupExtensions(c.s.Group).PriorityFactor
		c.ranked = factor == nil || rand.IntN(100) < *factor
	}
}

// places lists the queues in the order in which this receive reads them.
func (c *choice) places() []inflight.Place {
	queues := c.e.queues(c.s.Topic)
	c.s.turn++
	retry, retryFirst := inflight.Place{Retry: true}, c.s.turn%retryFirstEvery == 0
	places := make([]inflight.Place, 0, queues+1)
	if retryFirst {
		places = append(places, retry)
	}
	for i := range queues {
		// The receives that begin with the retry topic do not count, or some queues would never come first.
		id := int32((c.s.turn - c.s.turn/retryFirstEvery + i) % queues)
		if c.ranked {
			id = int32(queues - 1 - i)
		}
		if c.req.QueueID < 0 || c.req.QueueID == id {
			places = append(places, inflight.Place{QueueID: id})
		}
	}
	if !retryFirst {
		places = append(places, retry)
	}
	return places
}

func (e *Engine) queues(name string) int {
	topic, _ := e.cfg.Tables.Topic(name)
	return int(min(max(topic.ReadQueueNums, 0), record.MaxQueueID))
}

// beginOtherQueues gives a new group its offsets in the queues that the receive does not read. So a queue in which the
// group has no offset later is one that was added, and all its messages are the group's.
func (c *choice) beginOtherQueues() {
	rest := c.batch.Rest
	c.room = 0
	for id := range int32(c.e.queues(c.s.Topic)) {
		if id != c.req.QueueID {
			c.queue(inflight.Place{QueueID: id}, false)
		}
	}
	c.batch.Rest = rest
}

// queue adds what a queue has to give. With repeat, that is only what the request's attempt holds already. It
// returns false if the queue cannot be read until the takes that are under way are applied.
func (c *choice) queue(p inflight.Place, repeat bool) bool {
	next, entries, underWay, ok := c.e.position(c.s, p)
	if !ok || next == inflight.NoOffset && p.Retry || repeat && entries == 0 {
		return ok // the first copy in the retry topic gives the group its offset there
	}
	k := inflight.Key{Subscription: c.s.Subscription, Place: p}
	r := c.e.reader(k)
	in := inflight.Taken{Place: p, First: r.First, Expected: next, Next: r.Next(next)}
	if next == inflight.NoOffset && !c.req.FromFirst {
		start, err := r.queues.PopStart(k.Group, r.topic, r.queueID, r.Span)
		if err != nil {
			c.noStart = err
			c.holdBack(p, err)
			return true // the next look tries again
		}
		in.Next = start
	}
	want := inflight.Want{First: r.First, Now: c.take.Now, Limit: max(c.room, 1), Heads: c.req.OneAtATime}
	if repeat {
		want.Attempt = c.take.Attempt
	}
	ready, blocked, gone := c.e.state.Ready(k, want)
	if underWay && len(ready)+gone > 0 {
		// Staying messages can be taken only while no take is under way, so no further one may follow these.
		return !c.e.drain(c.s, p) && c.queue(p, repeat)
	}
	clear(c.begun)
	if c.room > 0 && !c.again(&r, &in, ready, repeat) || repeat {
		in.Next = next // nothing new may overtake what could not be read
	} else if c.room > 0 && in.Next < r.End {
		from := in.Next
		c.fresh(&r, &in, blocked, c.free(k, entries))
		if c.ranked && c.taking && !p.Retry && from < in.Next && in.Next < r.End {
			c.room = 0 // One read ends early, as when a filter refuses many. No lower level may overtake the rest.
		}
	}
	c.batch.Rest += max(0, r.End-in.Next)
	if in.Next != next || len(in.Again) > 0 || gone > 0 && !repeat {
		c.take.Queues, c.gone = append(c.take.Queues, in), c.gone+gone
	}
	return true
}

// holdBack keeps the lower levels of a priority topic from overtaking a level that is being fetched. The end of the
// fetch wakes the receive.
func (c *choice) holdBack(p inflight.Place, err error) {
	if !errors.Is(err, queues.ErrFetching) {
		return
	}
	c.fetching = true
	if c.ranked && !p.Retry {
		c.room = 0
	}
}

// free returns how many new messages a queue with some entries may give. Messages that wait for their retry count
// only towards the limit of all groups: they must not keep other messages from being delivered.
func (c *choice) free(k inflight.Key, entries int) int {
	spare := MaxUnfinishedTotal - c.e.state.Entries()
	if min(c.e.cfg.MaxUnfinished-entries, spare) < lookAhead && spare > -MaxUnfinishedTotal {
		entries -= c.e.state.Deferred(k)
	}
	return min(c.e.cfg.MaxUnfinished-entries, max(spare, MaxMessages-entries))
}

// again adds staying entries. It reports whether it has added all of them.
func (c *choice) again(r *reader, in *inflight.Taken, ready []inflight.Entry, repeat bool) bool {
	for len(ready) > 0 {
		run := 1
		for run < len(ready) && ready[run].Offset == ready[0].Offset+int64(run) {
			run++
		}
		got, err := r.getWithExpired(c.batch, store.GetRequest{Offset: ready[0].Offset, MaxMsgs: run})
		if err != nil || got.Count == 0 {
			c.holdBack(in.Place, err)
			return false
		}
		for v := range got.Records {
			if v.QueueOffset() != ready[0].Offset || !c.redeliver(in, v, &ready[0], repeat) {
				return false
			}
			ready = ready[1:]
		}
	}
	return true
}

// redeliver is add for the message of a staying entry.
func (c *choice) redeliver(in *inflight.Taken, v record.View, e *inflight.Entry, repeat bool) bool {
	deliveries, excused := e.Past()
	if repeat {
		deliveries, excused = e.Count-1, e.Excused
	}
	pick := inflight.Pick{Offset: e.Offset, Flags: inflight.Stays | e.Suspension(), Chain: e.Chain}
	if !c.add(in.Place, v, &pick, pastOf(v, in.Retry).with(deliveries, excused)) {
		return false
	}
	c.take.PopTime = max(c.take.PopTime, e.PopTime+1)
	pick.Flags, pick.Chain = pick.Flags&^inflight.Stays, 0 // the entry has both
	in.Again = append(in.Again, pick)
	return true
}

// fresh adds at most free messages that were never taken.
func (c *choice) fresh(r *reader, in *inflight.Taken, blocked map[uint64]bool, free int) {
	if free <= 0 {
		return
	}
	req := store.GetRequest{
		Offset:          in.Next,
		MaxMsgs:         min(c.room, free),
		Match:           c.req.Match,
		MatchProperties: c.req.MatchProperties,
	}
	if (c.req.Ordered || c.req.MessageGroups) && !in.Retry && len(blocked) > 0 {
		req.MaxMsgs = min(lookAhead, free)
	}
	if in.Retry {
		req.MatchProperties = func(props []byte) bool {
			return IsRetryOf(c.s.Topic, c.s.retryTopic, props) &&
				(c.req.MatchProperties == nil || c.req.MatchProperties(props))
		}
	}
	got, err := r.get(c.batch, req)
	if err != nil {
		c.holdBack(in.Place, err)
		return // The offset stays. The span of a later look leaves out what is gone.
	}
	in.New = make([]inflight.Pick, 0, got.Count)
	for v := range got.Records {
		pick := inflight.Pick{Offset: v.QueueOffset()}
		if key, ordered := c.messageGroup(in.Place, v); ordered {
			pick.Flags, pick.Chain = inflight.Stays, hashOf(key)
			pick.Waits = blocked[pick.Chain] || c.req.OneAtATime && c.begun[pick.Chain]
		} else if c.staying && !in.Retry { // a retry that stayed would outlast a purge of its topic
			pick.Flags, pick.Chain = inflight.Stays, inflight.OwnChain(pick.Offset)
		}
		if !pick.Waits && !c.add(in.Place, v, &pick, pastOf(v, in.Retry)) {
			in.Next = pick.Offset
			return
		}
		in.New = append(in.New, pick)
	}
	if got.Status == store.Found || got.Status == store.NoMatchedMessage {
		in.Next = max(in.Next, got.NextBeginOffset)
	}
}

// messageGroup reports whether this receive delivers a message in order, and with which other messages.
func (c *choice) messageGroup(p inflight.Place, v record.View) (key []byte, ordered bool) {
	if p.Retry || !c.req.Ordered && !c.req.MessageGroups {
		return nil, false
	}
	key, has := record.Property(v.Properties(), record.PropertyShardingKey)
	return key, has || c.req.Ordered
}

// add puts a message into the batch if there is room, and sets the flags of its pick.
func (c *choice) add(p inflight.Place, v record.View, pick *inflight.Pick, before past) bool {
	if c.room == 0 || c.bytes > 0 && c.bytes+len(v) > cmp.Or(c.req.MaxBytes, defaultMaxBytes) {
		c.room = 0
		return false
	}
	if c.req.May != nil {
		if err := c.req.May(v); err != nil {
			c.refusal = err
			return false
		}
	}
	if c.batch.Messages == nil {
		c.batch.Messages = make([]Message, 0, c.room)
	}
	chain, chained := pick.Chain, pick.Chained()
	m := Message{Record: v, Attempt: before.attempt(c.req.Deliveries)}
	m.Handle = Handle{Retry: p.Retry, QueueID: p.QueueID, Stream: p.Stream, Offset: pick.Offset}
	m.Handle.Ordered = c.req.Ordered || c.req.MessageGroups && chained
	m.Handle.Invisible = c.req.Invisible.Milliseconds()
	c.batch.Messages, c.room, c.bytes = append(c.batch.Messages, m), c.room-1, c.bytes+len(v)
	if c.req.Deliveries > 0 && before.failures()+1 >= c.req.Deliveries {
		pick.Flags |= inflight.Last
	}
	if !chained && (c.req.Ordered || c.req.MessageGroups) {
		// Retries and messages that stay alone have no order. The consumer does not know that, and stops at a message
		// group's first failure.
		key, has := record.Property(v.Properties(), record.PropertyShardingKey)
		chain, chained = hashOf(key), has || c.req.Ordered && !p.Retry
	}
	if c.e.cfg.Tables.Level() >= command.LevelAccounted {
		if before.excused < c.req.Silences {
			pick.Flags |= inflight.Reported
		}
		if chained && c.begun[chain] {
			pick.Flags |= inflight.Behind
		}
	}
	if chained && c.begun == nil {
		c.begun = map[uint64]bool{}
	}
	if chained {
		c.begun[chain] = true
	}
	return true
}

func hashOf(b []byte) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(b)
	return h.Sum64()
}
