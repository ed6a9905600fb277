package adminclient

import (
	"cmp"
	"context"
	"slices"

	"raftmq/transport/api"
)

// Purge hides all messages that a topic has now, and their retries. With dryRun it only counts them.
func (a *Client) Purge(ctx context.Context, topic string, dryRun bool) (api.Purge, error) {
	op, sum := api.PurgeTopic, api.Purge{Topic: topic, Unread: []api.Loss{}}
	if dryRun {
		op = api.PlanPurge
	}
	brokers, err := a.holders(ctx, topic)
	if err == nil && !dryRun {
		err = a.reach(ctx, brokers)
	}
	for i := 0; i < len(brokers) && err == nil; i++ {
		var p api.Purge
		err = Operate(ctx, a, brokers[i], op, api.PurgeRequest{Topic: topic}, &p)
		sum.Messages += p.Messages
		sum.Retries += p.Retries
		sum.Unread = addLosses(sum.Unread, p.Unread)
	}
	return sum, asRefusal(err)
}

// addLosses adds the losses in a further broker group, and keeps the largest first.
func addLosses(sum, more []api.Loss) []api.Loss {
	if len(sum) == 0 {
		return append(sum, more...)
	}
	for _, l := range more {
		i := slices.IndexFunc(sum, func(s api.Loss) bool { return s.Group == l.Group && s.Topic == l.Topic })
		if i < 0 {
			sum = append(sum, l)
		} else {
			s := &sum[i]
			s.Messages += l.Messages
			s.ByDisk += l.ByDisk
			s.LastMillis = max(s.LastMillis, l.LastMillis)
		}
	}
	slices.SortStableFunc(sum, func(x, y api.Loss) int { return cmp.Compare(y.Messages, x.Messages) })
	return sum
}
