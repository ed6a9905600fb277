package replica

import (
	"context"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/raftnode"
)

const (
	// homePatience is how long a broker group that returns from an outage waits for the home group's users. It covers
	// finding the home group by gossip, and an election there.
	homePatience = 3 * time.Second
	// copyUsersEvery is the pause between two attempts in that time.
	copyUsersEvery = 50 * time.Millisecond
)

// copyUsersAfterOutage runs on a new leader before it accepts writes. If a further broker group has been down, it may
// have missed the deletion of a user or a permission, and that user's requests already wait at its ports. An ordinary
// election does not wait for the home group, and an outage waits only for homePatience (Groups-Fail-Alone).
func (r *Replica) copyUsersAfterOutage(commit command.Commit) {
	home := r.cfg.FurtherTo()
	if home == "" || !r.access.Enforces() || r.step.inStep(time.Now()) {
		return
	}
	r.logger.Info("copying the home group's users before this node takes writes", "home-group", home)
	// All at once, because a silent address takes seconds.
	for _, addr := range r.addrsOfMissingGroups([]string{home}) {
		r.spawn(func() { _, _ = r.members.Join([]string{addr}) })
	}
	ctx, cancel := context.WithTimeout(r.ctx, homePatience)
	defer cancel()
	term := r.raft.State().Term
	leads := func() bool {
		s := r.raft.State()
		return s.Role == raftnode.Leader && s.Term == term
	}
	var err error
	await(ctx, copyUsersEvery, func() bool {
		err = r.directory.CopyHome(ctx, commit)
		return err == nil || !leads()
	})
	if err != nil && leads() && r.ctx.Err() == nil {
		r.logger.Warn("the home group does not answer, so the last copy of its users and permissions decides for now",
			"home-group", home, "error", err)
	}
}
