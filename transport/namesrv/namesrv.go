// Package namesrv answers name-server requests: topic routes, cluster and topic lists and the
// KV table. Any node answers them, from its router and its replicated tables.
//
// Brokers don't register here: members and leaders are known from Raft and gossip. Never-Guess: a
// node that knows no leader holds route queries and then closes their connections, answers
// everything else SYSTEM_ERROR with a text that says to retry, and never says that a topic does not
// exist. Answers are those of RocketMQ 4.9.4's name server (DefaultRequestProcessor), in standard
// JSON for all clients.
package namesrv

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"raftmq/fsm/catalog"
	"raftmq/membership/route"
	"raftmq/transport"
	"raftmq/transport/guest"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"

	"github.com/hashicorp/go-hclog"
)

// Routes is the router (route.Router). Its methods don't block.
type Routes interface {
	Topic(name string) (route.Route, error)
	WholeTopic(name string) (route.Route, error)
	Clusters() ([]route.Broker, error)
	StandbyBrokers() []route.Broker
	Several() bool
	EveryGroup() (route.Route, error)
	Topics(cluster string, keep func(sysFlag int32) bool) ([]string, error)
}

// Leader forwards requests to the leader (leader.Router).
type Leader interface {
	Do(
		ctx context.Context, wait time.Duration, cmd *remoting.Command, serve leader.Service,
	) (*remoting.Command, error)
	Go(f func()) bool
}

// routeQuery answers 105. It waits for a leader if none is known, unless the query comes from one
// of RaftMQ's own tools, which try other nodes by themselves.
func (p *Processor) routeQuery(r transport.Responder, cmd *remoting.Command) {
	if err := p.admitDirect(r, cmd); err != nil {
		r.ReplyError(remoting.ResponseSystemError, err.Error())
		return
	}
	resp, err := p.topicRoute(r, cmd)
	if errors.Is(err, route.ErrNoLeader) && cmd.Get(remoting.OwnToolField) == nil && p.cfg.Spawn != nil {
		p.hold(r, cmd)
		return
	}
	p.confirm(r, cmd, resp)
}

// admitDirect refuses an application the route of a topic that is partly on RocketMQ.
func (p *Processor) admitDirect(r transport.Responder, cmd *remoting.Command) error {
	if p.cfg.Guest == nil || leader.Forwarded(cmd) || cmd.Get(remoting.OwnToolField) != nil ||
		cmd.Get(remoting.PreviewField) != nil {
		return nil
	}
	return p.cfg.Guest.AdmitDirect(cmd.GetString("topic"), r.Conn.RemoteAddr().Addr())
}

// confirm answers with resp, but asks the leader before it answers that a topic does not exist.
func (p *Processor) confirm(r transport.Responder, cmd *remoting.Command, resp *remoting.Command) {
	if resp.Code != remoting.ResponseTopicNotExist {
		r.Reply(resp)
		return
	}
	ahead := p.ahead(cmd)
	reply := func(resp *remoting.Command) {
		if resp.Code == remoting.ResponseTopicNotExist && ahead != nil {
			resp = ahead
		}
		r.Reply(resp)
	}
	if p.cfg.Leader == nil || leader.Forwarded(cmd) {
		reply(resp)
		return
	}
	request := cmd.Clone()
	if !p.cfg.Leader.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), leader.Patience)
		defer cancel()
		known, err := p.cfg.Leader.Do(ctx, leader.Patience, request, func(context.Context) bool {
			now, err := p.topicRoute(r, request) // it may have been elected since, and have the topic
			if errors.Is(err, route.ErrNoLeader) {
				return false
			}
			reply(now)
			return true
		})
		switch {
		case known != nil:
			reply(known)
		case err != nil && request.Get(remoting.OwnToolField) != nil:
			reply(resp)
		case err != nil: // there is a leader, which may have the topic
			_ = r.Conn.Close()
		}
	}) {
		reply(resp)
	}
}

// Config of New.
type Config struct {
	Routes Routes
	// ExternalRoutes answers requests that came in at an external port.
	ExternalRoutes Routes
	// ClusterID returns the value of remoting.ClusterIDField. Without it, routes lack that field.
	ClusterID func() string
	// Catalog has the KV table.
	Catalog catalog.Catalog
	// Leader answers what this node cannot: a follower learns of a new topic up to a commit
	// interval later than the client that had it created, so it asks the leader before it answers
	// that there is none (Never-Guess). nil: this node's tables decide alone.
	Leader Leader
	// Home reaches the leader of the home group, which changes the KV table. nil: this node does.
	Home Leader
	// Spawn starts a goroutine that the owner waits for; false when it is closing. nil: routes are
	// not held while no leader is known.
	Spawn func(func()) bool
	// Closing is closed when the owner begins to close: connections of held queries are closed.
	// nil: never.
	Closing <-chan struct{}
	// RetryQueues is how many queues the retry topic of a consumer group will have, if the group's
	// first heartbeat makes it. A consumer asks for that route before its first heartbeat and then
	// not again for half a minute, so it gets the future route. nil: heartbeats create no groups.
	RetryQueues func(group string) (queues int32, ok bool)
	// WithoutBrokers reports whether the route of a group's retry topic is to name no broker, for the
	// client that asks: it asks again then at each rebalance. brokerGroups are those of the route. nil: never.
	WithoutBrokers func(group string, brokerGroups []string, c *transport.Conn, language uint8) bool
	// WithReplicas reports whether the route of a topic is to list the followers as a broker of their own too, for the
	// client that asks: it can then learn its group's members without the leader. nil: never.
	WithReplicas func(topic string, c *transport.Conn, language uint8) bool
	// Broadcasts reports whether the client that asks reads a topic only with broadcasting consumers. nil: never.
	Broadcasts func(topic string, c *transport.Conn) bool
	// Properties are the settings that 319 shows. nil: none.
	Properties func() map[string]string
	// Sees reports whether a list may show a topic to the user of the request. nil: always.
	Sees   func(cmd *remoting.Command, topic string) bool
	Logger hclog.Logger
	// Guest is nil unless the node registers with RocketMQ's name servers.
	Guest *guest.Guest
}

// Processor answers the requests.
type Processor struct {
	cfg    Config
	logger hclog.Logger
	held   heldRoutes
}

// New returns a Processor.
func New(cfg Config) *Processor {
	if cfg.Logger == nil {
		cfg.Logger = hclog.NewNullLogger()
	}
	return &Processor{cfg: cfg, logger: cfg.Logger.Named("namesrv")}
}

// answer makes the answer to one request; it keeps nothing of cmd.
type answer func(cmd *remoting.Command) *remoting.Command

// answers are the requests that this package knows, besides routes.
func (p *Processor) answers() map[int32]answer {
	return map[int32]answer{
		remoting.RequestGetBrokerClusterInfo:             p.clusterInfo,
		remoting.RequestGetAllTopicListFromNameServer:    p.allTopics,
		remoting.RequestGetTopicsByCluster:               p.topicsByCluster,
		remoting.RequestGetSystemTopicListFromNameServer: p.systemTopics,
		remoting.RequestGetUnitTopicList:                 p.topicsByFlag(func(f int32) bool { return f&flagUnit != 0 }),
		remoting.RequestGetHasUnitSubTopicList: p.topicsByFlag(func(f int32) bool {
			return f&flagUnitSub != 0
		}),
		remoting.RequestGetHasUnitSubUnunitTopicList: p.topicsByFlag(func(f int32) bool {
			return f&flagUnitSub != 0 && f&flagUnit == 0
		}),
		remoting.RequestDeleteTopicInNameServer: p.deleteTopic,
		remoting.RequestPutKVConfig:             p.putKV,
		remoting.RequestGetKVConfig:             p.getKV,
		remoting.RequestDeleteKVConfig:          p.deleteKV,
		remoting.RequestGetKVListByNamespace:    p.listKV,
		remoting.RequestWipeWritePermOfBroker:   p.writePerm("wipeTopicCount"),
		remoting.RequestAddWritePermOfBroker:    p.writePerm("addTopicCount"),
		remoting.RequestGetNameServerConfig:     p.getConfig,
		remoting.RequestUpdateNameServerConfig:  p.updateConfig,
	}
}

// Register registers all handlers at a client port's server. Routes are asked by every client all the
// time and cost a few microseconds, so they are answered where they are read.
func (p *Processor) Register(s *transport.Server) {
	s.HandleInline(remoting.RequestGetRouteInfoByTopic, markRelayed(p.routeQuery))
	for code, a := range p.answers() {
		s.Handle(code, markRelayed(func(r transport.Responder, cmd *remoting.Command) { r.Reply(a(cmd)) }))
	}
}

func refuse(code int32, remark string) *remoting.Command {
	return &remoting.Command{Code: code, Remark: remark}
}

// unknown answers a request that this node cannot serve now.
func unknown(err error) *remoting.Command {
	switch {
	case errors.Is(err, route.ErrCatchingUp):
		return refuse(remoting.ResponseSystemError,
			"this node has just started and is still catching up with its leader, retry in a moment or ask another "+
				"node")
	case errors.Is(err, route.ErrNoLeader):
		return refuse(remoting.ResponseSystemError,
			"no leader is known: an election is under way or this node is cut off from the majority, retry in a "+
				"moment or ask another node")
	}
	return refuse(remoting.ResponseSystemError, err.Error())
}

// getConfig answers 319.
func (p *Processor) getConfig(*remoting.Command) *remoting.Command {
	var b strings.Builder
	if p.cfg.Properties != nil {
		props := p.cfg.Properties()
		for _, k := range slices.Sorted(maps.Keys(props)) {
			fmt.Fprintf(&b, "%s=%s\n", k, oneLine.Replace(props[k]))
		}
	}
	return &remoting.Command{Body: []byte(b.String())}
}

// oneLine keeps a value from ending its line (java.util.Properties' escapes).
var oneLine = strings.NewReplacer("\\", `\\`, "\n", `\n`, "\r", `\r`)

// updateConfig answers 318: settings are flags.
func (p *Processor) updateConfig(*remoting.Command) *remoting.Command {
	return refuse(remoting.ResponseSystemError,
		"the name server part of a raftmq node has no settings that can be changed at run time: change the flag or "+
			"the configuration file and restart the node")
}
