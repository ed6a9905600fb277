// Package mqadmin serves RocketMQ's administration requests: those that its mqadmin tool and its dashboard send to a
// broker. It has none of RaftMQ's own requests, which package operator serves, and it sends nothing: the client of the
// commands is package adminclient.
//
// The leader serves changes and the responses that must be up to date. Other nodes forward those requests to the
// leader. DESIGN.md lists the request codes.
package mqadmin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/catalog"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/queues"
	"raftmq/membership/clients"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/auth"
	"raftmq/transport/clientcall"
	"raftmq/transport/consumergroups"
	"raftmq/transport/leader"
	"raftmq/transport/prefetch"
	"raftmq/transport/remoting"
)

// changeTimeout bounds how long a change may take. Tools wait for 5 s or more.
const changeTimeout = 4 * time.Second

// Store has the figures of store.Store that RocketMQ's tools show. Messages come from messaging.Service.Queues.
type Store interface {
	queues.Bounds
	Stats() store.Stats
	Space() store.Space
	Flags() store.RunningFlags
	Mode() store.FlushMode
	LockTime() time.Duration
}

// Config describes a Processor. A field is required unless it has a default in parentheses.
type Config struct {
	Messaging *messaging.Service
	Tables    *metadata.Tables // only read
	Store     Store
	Groups    *consumergroups.Groups
	Clients   *clients.Registry
	Calls     *clientcall.Calls
	Access    *auth.Access
	Leader    *leader.Router
	// Writes are those of the client port.
	Writes *leader.Writes
	// LeaderAddr returns the leader's id and client address, or empty strings if none is known.
	LeaderAddr func() (nodeID, clientAddr string)
	// LeaderAddress returns what routes show for broker 0 (the leader's own address).
	LeaderAddress func() string
	// ExternalLeader returns the leader's external address, also as message ids can hold it; zero if there is none.
	ExternalLeader func() (address string, host netip.AddrPort)
	// IsExternalHost reports whether the host of a message id may be a node's external address.
	IsExternalHost func(host netip.AddrPort) bool
	// SlaveReadEnable is shown among the settings.
	SlaveReadEnable bool
	// BrokerID returns this node's stable broker id as a replica, or 0 if it is not known.
	BrokerID func() int64
	// DeleteExpired makes this node, the leader, delete expired messages now, whatever the hour. It must be quick.
	DeleteExpired func()
	// LogRetention is as in catalog.Catalog.
	LogRetention func() time.Duration
	// Properties are the settings that this node was started with, under RocketMQ's names.
	Properties map[string]string
	// CheckSetting returns an error if a setting may not be changed to a value while the cluster runs. Otherwise it
	// returns the value in the form that all releases read.
	CheckSetting func(name, value string) (property string, err error)
}

// Processor serves RocketMQ's administration requests on one node.
type Processor struct {
	cfg      Config
	svc      *messaging.Service
	tables   *metadata.Tables
	store    Store
	catalog  catalog.Catalog
	start    time.Time
	groups   *consumergroups.Groups
	prefetch *prefetch.Waiter
}

// New returns a Processor.
func New(cfg Config) *Processor {
	if cfg.LeaderAddress == nil {
		cfg.LeaderAddress = func() string { return "" }
	}
	s := cfg.Messaging
	changes := catalog.Catalog{Tables: cfg.Tables, Commit: s.Commit, Now: s.Now, LogRetention: cfg.LogRetention}
	return &Processor{
		cfg:      cfg,
		svc:      s,
		tables:   cfg.Tables,
		store:    cfg.Store,
		catalog:  changes,
		start:    s.Now(),
		groups:   cfg.Groups,
		prefetch: &prefetch.Waiter{Queues: s.Queues, Tables: cfg.Tables, Leader: cfg.Leader},
	}
}

// handler returns the answer to a request.
type handler func(cmd *remoting.Command) *remoting.Command

func (h handler) serve(r transport.Responder, cmd *remoting.Command) { r.Reply(h(cmd)) }

// Register registers the requests at the client port's server.
func (p *Processor) Register(s *transport.Server) {
	for code, h := range map[int32]handler{
		remoting.RequestUpdateAndCreateTopic:                 p.changing(p.putTopic),
		remoting.RequestUpdateAndCreateTopicList:             p.changing(p.putTopics),
		remoting.RequestDeleteTopicInBroker:                  p.changing(p.deleteTopic),
		remoting.RequestGetTopicStatsInfo:                    p.topicStats,
		remoting.RequestUpdateAndCreateSubscriptionGroup:     p.changing(p.putGroup),
		remoting.RequestUpdateAndCreateSubscriptionGroupList: p.changing(p.putGroups),
		remoting.RequestDeleteSubscriptionGroup:              p.changing(p.deleteGroup),
		remoting.RequestGetSubscriptionGroupConfig:           p.oneGroup,
		remoting.RequestQueryTopicsByConsumer:                p.topicsOfGroup,
		remoting.RequestGetConsumeStats:                      p.consumeStats,
		remoting.RequestGetBrokerConsumeStats:                p.brokerConsumeStats,
		remoting.RequestInvokeBrokerToResetOffset:            p.changing(p.resetOffset),
		remoting.RequestQueryConsumeTimeSpan:                 p.timeSpan,
		remoting.RequestQueryCorrectionOffset:                p.correctionOffsets,
		remoting.RequestCloneGroupOffset:                     p.changing(p.cloneOffsets),
		remoting.RequestQueryConsumeQueue:                    p.consumeQueue,
		remoting.RequestUpdateBrokerConfig:                   p.changing(p.updateConfig),
		remoting.RequestDeleteExpiredCommitLog:               p.deleteExpired,
		remoting.RequestTriggerDeleteFiles:                   p.deleteExpired,
	} {
		s.Handle(code, p.prefetch.Before(p.onLeader(h.serve)))
	}
	for code, h := range map[int32]transport.Handler{
		remoting.RequestGetAllTopicConfig:               handler(p.allTopics).serve,
		remoting.RequestGetTopicConfig:                  p.cfg.Leader.Reads(p.cfg.Leader.Refuse, p.topicConfig),
		remoting.RequestUpdateAndCreateStaticTopic:      handler(refuseStaticTopic).serve,
		remoting.RequestGetSystemTopicListFromBroker:    handler(p.systemTopics).serve,
		remoting.RequestQueryTopicConsumeByWho:          handler(p.groupsOfTopic).serve,
		remoting.RequestGetAllSubscriptionGroupConfig:   handler(p.allGroups).serve,
		remoting.RequestGetBrokerRuntimeInfo:            handler(p.runtimeInfo).serve,
		remoting.RequestGetBrokerConfig:                 handler(p.brokerConfig).serve,
		remoting.RequestViewBrokerStatsData:             handler(p.brokerStats).serve,
		remoting.RequestCleanExpiredConsumeQueue:        always(success),
		remoting.RequestCleanUnusedTopic:                always(success),
		remoting.RequestGetConsumerConnectionList:       p.askingNodes(p.consumerConnections),
		remoting.RequestQuerySubscriptionByConsumer:     p.askingNodes(p.subscriptionOf),
		remoting.RequestGetProducerConnectionList:       p.askingNodes(p.producerConnections),
		remoting.RequestGetAllProducerInfo:              p.askingNodes(p.allProducers),
		remoting.RequestInvokeBrokerToGetConsumerStatus: p.waiting(p.consumerStatus),
		remoting.RequestGetConsumerRunningInfo:          p.waiting(p.callConsumer),
		remoting.RequestConsumeMessageDirectly:          p.waiting(p.callConsumer),
		remoting.RequestViewMessageByID:                 p.prefetch.Before(p.viewMessage),
		remoting.RequestQueryMessage:                    p.prefetch.Before(p.queryMessage),
	} {
		s.Handle(code, h)
	}
	for code := range liteAlternatives {
		s.Handle(code, handler(refuseLiteRequest).serve)
	}
}

// RegisterStandby registers the requests at the standby port's server. Tools take its name for a broker like any other,
// so it answers as the client port does (Whole-Broker). The exceptions are the requests that tools send to each broker
// in order to add up or append the answers.
func (p *Processor) RegisterStandby(s *transport.Server) {
	p.Register(s)
	for code, resp := range map[int32]func() *remoting.Command{
		remoting.RequestGetConsumeStats:      func() *remoting.Command { return encoded(&remoting.ConsumeStats{}) },
		remoting.RequestQueryConsumeTimeSpan: func() *remoting.Command { return encoded(&remoting.TimeSpans{}) },
		remoting.RequestViewBrokerStatsData:  func() *remoting.Command { return asJSON(remoting.BrokerStatsData{}) },
		remoting.RequestGetBrokerRuntimeInfo: p.standbyRuntimeInfo,
		remoting.RequestQueryMessage: func() *remoting.Command {
			return refusal(remoting.ResponseQueryNotFound, remarkNoMessage)
		},
	} {
		s.Handle(code, always(resp))
	}
	s.Handle(remoting.RequestInvokeBrokerToResetOffset, func(r transport.Responder, cmd *remoting.Command) {
		if h := (remoting.ResetOffsetHeader{}); h.Decode(cmd) == nil && h.QueueID < 0 {
			r.Reply(encoded(&remoting.OffsetTable{})) // consumers that were told twice would go back twice
			return
		}
		p.onLeader(p.changing(p.resetOffset).serve)(r, cmd)
	})
}

func (p *Processor) onLeader(h transport.Handler) transport.Handler {
	return p.cfg.Leader.Only(p.cfg.Leader.Refuse, h)
}

// waiting runs a handler that waits for clients or other nodes on a goroutine of its own, with its own request.
func (p *Processor) waiting(h handler) transport.Handler {
	return func(r transport.Responder, cmd *remoting.Command) {
		if owned := cmd.Clone(); !p.cfg.Leader.Go(func() { h.serve(r, owned) }) {
			answer.Busy(r)
		}
	}
}

// askingNodes is waiting for a handler that waits only for other nodes, and so never for a request that one forwarded.
func (p *Processor) askingNodes(h handler) transport.Handler {
	return func(r transport.Responder, cmd *remoting.Command) {
		if leader.Forwarded(cmd) {
			h.serve(r, cmd)
		} else {
			p.waiting(h)(r, cmd)
		}
	}
}

func always(resp func() *remoting.Command) transport.Handler {
	return func(r transport.Responder, _ *remoting.Command) { r.Reply(resp()) }
}

func success() *remoting.Command { return &remoting.Command{} }

func encoded(body interface{ Encode() []byte }) *remoting.Command {
	return &remoting.Command{Body: body.Encode()}
}

func asJSON(body any) *remoting.Command {
	text, err := json.Marshal(body)
	if err != nil {
		return result(fmt.Errorf("the answer cannot be written: %w", err))
	}
	return &remoting.Command{Body: text}
}

func refusal(code int32, format string, args ...any) *remoting.Command {
	return &remoting.Command{Code: code, Remark: fmt.Sprintf(format, args...)}
}

// result is the answer 0 if err is nil, and otherwise the refusal that answer.Of gives it.
func result(err error) *remoting.Command {
	if err == nil {
		return success()
	}
	f := answer.Of(transport.Responder{}, err)
	return &remoting.Command{Code: f.Code, Remark: f.Remark}
}

// withExt gives an answer an empty ext map, as a Java broker does for some handlers and for every exception.
func withExt(resp *remoting.Command) *remoting.Command {
	resp.Ext = []remoting.Field{}
	return resp
}

// changing gives a handler that changes the tables its time.
func (p *Processor) changing(h func(context.Context, *remoting.Command) *remoting.Command) handler {
	return func(cmd *remoting.Command) *remoting.Command {
		ctx, cancel := context.WithTimeout(p.cfg.Leader.Context(), changeTimeout)
		defer cancel()
		return h(ctx, cmd)
	}
}

// deleteExpired serves DELETE_EXPIRED_COMMITLOG and TRIGGER_DELETE_FILES. The deletion takes effect on all nodes.
func (p *Processor) deleteExpired(*remoting.Command) *remoting.Command {
	p.cfg.DeleteExpired()
	return success()
}
