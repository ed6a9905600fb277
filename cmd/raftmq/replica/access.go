package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"raftmq/fsm/command"
	"raftmq/transport"
	"raftmq/transport/api"
	"raftmq/transport/auth"
	"raftmq/transport/auth/guard"
	"raftmq/transport/metrics"
)

// newAccess makes what checks clients' requests. Without a security folder it checks none.
func (r *Replica) newAccess(maxConns int) (err error) {
	r.access, err = r.cfg.Keys.NewAccess(auth.Config{
		SignInDelay: auth.SignInDelay,
		Tables:      r.tables,
		ClusterName: r.cfg.ClusterName,
		Node:        r.cfg.NodeID,
		CaughtUp:    r.peers.CaughtUp,
		Logger:      r.logger,
		MaxConns:    maxConns,
	})
	return err
}

// completeAccess registers the last requests. It logs those that have a handler but no access rule: they are refused.
func (r *Replica) completeAccess() {
	r.operator.Serve(r.ports.server, api.GetSecurity.Handler(r.security), api.ChangeSecurity.Handler(r.changeSecurity))
	for _, s := range []*transport.Server{r.ports.server, r.ports.standbyServer} {
		if names := guard.WithoutRule(s.Codes()); len(names) > 0 && r.cfg.Keys != nil {
			r.logger.Error("requests without an access rule are refused", "requests", names)
		}
	}
}

var errNoSecurityFolder = errors.New("it has no security folder: restart it with --security-dir")

// security serves api.GetSecurity.
func (r *Replica) security(context.Context, api.Empty) (api.SecurityState, error) {
	if r.cfg.Keys == nil {
		return api.SecurityState{}, errNoSecurityFolder
	}
	return r.cfg.Keys.State(r.cfg.NodeID), nil
}

// changeSecurity serves api.ChangeSecurity.
func (r *Replica) changeSecurity(_ context.Context, change api.SecurityChange) (api.SecurityState, error) {
	if r.cfg.Keys == nil {
		return api.SecurityState{}, errNoSecurityFolder
	}
	if err := r.cfg.Keys.Change(change); err != nil {
		return api.SecurityState{}, err
	}
	return r.cfg.Keys.State(r.cfg.NodeID), nil
}

// securityMetrics are figures about access to this node. Only the first exists without a security folder.
func (r *Replica) securityMetrics(gauge, counter metrics.Report) {
	gauge("unprotected", "1 if clients or nodes of other machines need no credentials",
		metrics.Flag(r.cfg.Unprotected() != ""))
	if r.cfg.Keys == nil {
		return
	}
	keys, stats := r.cfg.Keys, r.access.Stats()
	gauge("tls_certificate_expiry_timestamp_seconds", "when this node's certificate expires, or its certificate "+
		"authority (CA) if that is earlier, in Unix time", float64(keys.CertificateEnds().Unix()))
	gauge("security_dir_invalid", "1 while the files of --security-dir cannot be used; what was read before stays in "+
		"use", metrics.Flag(keys.Failing()))
	counter("access_control_refused_total", "requests that access control refused", float64(stats.Refused))
	counter("access_control_passed_total",
		"requests that were served although --access-control enforcing would refuse them", float64(stats.Passed))
	counter("access_control_closed_connections_total",
		"connections that were closed because no user had signed a request on them", float64(stats.Closed))
	counter("access_control_limited_total",
		"requests and connections that were refused because their user had reached a limit", float64(stats.Limited))
	counter("access_control_old_secret_total", "requests that were signed with a secret key that was kept by raftmq "+
		"user set --keep-old-secret", float64(stats.OldSecret))
	gauge("access_control_secrets_to_reseal", "users whose secret is sealed with another key of cluster.key than the "+
		"first", float64(len(r.access.ToReseal())))
}

// checkAccessLevel ends a node that would refuse everybody because its cluster cannot have users yet.
func (r *Replica) checkAccessLevel() {
	switch level := r.tables.Level(); {
	case level >= command.LevelUsers:
	case r.access.Mode() == auth.Permissive:
		r.logger.Warn("the cluster cannot have users yet: run \"raftmq cluster upgrade\" when all nodes have this "+
			"version", "feature-level", level, "needed", command.LevelUsers)
	case r.access.Enforces():
		r.fail(fmt.Errorf("--access-control %s: the cluster has feature level %d, users need %d: run \"raftmq cluster "+
			"upgrade\" when all nodes have this version, and start this node without access control until then",
			auth.Enforcing, level, command.LevelUsers))
	}
}

// maintainUsers is a leader's loop. It creates the first administrator of the security folder as soon as the cluster
// can have users, and seals the users' secrets again when the cluster key is rotated.
func (r *Replica) maintainUsers(ctx context.Context) {
	if r.cfg.Keys == nil || r.cfg.FurtherTo() != "" {
		return
	}
	ensured, audit := false, r.logger.Named("audit")
	await(ctx, time.Second, func() bool {
		if !ensured && r.tables.Level() >= command.LevelUsers {
			first := r.cfg.Keys.Folder().Administrator
			created, err := r.users.EnsureAdministrator(ctx, first.AccessKey, first.SecretKey)
			ensured = err == nil
			if created {
				audit.Info("created the first administrator", "user", first.AccessKey, "node", r.cfg.NodeID)
			} else if !ensured && ctx.Err() == nil {
				r.logger.Warn("could not create the first administrator", "error", err)
			}
		}
		names := r.access.ToReseal()
		if err := r.users.Reseal(ctx, names); err == nil && len(names) > 0 {
			audit.Info("sealed users' secrets with the first cluster key", "users", len(names), "node", r.cfg.NodeID)
		} else if err != nil && ctx.Err() == nil {
			r.logger.Warn("could not seal users' secrets with the first cluster key, trying again", "error", err)
		}
		return false
	})
}
