// Package mqadmin serves the administration requests of RocketMQ's mqadmin and dashboard, and the lists, resets and
// resends that RaftMQ's own tools ask for. The leader serves changes and the answers that must be up to date; other
// nodes forward those requests to it. DESIGN.md lists the request codes.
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
	"raftmq/fsm/retention"
	"raftmq/membership/clients"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/auth"
	"raftmq/transport/clientcall"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// changeTimeout bounds how long a change may take. Tools wait for 5 s or more.
const changeTimeout = 4 * time.Second

// Config describes an Admin. A field is required unless it has a default in parentheses.
type Config struct {
	Messaging *messaging.Service
	Tables    *metadata.Tables // only read
	Store     *store.Store     // only read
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
	// Purge is retention.Topics.Purge, and LogRetention is as in catalog.Catalog.
	Purge        func(ctx context.Context, topic string, dryRun bool) (retention.Purged, error)
	LogRetention func() time.Duration
	// Properties are the settings that this node was started with, under RocketMQ's names.
	Properties map[string]string
	// CheckSetting returns an error if a setting may not be changed to a value while the cluster runs. Otherwise it
	// returns the value in the form that all releases read.
	CheckSetting func(name, value string) (property string, err error)
	// Down reports whether another broker group is down. With nil, none ever is.
	Down func(brokerGroup string) bool
}

// Admin serves the administration requests of one group.
type Admin struct {
	cfg          Config
	svc          *messaging.Service
	tables       *metadata.Tables
	store        *store.Store
	catalog      catalog.Catalog
	start        time.Time
	sortedTopics topicList
}

// New returns an Admin.
func New(cfg Config) *Admin {
	if cfg.LeaderAddress == nil {
		cfg.LeaderAddress = func() string { return "" }
	}
	s := cfg.Messaging
	changes := catalog.Catalog{Tables: cfg.Tables, Commit: s.Commit, Now: s.Now, LogRetention: cfg.LogRetention}
	return &Admin{cfg: cfg, svc: s, tables: cfg.Tables, store: cfg.Store, catalog: changes, start: s.Now()}
}

// handler returns the answer to a request.
type handler func(cmd *remoting.Command) *remoting.Command

func (h handler) serve(r transport.Responder, cmd *remoting.Command) { r.Reply(h(cmd)) }

// Register registers the requests at the client port's server.
func (a *Admin) Register(s *transport.Server) {
	for code, h := range map[int32]handler{
		remoting.RequestUpdateAndCreateTopic:                 a.changing(a.putTopic),
		remoting.RequestUpdateAndCreateTopicList:             a.changing(a.putTopics),
		remoting.RequestDeleteTopicInBroker:                  a.changing(a.deleteTopic),
		remoting.RequestGetTopicStatsInfo:                    a.topicStats,
		remoting.RequestUpdateAndCreateSubscriptionGroup:     a.changing(a.putGroup),
		remoting.RequestUpdateAndCreateSubscriptionGroupList: a.changing(a.putGroups),
		remoting.RequestDeleteSubscriptionGroup:              a.changing(a.deleteGroup),
		remoting.RequestGetSubscriptionGroupConfig:           a.oneGroup,
		remoting.RequestQueryTopicsByConsumer:                a.topicsOfGroup,
		remoting.RequestGetConsumeStats:                      a.consumeStats,
		remoting.RequestGetBrokerConsumeStats:                a.brokerConsumeStats,
		remoting.RequestInvokeBrokerToResetOffset:            a.changing(a.resetOffset),
		remoting.RequestQueryConsumeTimeSpan:                 a.timeSpan,
		remoting.RequestQueryCorrectionOffset:                a.correctionOffsets,
		remoting.RequestCloneGroupOffset:                     a.changing(a.cloneOffsets),
		remoting.RequestQueryConsumeQueue:                    a.consumeQueue,
		remoting.RequestUpdateBrokerConfig:                   a.changing(a.updateConfig),
		remoting.RequestDeleteExpiredCommitLog:               a.deleteExpired,
		remoting.RequestTriggerDeleteFiles:                   a.deleteExpired,
	} {
		s.Handle(code, a.onLeader(h.serve))
	}
	for code, h := range map[int32]transport.Handler{
		remoting.RequestGetAllTopicConfig:               handler(a.allTopics).serve,
		remoting.RequestGetTopicConfig:                  a.cfg.Leader.Reads(a.cfg.Leader.Refuse, a.topicConfig),
		remoting.RequestGetSystemTopicListFromBroker:    handler(a.systemTopics).serve,
		remoting.RequestQueryTopicConsumeByWho:          handler(a.groupsOfTopic).serve,
		remoting.RequestGetAllSubscriptionGroupConfig:   handler(a.allGroups).serve,
		remoting.RequestGetBrokerRuntimeInfo:            handler(a.runtimeInfo).serve,
		remoting.RequestGetBrokerConfig:                 handler(a.brokerConfig).serve,
		remoting.RequestViewBrokerStatsData:             handler(a.brokerStats).serve,
		remoting.RequestCleanExpiredConsumeQueue:        always(success),
		remoting.RequestCleanUnusedTopic:                always(success),
		remoting.RequestGetConsumerConnectionList:       a.askingNodes(a.consumerConnections),
		remoting.RequestQuerySubscriptionByConsumer:     a.askingNodes(a.subscriptionOf),
		remoting.RequestGetProducerConnectionList:       a.askingNodes(a.producerConnections),
		remoting.RequestGetAllProducerInfo:              a.askingNodes(a.allProducers),
		remoting.RequestInvokeBrokerToGetConsumerStatus: a.waiting(a.consumerStatus),
		remoting.RequestGetConsumerRunningInfo:          a.waiting(a.callConsumer),
		remoting.RequestConsumeMessageDirectly:          a.waiting(a.callConsumer),
		remoting.RequestViewMessageByID:                 a.viewMessage,
		remoting.RequestQueryMessage:                    a.queryMessage,
	} {
		s.Handle(code, h)
	}
}

// RegisterStandby registers the requests at the standby port's server. Tools take its name for a broker like any other,
// so it answers as the client port does (Whole-Broker). The exceptions are the requests that tools send to each broker
// in order to add up or append the answers.
func (a *Admin) RegisterStandby(s *transport.Server) {
	a.Register(s)
	for code, resp := range map[int32]func() *remoting.Command{
		remoting.RequestGetConsumeStats:      func() *remoting.Command { return encoded(&remoting.ConsumeStats{}) },
		remoting.RequestQueryConsumeTimeSpan: func() *remoting.Command { return encoded(&remoting.TimeSpans{}) },
		remoting.RequestViewBrokerStatsData:  func() *remoting.Command { return asJSON(remoting.BrokerStatsData{}) },
		remoting.RequestGetBrokerRuntimeInfo: a.standbyRuntimeInfo,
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
		a.onLeader(a.changing(a.resetOffset).serve)(r, cmd)
	})
}

func (a *Admin) onLeader(h transport.Handler) transport.Handler {
	return a.cfg.Leader.Only(a.cfg.Leader.Refuse, h)
}

// waiting runs a handler that waits for clients or other nodes on a goroutine of its own, with its own request.
func (a *Admin) waiting(h handler) transport.Handler {
	return func(r transport.Responder, cmd *remoting.Command) {
		if owned := cmd.Clone(); !a.cfg.Leader.Go(func() { h.serve(r, owned) }) {
			answer.Busy(r)
		}
	}
}

// askingNodes is waiting for a handler that waits only for other nodes, and so never for a request that one forwarded.
func (a *Admin) askingNodes(h handler) transport.Handler {
	return func(r transport.Responder, cmd *remoting.Command) {
		if leader.Forwarded(cmd) {
			h.serve(r, cmd)
		} else {
			a.waiting(h)(r, cmd)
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
func (a *Admin) changing(h func(context.Context, *remoting.Command) *remoting.Command) handler {
	return func(cmd *remoting.Command) *remoting.Command {
		ctx, cancel := context.WithTimeout(a.cfg.Leader.Context(), changeTimeout)
		defer cancel()
		return h(ctx, cmd)
	}
}

// deleteExpired serves DELETE_EXPIRED_COMMITLOG and TRIGGER_DELETE_FILES. The deletion takes effect on all nodes.
func (a *Admin) deleteExpired(*remoting.Command) *remoting.Command {
	a.cfg.DeleteExpired()
	return success()
}
