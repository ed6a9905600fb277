package retention

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
)

// Lite is lite.Service, which describes the methods. Consumers of lite topics read only the local log, so they lose
// their unread messages with each trim, also if the segment moves to the bucket.
type Lite interface {
	Unread(expiredTo int64, floorOf func(parent string) int64) ([]command.Loss, error)
	Expire(ctx context.Context, reached func(time.Duration) func(store.Stamp) bool) error
}

// unreadLite counts what consumers of lite topics lose by a trim.
func (c *Counter) unreadLite(expiredTo, to int64) ([]command.Loss, error) {
	if c.Lite == nil {
		return nil, nil
	}
	return c.Lite.Unread(expiredTo, func(string) int64 { return to })
}

// ExpireLite ends the lite topics that have been idle for their parent's expiration.
func (t *Topics) ExpireLite(ctx context.Context) error {
	if t.Counter.Lite == nil {
		return nil
	}
	defer t.Counter.lock()()
	return t.Counter.Lite.Expire(ctx, func(age time.Duration) func(store.Stamp) bool {
		return t.Ages.horizon(age).covers
	})
}

// countLite sets the floor of each parent topic just behind the last message that its new cut hides, and counts what
// consumers of lite topics lose by that.
func (c *cutting) countLite() ([]command.Loss, error) {
	low, _ := c.Store.LogRange()
	c.liteFloors = map[string]int64{}
	for topic, cut := range c.after {
		if _, isParent := c.Counter.Tables.Lite.Floor(topic); !isParent {
			continue
		}
		c.liteFloors[topic] = cut.PurgedTo
		for id, first := range cut.Firsts {
			local, err := c.Store.OffsetAtPosition(topic, int32(id), low)
			if err == nil && first <= local {
				continue
			}
			position, found := c.Store.PositionAt([]byte(topic), int32(id), first-1)
			if !found {
				return nil, cmp.Or(err, fmt.Errorf("offset %d of queue %s/%d cannot be read", first-1, topic, id))
			}
			c.liteFloors[topic] = max(c.liteFloors[topic], position+1)
		}
	}
	if c.Counter.Lite == nil || len(c.liteFloors) == 0 {
		return nil, nil
	}
	return c.Counter.Lite.Unread(math.MaxInt64, func(parent string) int64 { return c.liteFloors[parent] })
}
