// Package consumergroups combines what the tables know about a consumer group with its members that are online. It
// computes the figures that commands, console and metrics show, such as the lag, and it moves running consumers to
// other offsets. RocketMQ's requests (package mqadmin) and RaftMQ's own (package operator/resources) both use it, so
// they show the same figures.
package consumergroups

import (
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/queues"
	"raftmq/membership/clients"
	"raftmq/transport/clientcall"
	"raftmq/transport/leader"
)

// Config has the parts of the node that Groups uses. All fields are required.
type Config struct {
	Messaging *messaging.Service
	Tables    *metadata.Tables // only read
	Store     queues.Bounds
	Clients   *clients.Registry
	Calls     *clientcall.Calls
	Leader    *leader.Router
}

// Groups are the consumer groups of one broker group. It keeps no state, and is safe for concurrent use.
type Groups struct {
	cfg    Config
	svc    *messaging.Service
	tables *metadata.Tables
}

// New returns the consumer groups of a node.
func New(cfg Config) *Groups { return &Groups{cfg: cfg, svc: cfg.Messaging, tables: cfg.Tables} }
