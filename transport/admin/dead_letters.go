package admin

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/transport/remoting"
)

// DeadLetters is a group's dead letter queue in short.
type DeadLetters struct {
	Group string `json:"group"`
	Total int64  `json:"total"`
	// Waiting are those that were not delivered again.
	Waiting int64 `json:"waiting"`
	// Resent are those that were. Both count queue 0, the only one that brokers write.
	Resent int64 `json:"resent"`
	// LastStored is when the newest came, Unix ms.
	LastStored int64 `json:"lastStored"`
	// FirstWaiting is, by broker group, the offset of the first one that was not delivered again.
	FirstWaiting map[string]int64 `json:"firstWaiting"`
}

// DeadLetterQueues lists the groups that have dead letters, by name. Limit 0 is all of them.
func (a *Admin) DeadLetterQueues(
	ctx context.Context, req remoting.ListRequest,
) (found []DeadLetters, more bool, err error) {
	found = []DeadLetters{}
	match := strings.ToLower(req.Match)
	next := remoting.ListRequest{After: record.DLQPrefix + req.After, Match: record.DLQPrefix, All: true}
	for more = true; more && (req.Limit == 0 || len(found) <= req.Limit); {
		var topics []TopicOn
		if topics, more, err = a.Topics(ctx, next); err != nil {
			return nil, false, err
		}
		for _, t := range topics {
			next.After = t.Topic
			group, dead := strings.CutPrefix(t.Topic, record.DLQPrefix)
			if dead && t.Messages > 0 && strings.Contains(strings.ToLower(group), match) &&
				(len(found) == 0 || found[len(found)-1].Group != group) {
				found = append(found, DeadLetters{Group: group})
			}
		}
	}
	if more = req.Limit > 0 && len(found) > req.Limit; more {
		found = found[:req.Limit]
	}
	err = each(found, func(i int, d DeadLetters) (err error) {
		if found[i], err = a.CountDeadLetters(ctx, d.Group); answered(err, remoting.ResponseNoPermission) {
			found[i], err = DeadLetters{}, nil // the user may list the topic, but not see the group
		}
		return err
	})
	return slices.DeleteFunc(found, func(d DeadLetters) bool { return d.Group == "" }), more, err
}

// CountDeadLetters counts those of one group.
func (a *Admin) CountDeadLetters(ctx context.Context, group string) (DeadLetters, error) {
	d := DeadLetters{Group: group, FirstWaiting: map[string]int64{}}
	_, queues, err := a.DeadLetters(ctx, group)
	if err != nil {
		return d, err
	}
	for _, q := range queues {
		d.Total += q.Max - q.Min
		d.LastStored = max(d.LastStored, q.LastStored)
		if _, asked := d.FirstWaiting[q.Broker]; asked {
			continue
		}
		state, err := a.deadLetterQueue(ctx, q.Broker, group)
		if err != nil {
			return d, err
		}
		d.Waiting += state.End - state.Next
		d.Resent += state.Next - state.First
		d.FirstWaiting[q.Broker] = state.Next
	}
	return d, nil
}

// deadLetterQueue says how far a group's dead letters of one broker group were delivered again.
func (a *Admin) deadLetterQueue(ctx context.Context, broker, group string) (s remoting.ResendAnswer, err error) {
	err = a.operate(ctx, broker, remoting.RequestResendDeadLetters, remoting.ResendRequest{Group: group}, &s)
	return s, err
}

// DeadLetters are the queues that hold a group's dead letters; Read reads their messages, from the topic that is
// returned. There are none if the group never had any.
func (a *Admin) DeadLetters(ctx context.Context, group string) (topic string, queues []QueueRange, err error) {
	topic = record.DLQPrefix + group
	queues, err = a.Ranges(ctx, topic)
	if errors.Is(err, ErrNoTopic) {
		_, err = a.Group(ctx, group) // a mistyped name
	}
	return topic, queues, err
}

const (
	resendBatch = 256
	// resendPause is how long to wait for dead letters that were stored just now.
	resendPause = 20 * time.Millisecond
)

// Resend delivers dead letters to their group again, oldest first: up to most of them (0: all that
// there are now), and no more than rate a second (0: no limit). Each is delivered once, also if a
// call is interrupted and repeated. patience bounds each step (0: no limit); after it progress is
// called with the number so far and the number to be delivered.
func (a *Admin) Resend(
	ctx context.Context, group string, most int64, rate float64, patience time.Duration,
	progress func(sent, of int64),
) (sent int64, err error) {
	brokers, err := a.cluster.BrokerNames(ctx)
	if err != nil {
		return 0, err
	}
	type part struct {
		broker   string
		next, to int64
	}
	var parts []part
	of := int64(0)
	for _, broker := range brokers {
		s, err := a.deadLetterQueue(ctx, broker, group)
		if err != nil {
			return 0, err
		}
		n := s.End - s.Next
		if most > 0 {
			n = min(n, most-of)
		}
		of += n
		parts = append(parts, part{broker, s.Next, s.Next + n})
	}
	began := time.Now()
	for _, p := range parts {
		for p.next < p.to {
			batch := resendBatch
			if rate > 0 {
				batch = max(1, min(batch, int(rate/10)))
				due := began.Add(time.Duration(float64(sent) / rate * float64(time.Second)))
				if err := pause(ctx, time.Until(due)); err != nil {
					return sent, err
				}
			}
			s, err := a.resendSome(ctx, p.broker, remoting.ResendRequest{Group: group, To: p.to, Max: batch}, patience)
			if err != nil {
				return sent, err
			}
			if s.Next <= p.next {
				if err := pause(ctx, resendPause); err != nil {
					return sent, err
				}
				continue
			}
			sent += min(s.Next, p.to) - p.next
			p.next = s.Next
			progress(sent, of)
		}
	}
	return sent, nil
}

func (a *Admin) resendSome(
	ctx context.Context, broker string, req remoting.ResendRequest, patience time.Duration,
) (s remoting.ResendAnswer, err error) {
	if patience > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, patience)
		defer cancel()
	}
	err = a.operate(ctx, broker, remoting.RequestResendDeadLetters, req, &s)
	return s, err
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
