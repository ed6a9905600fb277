package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"raftmq/cmd/raftmq/replica"
	"raftmq/commitlog/store"
	"raftmq/fsm/datadir"
	"raftmq/fsm/raftlog"
	"raftmq/membership"
	"raftmq/transport/api"
	"raftmq/transport/client"

	"github.com/hashicorp/go-hclog"
)

const (
	// rejoinWaitAlone limits --rejoin-wait without --join: only nodes that look for this one can be met then.
	rejoinWaitAlone = 10 * time.Second
	// rejoinRest is the least time between two rejoins. Data that is bad again so soon points to a broken machine.
	rejoinRest  = time.Hour
	rejoinRetry = 500 * time.Millisecond
)

var errCannotRejoin = errors.New("it cannot be filled again from the others now")

// mustRejoin reports whether err has ended a replica that can only come back as a new member (DESIGN.md).
func mustRejoin(err error) bool { return storeIsWrong(err) || errors.Is(err, raftlog.ErrDamaged) }

// storeIsWrong reports whether the store must be set aside too. Otherwise its messages need not be fetched again.
func storeIsWrong(err error) bool {
	return errors.Is(err, replica.ErrDiffers) || errors.Is(err, store.ErrDiverged) ||
		errors.Is(err, replica.ErrOnlySegments)
}

// rejoin prepares the folder of a closed replica for a start as a new member.
func (n *node) rejoin(ctx context.Context, why error) error {
	id, err := n.cfg.Dir().ReadIdentity()
	if err != nil {
		return fmt.Errorf("%w; %w", why, err)
	}
	members, err := replica.OpenGossip(n.cfg, id, true, nil, n.logger)
	if err != nil {
		return fmt.Errorf("%w; %w", why, err)
	}
	defer members.Close()
	r := rejoining{
		dir:    n.cfg.Dir(),
		logger: n.logger.Named("rejoin"),
		wait:   n.cfg.RejoinWait,
		now:    time.Now,
		proof:  func(ctx context.Context) error { return othersCommit(ctx, id, members.Members()) },
	}
	if len(n.cfg.Join) > 0 {
		members.KeepJoining(n.cfg.Join)
	} else {
		r.wait = min(r.wait, rejoinWaitAlone)
	}
	began := time.Now()
	n.http.showProblem(func() error {
		return fmt.Errorf("down for %v, rejoins as a new member once a majority is up: %w",
			time.Since(began).Round(time.Second), why)
	})
	return r.run(ctx, why)
}

// rejoining sets a folder's data aside once it is proved that the others can do without it.
type rejoining struct {
	dir    datadir.Dir
	logger hclog.Logger
	wait   time.Duration
	now    func() time.Time
	// proof returns nil when a majority of the group has committed an entry without this node.
	proof func(ctx context.Context) error
}

// run returns nil when the data is aside. Otherwise nothing was changed, and the error says what the operator must do.
func (r *rejoining) run(ctx context.Context, why error) error {
	if aside := r.dir.Aside(); len(aside) > 0 {
		if at := aside[len(aside)-1].Time; r.now().Sub(at) < rejoinRest {
			return fmt.Errorf("%w; %w: its data was put aside at %s already. Check its disk and memory, then start "+
				"it again after %s, or wipe it",
				why, errCannotRejoin, at.Format(time.RFC3339), at.Add(rejoinRest).Format(time.RFC3339))
		}
	}
	withStore := storeIsWrong(why)
	if withStore {
		if need, have := r.dir.StoreBytes(), store.StatDisk(string(r.dir)).Usable; have < need {
			return fmt.Errorf("%w; %w: its old log of %s stays and %s has only %s free. Make room, or wipe the node",
				why, errCannotRejoin, api.FormatBytes(need), r.dir, api.FormatBytes(have))
		}
	}
	r.logger.Error("local data is damaged; rejoining as a new member once a majority is up", "reason", why,
		"log-too", withStore)
	waiting, cancel := context.WithTimeout(ctx, r.wait)
	defer cancel()
	for err := r.proof(waiting); err != nil; err = r.proof(waiting) {
		select {
		case <-waiting.Done():
			if ctx.Err() != nil {
				return fmt.Errorf("%w; %w", why, ctx.Err())
			}
			return fmt.Errorf("%w; %w, as no majority of them takes writes (%w), and this may be the last copy. "+
				"Nothing was changed. Start the other nodes, then this one again; "+
				"if they are lost for good, restore a backup; what this node's commit log holds can be read with "+
				"raftmq store", why, errCannotRejoin, err)
		case <-time.After(rejoinRetry):
		}
	}
	to, err := r.dir.SetAside(withStore, why.Error(), r.now())
	if err != nil {
		return fmt.Errorf("%w; set its data aside: %w", why, err)
	}
	r.logger.Warn("a majority holds all acknowledged messages: local data is set aside, rejoining as a new member",
		"old-data", to, "reason", why)
	return nil
}

// othersCommit returns nil when a majority of the group has committed an entry after the call. This node takes no part
// in Raft meanwhile, so that majority holds everything that this node has ever helped to acknowledge.
func othersCommit(ctx context.Context, id datadir.Identity, members []membership.Member) error {
	err := errors.New("no other member is reachable by gossip")
	for _, m := range members {
		if m.NodeID == id.NodeID || m.ClusterName != id.ClusterName || m.BrokerGroup != id.BrokerName ||
			m.State != membership.Alive || m.ClientAddr == "" {
			continue
		}
		if err = commitThrough(ctx, id, m); err == nil {
			return nil
		}
		err = fmt.Errorf("%s: %w", m.NodeID, err)
	}
	return err
}

// commitThrough asks a member of this node's cluster to commit an entry.
func commitThrough(ctx context.Context, id datadir.Identity, m membership.Member) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	st, err := client.NodeStatus(ctx, m.ClientAddr)
	switch {
	case err != nil:
		return err
	case st.BrokerGroupID == "" || st.LeaderID == "":
		return errors.New("it knows no leader")
	case st.NodeID != m.NodeID || id.BrokerGroupID != "" && st.BrokerGroupID != id.BrokerGroupID:
		return fmt.Errorf("%s of cluster %s answers there", st.NodeID, st.BrokerGroupID)
	}
	return client.Operate(ctx, []string{m.ClientAddr}, api.Mark, api.MarkRequest{}, nil)
}
