package replica

import (
	"context"
	"errors"
	"fmt"

	"raftmq/fsm/raftnode"
	"raftmq/membership"
	"raftmq/membership/route"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/guest"
	"raftmq/transport/tlsconn"
)

// newGuest builds the registration with RocketMQ's name servers.
func (r *Replica) newGuest() error {
	dialer, err := tlsconn.LoadDialer(r.cfg.RegisterTLSCA, r.cfg.RegisterTLSCert)
	if err != nil {
		return fmt.Errorf("--register-tls-ca and --register-tls-cert: %w", err)
	}
	logger := r.logger.Named("guest")
	if dialer != nil {
		dialer.Logger = logger
	}
	r.guest = guest.New(guest.Config{
		NameServers: r.cfg.RegisterWith,
		Options:     client.Options{TLS: dialer},
		ClusterName: r.cfg.ClusterName,
		BrokerName:  r.cfg.BrokerName,
		Address:     r.cfg.ClientAdvertise,
		Tables:      r.tables,
		Role:        r.guestRole,
		NeverVotes:  r.peers.NeverVotes,
		Members:     r.memberClientAddrs,
		Standby:     r.ownStandbyName,
		HasStandby:  r.hasStandby,
		Logger:      logger,
	})
	return nil
}

// registeredName is messaging.Config.RegisteredName.
func (r *Replica) registeredName() string {
	if r.guest == nil {
		return r.cfg.BrokerName
	}
	return r.guest.RegisteredName()
}

func (r *Replica) guestRole() (guest.Role, bool) {
	state := r.raft.State()
	role := guest.Role{Term: state.Term, HasLeader: state.LeaderID != ""}
	if !r.peers.CaughtUp() || r.addresses.Withheld(clientSetting) != nil {
		return role, false
	}
	if state.Role == raftnode.Leader {
		return role, r.raft.Certain()
	}
	node, _ := r.tables.Node(r.cfg.NodeID)
	role.BrokerID = node.Number
	return role, node.Number > 0
}

// memberClientAddrs does not use the tables, which in a clone of a cluster have the addresses of the original.
func (r *Replica) memberClientAddrs() (addrs []string) {
	for _, m := range r.members.Members() {
		addrs = append(addrs, m.ClientAddr)
	}
	return addrs
}

// ownStandbyName returns the standby name if routes give it this node's address.
func (r *Replica) ownStandbyName() (route.Broker, bool) {
	for _, b := range r.routes.StandbyBrokers() {
		if b.Addrs[0] == r.members.Self().StandbyAddr {
			return b, true
		}
	}
	return route.Broker{}, false
}

// waitsForHost returns why this node must not form its cluster yet, or "". It ends the node if RocketMQ uses a name.
func (r *Replica) waitsForHost(ctx context.Context, decision membership.Decision) string {
	if decision != membership.BootstrapHere {
		return ""
	}
	err := r.guest.CheckNewNames(ctx)
	if err == nil {
		return ""
	}
	if errors.Is(err, guest.ErrNameTaken) {
		r.fail(fmt.Errorf("%w. Before you start the nodes with other names, empty the --data-dir of each", err))
	}
	return err.Error()
}

// refusesBrokerGroups returns why no further broker group may join, or nil.
func (r *Replica) refusesBrokerGroups() error {
	if r.guest == nil {
		return nil
	}
	return guest.ErrSeveralGroups
}

// describeGuest serves api.GetGuest.
func (r *Replica) describeGuest(context.Context, api.Empty) (api.Guest, error) {
	return api.Guest{Security: r.cfg.SecurityModes(), DirectClients: r.guest.DirectClients()}, nil
}
