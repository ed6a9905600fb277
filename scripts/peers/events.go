package main

import (
	"context"
	"fmt"
	"os"
	"time"
)

// event is work on a stored backlog that begins during a turn.
type event string

const (
	drain   event = "drain"
	backup  event = "backup"
	catchUp event = "catch-up"
)

var eventPhrases = map[event]string{
	drain:   "while a backlog is drained",
	backup:  "during a backup",
	catchUp: "while a wiped node catches up",
}

// eventLead is the time from the beginning of a turn to its event.
func (w workload) eventLead() time.Duration { return w.Duration / 10 }

// prepareEvent stores the backlog. It returns the function that runs the event to its end.
func prepareEvent(ctx context.Context, c *cluster, w workload, old *generator) (func(context.Context) error, error) {
	err := old.run(ctx, schedule{rate: 500_000, messages: w.Backlog, inFlight: 1024, overtime: time.Hour})
	if err != nil {
		return nil, fmt.Errorf("store the backlog: %w", err)
	}
	switch w.Event {
	case backup:
		return func(ctx context.Context) error {
			n := c.members[0]
			_, err := output(ctx, n.binary, "cluster", "backup", c.path("backup"), "--name-servers", n.clientAddress)
			return err
		}, nil
	case catchUp:
		return wipeFollower(ctx, c)
	}
	return old.drain, nil
}

// wipeFollower deletes a follower's data before the turn, because that deletion would not load the other nodes' disks
// in a real cluster. The returned function starts the follower and waits until it votes again.
func wipeFollower(ctx context.Context, c *cluster) (func(context.Context) error, error) {
	leader, err := c.leader(ctx)
	if err != nil {
		return nil, err
	}
	follower := (leader + 1) % len(c.members)
	c.kill(follower)
	return func(ctx context.Context) error {
		if err := c.restart(follower); err != nil {
			return err
		}
		return c.await(ctx, func() error {
			_, err := c.members[follower].get(ctx, "/health/ready")
			return err
		})
	}, os.RemoveAll(c.path(c.members[follower].id))
}
