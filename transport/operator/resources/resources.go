// Package resources carries out RaftMQ's own operations on what a broker group stores: topics, consumer groups, their
// messages, and quotas. Each file has one subject, and begins with the list of its handlers.
//
// Package api declares the operations, and package operator brings each request to the leader. Access control has
// checked the declared permissions before a handler runs. A handler that lists things must leave out what the user
// may not see. The rules themselves are in fsm/catalog and fsm/messaging.
package resources

import (
	"context"
	"slices"
	"sync"
	"time"

	"raftmq/fsm/catalog"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/retention"
	"raftmq/membership/clients"
	"raftmq/transport/api"
	"raftmq/transport/auth"
	"raftmq/transport/clientcall"
	"raftmq/transport/consumergroups"
	"raftmq/transport/guest"
)

// Config has the parts of the node that Actions uses.
type Config struct {
	Messaging *messaging.Service
	Tables    *metadata.Tables // only read
	Groups    *consumergroups.Groups
	Clients   *clients.Registry
	Calls     *clientcall.Calls
	Access    *auth.Access
	// Purge is retention.Topics.Purge, and LogRetention is as in catalog.Catalog.
	Purge        func(ctx context.Context, topic string, dryRun bool) (retention.Purged, error)
	LogRetention func() time.Duration
	// Tiered is tiering.Reporter.Topic. With nil, no topic is tiered.
	Tiered func(ctx context.Context, topic string) *api.TopicTier
	// Down reports whether another broker group is down. With nil, none ever is.
	Down func(brokerGroup string) bool
	// Guest is nil unless the node registers with RocketMQ's name servers.
	Guest *guest.Guest
}

// Actions has a method for each operation. It is safe for concurrent use.
type Actions struct {
	cfg          Config
	svc          *messaging.Service
	tables       *metadata.Tables
	groups       *consumergroups.Groups
	catalog      catalog.Catalog
	sortedTopics topicList
	// merging is held from the reading of a topic until some of its settings are changed, so that no change is lost.
	merging sync.Mutex
}

// New returns the actions on the resources of a node's broker group.
func New(cfg Config) *Actions {
	s := cfg.Messaging
	changes := catalog.Catalog{Tables: cfg.Tables, Commit: s.Commit, Now: s.Now, LogRetention: cfg.LogRetention}
	return &Actions{cfg: cfg, svc: s, tables: cfg.Tables, groups: cfg.Groups, catalog: changes}
}

// Handlers returns the handlers of all subjects.
func (a *Actions) Handlers() []api.Handler {
	return slices.Concat(
		a.catalogHandlers(),
		a.deadLetterHandlers(),
		a.inFlightHandlers(),
		a.lagHandlers(),
		a.listHandlers(),
		a.liteHandlers(),
		a.purgeHandlers(),
		a.quotaHandlers(),
		a.resetHandlers(),
		a.shareHandlers(),
		a.timerHandlers(),
		a.transactionHandlers(),
	)
}

// queuesOf returns how many queues of a topic can be written or read.
func queuesOf(t command.TopicConfig) int32 { return max(t.WriteQueueNums, t.ReadQueueNums) }
