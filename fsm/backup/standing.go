package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
)

// Generation returns the id under which this leader writes to the target. It returns an error unless the leader's own
// restore point has the log up to a physical offset, is the newest restore point, and is in the target right now.
func (c *Continuous) Generation(ctx context.Context, logEnd int64) (string, error) {
	c.mu.Lock()
	s := c.state
	c.mu.Unlock()
	point, named := parsePoint(s.point.Name)
	if !s.own || !named || s.replaced || isConflict(s.err) || point.LogEnd < logEnd {
		return "", fmt.Errorf("the backup is not up to date: %w", cmp.Or(s.err, errNotYet))
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if _, err := c.cfg.To.Get(ctx, point.object(), 0, 1); err != nil {
		return "", fmt.Errorf("the newest restore point cannot be read: %w", err)
	}
	return point.BrokerGroupID, nil
}

var errNotYet = errors.New("its next restore point is not written yet")
