package adminclient

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/transport/api"
	"raftmq/transport/remoting"

	"golang.org/x/time/rate"
)

// DeadLetterService counts, reads, resends and discards dead letters.
type DeadLetterService struct{ client *Client }

// DeadLetters returns the client's DeadLetterService.
func (a *Client) DeadLetters() DeadLetterService { return DeadLetterService{a} }

// DeadLetters is a group's dead letter queue in short.
type DeadLetters struct {
	Group string `json:"group"`
	// Total does not count those that were discarded.
	Total int64 `json:"total"`
	// Waiting are those that were neither delivered again nor discarded.
	Waiting int64 `json:"waiting"`
	// Resent and Discarded are the others. All three count queue 0, the only one that brokers write.
	Resent    int64 `json:"resent"`
	Discarded int64 `json:"discarded"`
	// LastStored is when the newest came, Unix ms.
	LastStored int64 `json:"lastStored"`
	// FirstWaiting is, by broker group, the offset of the first one that waits.
	FirstWaiting map[string]int64 `json:"firstWaiting"`
	// Settled has, by broker group, those that were chosen and then resent or discarded. Lists leave it out.
	Settled map[string]command.Stretches `json:"settled,omitempty"`
}

// List returns the groups that have dead letters, by name. Limit 0 is all of them.
func (svc DeadLetterService) List(
	ctx context.Context, req api.ListRequest,
) (found []DeadLetters, more bool, err error) {
	found = []DeadLetters{}
	match := strings.ToLower(req.Match)
	next := api.ListRequest{After: record.DLQPrefix + req.After, Match: record.DLQPrefix, All: true}
	for more = true; more && (req.Limit == 0 || len(found) <= req.Limit); {
		var topics []TopicOn
		if topics, more, err = svc.client.Topics(ctx, next); err != nil {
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
		if found[i], err = svc.Count(ctx, d.Group); answered(err, remoting.ResponseNoPermission) {
			found[i], err = DeadLetters{}, nil // the user may list the topic, but not see the group
		}
		found[i].Settled = nil
		return err
	})
	return slices.DeleteFunc(found, func(d DeadLetters) bool { return d.Group == "" }), more, err
}

// Count counts the dead letters of one consumer group.
func (svc DeadLetterService) Count(ctx context.Context, group string) (DeadLetters, error) {
	d := DeadLetters{Group: group, FirstWaiting: map[string]int64{}, Settled: map[string]command.Stretches{}}
	_, queues, err := svc.Queues(ctx, group)
	if err != nil {
		return d, err
	}
	for _, q := range queues {
		d.Total += q.Max - q.Min
		d.LastStored = max(d.LastStored, q.LastStored)
		if _, asked := d.FirstWaiting[q.Broker]; asked {
			continue
		}
		state, err := svc.deadLetterQueue(ctx, q.Broker, group)
		if err != nil {
			return d, err
		}
		waiting, discarded := state.Waiting().Count(), state.Discarded().Count()
		d.Waiting += waiting
		d.Discarded += discarded
		d.Total -= discarded
		d.Resent += state.End - state.First - waiting - discarded
		d.FirstWaiting[q.Broker] = state.Next
		if len(state.Settled) > 0 {
			d.Settled[q.Broker] = state.Settled
		}
	}
	return d, nil
}

// deadLetterQueue says how far a group's dead letters of one broker group were delivered again.
func (svc DeadLetterService) deadLetterQueue(
	ctx context.Context, broker, group string,
) (s api.ResendAnswer, err error) {
	err = Operate(ctx, svc.client, broker, api.ResendDeadLetters, api.ResendRequest{Group: group}, &s)
	return s, err
}

// Queues returns the topic and the queues that hold a consumer group's dead letters, as MessageService.Read takes them.
// There are no queues if the consumer group never had a dead letter.
func (svc DeadLetterService) Queues(ctx context.Context, group string) (topic string, queues []QueueRange, err error) {
	topic = record.DLQPrefix + group
	queues, err = svc.client.Ranges(ctx, topic)
	if errors.Is(err, ErrNoTopic) {
		_, err = svc.client.Group(ctx, group) // a mistyped name
	}
	return topic, queues, err
}

const (
	resendBatch  = 256
	discardBatch = 20_000
	// resendPause is how long to wait for dead letters that were stored just now.
	resendPause = 20 * time.Millisecond
)

// Pace bounds the work on dead letters. Zero values are no limits.
type Pace struct {
	Rate     float64       // dead letters per second
	Patience time.Duration // for each request
	// Progress, if it is set, is called after each request.
	Progress func(done, of int64)
}

// Resend delivers dead letters to their group again, oldest first: up to most of them (0: all that wait now). Each is
// delivered once, also if a call is interrupted and repeated.
func (svc DeadLetterService) Resend(ctx context.Context, group string, most int64, pace Pace) (sent int64, err error) {
	chosen, err := svc.Choose(ctx, group, &Selection{}, most, nil)
	if err != nil {
		return 0, err
	}
	return chosen.each(ctx, pace, func(ctx context.Context, broker string, part command.Stretches) (int64, error) {
		var s api.ResendAnswer
		req := api.ResendRequest{Group: group, To: part[len(part)-1].To, Max: int(part.Count())}
		err := Operate(ctx, svc.client, broker, api.ResendDeadLetters, req, &s)
		return s.Next, err
	}, resendBatch)
}

// Settle resends or discards the chosen dead letters that still wait.
func (svc DeadLetterService) Settle(
	ctx context.Context, chosen *Chosen, discard bool, pace Pace,
) (done int64, err error) {
	batch := int64(resendBatch)
	if discard {
		batch = discardBatch
	}
	return chosen.each(ctx, pace, func(ctx context.Context, broker string, part command.Stretches) (int64, error) {
		var s api.SettleAnswer
		req := api.SettleRequest{Group: chosen.Group, Discard: discard, Chosen: part}
		err := Operate(ctx, svc.client, broker, api.SettleDeadLetters, req, &s)
		return s.Next, err
	}, batch)
}

// each gives the chosen dead letters to step in batches. step returns the offset below which they are done.
func (c *Chosen) each(
	ctx context.Context, pace Pace, step func(context.Context, string, command.Stretches) (int64, error), batch int64,
) (done int64, err error) {
	if pace.Rate > 0 {
		batch = max(1, int64(min(float64(batch), pace.Rate/10)))
	}
	limiter, of := rate.NewLimiter(cmp.Or(rate.Limit(pace.Rate), rate.Inf), int(batch)), c.Count()
	for _, broker := range slices.Sorted(maps.Keys(c.byBroker)) {
		for left := c.byBroker[broker]; len(left) > 0; {
			part := left.Oldest(batch)
			if err := limiter.WaitN(ctx, int(part.Count())); err != nil {
				return done, err
			}
			timed, cancel := context.WithTimeout(ctx, cmp.Or(pace.Patience, math.MaxInt64))
			next, err := step(timed, broker, part)
			cancel()
			if err == nil && next <= left[0].From {
				err = pause(ctx, resendPause)
			}
			if err != nil {
				return done, err
			}
			done += left.Within(0, next).Count()
			left = left.Within(next, math.MaxInt64)
			if pace.Progress != nil {
				pace.Progress(done, of)
			}
		}
	}
	return done, nil
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
