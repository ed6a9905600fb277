package modeltest

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"strconv"
	"strings"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"
	"raftmq/fsm/rollback"
	"raftmq/membership/clients"
	"raftmq/transport/api"
	"raftmq/transport/consumergroups"
	"raftmq/transport/operator/resources"
)

// Each function here calls fsm/messaging as the front end of that request does.

const producerGroup = "producers"

var (
	ctx      = context.Background()
	producer = netip.MustParseAddrPort("127.0.0.1:5000")
)

// await waits for a call that takes a function for its result.
func await(call func(done func(error))) error {
	result := make(chan error, 1)
	call(func(err error) { result <- err })
	return <-result
}

// sent is the answer to a send.
type sent struct {
	on           int
	at, offset   int64
	half, hasID  bool // hasID: the answer has a transaction id
	recallHandle string
}

// request is one try of a send.
type request struct {
	queue
	objects []object
	born    int64
	// repeated says that a node, and not the client, tries again.
	repeated bool
	// plain says that the producer is not of the group that has transactions.
	plain bool
	// failures and retries are the count and the limit of a consumer that sends to its retry topic.
	failures, retries int32
}

func (b *brokerGroup) send(r request) (sent, error) {
	objects := r.objects
	m := &messaging.Send{Message: record.Message{
		Topic:          []byte(r.topic),
		QueueID:        r.id,
		BornTimestamp:  r.born,
		BornHost:       producer,
		ReconsumeTimes: r.failures,
		Body:           objects[0].body,
		Properties:     objects[0].properties,
	}}
	if m.Options.RetryLimit = (messaging.RetryLimit{Times: r.retries, Set: true}); r.repeated {
		m.Options.Repeat = messaging.RepeatToQueue
	}
	if m.Options.ProducerGroup = []byte(producerGroup); r.plain {
		m.Options.ProducerGroup = []byte("plain")
	}
	if objects[0].property(record.PropertyTransaction) == "true" {
		m.Message.SysFlag = record.SysFlagPrepared
	}
	if m.Options.Batch = len(objects) > 1; m.Options.Batch {
		m.Message.Body, m.Message.Properties = nil, object{}.with(record.PropertyWait, "true").properties
		for _, o := range objects {
			entry := record.BatchEntry{Body: o.body, Properties: o.properties}
			m.Message.Body = record.AppendBatchEntry(m.Message.Body, entry)
		}
	}
	err := await(func(done func(error)) {
		m.Done = done
		if err := b.svc.Send(m); err != nil {
			done(err)
		}
	})
	half := string(m.Message.Topic) == record.HalfTopic
	return sent{b.on, m.PhyOffset, m.QueueOffset, half, m.NeedsID, m.RecallHandle}, err
}

func (b *brokerGroup) recall(topic, handle string) error {
	return await(func(done func(error)) {
		b.svc.Recall(topic, handle, producerGroup, producer, func(_ string, err error) { done(err) })
	})
}

func (b *brokerGroup) end(half sent, commit, checked bool) error {
	end := messaging.End{PhyOffset: half.at, QueueOffset: half.offset, Group: producerGroup, Commit: commit}
	end.AnswersCheck = func(*record.Message) (bool, error) { return checked, nil }
	return await(func(done func(error)) { b.svc.Transactions.End(end, done) })
}

func (b *brokerGroup) unsure(half int64) { b.transactions.Unknown(half) }

// heartbeat fails if the leader has changed before the group was created, so that it is repeated.
func (b *brokerGroup) heartbeat(group string, overGRPC bool) (err error) {
	if overGRPC {
		_, _, err = b.svc.Pop.Group(ctx, group)
	} else {
		b.svc.PrepareGroup(group, false)
	}
	if synctest.Wait(); !b.leads() {
		return &messaging.Error{Reason: messaging.ErrNotLeader}
	}
	return err
}

func (b *brokerGroup) filter(tag string) messaging.Filter {
	f, err := b.svc.Compile(nil, []byte(strings.Replace(tag, "all", "*", 1)))
	b.check(err)
	return f
}

// startOffset is where a stock client begins to pull a queue.
func (b *brokerGroup) startOffset(c *consumer, q queue, fromFirst bool) int64 {
	group := c.group
	b.svc.Rollback.AskedForStored(b.consumerIn(c, q))
	offset, ok := b.node.Tables.ConsumerOffset(group, q.topic, q.id)
	if !ok {
		from, err := queues.FromLast, error(nil)
		if fromFirst {
			from = queues.FromOther
		}
		b.svc.Offsets.RefreshStart(ctx, group, q.topic)
		query := func() { offset, ok, err = b.svc.Queues.PullStart(group, q.topic, q.id, from) }
		if b.network.reads.during(query) && errors.Is(err, queues.ErrNotYet) {
			query() // The node closes the connection, and the client asks again.
		}
		if errors.Is(err, queues.ErrFetching) {
			b.awaitFetch()
			b.untilFetched(query)
		}
		b.check(err)
		if ok {
			b.svc.Rollback.Told(c.socket, q.topic, q.id, offset)
		}
	}
	switch {
	case ok:
		return offset
	case fromFirst || strings.HasPrefix(q.topic, record.RetryPrefix):
		return 0
	}
	end := b.svc.Span(q.topic, q.id).End
	b.svc.Rollback.ToldEnd(c.socket, q.topic, q.id, end)
	return end
}

// consumerIn names a consumer to the guard against offsets from before a rollback.
func (b *brokerGroup) consumerIn(c *consumer, q queue) rollback.Consumer {
	return rollback.Consumer{
		Conn:       c.socket,
		Group:      []byte(c.group),
		Topic:      []byte(q.topic),
		QueueID:    q.id,
		Sender:     rollback.Push,
		Heartbeats: b.members,
		ConnID:     c.conn.ID(),
	}
}

// pulled is the answer to a pull.
type pulled struct {
	messages         []record.Message
	first, next, end int64
	moved            bool // by a reset, to next
}

// pull reads on until it has messages or is at the end of the queue.
func (b *brokerGroup) pull(
	group string, q queue, from *pulledQueue, f messaging.Filter, n int,
) (got pulled, err error) {
	offset := from.next
	for {
		r := &messaging.Read{Query: messaging.Query{
			Group: []byte(group), Topic: []byte(q.topic), QueueID: q.id, Offset: offset, Max: n, Filter: f,
		}}
		r.Position.Consumed, _ = from.committable()
		if err = b.svc.CheckRead(r); err == nil {
			err = await(func(done func(error)) {
				r.Done = done
				b.svc.Read(r)
				if len(b.node.Tables.Tier().Segments) > 0 { // A read that waits for the bucket must take no time.
					synctest.Wait()
					b.svc.ReleaseReads()
				}
			})
		}
		got = pulled{first: r.Result.MinOffset, next: r.Next, end: r.Result.MaxOffset}
		got.moved = r.Outcome == messaging.OffsetReset
		for v := range r.Result.Records {
			got.messages = append(got.messages, copyOf(v))
		}
		r.Reset()
		if err != nil || got.moved || len(got.messages) > 0 || got.next == offset {
			return got, err
		}
		offset = got.next
	}
}

func (b *brokerGroup) commit(group string, offsets map[queue]int64) (err error) {
	results := make(chan error, len(offsets))
	for q, offset := range offsets {
		b.svc.Offsets.Commit([]byte(group), []byte(q.topic), q.id, offset, func(err error) { results <- err })
	}
	for range offsets {
		err = cmp.Or(err, <-results)
	}
	return err
}

func (b *brokerGroup) sendBack(group string, at int64, retries int32) error {
	req := messaging.SendBack{Group: group, PhyOffset: at, RetryLimit: messaging.RetryLimit{Times: retries, Set: true}}
	return await(func(done func(error)) { b.svc.Retries.SendBack(req, done) })
}

// delivery is a message that a pop or a receive has got.
type delivery struct {
	on      int
	stored  record.Message
	handle  pop.Handle
	attempt int32
}

func (b *brokerGroup) receive(group, topic, tag string, n int, a app) (got []delivery, err error) {
	req := pop.Request{Group: group, Topic: topic, QueueID: pop.AllQueues, Max: n, Invisible: invisible}
	req.Match, req.Client, req.MaxBytes = b.filter(tag).Tags, a.client, b.limits.responseBytes
	var g command.GroupConfig
	if a.overGRPC() {
		g, _, err = b.svc.Pop.Group(ctx, group, topic)
		b.svc.Pop.FollowGroup(&req, a.client == "push")
		req.Deliveries = g.RetryMaxTimes + 1
	} else {
		g, err = b.svc.Pop.Check(group, topic, req.QueueID)
		own := messaging.RetryLimit{Times: a.retries, Set: true}
		req.Deliveries, req.FromFirst, req.Silences = own.PopDeliveries(g), a.fromFirst, pop.AlwaysReports
	}
	if err != nil {
		return nil, err
	}
	batch, err := b.svc.Pop.Receive(ctx, req)
	if err != nil {
		return nil, err
	}
	defer batch.Release()
	for _, m := range batch.Messages {
		if !a.overGRPC() {
			m.Record = m.ForClient()
		}
		got = append(got, delivery{b.on, copyOf(m.Record), m.Handle, m.Attempt})
	}
	return got, nil
}

func (b *brokerGroup) ack(group, topic string, h pop.Handle) (ok bool, err error) {
	stale, err := b.svc.Pop.Ack(ctx, group, topic, []pop.Handle{h})
	return err == nil && !stale[0], err
}

func (b *brokerGroup) extend(group, topic string, h pop.Handle) (ok bool, err error) {
	stale, err := b.svc.Pop.Extend(ctx, group, topic, []pop.Handle{h}, invisible)
	return err == nil && !stale[0], err
}

func (b *brokerGroup) giveBack(group, topic string, h pop.Handle) error {
	_, err := b.svc.Pop.ChangeInvisible(ctx, group, topic, h, pop.Change{Invisible: backOff, Failed: true})
	return err
}

// postpone is a simple consumer's request for more time.
func (b *brokerGroup) postpone(group, topic string, h pop.Handle, d time.Duration) (pop.Handle, error) {
	return b.svc.Pop.ChangeInvisible(ctx, group, topic, h, pop.Change{Invisible: d})
}

func (b *brokerGroup) giveUp(group, topic string, h pop.Handle) error {
	return b.svc.Pop.DeadLetter(ctx, group, topic, h)
}

func (b *brokerGroup) putTopic(name string, t topic) error {
	var attributes []string
	if t.keeping != "" {
		attributes = append(attributes, t.keeping)
	}
	if t.window {
		attributes = append(attributes, record.DedupAttribute+"=1m")
	}
	if t.fifo {
		attributes = append(attributes, "message.type="+metadata.FIFO)
	} else if t.priority {
		attributes = append(attributes, "message.type="+metadata.Priority)
	}
	put := command.TopicPut{Topic: messaging.NewTopic(name, t.read)}
	put.Topic.WriteQueueNums = t.write
	kv := command.KVPut{Namespace: metadata.AttributesNamespace, Key: name, Value: strings.Join(attributes, ",")}
	if err := b.svc.Commit(ctx, kv); err != nil {
		return err
	}
	return b.svc.Commit(ctx, put)
}

func (b *brokerGroup) deleteTopic(name string) error {
	err := b.svc.Commit(ctx, b.node.Tables.TopicDeletion(command.TopicDelete{Topic: name})...)
	if errors.Is(err, metadata.ErrNoTopic) || errors.Is(err, metadata.ErrRetriesOfOthers) {
		return nil
	}
	return err
}

func (b *brokerGroup) deleteGroup(name string) error {
	settings := command.KVDelete{Namespace: metadata.GroupSettingsNamespace, Key: name}
	err := b.svc.Commit(ctx, settings)
	if !leaderChanged(err) {
		err = b.svc.Commit(ctx, command.GroupDelete{Group: name, RemoveOffsets: true})
	}
	if !leaderChanged(err) {
		err = b.deleteTopic(record.RetryPrefix + name)
	}
	if !leaderChanged(err) {
		err = b.deleteTopic(record.DLQPrefix + name)
	}
	return err
}

func (b *brokerGroup) setLimit(group string, retries int32) error {
	put := command.GroupPut{Group: command.DefaultGroup(group)}
	put.Group.RetryMaxTimes = retries
	return b.svc.Commit(ctx, put)
}

func (b *brokerGroup) setMode(group, topic string, pops bool) error {
	mode := inflight.Mode{Subscription: inflight.Subscription{Topic: topic, Group: group}, Pop: pops}
	return b.svc.Pop.SetMode(ctx, mode)
}

// orderly is what the settings tell a push consumer over gRPC.
func (b *brokerGroup) orderly(group string) bool {
	orderly := b.node.Tables.GroupExtensions(group).ConsumeMessageOrderly
	return orderly != nil && *orderly
}

func (b *brokerGroup) setOrderly(group string) error {
	const settings = `{"consumeMessageOrderly":true}`
	return b.svc.Commit(ctx,
		command.KVPut{Namespace: metadata.GroupSettingsNamespace, Key: group, Value: settings})
}

func (b *brokerGroup) popMode(group, topic string) bool {
	mode, _ := b.node.Tables.Pop.Mode(inflight.Subscription{Topic: topic, Group: group})
	return mode.Pop
}

// resetPlan is where a reset takes a group in a topic, and what the operator is told about it.
type resetPlan struct {
	topic          string
	to             map[int32]int64
	forward        bool
	skipped, again int64
}

// planReset takes first, last, or a shift for its target.
func (b *brokerGroup) planReset(group string, queues []queue, target string) resetPlan {
	plan := resetPlan{topic: queues[0].topic, to: map[int32]int64{}}
	shift, _ := strconv.ParseInt(target, 10, 64)
	for _, q := range queues {
		t := messaging.ResetTarget{Skip: shift}
		if target == "last" {
			t.Offset = b.svc.Span(q.topic, q.id).End
		} else if shift < 0 {
			t.Offset = b.svc.Offsets.PlanReset(group, q.topic, q.id, t).From + shift
		}
		e := b.svc.Offsets.PlanReset(group, q.topic, q.id, t)
		plan.to[q.id], plan.forward = e.To, plan.forward || e.Forward
		plan.skipped, plan.again = plan.skipped+e.Skipped, plan.again+e.Repeated
	}
	return plan
}

func (b *brokerGroup) reset(group string, plan resetPlan) error {
	offsets := messaging.Offsets{plan.topic: plan.to}
	return b.svc.Offsets.Reset(ctx, messaging.Move{Group: group, Offsets: offsets, Forward: plan.forward})
}

func (b *brokerGroup) resendAll(group string, to int64) error {
	for {
		if r, err := b.svc.DeadLetters.Resend(ctx, group, to, 256); err != nil || r.Sent == 0 {
			return err
		}
	}
}

func (b *brokerGroup) settleOne(group string, offset int64, resend bool) error {
	_, err := b.svc.DeadLetters.Settle(ctx, group, command.Stretches{{From: offset, To: offset + 1}}, !resend)
	return err
}

// fillSegment stores a message that nobody consumes, and that begins a new segment.
func (b *brokerGroup) fillSegment() error {
	filler := []object{{body: make([]byte, segmentSize-300)}}
	_, err := b.send(request{queue: queue{topic: record.BenchmarkTopic}, objects: filler})
	return err
}

// deleteOlder lets retention run. It returns where the log begins then, and the new losses by group.
func (b *brokerGroup) deleteOlder(age time.Duration) (below int64, lost map[string]int64) {
	lost = map[string]int64{}
	addLosses := func(sign int64) {
		for _, l := range b.node.Tables.Losses().Groups {
			if l.Topic != record.CheckMaxTopic { // A lost copy must not excuse a missing message.
				lost[l.Group] += sign * l.Messages()
			}
		}
	}
	addLosses(-1)
	b.reserved.Store(int64(age))
	low, end := b.node.Store.LogRange()
	rounds := 2 + (end-low)/segmentSize/10 // One round closes the last segment, and a round deletes up to ten.
	if b.usedBytes.Load() != nil {
		rounds += forcedRounds
	}
	for range rounds {
		b.retention.Arm()
		for synctest.Wait(); b.keeping.Load() || b.node.Store.Cleaning(); synctest.Wait() {
			time.Sleep(time.Millisecond)
		}
	}
	b.reserved.Store(int64(longRetention))
	addLosses(1)
	below, _ = b.node.Store.LogRange()
	return below, lost
}

func (b *brokerGroup) consumerGroups() *consumergroups.Groups {
	cfg := consumergroups.Config{Messaging: b.svc, Tables: b.node.Tables, Store: b.node.Store}
	cfg.Clients = clients.NewRegistry(nil)
	return consumergroups.New(cfg)
}

func (b *brokerGroup) actions() *resources.Actions {
	cfg := resources.Config{Messaging: b.svc, Tables: b.node.Tables, Groups: b.consumerGroups()}
	cfg.Clients = clients.NewRegistry(nil)
	return resources.New(cfg)
}

func (b *brokerGroup) share(topic string) api.ShareDetails {
	details, err := b.actions().Share(ctx, api.ShareRequest{Topic: topic})
	b.check(err)
	return details
}

func (b *brokerGroup) changeShare(change api.ShareChange, state command.ShareState) error {
	change.Topic.State = state
	_, err := b.actions().ChangeShare(ctx, change)
	return err
}

// isSpent reports whether the deletion of a share would name nothing that a consumer group loses.
func (b *brokerGroup) isSpent(topic string) bool {
	h, err := b.actions().Holdings(ctx, api.ShareRequest{Topic: topic})
	b.check(err)
	return !h.TakesSends && len(h.Unread)+len(h.DeadLetters) == 0 && h.Unclaimed+h.Timers+h.Delayed+h.Transactions == 0
}

// figures returns what commands, console and metrics show about each group.
func (b *brokerGroup) figures() map[string]figures {
	all := map[string]figures{}
	b.untilFetched(func() {
		delayed := b.svc.Retries.Waiting()
		for _, s := range b.consumerGroups().Summaries() {
			f := figures{lag: s.Lag, delayed: delayed[s.Group], inFlight: s.InFlight, dead: s.DeadLetters, lost: s.Lost}
			all[s.Group] = f
		}
	})
	return all
}

func (b *brokerGroup) readQueues(topic string) int32 {
	t, _ := b.node.Tables.Topic(topic)
	return t.ReadQueueNums
}

func (b *brokerGroup) logEnd() int64 {
	_, end := b.node.Store.LogRange()
	return end
}

// scan returns the messages of a queue from an offset on, as a tool would list them.
func (b *brokerGroup) scan(q queue, from int64) (all []record.Message) {
	span := b.svc.Span(q.topic, q.id)
	if b.lagging {
		span.End = max(span.First, b.node.Store.ReadableOffset(q.topic, q.id))
	}
	for from = span.Next(from); from < span.End; {
		var got store.GetResult
		req := store.GetRequest{Topic: []byte(q.topic), QueueID: q.id, Offset: from, MaxMsgs: 32}
		b.modelSource.Get(&req, &got)
		// A span includes a message that one of the leader's loops has just stored, and that is not dispatched yet.
		if got.Status == store.Fetching || got.Status == store.OffsetOverflowOne {
			synctest.Wait()
			b.modelSource.Get(&req, &got)
		}
		for v := range got.Records {
			all = append(all, copyOf(v))
		}
		if got.NextBeginOffset <= from {
			violate("unreadable queue", "%v at %d: %v", q, from, got.Status)
		}
		from = got.NextBeginOffset
		got.Release()
	}
	return all
}

func (b *brokerGroup) deadLetters(group string, from int64) []record.Message {
	return b.scan(queue{topic: record.DLQPrefix + group}, from)
}

func (b *brokerGroup) givenUpCount() int64 {
	n, _ := b.svc.Transactions.GivenUp()
	return n
}

func (b *brokerGroup) givenUp() []record.Message {
	return b.scan(queue{topic: record.CheckMaxTopic}, 0)
}
