package node

import (
	"time"

	"raftmq/cmd/raftmq/systemd"
)

// A node finds some wrong settings only in the entries of its cluster, so its start is complete when it has caught up.
// The two limits keep the start from depending on other nodes, which may be started only after this node.
const (
	leaderWait  = 5 * time.Second
	catchUpWait = 30 * time.Second
)

// readiness tells systemd when the start of a replica is complete. Its owner calls update when a channel is ready.
type readiness struct {
	replica  running
	began    time.Time
	caughtUp <-chan struct{}
	ticks    <-chan time.Time
}

func newReadiness(r running) *readiness {
	return &readiness{replica: r, began: time.Now(), caughtUp: r.CaughtUp(), ticks: time.Tick(leaderWait)}
}

func (r *readiness) update(hasCaughtUp bool) {
	switch {
	case len(r.replica.Failed()) > 0: // The start has failed at the same moment.
	case hasCaughtUp:
		r.caughtUp = nil
		r.ticks = nil
		systemd.Ready("running")
	case !r.replica.KnowsLeader():
		systemd.Ready("waiting for the other nodes")
	case time.Since(r.began) >= catchUpWait:
		systemd.Ready("catching up with the leader")
	default:
		systemd.Status("catching up with the leader")
	}
}
