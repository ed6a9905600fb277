package retention

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/queues"

	"github.com/hashicorp/go-hclog"
)

const (
	// expireEvery is the pause between two rounds of Topics, unless they are slow.
	expireEvery = 10 * time.Second
	// mostQueues bounds the queues of one command, beyond those of its last topic.
	mostQueues = 50_000
)

// Topics hides the messages of single topics: those that are older than the topic's retention, and those that an
// operator purges. It frees nothing, since all topics share the log. Like the Loop it runs on the leader and proposes
// the result, a command.TopicsCut with the losses, so no other node looks at its clock.
//
// A queue is in the order of its store times, so its first offset says what has expired. Retries are in any order and
// of several topics. They expire with their message: readers pass over them, and a cut counts them where they wait.
type Topics struct {
	Store   *store.Store
	Counter *Counter
	Commit  command.Commit
	Ages    *Ages
	// Reserved returns file-reserved-time. It is called only with tiered storage.
	Reserved func() time.Duration
	Now      func() time.Time
	Logger   hclog.Logger
}

// Run lets messages expire until ctx, which ends with the leadership. It pauses for at most the given time, and longer
// only so that slow rounds take no more than a fifth of a processor.
func (t *Topics) Run(ctx context.Context, pause time.Duration) {
	for took := time.Duration(0); ; {
		select {
		case <-time.After(max(min(pause, expireEvery), min(4*took, 3*expireEvery))):
		case <-ctx.Done():
			return
		}
		began := time.Now()
		if err := t.Expire(ctx); err != nil && ctx.Err() == nil {
			t.Logger.Warn("could not apply the retention of topics, retrying", "error", err)
		}
		if err := t.ExpireLite(ctx); err != nil && ctx.Err() == nil {
			t.Logger.Warn("could not end the expired lite topics, retrying", "error", err)
		}
		took = time.Since(began)
	}
}

// Expire hides what is older than the retention of its topic. With an error, it does so for the other topics.
func (t *Topics) Expire(ctx context.Context) error {
	rules := t.rules()
	if len(rules) == 0 {
		return nil
	}
	defer t.Counter.lock()()
	some, queues := map[string]rule{}, int32(0)
	var errs []error
	for i, topic := range slices.Sorted(maps.Keys(rules)) {
		some[topic] = rules[topic]
		if queues += t.queuesOf(topic); queues >= mostQueues || i == len(rules)-1 {
			errs = append(errs, t.expire(ctx, some))
			some, queues = map[string]rule{}, 0
		}
	}
	return errors.Join(errs...)
}

// expire hides what is older than the retention of some topics. A cut gets the time of the newest message that it hides
// and not the horizon, so that it does not hide the retries of messages that a leader with a slow clock stores later.
func (t *Topics) expire(ctx context.Context, rules map[string]rule) (failure error) {
	end, err := t.dispatched(ctx)
	if err != nil {
		return err
	}
	c, horizons := t.newCutting(), map[string]int64{}
	for topic, r := range rules {
		e := expiry{rule: r, log: t.Ages.horizon(r.retention), end: end}
		if tier := t.Counter.Tables.Tier(); len(tier.Segments) > 0 {
			e.tier = t.Ages.tierHorizon(tier, t.Store.SegmentSize(), r.retention)
		}
		complete := true
		for id := range t.queuesOf(topic) {
			err := c.expireQueue(topic, id, e)
			complete = complete && err == nil
			// An index that is being fetched serves the next round.
			if err != nil && !errors.Is(err, queues.ErrFetching) {
				failure = fmt.Errorf("queue %s/%d: %w", topic, id, err)
			}
		}
		if !complete { // A queue may still deliver expired messages, and their retries must follow.
			c.spareRetriesOf(topic)
		} else if r.hidesRetries() {
			horizons[topic] = c.limitRetries(topic, e)
		}
	}
	if len(horizons) == 0 && !c.cutsRetries() {
		return errors.Join(failure, c.commit(ctx, expiredUnread))
	}
	err = c.countRetries(end, func(o metadata.Origin) bool {
		newest, ok := horizons[string(o.Topic)]
		expired := ok && o.Millis <= newest
		if expired {
			cut := c.of(string(o.Topic))
			cut.Millis = max(cut.Millis, o.Millis+1)
		}
		return expired
	})
	if err != nil { // Damage among the retries must not keep messages from expiring.
		c.spareRetries()
	}
	switch {
	case errors.Is(err, queues.ErrFetching): // A later round counts them.
		maps.DeleteFunc(c.after, func(topic string, _ *command.Cut) bool { return isRetryTopic(topic) })
		err = nil
	case errors.Is(err, messaging.ErrManyTieredRetries): // They expire with their retry topics.
		err = nil
	}
	return errors.Join(failure, err, c.commit(ctx, expiredUnread))
}

const expiredUnread = "messages have expired before they were consumed"

// expiry says which messages of a topic have reached its retention. The log ended at end when that was determined.
type expiry struct {
	rule
	log  horizon
	tier tierHorizon
	end  int64
}

// expireQueue adds the expired messages of a queue to the cut of its topic.
func (c *cutting) expireQueue(topic string, id int32, e expiry) error {
	span := c.Counter.Queues.Span(topic, id)
	limit := span.End
	if e.unread != nil {
		limit, _ = e.unread.OldestUnread(topic, id)
	}
	if span.First >= min(limit, span.End) {
		return nil
	}
	first, newest, err := c.expired(topic, id, span, e)
	if err != nil || first <= span.First {
		return err
	}
	cut := c.of(topic)
	if int(id) >= len(cut.Firsts) { // The topic has just lost that queue.
		return nil
	}
	cut.Firsts[id] = min(first, limit)
	if e.hidesRetries() {
		cut.Millis = max(cut.Millis, min(newest, e.log.millis)+1)
	}
	return nil
}

// limitRetries returns the newest store time of the messages whose retries may expire, and holds the topic's cut to it.
// A tiered message is delivered until its whole segment expires. If its retries expired earlier, a listener's failure
// would end in neither a redelivery nor a counted loss.
func (c *cutting) limitRetries(topic string, e expiry) (newest int64) {
	tables, before := c.Counter.Tables, cmp.Or(c.before[topic], &command.Cut{})
	after := cmp.Or(c.after[topic], &command.Cut{})
	for id := range tables.Tier().Topics[topic].Queues {
		if !tables.TieredQueue(topic, id).From(after.First(id)).Empty() {
			newest = min(e.log.millis, e.tier.millis-1) // The next segment can begin in the same millisecond.
			after.Millis = max(before.Millis, min(after.Millis, newest+1))
			return newest
		}
	}
	return e.log.millis
}

// expired returns the first offset of a queue that has not expired, and the store time before it. Tiered messages
// expire by whole segments, and before the messages in the log.
func (t *Topics) expired(topic string, id int32, span queues.Span, e expiry) (first, newest int64, err error) {
	reader := t.Counter.Queues
	if tiered := t.Counter.Tables.TieredQueue(topic, id); !tiered.Empty() {
		first, err = reader.OffsetAtPosition(topic, id, e.tier.end)
		if err != nil || first < tiered.End || !e.inLog || tiered.LastMillis > e.log.millis {
			return min(first, tiered.End), e.tier.millis, err
		}
	} else if !e.inLog {
		return 0, 0, nil
	}
	oldest, err := reader.StoreTime(topic, id, span.First)
	if err == nil && e.log.below == 0 && oldest > e.log.millis {
		return 0, 0, nil
	}
	local, err := t.firstToStay(topic, id, e.log, e.end)
	if err != nil || local <= max(first, span.First) {
		return first, e.tier.millis, err
	}
	newest, err = reader.StoreTime(topic, id, local-1)
	return local, newest, err
}

// firstToStay returns the offset of a queue's first message that a horizon does not cover. Messages from the physical
// offset end on stay, because they may have come after the horizon was determined.
func (t *Topics) firstToStay(topic string, id int32, h horizon, end int64) (int64, error) {
	byTime, timeErr := t.Counter.Queues.OffsetByTime(topic, id, h.millis+1)
	byPosition, positionErr := t.Counter.Queues.OffsetAtPosition(topic, id, h.below)
	known, endErr := t.Counter.Queues.OffsetAtPosition(topic, id, end)
	return min(max(byTime, byPosition), known), cmp.Or(timeErr, positionErr, endErr)
}

// Purged is what a purge has hidden.
type Purged struct {
	Messages, Retries int64
	Losses            []command.Loss
}

// Purge hides all messages that a topic has now, and their retries. With dryRun it only counts them.
func (t *Topics) Purge(ctx context.Context, topic string, dryRun bool) (p Purged, err error) {
	err = queues.Await(ctx, func() (err error) {
		p, err = t.tryPurge(ctx, topic, dryRun)
		return err
	})
	if errors.Is(err, queues.ErrFetching) {
		err = fmt.Errorf("the retries are not counted yet, so repeat the purge in a moment: %w", err)
	}
	return p, err
}

func (t *Topics) tryPurge(ctx context.Context, topic string, dryRun bool) (p Purged, err error) {
	tables := t.Counter.Tables
	switch _, exists := tables.Topic(topic); {
	case !exists:
		return p, fmt.Errorf("topic %.127s does not exist", topic)
	case tables.IsSystemTopic(topic):
		return p, fmt.Errorf("topic %s belongs to the broker, and cannot be purged", topic)
	case isRetryTopic(topic):
		return p, fmt.Errorf("%s holds retries, which go with their messages: purge their topic", topic)
	case tables.Level() < command.LevelTopicRetention:
		return p, fmt.Errorf("a purge needs feature level %d: run raftmq cluster upgrade when all nodes have this "+
			"version", command.LevelTopicRetention)
	}
	defer t.Counter.lock()()
	end, err := t.dispatched(ctx)
	if err != nil {
		return p, err
	}
	c := t.newCutting()
	cut := c.of(topic)
	cut.PurgedTo, cut.PurgedMillis = end, t.Now().UnixMilli()
	for id := range int32(len(cut.Firsts)) {
		if cut.Firsts[id], err = t.Counter.Queues.OffsetAtPosition(topic, id, end); err != nil {
			return p, fmt.Errorf("queue %s/%d: %w", topic, id, err)
		}
		p.Messages += max(0, cut.Firsts[id]-t.Counter.Queues.Span(topic, id).First)
	}
	err = c.countRetries(end, func(o metadata.Origin) bool { return string(o.Topic) == topic })
	if errors.Is(err, messaging.ErrManyTieredRetries) {
		t.Logger.Warn("a purge may hide more retries than it reports", "topic", topic, "error", err)
	} else if err != nil {
		return p, err
	}
	for _, n := range c.retries {
		p.Retries += n
	}
	if p.Losses, err = c.losses(); err != nil || dryRun {
		return p, err
	}
	return p, c.commit(ctx, "purged messages that had not been consumed")
}

func (t *Topics) queuesOf(topic string) int32 {
	config, _ := t.Counter.Tables.Topic(topic)
	count := max(config.ReadQueueNums, config.WriteQueueNums, 0)
	for id := range t.Counter.Tables.Tier().Topics[topic].Queues { // The topic may have had more queues.
		count = max(count, id+1)
	}
	return count
}

// dispatched returns the end of the log when the queues have all messages before it.
func (t *Topics) dispatched(ctx context.Context) (end int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, expireEvery)
	defer cancel()
	for _, end = t.Store.LogRange(); t.Store.DispatchedTo() < end; {
		select {
		case <-time.After(time.Millisecond):
		case <-ctx.Done():
			return 0, fmt.Errorf("the queues are behind the log: %w", ctx.Err())
		}
	}
	return end, nil
}

// cutting is a command.TopicsCut that is being built.
type cutting struct {
	*Topics
	before, after metadata.Cuts
	retries       map[command.Loss]int64         // by group and topic
	losses        func() ([]command.Loss, error) // counts once, when the cuts are complete
	liteFloors    map[string]int64               // are set with the losses
}

func (t *Topics) newCutting() *cutting {
	c := &cutting{Topics: t, before: t.Counter.Tables.Cuts(), after: metadata.Cuts{}, retries: map[command.Loss]int64{}}
	c.losses = sync.OnceValues(c.count)
	return c
}

// of returns the new cut of a topic, which begins as the present one.
func (c *cutting) of(topic string) *command.Cut {
	if c.after[topic] == nil {
		cut := *cmp.Or(c.before[topic], &command.Cut{})
		cut.Version, cut.Firsts = cut.Version+1, make([]int64, c.queuesOf(topic))
		c.after[topic] = &cut
	}
	return c.after[topic]
}

func isRetryTopic(topic string) bool { return strings.HasPrefix(topic, record.RetryPrefix) }

func (c *cutting) cutsRetries() bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(c.after)), isRetryTopic)
}

// countRetries counts the retries that are not hidden yet and that the new cuts hide. The cut of a retry topic counts
// all its unconsumed messages, so the retries that were counted earlier are taken out of that number.
func (c *cutting) countRetries(end int64, hides func(metadata.Origin) bool) error {
	return c.Counter.Retries(0, end, func(r messaging.Retry) {
		counted := c.before.HideRetry(r.Origin)
		belowCut := c.after[r.In] != nil && r.Offset < c.after[r.In].First(r.QueueID)
		if counted && belowCut {
			c.retries[command.Loss{Group: r.Group, Topic: r.In}]--
		} else if !counted && !belowCut && hides(r.Origin) {
			c.retries[command.Loss{Group: r.Group, Topic: string(r.Topic)}]++
		}
	})
}

// spareRetries leaves the retries to a later round that can count them all.
func (c *cutting) spareRetries() {
	clear(c.retries)
	for topic := range c.after {
		c.spareRetriesOf(topic)
	}
}

// spareRetriesOf keeps the new cut of a topic from hiding further retries.
func (c *cutting) spareRetriesOf(topic string) {
	cut := c.of(topic)
	cut.Millis = cmp.Or(c.before[topic], &command.Cut{}).Millis
	if !slices.ContainsFunc(cut.Firsts, func(first int64) bool { return first > 0 }) {
		delete(c.after, topic) // It would change nothing.
	}
}

// count returns who has not consumed what the new cuts hide, the largest loss first.
func (c *cutting) count() (losses []command.Loss, _ error) {
	low, _ := c.Store.LogRange()
	unread, err := c.Counter.unreadBelow(low, c.after)
	ofLite, liteErr := c.countLite()
	if err = cmp.Or(err, liteErr); err != nil {
		return nil, fmt.Errorf("the unread messages cannot be counted: %w", err)
	}
	sums := maps.Clone(c.retries)
	for _, l := range append(unread, ofLite...) {
		sums[command.Loss{Group: l.Group, Topic: l.Topic}] += l.Messages()
	}
	for l, n := range sums {
		if _, exists := c.Counter.Tables.Group(l.Group); exists && n > 0 {
			l.ByAge = n
			losses = append(losses, l)
		}
	}
	slices.SortFunc(losses, func(a, b command.Loss) int {
		return cmp.Or(cmp.Compare(b.ByAge, a.ByAge), cmp.Compare(a.Group, b.Group), cmp.Compare(a.Topic, b.Topic))
	})
	return losses, nil
}

func (c *cutting) commit(ctx context.Context, warning string) error {
	if len(c.after) == 0 {
		return nil
	}
	losses, err := c.losses()
	if err != nil {
		return err
	}
	change := command.TopicsCut{Cuts: map[string]command.Cut{}, Losses: losses, Millis: c.Now().UnixMilli()}
	change.Losses = change.Losses[:min(len(change.Losses), mostLosses)]
	change.LiteFloors = c.liteFloors
	for topic, cut := range c.after {
		change.Cuts[topic] = *cut
	}
	err = c.Commit(ctx, change)
	if who, unread := describeLosses(change.Losses); err == nil && unread > 0 {
		c.Logger.Warn(warning, "unread", unread, "unread-by", who)
	}
	return err
}
