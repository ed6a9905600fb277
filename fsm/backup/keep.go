package backup

import (
	"context"
	"slices"
	"time"
)

const day = 24 * time.Hour

// DefaultKeep is how far back a backup reaches unless an operator chooses.
const DefaultKeep = 7 * day

// Keep returns how far back the restore points of this manifest's kind reach.
func (m *Manifest) Keep() time.Duration {
	if m.KeepMillis == nil {
		return DefaultKeep
	}
	return time.Duration(*m.KeepMillis) * time.Millisecond
}

// decideKeep notes in the present manifest how far back the backup reaches. Each restore point passes that time on to
// the next one of its kind, so that only an explicit setting shortens it.
func (t *Transfer) decideKeep(ctx context.Context) error {
	if t.Keep == nil {
		remembered, err := t.rememberedKeep(ctx)
		if err != nil {
			return err
		}
		t.Keep = new(max(remembered, DefaultKeep))
	}
	t.m.KeepMillis = new(t.Keep.Milliseconds())
	return nil
}

func (t *Transfer) rememberedKeep(ctx context.Context) (time.Duration, error) {
	points := withoutUndone(t.prunable())
	former, err := t.newestReadable(ctx, points)
	if err != nil && !isConflict(err) {
		return 0, err
	}
	if former != nil && former.KeepMillis != nil {
		return former.Keep(), nil
	}
	// Release 0.4 recorded no time. If it has left more than the default would, all that it has left is wanted.
	if len(points) > 2 && points[len(points)-1].Time.Sub(points[1].Time) >= DefaultKeep {
		return t.m.Time.Sub(points[0].Time).Truncate(day) + day, nil
	}
	return 0, nil
}

// prunable returns the restore points of this writer's kind that its generation has written or inherited.
func (t *Transfer) prunable() []Point {
	return slices.DeleteFunc(slices.Clone(t.has.points), func(p Point) bool {
		return p.Manual != t.Manual || !owns(t.generation, p.BrokerGroupID)
	})
}

// steadyClock follows a wall clock, but at no more than twice the speed of the monotonic clock. A clock that jumps
// ahead, or an outage of many days, therefore does not expire the restore points from before at once.
type steadyClock struct {
	shows time.Time
	read  time.Time // monotonic
}

// follow advances the clock towards a time, and returns what it shows then.
func (c *steadyClock) follow(wall time.Time) time.Time {
	now := time.Now()
	wall = wall.Round(0) // A monotonic reading would hide a jump.
	latest := c.shows.Add(2 * now.Sub(c.read))
	if c.shows.IsZero() || wall.Before(latest) {
		latest = wall
	}
	c.shows, c.read = latest, now
	return c.shows
}
