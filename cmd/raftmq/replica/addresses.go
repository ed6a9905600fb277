package replica

import (
	"context"
	"fmt"
	"slices"
	"time"

	"raftmq/cmd/raftmq/config"
	"raftmq/fsm/command"
	"raftmq/membership"
	"raftmq/transport/client"
	"raftmq/transport/published"
)

// The settings whose addresses routes name.
const (
	clientSetting          = "client-advertise"
	leaderSetting          = "leader-address"
	standbySetting         = "standby-advertise"
	externalSetting        = "external-advertise"
	externalStandbySetting = "external-standby-advertise"
)

// recheckAddressesEvery is the pause between two checks of the addresses that are withheld.
const recheckAddressesEvery = time.Second

// checkAddresses runs before the node listens (Copy-Harms-Nothing). Routes can do without any address but the client
// address, to which other nodes also forward writes.
func (r *Replica) checkAddresses() error {
	cfg := r.cfg
	r.addresses = published.Check(r.ctx, published.Config{
		Addresses: []published.Address{
			{Setting: clientSetting, Value: cfg.ClientAdvertise, Listen: cfg.ClientAddress},
			{Setting: leaderSetting, Value: cfg.LeaderAddress},
			{Setting: standbySetting, Value: cfg.StandbyAdvertise, Listen: cfg.StandbyAddress},
			{Setting: externalSetting, Value: cfg.External().Address, Listen: cfg.ExternalAddress},
			{Setting: externalStandbySetting, Value: cfg.ExternalStandbyAdvertise, Listen: cfg.ExternalStandbyAddress},
		},
		NodeID:        cfg.NodeID,
		Instance:      r.instance,
		BrokerGroupID: func() string { return r.folder.Identity().BrokerGroupID },
		Original:      r.tables.OriginalAddresses,
		Status:        client.NodeStatus,
	})
	if err := r.addresses.Withheld(clientSetting); err != nil {
		return fmt.Errorf("%w, or --advertise-host if the address comes from there", err)
	}
	return nil
}

// leaderAddress returns the setting of that name, or "" while it is withheld.
func (r *Replica) leaderAddress() string {
	return r.addresses.Filter(leaderSetting, r.cfg.LeaderAddress)
}

// watchAddresses publishes a withheld address as soon as it leads to this broker group.
func (r *Replica) watchAddresses(ctx context.Context) {
	var logged []string
	await(ctx, recheckAddressesEvery, func() bool {
		r.ports.announceExternal() // The tables may have changed, and the check can take seconds.
		r.addresses.Recheck(ctx)
		r.ports.announceExternal()
		warnings := r.addresses.Warnings()
		for _, warning := range warnings {
			if !slices.Contains(logged, warning) {
				r.logger.Warn("an address is left out of routes", "reason", warning)
			}
		}
		logged = warnings
		return false
	})
}

// publishedChanges returns what records a member's addresses for copies of this cluster. A standby port on the host of
// the client address needs no record, and may have another number after each start.
func (r *Replica) publishedChanges(m membership.Member) []command.Change {
	addresses := []string{m.ExternalAddr, m.ExternalStandbyAddr}
	clientHost, _ := config.SplitPort(m.ClientAddr)
	if standbyHost, _ := config.SplitPort(m.StandbyAddr); standbyHost != clientHost {
		addresses = append(addresses, m.StandbyAddr)
	}
	return r.tables.PublishedChanges(m.NodeID, addresses...)
}
