package rocketmq

import (
	"context"
	"fmt"
	"maps"
	"strconv"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// RocketMQ does not say for which topics its delayed and half messages wait. So this file reads its system queues from
// the broker's own progress on, each message once.

const (
	// mostRead is the longest stretch of a system queue that is read. It bounds the load on the broker.
	mostRead = 500_000
	// readerGroup is the consumer group of RocketMQ's own tools. Its pulls here commit no offset.
	readerGroup = "TOOLS_CONSUMER"
)

// waitingMessages has what was read of the system queues.
type waitingMessages struct {
	delayed map[int32]*stretch
	halves  stretch
	ended   map[int64]bool // offsets of half messages
	nextEnd int64          // in record.OpHalfTopic
	pops    popLedger

	// byTopic is the count since the last Refresh, or nil.
	byTopic    map[string]*api.Holdings
	incomplete bool
}

func (w *waitingMessages) of(topic string) *api.Holdings {
	if w.byTopic[topic] == nil {
		w.byTopic[topic] = &api.Holdings{}
	}
	return w.byTopic[topic]
}

// stretch has the topics for which the messages of a system queue wait, by their offsets.
type stretch struct {
	next   int64
	topics map[int64]string
}

// waitsFor returns the application's topic of a message in a system queue.
func waitsFor(m *record.Message) string {
	topic, _ := record.Property(m.Properties, record.PropertyRealTopic)
	if first, ok := record.Property(m.Properties, record.PropertyRetryTopic); ok && record.OfGroup(topic) {
		topic = first
	}
	return string(topic)
}

// follow makes a stretch reach from the broker's progress to the end of the queue.
func (b *Broker) follow(ctx context.Context, s *stretch, topic string, id int32, progress int64) error {
	end, err := b.offset(ctx, remoting.RequestGetMaxOffset, topic, id)
	if err != nil {
		return err
	}
	if s.topics == nil {
		s.topics = map[int64]string{}
	}
	maps.DeleteFunc(s.topics, func(offset int64, _ string) bool { return offset < progress })
	s.next = max(s.next, progress)
	config, _ := b.Topic(topic)
	if s.next < end && (end-progress > mostRead || id >= config.ReadQueueNums) {
		b.waiting.incomplete = true
		return nil
	}
	return b.pull(ctx, topic, id, &s.next, end, func(m *record.Message) { s.topics[m.QueueOffset] = waitsFor(m) })
}

// pull reads a queue from *next up to end at least, and advances *next.
func (b *Broker) pull(
	ctx context.Context, topic string, id int32, next *int64, end int64, take func(*record.Message),
) error {
	for *next < end {
		resp, err := b.ask(ctx, remoting.RequestPullMessage, nil, "consumerGroup", readerGroup, "topic", topic,
			"queueId", fmt.Sprint(id), "queueOffset", fmt.Sprint(*next), "maxMsgNums", "1024",
			"sysFlag", fmt.Sprint(remoting.PullFlagSubscription), "commitOffset", "0", "suspendTimeoutMillis", "0",
			"subscription", "*", "subVersion", "0", "expressionType", remoting.ExpressionTag)
		if err != nil && !responded(err, remoting.ResponsePullRetryImmediately, remoting.ResponsePullOffsetMoved) {
			return err
		}
		for body := resp.Body; len(body) > 0; {
			var m record.Message
			size, err := record.Decode(body, &m)
			if err != nil {
				return fmt.Errorf("a message of %s on %s: %w", topic, b.Name, err)
			}
			take(&m)
			body = body[size:]
		}
		reached, err := strconv.ParseInt(resp.GetString("nextBeginOffset"), 10, 64)
		if err != nil || reached <= *next {
			return fmt.Errorf("broker %s returns no message of %s at offset %d", b.Name, topic, *next)
		}
		*next = reached
	}
	return nil
}

func (b *Broker) countDelayed(ctx context.Context) error {
	var progress remoting.DelayOffsets
	if err := b.read(ctx, remoting.RequestGetAllDelayOffset, &progress); err != nil {
		return err
	}
	w := &b.waiting
	if w.delayed == nil {
		w.delayed = map[int32]*stretch{}
	}
	for id := range int32(len(strings.Fields(b.Properties["messageDelayLevel"]))) {
		if w.delayed[id] == nil {
			w.delayed[id] = &stretch{}
		}
		if err := b.follow(ctx, w.delayed[id], record.ScheduleTopic, id, progress.OffsetTable[id+1]); err != nil {
			return err
		}
		for _, topic := range w.delayed[id].topics {
			w.of(topic).Delayed++
		}
	}
	return nil
}

// countTransactions counts the half messages that the broker's check has not passed, and that have no outcome.
func (b *Broker) countTransactions(ctx context.Context) error {
	w := &b.waiting
	progress := b.offsets[record.HalfTopic][record.TransactionGroup][0]
	if err := b.readOutcomes(ctx); err != nil {
		return err
	}
	maps.DeleteFunc(w.ended, func(half int64, _ bool) bool { return half < progress })
	if err := b.follow(ctx, &w.halves, record.HalfTopic, 0, progress); err != nil {
		return err
	}
	for half, topic := range w.halves.topics {
		if !w.ended[half] {
			w.of(topic).Transactions++
		}
	}
	return nil
}

// readOutcomes reads nothing from RocketMQ 4, which lets no client read that queue. A transaction there counts until
// the broker's next check.
func (b *Broker) readOutcomes(ctx context.Context) error {
	outcomes, err := b.queues(ctx, record.OpHalfTopic)
	if err != nil {
		return err
	}
	w, end := &b.waiting, outcomes[0].MaxOffset
	if w.ended == nil {
		w.ended = map[int64]bool{}
	}
	w.nextEnd = max(w.nextEnd, b.offsets[record.OpHalfTopic][record.TransactionGroup][0], end-mostRead)
	return b.pull(ctx, record.OpHalfTopic, 0, &w.nextEnd, end, func(m *record.Message) {
		for text := range strings.SplitSeq(string(m.Body), ",") {
			if half, err := strconv.ParseInt(text, 10, 64); err == nil {
				w.ended[half] = true
			}
		}
	})
}

func (b *Broker) countTimers(ctx context.Context) error {
	if !b.Properties.IsOn("timerWheelEnable") {
		return nil
	}
	var metrics remoting.TimerMetrics
	if err := b.read(ctx, remoting.RequestGetTimerMetrics, &metrics); err != nil {
		return err
	}
	for topic, timers := range metrics.TimingCount {
		if !record.IsSystemTopic(topic) {
			b.waiting.of(topic).Timers = max(timers.Count, 0)
		}
	}
	if _, hasPopped := metrics.TimingCount[b.reviveTopic()]; !hasPopped {
		return nil
	}
	return b.countInFlight(ctx)
}

// ShareHoldings is api.GetHoldings for a topic, without the unread messages. Call it before Share, so that a message
// that arrives meanwhile is counted by at least one of them.
func (b *Broker) ShareHoldings(ctx context.Context, topic string) (api.Holdings, error) {
	h, err := b.onTheirWay(ctx, topic)
	if err != nil || len(b.groupsOf(topic)) > 0 {
		return h, err
	}
	all, err := b.queues(ctx, topic)
	h.Unclaimed = all.after(nil)
	return h, err
}

// onTheirWay counts the messages that wait for a topic, or with "" for any topic.
func (b *Broker) onTheirWay(ctx context.Context, topic string) (h api.Holdings, err error) {
	b.counting.Lock()
	defer b.counting.Unlock()
	if err := b.countLocked(ctx); err != nil {
		return h, err
	}
	for name, part := range b.waiting.byTopic {
		if topic == "" || topic == name {
			h.Delayed += part.Delayed
			h.Timers += part.Timers
			h.Transactions += part.Transactions
			h.InFlight += part.InFlight
			h.Incomplete = h.Incomplete || part.Incomplete
		}
	}
	h.Incomplete = h.Incomplete || b.waiting.incomplete
	return h, nil
}

func (b *Broker) countLocked(ctx context.Context) error {
	w := &b.waiting
	if w.byTopic != nil {
		return nil
	}
	w.byTopic = map[string]*api.Holdings{}
	w.incomplete = b.Properties.IsOn("popConsumerKVServiceEnable") // No request reads that store.
	for _, count := range []func(context.Context) error{b.countTransactions, b.countDelayed, b.countTimers} {
		if err := count(ctx); err != nil {
			w.byTopic = nil
			return err
		}
	}
	return nil
}

// Holdings is api.GetHoldings for the whole broker, but without the topics of applications and their stored messages.
func (b *Broker) Holdings(ctx context.Context) (api.Holdings, error) {
	h, err := b.onTheirWay(ctx, "")
	if err != nil {
		return h, err
	}
	h.Unread = map[string]int64{}
	h.DeadLetters = map[string]int64{}
	for _, topic := range b.topicNames() {
		if !record.OfGroup(topic) && topic != record.CheckMaxTopic {
			continue
		}
		all, err := b.queues(ctx, topic)
		if err != nil {
			return h, err
		}
		group, isRetry := strings.CutPrefix(topic, record.RetryPrefix)
		_, groupExists := b.Group(group)
		switch {
		case topic == record.CheckMaxTopic:
			h.Transactions += b.readByNobody(topic, all)
		case !isRetry:
			h.DeadLetters[strings.TrimPrefix(topic, record.DLQPrefix)] = b.readByNobody(topic, all)
		case groupExists: // Share counts the retries of POP.
			h.Unread[group] = all.after(b.offsets[topic][group])
		}
	}
	isZero := func(_ string, n int64) bool { return n == 0 }
	maps.DeleteFunc(h.Unread, isZero)
	maps.DeleteFunc(h.DeadLetters, isZero)
	return h, nil
}

func (b *Broker) readByNobody(topic string, all queues) int64 {
	n := all.after(nil)
	for _, group := range b.groupsOf(topic) {
		n = min(n, all.after(b.offsets[topic][group]))
	}
	return n
}
