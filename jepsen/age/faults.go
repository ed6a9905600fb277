package age

import (
	"context"
	"errors"

	"raftmq/jepsen/cluster"
	"raftmq/transport/api"
)

// disturb makes the fault of a round and heals it. Every second round has no fault. In the other rounds a younger node
// becomes the leader, and then that node is killed, that node is stopped, the second gateway is killed, or nothing more
// happens.
func (r *run) disturb(ctx context.Context, round int) error {
	if round%2 == 1 {
		return nil
	}
	younger := r.cluster.Nodes()[1:]
	n := younger[round/8%len(younger)]
	err := r.makeLeader(ctx, n)
	if err != nil {
		return err
	}
	switch round % 8 {
	case 2:
		r.report.count("restarts of nodes", 1)
		err = errors.Join(n.Kill(), n.Start())
	case 4:
		r.report.count("restarts of a gateway", 1)
		g := r.cluster.Gateways()[1]
		err = errors.Join(g.Kill(), g.Start())
	case 6:
		r.report.count("restarts of nodes", 1)
		err = errors.Join(n.Stop(ctx), n.Start())
	}
	if err != nil {
		return err
	}
	leader, err := r.cluster.WaitServing(ctx)
	if err == nil && leader != n {
		r.report.count(leaderChanges, 1)
	}
	return err
}

const leaderChanges = "leader changes"

// makeLeader transfers the leadership to a node, unless that node leads already.
func (r *run) makeLeader(ctx context.Context, n *cluster.Node) error {
	return persist(ctx, func() error {
		for {
			leader, err := r.cluster.WaitServing(ctx)
			if err != nil || leader == n {
				return err
			}
			if err := leader.Admin(ctx, api.TransferLeadership.Code, api.TransferRequest{To: n.ID}, nil); err != nil {
				return err
			}
			r.report.count(leaderChanges, 1)
		}
	})
}
