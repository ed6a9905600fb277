package broker

import (
	"context"
	"net/netip"
	"time"

	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/membership/clients"
	"raftmq/transport/auth"
	"raftmq/transport/clientcall"
	"raftmq/transport/failover"
	"raftmq/transport/guest"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// Peers is what the broker needs to know about the nodes of its group.
type Peers interface {
	// BrokerID returns the stable broker id of a node as a replica, or 0 if it is not known.
	BrokerID(nodeID string) int64
	// ReplicaIDs returns the broker ids of the nodes that serve and do not lead, in ascending order.
	ReplicaIDs() []int64
}

// Config describes a Broker. A field is required unless it has a default in parentheses.
type Config struct {
	Messaging *messaging.Service
	Tables    *metadata.Tables  // only read
	Clients   *clients.Registry // the broker takes its OnChange
	Access    *auth.Access
	Leader    *leader.Router
	Calls     *clientcall.Calls
	Peers     Peers

	// ClusterID returns the id of the cluster for gateways, and HasGateways whether any gateway watches this node.
	ClusterID   func() string
	HasGateways func() bool
	// LeaderAddress returns what routes show for broker 0, or "" if that is the leader's own address.
	LeaderAddress func() string
	// ExternalLeader returns the leader's external address, also as message ids can hold it; zero if there is none.
	ExternalLeader func() (address string, host netip.AddrPort)

	// Ask sends a request to another node and returns its answer.
	Ask func(ctx context.Context, addr string, cmd *remoting.Command) (*remoting.Command, error)
	// ForwardWrite and ForwardStandby forward the writes of the client and standby ports; see leader.Link.Send.
	ForwardWrite, ForwardStandby func(cmd *remoting.Command, done func(*remoting.Command, error)) bool
	// ForwardsWrites reports whether the writes of the client port are to be forwarded.
	ForwardsWrites func() bool
	// StandbyInUse reports whether any route may have a standby name. It is called for each message.
	StandbyInUse func() bool
	// HasStandby reports whether a topic's route has a standby name now.
	HasStandby func(topic string) bool
	// TransactionUnknown is called with the queue offset of a half message whose producer has answered a check without
	// an outcome. It must be quick.
	TransactionUnknown func(half int64)

	HoldWrites    time.Duration // how long a write waits for a leader before it is refused
	MaxHeldWrites int           // how many writes may wait at once (8192)
	MaxHeldBytes  int           // how many bytes they may have together (16 MiB)
	// SlaveReadEnable sends a consumer whose messages have left memory to a replica, and back when it has caught up.
	SlaveReadEnable bool
	// Down reports whether another broker group is down. With nil, none ever is.
	Down func(brokerGroup string) bool
	// LeaderOf returns the way to the leader of another broker group. With nil, no other leader is asked.
	LeaderOf func(brokerGroup string) *leader.Router
	// Guest is nil unless the node registers with RocketMQ's name servers.
	Guest *guest.Guest
}

func (b *Broker) failoverConfig() failover.Config {
	return failover.Config{
		Messaging:       b.cfg.Messaging,
		Tables:          b.cfg.Tables,
		Clients:         b.cfg.Clients,
		Leader:          b.cfg.Leader,
		Calls:           b.cfg.Calls,
		LeaderAddress:   b.cfg.LeaderAddress,
		Ask:             b.cfg.Ask,
		LeaderOf:        b.cfg.LeaderOf,
		SlaveReadEnable: b.cfg.SlaveReadEnable,
		StandbyClient:   b.standbyClient,
	}
}
