package adminclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// OffsetService plans and makes resets of consumer offsets.
type OffsetService struct{ client *Client }

// Offsets returns the client's OffsetService.
func (a *Client) Offsets() OffsetService { return OffsetService{a} }

// ErrNoQueue: a queue that a topic does not have.
var ErrNoQueue = errors.New("has no queue")

// ErrAmbiguous: a queue id or an offset that several broker groups have.
var ErrAmbiguous = errors.New("name one with --broker-group")

// Target is where a group is to continue in a queue: one of these.
type Target struct {
	First, Last bool
	Time        time.Time // the first message that was stored at this time or later
	Offset      *int64
	Shift       int64 // relative to where the group is
}

// ResetQueue is the change of one queue.
type ResetQueue struct {
	Broker string `json:"broker"`
	Queue  int32  `json:"queue"`
	From   int64  `json:"from"`
	To     int64  `json:"to"`
	// Limited: the queue does not have the offset that was asked for, and To is the nearest that it has.
	Limited bool `json:"limited,omitempty"`
	// Unset: the group has no offset in the queue. From is 0, but consumers may begin elsewhere.
	Unset bool `json:"unset,omitempty"`
	// Skipped counts the stored messages that the group would never get, and Repeated the finished ones that it would
	// get again. For a group that pops, that is not the difference of the offsets.
	Skipped  int64 `json:"skipped,omitempty"`
	Repeated int64 `json:"repeated,omitempty"`
}

// Uneven reports whether the offsets alone do not tell how many messages are skipped and repeated.
func (q ResetQueue) Uneven() bool {
	return q.Skipped != max(q.To-q.From, 0) || q.Repeated != max(q.From-q.To, 0)
}

// Reset is a change of a group's offsets in a topic.
type Reset struct {
	Group  string       `json:"group"`
	Topic  string       `json:"topic"`
	Queues []ResetQueue `json:"queues"`
	// Forward means that popped messages below the offsets are dropped, and that no finished message comes again.
	Forward bool `json:"forward,omitempty"`
	// Running says that consumers pull the topic now. They may be ahead of From, so even a reset to From moves them.
	Running bool `json:"running,omitempty"`
	// Applied is false for a plan, and for a reset without a known effect. Notified is how many running consumers
	// continue at the new offsets within 60 s.
	Applied  bool `json:"applied"`
	Notified int  `json:"notified"`
	// Waits says that every broker group would keep the reset for push consumers that are not connected. No node knows
	// their positions, so even a reset to From may move them.
	Waits bool `json:"waits,omitempty"`

	// lacking are the broker groups that have the topic and do not know the group yet. They get its settings.
	lacking  []string
	settings *remoting.SubscriptionGroupConfig
}

// Narrow keeps only the queues in a broker group, unless that is "". one says that the plan is for a single queue.
func (r *Reset) Narrow(broker string, one bool) error {
	other := func(name string) bool { return broker != "" && name != broker }
	r.Queues = slices.DeleteFunc(r.Queues, func(q ResetQueue) bool { return other(q.Broker) })
	r.lacking = slices.DeleteFunc(r.lacking, other)
	if broker != "" && len(r.Queues) == 0 {
		return fmt.Errorf("topic %s %w in broker group %.127q; raftmq topic describe shows its queues",
			r.Topic, ErrNoQueue, broker)
	} else if one && len(r.Queues) > 1 {
		return fmt.Errorf("several broker groups have queue %d of %s: %w", r.Queues[0].Queue, r.Topic, ErrAmbiguous)
	}
	return nil
}

// Needed reports whether the reset must be applied. A needless reset is not harmless: it takes popped messages from
// their consumers, and under a leader of 0.5 a running consumer can skip messages.
func (r *Reset) Needed() bool { return r.Waits || r.Changes() }

// OnlyWaits reports whether the reset is needed only for consumers that are not connected.
func (r *Reset) OnlyWaits() bool { return r.Waits && !r.Changes() }

// Changes reports whether the reset changes a stored offset, or may move a consumer that is known to run.
func (r *Reset) Changes() bool {
	return r.Running ||
		slices.ContainsFunc(r.Queues, func(q ResetQueue) bool { return q.From != q.To || q.Unset || q.Repeated > 0 })
}

// Effects adds up the skipped and the repeated messages, and counts the queues in which some are skipped.
func (r *Reset) Effects() (skipped, repeated int64, queues int) {
	for _, q := range r.Queues {
		skipped += q.Skipped
		repeated += q.Repeated
		if q.Skipped > 0 {
			queues++
		}
	}
	return skipped, repeated, queues
}

// Limited reports whether a queue does not have the offset that was asked for.
func (r *Reset) Limited() bool {
	return slices.ContainsFunc(r.Queues, func(q ResetQueue) bool { return q.Limited })
}

// PlanReset returns what a reset would change. queue -1 is all queues.
func (svc OffsetService) PlanReset(ctx context.Context, group, topic string, queue int32, to Target) (*Reset, error) {
	r, err := svc.planOffsets(ctx, group, topic, queue, to)
	if err != nil {
		return nil, err
	}
	return r, svc.addEffects(ctx, r, api.ResetRequest{Skip: max(to.Shift, 0)})
}

// addEffects asks the leaders what a plan would do. With an earlier release, the differences of the offsets stand.
func (svc OffsetService) addEffects(ctx context.Context, r *Reset, req api.ResetRequest) error {
	byBroker, waiting := r.offsets(), 0
	for broker, offsets := range byBroker {
		if slices.Contains(r.lacking, broker) {
			continue
		}
		var effects api.ResetEffects
		req.Group, req.Topic, req.Offsets = r.Group, r.Topic, offsets
		err := Operate(ctx, svc.client, broker, api.PlanReset, req, &effects)
		if errors.Is(err, ErrOldNode) || answered(err, remoting.ResponseNoPermission) { // its guard has no rule for it
			continue
		} else if err != nil {
			return asRefusal(err)
		}
		r.Forward = r.Forward || effects.Forward
		r.Running = r.Running || effects.Running
		if effects.Waits {
			waiting++
		}
		for i := range r.Queues {
			if q := &r.Queues[i]; q.Broker == broker {
				e := effects.Queues[q.Queue]
				q.To, q.Skipped, q.Repeated = e.To, e.Skipped, e.Repeated
			}
		}
	}
	r.Waits = waiting > 0 && waiting == len(byBroker)
	return nil
}

// offsets returns the new offsets by broker and queue id.
func (r *Reset) offsets() map[string]map[int32]int64 {
	byBroker := map[string]map[int32]int64{}
	for _, q := range r.Queues {
		if byBroker[q.Broker] == nil {
			byBroker[q.Broker] = map[int32]int64{}
		}
		byBroker[q.Broker][q.Queue] = q.To
	}
	return byBroker
}

func (svc OffsetService) planOffsets(ctx context.Context, group, topic string, queue int32, to Target) (*Reset, error) {
	brokers, err := svc.client.holders(ctx, topic)
	if err != nil {
		return nil, err
	}
	r := &Reset{Group: group, Topic: topic, Queues: []ResetQueue{}}
	if r.settings, err = svc.client.anySettings(ctx, brokers, group); err != nil {
		return nil, err
	} else if r.settings == nil {
		return nil, NoGroup(group)
	}
	for _, broker := range brokers {
		if len(brokers) > 1 {
			if settings, err := svc.client.groupSettings(ctx, broker, group); err != nil {
				return nil, err
			} else if settings == nil {
				r.lacking = append(r.lacking, broker)
			}
		}
		queues, err := svc.planBroker(ctx, broker, r, queue, to)
		if err != nil {
			return nil, err
		}
		r.Queues = append(r.Queues, queues...)
	}
	if len(r.Queues) == 0 && queue >= 0 {
		return nil, fmt.Errorf("topic %s %w %d that is read", topic, ErrNoQueue, queue)
	}
	return r, nil
}

// PlanOffsets is PlanReset with an offset of its own, To, for each of some queues. forward is as in Reset.
func (svc OffsetService) PlanOffsets(
	ctx context.Context, group, topic string, wanted []ResetQueue, forward bool,
) (*Reset, error) {
	r, err := svc.planOffsets(ctx, group, topic, -1, Target{})
	if err != nil {
		return nil, err
	}
	ranges, err := svc.client.Ranges(ctx, topic)
	if err != nil {
		return nil, err
	}
	present := r.Queues
	r.Queues = make([]ResetQueue, len(wanted))
	for i, w := range wanted {
		at := slices.IndexFunc(present, func(q ResetQueue) bool { return q.Broker == w.Broker && q.Queue == w.Queue })
		in := slices.IndexFunc(ranges, func(q QueueRange) bool { return q.Broker == w.Broker && q.Queue == w.Queue })
		if at < 0 || in < 0 {
			return nil, fmt.Errorf("topic %s %w %s/%d that is read", topic, ErrNoQueue, w.Broker, w.Queue)
		}
		r.Queues[i] = present[at]
		r.Queues[i].aim(w.To, ranges[in])
	}
	return r, svc.addEffects(ctx, r, api.ResetRequest{Forward: forward})
}

// aim sets To to the offset of the queue that is nearest to the wanted one.
func (q *ResetQueue) aim(wanted int64, has QueueRange) {
	q.To = min(max(wanted, has.Min), has.Max)
	q.Limited, q.Skipped, q.Repeated = q.To != wanted, max(q.To-max(q.From, has.Min), 0), max(q.From-q.To, 0)
}

func (svc OffsetService) planBroker(
	ctx context.Context, broker string, r *Reset, queue int32, to Target,
) ([]ResetQueue, error) {
	ranges, err := svc.client.ranges(ctx, broker, r.Topic)
	if errors.Is(err, ErrNoTopic) {
		return nil, err
	} else if err != nil {
		return nil, fmt.Errorf("offsets of %s: %w", r.Topic, err)
	}
	at, err := svc.client.consumeStats(ctx, broker, r.Group, "topic", r.Topic) // it has the queues that are read
	if err != nil {
		return nil, fmt.Errorf("offsets of %s: %w", r.Group, err)
	}
	if len(at.OffsetTable) == 0 { // it consumes other topics now
		for _, q := range ranges {
			offset, _, err := svc.committed(ctx, broker, r.Group, r.Topic, q.Queue)
			if err != nil {
				return nil, err
			}
			at.OffsetTable = append(at.OffsetTable, remoting.QueueConsumeStats{
				Queue:          remoting.MessageQueue{Topic: r.Topic, QueueID: q.Queue},
				ConsumerOffset: offset,
			})
		}
	}
	var plan []ResetQueue
	for _, s := range at.OffsetTable {
		if queue < 0 || s.Queue.QueueID == queue {
			plan = append(plan, ResetQueue{Broker: broker, Queue: s.Queue.QueueID, From: s.ConsumerOffset})
		}
	}
	slices.SortFunc(plan, func(x, y ResetQueue) int { return cmp.Compare(x.Queue, y.Queue) })
	return plan, each(plan, func(i int, q ResetQueue) error {
		at := slices.IndexFunc(ranges, func(r QueueRange) bool { return r.Queue == q.Queue })
		if at < 0 {
			return fmt.Errorf("queue %d of %s is being changed, try again", q.Queue, r.Topic)
		}
		wanted, err := svc.target(ctx, broker, r.Topic, &ranges[at], q.From, to)
		if err != nil {
			return err
		}
		plan[i].aim(wanted, ranges[at])
		if q.From <= ranges[at].Min {
			_, plan[i].Unset, err = svc.committed(ctx, broker, r.Group, r.Topic, q.Queue)
		}
		return err
	})
}

func (svc OffsetService) target(
	ctx context.Context, broker, topic string, q *QueueRange, from int64, to Target,
) (int64, error) {
	switch {
	case to.First:
		return q.Min, nil
	case to.Last:
		return q.Max, nil
	case to.Offset != nil:
		return *to.Offset, nil
	case !to.Time.IsZero():
		return svc.At(ctx, broker, topic, q.Queue, to.Time)
	}
	return from + min(to.Shift, math.MaxInt64-max(from, 0)), nil // an overflow would go back to the first message
}

// At is the offset of the first message that was stored at a time or later, the queue's end if there is none.
func (svc OffsetService) At(ctx context.Context, broker, topic string, queue int32, at time.Time) (int64, error) {
	return svc.offset(ctx, broker, remoting.RequestSearchOffsetByTimestamp, "topic", topic, "queueId", itoa(queue),
		"timestamp", itoa(at.UnixMilli()))
}

// offset sends a request that is answered with an offset.
func (svc OffsetService) offset(ctx context.Context, broker string, code int32, fields ...string) (int64, error) {
	resp, err := svc.client.ask(ctx, broker, code, nil, fields...)
	if err != nil {
		return 0, err
	}
	offset, err := strconv.ParseInt(resp.GetString("offset"), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%s: answer without an offset: %w", remoting.RequestCodeName(code), err)
	}
	return offset, nil
}

// committed is a group's offset in a queue, 0 and unset when it has none.
func (svc OffsetService) committed(
	ctx context.Context, broker, group, topic string, queue int32,
) (offset int64, unset bool, err error) {
	offset, err = svc.offset(ctx, broker, remoting.RequestQueryConsumerOffset, "consumerGroup", group, "topic", topic,
		"queueId", itoa(queue), "setZeroIfNotFound", "false")
	if answered(err, remoting.ResponseQueryNotFound) {
		return 0, true, nil
	}
	return offset, false, err
}

// ApplyReset carries out a plan.
func (svc OffsetService) ApplyReset(ctx context.Context, r *Reset) error {
	if err := svc.client.reach(ctx, slices.Collect(maps.Keys(r.offsets()))); err != nil {
		return err
	}
	for _, broker := range r.lacking {
		_, err := svc.client.ask(ctx, broker, remoting.RequestUpdateAndCreateSubscriptionGroup, r.settings.Encode())
		if err != nil {
			return err
		}
	}
	for broker, offsets := range r.offsets() {
		var answer api.ResetAnswer
		if err := Operate(ctx, svc.client, broker, api.ResetOffsets, api.ResetRequest{
			Group:     r.Group,
			Topic:     r.Topic,
			Offsets:   offsets,
			Forward:   r.Forward,
			Unchanged: r.OnlyWaits(),
		}, &answer); err != nil {
			return err
		}
		r.Notified = max(r.Notified, answer.Notified)
	}
	r.Running = r.Running || r.Notified > 0 // Consumers may have connected since the plan.
	r.Applied = r.Changes()
	return nil
}
