package node

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"time"

	"raftmq/fsm/command"
	"raftmq/transport"
	"raftmq/transport/auth"
	"raftmq/transport/metrics"
	"raftmq/transport/remoting"
)

// newAccess makes what checks clients' requests. Without a security folder it checks none.
func (n *node) newAccess(maxConns int) (err error) {
	cfg := auth.Config{
		Mode:        auth.Mode(cmp.Or(n.cfg.securityModes().AccessControl, string(auth.Disabled))),
		Tables:      n.tables,
		ClusterName: n.cfg.ClusterName,
		Node:        n.cfg.NodeID,
		Logger:      n.logger,
		MaxConns:    maxConns,
	}
	n.checkPrivate()
	s := n.cfg.secure
	if s != nil {
		cfg.Key, cfg.OnPassed = s.key, s.tolerated.passed.note
		cfg.CaughtUp = func() bool { return n.caughtUp() || n.raft.State().Ready }
		cfg.FirstAdministrator = func() (name, secret string) {
			first := s.Folder().Administrator
			return first.AccessKey, first.SecretKey
		}
	}
	if n.access, err = auth.New(cfg); err == nil && s != nil {
		s.setUsers(n.access)
	}
	return err
}

// checkPrivate warns of a data folder that every user of the machine can read, as earlier versions made it.
func (n *node) checkPrivate() {
	for _, dir := range []string{n.cfg.DataDir, storeFolder(n.cfg)} {
		if st, err := os.Stat(dir); err != nil || st.Mode().Perm()&0o001 == 0 {
			return
		}
	}
	n.logger.Warn("every user of this machine can read the messages in the data folder",
		"repair", "chmod o= "+n.cfg.DataDir)
}

// completeAccess registers the last requests, and logs those that have a handler and no rule in transport/auth. They
// are refused.
func (n *node) completeAccess() {
	n.server.Handle(remoting.RequestSecurityState, n.serveSecurity)
	n.server.Handle(remoting.RequestSecurityChange, n.serveSecurity)
	if n.cfg.secure == nil {
		return
	}
	for _, s := range []*transport.Server{n.server, n.standbyServer} {
		if names := auth.WithoutRule(s.Codes()); len(names) > 0 {
			n.logger.Error("requests without an access rule are refused", "requests", names)
		}
	}
}

// accessMetrics are given only by nodes that can check requests.
func (n *node) accessMetrics() []metrics.Metric {
	if n.cfg.secure == nil {
		return nil
	}
	return []metrics.Metric{{
		Name:  "access_control_refused_total",
		Help:  "requests that access control refused",
		Kind:  metrics.Counter,
		Value: func() float64 { return float64(n.access.Stats().Refused) },
	}, {
		Name:  "access_control_passed_total",
		Help:  "requests that were served although --access-control enforcing would refuse them",
		Kind:  metrics.Counter,
		Value: func() float64 { return float64(n.access.Stats().Passed) },
	}, {
		Name:  "access_control_closed_connections_total",
		Help:  "connections that were closed because no user had signed a request on them",
		Kind:  metrics.Counter,
		Value: func() float64 { return float64(n.access.Stats().Closed) },
	}, {
		Name:  "access_control_limited_total",
		Help:  "requests and connections that were refused because their user had reached a limit",
		Kind:  metrics.Counter,
		Value: func() float64 { return float64(n.access.Stats().Limited) },
	}, {
		Name:  "access_control_old_secret_total",
		Help:  "requests that were signed with a secret key that was kept by raftmq user set --keep-old-secret",
		Kind:  metrics.Counter,
		Value: func() float64 { return float64(n.access.Stats().OldSecret) },
	}, {
		Name:  "access_control_secrets_to_reseal",
		Help:  "users whose secret is sealed with another key of cluster.key than the first",
		Value: func() float64 { return float64(len(n.access.ToReseal())) },
	}}
}

// checkAccessLevel ends a node that would refuse everybody, in a cluster whose tables cannot have users yet.
func (n *node) checkAccessLevel() {
	level := n.tables.Level()
	switch {
	case n.ctx.Err() != nil || level >= command.LevelUsers:
		return
	case n.access.Mode() == auth.Permissive:
		n.logger.Warn("the cluster cannot have users yet: run \"raftmq cluster upgrade\" when all nodes have this "+
			"version", "feature-level", level, "needed", command.LevelUsers)
		return
	case !n.access.Enforces():
		return
	}
	n.die(fmt.Errorf("--access-control %s: the cluster has feature level %d, users need %d: run \"raftmq cluster "+
		"upgrade\" "+
		"when all nodes have this version, and start this node without access control until then", auth.Enforcing,
		level, command.LevelUsers))
}

// maintainUsers makes the first administrator, whom this node's security folder names, as soon as the cluster can
// have users, and seals their secrets again when the cluster key is rotated. Leader.
func (n *node) maintainUsers(ctx context.Context) {
	if n.cfg.secure == nil {
		return
	}
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for made := false; ; {
		if !made && n.tables.Level() >= command.LevelUsers {
			first := n.cfg.secure.Folder().Administrator
			err := n.access.EnsureAdministrator(ctx, n.proposeJSON, first.AccessKey, first.SecretKey)
			if made = err == nil; !made && ctx.Err() == nil {
				n.logger.Warn("could not create the first administrator", "error", err)
			}
		}
		if err := n.access.Reseal(ctx, n.proposeJSON); err != nil && ctx.Err() == nil {
			n.logger.Warn("could not seal users' secrets with the first cluster key, trying again", "error", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}
