// Package clientcall finds a client on any node of a group and calls it. It checks transactions, notifies consumers,
// delivers replies, and sends the requests of tools to consumers.
//
// Each node knows only the clients that are connected to it. Consumers send heartbeats to all brokers of their last
// route, producers only to the leader, and both fetch routes every 30 s. So a node that has just started or become the
// leader lacks clients that other nodes still know. It asks those nodes, and has them forward its calls.
package clientcall

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/metadata"
	"raftmq/membership/clients"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/auth"
	"raftmq/transport/auth/guard"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"

	"github.com/hashicorp/go-hclog"
	lru "github.com/hashicorp/golang-lru/v2"
)

const (
	// learnTime is for how long after its start a node may not know all clients, which send heartbeats every 30 s.
	learnTime = 35 * time.Second
	// followTime is the same for a new leader and its producers, which must first fetch a new route.
	followTime = 65 * time.Second
	// askWhere is how long other nodes may take to say which clients they have.
	askWhere = 500 * time.Millisecond
	// askClient is how long a client may take to answer a request.
	askClient = 10 * time.Second
)

// Config describes Calls. All fields are required.
type Config struct {
	Clients *clients.Registry
	Tables  *metadata.Tables
	Access  *auth.Access
	// Leader runs the goroutines that wait, and ends them when it stops.
	Leader *leader.Router
	// Nodes returns the client addresses of this broker group's other nodes, and OtherGroups those of the living nodes
	// of other groups; it is called only if there are several. Ask sends a request to one of them.
	Nodes, OtherGroups func() []string
	Ask                func(ctx context.Context, addr string, cmd *remoting.Command) (*remoting.Command, error)
	Now                func() time.Time
	Logger             hclog.Logger
}

// Calls calls the clients of one group of nodes. Its methods may be called from any goroutine.
type Calls struct {
	cfg        Config
	start      time.Time
	leadsSince atomic.Pointer[time.Time] // nil if this node has never led

	notifier    notifier
	awaited     awaited
	consumerIDs sharedAnswers
	producersOf *lru.Cache[string, remoteProducers]
	retryLimits *lru.Cache[consumerOn, retryLimit]
	silentSince sync.Map // the address of a node → time.Time
	inquiries   inquiries
	tellEvicted atomic.Pointer[func([]Eviction)]
}

// New returns Calls.
func New(cfg Config) *Calls {
	c := &Calls{cfg: cfg, start: cfg.Now()}
	c.notifier.pausing = map[string]bool{}
	c.awaited.topics = map[string][]string{}
	c.inquiries.byHalf = map[int64]inquiry{}
	c.producersOf, _ = lru.New[string, remoteProducers](maxLocatedGroups) // it fails only for a size below 1
	c.retryLimits, _ = lru.New[consumerOn, retryLimit](maxRetryLimits)
	return c
}

// Register registers the requests by which other nodes reach this node's clients.
func (c *Calls) Register(s *transport.Server) {
	s.Handle(remoting.RequestForwardReply, c.forwardReply)
	s.Handle(remoting.RequestForwardToClient, c.forwardToClient)
}

// BecameLeader notes that this node has begun to lead.
func (c *Calls) BecameLeader() {
	now := c.cfg.Now()
	c.leadsSince.Store(&now)
	c.inquiries.forget() // other leaders may have asked since
}

// JustStarted reports whether some clients may not have sent a heartbeat since this node started.
func (c *Calls) JustStarted() bool { return c.cfg.Now().Sub(c.start) < learnTime }

// OthersMayKnow reports whether other nodes may know clients that this one does not. known says whether it knows some
// of those that are looked for.
func (c *Calls) OthersMayKnow(known bool) bool {
	at := c.leadsSince.Load()
	return !known || c.JustStarted() || at != nil && c.cfg.Now().Sub(*at) < followTime
}

// NodeAnswer is what another node has answered.
type NodeAnswer struct {
	Addr string
	*remoting.Command
}

// AskNodes sends a request with ext fields, as name and value in turn, to this broker group's other nodes, which
// answer it from what they know themselves. It returns the successful answers that came within the limit.
func (c *Calls) AskNodes(limit time.Duration, code int32, fields ...string) []NodeAnswer {
	answers, _ := c.askThese(c.cfg.Nodes(), limit, forwarded(code, fields...), false)
	return slices.DeleteFunc(answers, func(a NodeAnswer) bool { return a.Code != remoting.ResponseSuccess })
}

// askThese sends a request to some nodes at once. With firstSuccess, it waits for no answer after a success. It also
// returns the nodes that have neither answered nor failed within the limit.
func (c *Calls) askThese(
	nodes []string, limit time.Duration, request *remoting.Command, firstSuccess bool,
) (answers []NodeAnswer, late []string) {
	ctx, cancel := context.WithTimeout(c.cfg.Leader.Context(), limit)
	defer cancel()
	var wg sync.WaitGroup
	var mu sync.Mutex
	for _, addr := range nodes {
		wg.Go(func() {
			resp, err := c.cfg.Ask(ctx, addr, request.Clone())
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				c.cfg.Logger.Debug("could not reach a node", "address", addr, "error", err)
				if ctx.Err() != nil {
					late = append(late, addr)
				}
				return
			}
			answers = append(answers, NodeAnswer{addr, resp})
			if firstSuccess && resp.Code == remoting.ResponseSuccess {
				cancel()
			}
		})
	}
	wg.Wait()
	return answers, late
}

// request returns a request with ext fields, as name and value in turn.
func request(code int32, fields ...string) *remoting.Command {
	cmd := &remoting.Command{Code: code}
	for pair := range slices.Chunk(fields, 2) {
		cmd.Set(pair[0], pair[1])
	}
	return cmd
}

// forwarded returns a request that another node answers without asking further nodes.
func forwarded(code int32, fields ...string) *remoting.Command {
	return leader.Forward(request(code, fields...))
}

// wrap returns the request by which another node forwards cmd to a client of a group, or to any if id is "".
func wrap(group, id string, cmd *remoting.Command) *remoting.Command {
	wrapped := &remoting.Command{Code: remoting.RequestForwardToClient, Ext: slices.Clone(cmd.Ext), Body: cmd.Body}
	wrapped.Set(remoting.ForwardCodeField, strconv.Itoa(int(cmd.Code)))
	wrapped.Set(remoting.ForwardGroupField, group)
	wrapped.Set(remoting.ForwardClientField, id)
	return wrapped
}

// unwrap returns an owned copy of the request to a client that another node's request carries.
func unwrap(wrapped *remoting.Command, code int32) *remoting.Command {
	owned := wrapped.Clone()
	ext := slices.DeleteFunc(forClient(owned.Ext), func(f remoting.Field) bool {
		return f.Key == remoting.ForwardClientField || f.Key == remoting.ForwardGroupField ||
			f.Key == remoting.ForwardCodeField
	})
	return &remoting.Command{Code: code, Ext: ext, Body: owned.Body}
}

// forClient leaves out the fields that are only for nodes. A client must not get the signature of a node or of another
// client, with which it could send a request as that user.
func forClient(ext []remoting.Field) []remoting.Field {
	return slices.DeleteFunc(slices.Clone(ext), func(f remoting.Field) bool {
		return f.Key == leader.ForwardedField || guard.IsField(f.Key)
	})
}

// forwardToClient serves RequestForwardToClient.
func (c *Calls) forwardToClient(r transport.Responder, cmd *remoting.Command) {
	name, id := cmd.GetString(remoting.ForwardGroupField), cmd.GetString(remoting.ForwardClientField)
	text := cmd.GetString(remoting.ForwardCodeField)
	number, _ := strconv.ParseInt(text, 10, 32)
	call, sent := unwrap(cmd, int32(number)), false
	switch code, several := call.Code, c.cfg.Tables.Directory().Several(); {
	case code == remoting.RequestCheckTransactionState:
		var half record.Message
		_, err := record.Decode(call.Body, &half)
		sent = err == nil && c.forwardCheck(Producer{id, cmd.GetString(forwardAddressField)},
			cmd.GetString(forwardBrokerGroupField), name, &half)
	case code == remoting.RequestGetProducerConnectionList && several:
		answer.JSON(r, c.routedProducers(name))
		return
	case code == remoting.RequestPushReplyMessageToClient && several: // only asks whether the requester is here
		_, _, sent = c.requester(id)
	case code == forwardEvictions:
		sent = c.evictHere(call.Body)
	case code == remoting.RequestResetConsumerClientOffset:
		sent = slices.ContainsFunc(c.cfg.Clients.Members(name), func(m clients.Client) bool {
			return (id == "" || m.ID == id) && tell(m, call) == nil
		})
	case code == remoting.RequestGetConsumerStatusFromClient:
		if m, ok := c.Group(name).Member(id); ok {
			c.answerLater(r, func() *remoting.Command { return m.ask(askOffsets, call) })
			return
		}
	default:
		r.ReplyError(remoting.ResponseRequestCodeNotSupported, "request "+text+" is not passed on to clients")
		return
	}
	if !sent {
		r.ReplyError(remoting.ResponseConsumerNotOnline, "no client "+id+" of group "+name+" is connected to this node")
		return
	}
	answer.Success(r)
}

// answerLater answers with the result of a function that may wait for a client.
func (c *Calls) answerLater(r transport.Responder, wait func() *remoting.Command) {
	if !c.cfg.Leader.Go(func() { r.Reply(wait()) }) {
		answer.Busy(r)
	}
}
