package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"raftmq/fsm/metadata"
)

// Authority is the right of a leader to delete in its target.
type Authority struct {
	Generation string
	// Keep is how far back the backup reaches.
	Keep time.Duration
}

// Owns reports whether the leader's generation has written or inherited the objects of a generation.
func (a Authority) Owns(generation string) bool { return owns(a.Generation, generation) }

var errMayNotPrune = errors.New("the backup has not confirmed that its place belongs to this leader alone")

// Authority returns an error unless this leader may prune, and the target has its newest restore point right now.
func (c *Continuous) Authority(ctx context.Context) (Authority, error) {
	generation, err := c.Generation(ctx, 0)
	if err != nil {
		return Authority{}, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state.prunesAfter <= 0 || c.state.doubted {
		return Authority{}, errMayNotPrune
	}
	return Authority{generation, c.state.prunesAfter}, nil
}

// Roots lists the oldest automatic restore point of each generation, and after these every on-demand restore point. It
// returns an error if the list shows another writer, or lacks the restore points of this leader's generation.
func (c *Continuous) Roots(ctx context.Context, a Authority) ([]Point, error) {
	points, err := Points(ctx, c.cfg.To)
	if err != nil {
		return nil, err
	}
	newest := points[len(points)-1]
	if newest.BrokerGroupID != a.Generation || newest.RaftIndex > c.cfg.Applied() {
		return nil, fmt.Errorf("the newest restore point is not of this cluster: %s", newest.Name)
	}
	var automatic, manual []Point
	rooted := map[string]bool{}
	for _, p := range points {
		if p.Manual {
			manual = append(manual, p)
		} else if !rooted[p.BrokerGroupID] {
			rooted[p.BrokerGroupID] = true
			automatic = append(automatic, p)
		}
	}
	if !rooted[a.Generation] {
		return nil, errors.New("the list lacks the restore points of this leader")
	}
	return slices.Concat(automatic, manual), nil
}

// TablesOf reads the tables of a restore point.
func (c *Continuous) TablesOf(ctx context.Context, p Point) (*metadata.Tables, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	m, err := (&reader{from: c.cfg.To}).moment(ctx, p)
	if err != nil {
		return nil, err
	}
	return m.Saved.Tables, nil
}
