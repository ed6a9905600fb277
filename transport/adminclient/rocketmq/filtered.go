package rocketmq

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging/sql92"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// A lite pull consumer never commits an offset beyond its last message, so its lag stays if it filters out the messages
// at the end of a queue. This file finds those messages. It uses no pull, because a hidden share refuses pulls.

const (
	unitsAtOnce = 5000
	// requestsPerLook bounds the load on the broker for one queue. The next look continues the search.
	requestsPerLook = 1000
)

// filter has either the tags or the SQL92 expression of a subscription.
type filter struct {
	tags []string
	sql  *sql92.Expression
}

// filterOf returns false for a subscription that takes all messages, or that cannot be evaluated here.
func filterOf(s remoting.SubscriptionData) (f filter, filters bool) {
	if s.ExpressionType != remoting.ExpressionTag {
		sql, err := sql92.Compile(s.SubString)
		return filter{sql: sql}, err == nil
	}
	return filter{tags: s.TagsSet}, len(s.TagsSet) > 0 && !s.ClassFilterMode
}

// mayMatch reports whether the message itself must be read. With enableConsumeQueueExt, a unit can have an address
// below all hash codes in place of its tags code.
func (f filter) mayMatch(tagsCode int64) bool {
	hasCode := func(tag string) bool { return int64(record.JavaHash(tag)) == tagsCode }
	return f.sql != nil || tagsCode < math.MinInt32 || slices.ContainsFunc(f.tags, hasCode)
}

func (f filter) matches(m *record.Message) bool {
	if f.sql != nil {
		return f.sql.Match(m.Properties)
	}
	tag, _ := record.Property(m.Properties, record.PropertyTags)
	return slices.Contains(f.tags, string(tag))
}

// expression identifies a filter.
type expression struct{ language, text string }

// search is the search for the first message from an offset on that an expression matches.
type search struct {
	topic      string
	expression expression
	queueID    int32
	from       int64
}

// unread counts the messages of a share from some offsets on, which some members of a consumer group have in common. In
// a share that takes no sends, it begins at each queue's first message that any of those members subscribes to.
func (b *Broker) unread(
	ctx context.Context, of subscription, members []string, all queues, offsets map[int32]int64,
) (int64, error) {
	unfiltered := all.after(offsets)
	config, _ := b.Topic(of.topic)
	if unfiltered == 0 || config.Perm&remoting.PermWrite != 0 {
		return unfiltered, nil
	}
	filters := b.filtersOf(ctx, of, members)
	if len(filters) == 0 {
		return unfiltered, nil
	}
	firstWanted := map[int32]int64{}
	for id, q := range all {
		firstWanted[id] = q.MaxOffset
		for e, f := range filters {
			next, err := b.continueSearch(ctx, search{of.topic, e, id, max(offsets[id], q.MinOffset)}, f, q.MaxOffset)
			if err != nil {
				return 0, err
			}
			firstWanted[id] = min(firstWanted[id], next)
		}
	}
	return all.after(firstWanted), nil
}

// filtersOf asks some members for their own filters, because the broker keeps only the newest subscription of a
// consumer group. It returns no filters if any member takes all messages, or does not report its subscription.
func (b *Broker) filtersOf(ctx context.Context, of subscription, members []string) map[expression]filter {
	all := map[expression]filter{}
	for _, id := range members {
		own := b.reportOf(ctx, of.group, id).info.Subscriptions
		i := slices.IndexFunc(own, func(s remoting.SubscriptionData) bool { return s.Topic == of.topic })
		if i < 0 {
			return nil
		}
		f, filters := filterOf(own[i])
		if !filters {
			return nil
		}
		all[expression{own[i].ExpressionType, own[i].SubString}] = f
	}
	return all
}

// continueSearch returns the offset of the first message that a filter may match.
func (b *Broker) continueSearch(ctx context.Context, s search, f filter, end int64) (int64, error) {
	next := s.from
	if reached, continues := b.searched.Load(s); continues {
		next = reached.(int64)
	}
	next, err := b.skipFiltered(ctx, s, f, next, end)
	if next > s.from {
		b.searched.Store(s, next)
	}
	if _, isRefused := errors.AsType[*client.ResponseError](err); isRefused { // The rest then counts as unread.
		return next, nil
	}
	return next, err
}

// skipFiltered advances next over the messages that a filter does not match. The result is valid after an error too.
func (b *Broker) skipFiltered(ctx context.Context, s search, f filter, next, end int64) (int64, error) {
	var units []remoting.ConsumeQueueUnit
	for requests := 0; next < end && requests < requestsPerLook; next++ {
		if len(units) == 0 {
			requests++
			var found remoting.ConsumeQueueRange
			count := min(next-s.from+1, unitsAtOnce) // A consumer that is only behind has a match very soon.
			err := b.read(ctx, remoting.RequestQueryConsumeQueue, &found, "topic", s.topic,
				"queueId", fmt.Sprint(s.queueID), "index", fmt.Sprint(next), "count", fmt.Sprint(count))
			if err != nil || len(found.QueueData) == 0 {
				return next, err
			}
			units = found.QueueData
		}
		if f.mayMatch(units[0].TagsCode) {
			requests++
			m, err := b.messageAt(ctx, s.topic, units[0].PhysicalOffset)
			if err != nil || f.matches(m) {
				return next, err
			}
		}
		units = units[1:]
	}
	return next, nil
}

func (b *Broker) messageAt(ctx context.Context, topic string, phyOffset int64) (*record.Message, error) {
	resp, err := b.ask(ctx, remoting.RequestViewMessageByID, nil, "topic", topic, "offset", fmt.Sprint(phyOffset))
	if err != nil {
		return nil, err
	}
	var m record.Message
	if _, err := record.Decode(resp.Body, &m); err != nil {
		return nil, fmt.Errorf("a message of %s on %s: %w", topic, b.Name, err)
	}
	return &m, nil
}
