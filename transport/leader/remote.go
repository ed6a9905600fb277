package leader

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"raftmq/fsm/raftnode"
	"raftmq/transport"
	"raftmq/transport/remoting"
)

const (
	// remoteLastAnswers is how long a former leader may take to answer the calls that it was sent.
	remoteLastAnswers = 250 * time.Millisecond
	// maxForwarded bounds the calls on each of the two connections. A server stops reading from a connection on which
	// it owes 8,192 answers.
	maxForwarded = 8000
	// maxServed bounds the forwarded calls that a leader runs at once.
	maxServed = 64 << 10
)

// ErrOverloaded is the error of a call that was not forwarded or not run, because too many are under way.
var ErrOverloaded = errors.New("too many calls are on their way to the leader; retry in a moment")

// Call is a call that only the leader can answer.
type Call struct {
	Name string
	// Waits is set if the leader may keep the call for seconds. Such calls have a connection of their own.
	Waits bool
	// Local runs the call on this node. It returns false if this node does not lead; the call is then repeated.
	Local func(ctx context.Context) bool
	// Request encodes the call for another node. It is called for each attempt.
	Request func() []byte
}

// Remote takes calls to the leader for a front end that has no remoting frame to forward. The front end encodes the
// call and its answer, and the same code runs it on the leader, whichever node has the client.
type Remote struct {
	router       *Router
	short, waits remoteLink
	served       atomic.Int64
	forwarded    atomic.Uint64
}

type remoteLink struct {
	*Link
	calls atomic.Int64
}

// NewRemote returns a Remote that connects to the leader as link says. Close must follow.
func NewRemote(router *Router, link LinkConfig) *Remote {
	link.LastAnswers = remoteLastAnswers
	r := &Remote{router: router}
	r.short.Link, r.waits.Link = NewLink(link), NewLink(link)
	return r
}

// Close ends the connections to the leader.
func (r *Remote) Close() error { return errors.Join(r.short.Close(), r.waits.Close()) }

// Forwarded is the number of calls that were sent to another node.
func (r *Remote) Forwarded() uint64 { return r.forwarded.Load() }

// Do has the leader run a call, and holds the call through an election until ctx ends (ErrNoLeader). It returns the
// answer of another node, or nil if call.Local has run. A call whose answer was lost is repeated.
func (r *Remote) Do(ctx context.Context, call *Call) (answer []byte, err error) {
	for {
		s := r.router.cfg.Raft.State()
		if s.Ready && call.Local(ctx) {
			return nil, nil
		}
		changed, pause := r.router.changed(), retryPause
		if s.Role != raftnode.Leader && s.LeaderID != "" {
			resp, err := r.forward(ctx, call)
			switch {
			case errors.Is(err, ErrOverloaded):
				return nil, err
			case err == nil && resp.Code != remoting.ResponseServiceNotAvailable:
				return answerOf(resp)
			}
			pause = passPause
		}
		select {
		case <-changed:
		case <-time.After(pause):
		case <-ctx.Done():
			return nil, ErrNoLeader
		case <-r.router.ctx.Done():
			return nil, ErrNoLeader
		}
	}
}

func answerOf(resp *remoting.Command) ([]byte, error) {
	switch resp.Code {
	case remoting.ResponseSuccess:
		if resp.Body == nil {
			return []byte{}, nil
		}
		return resp.Body, nil
	case remoting.ResponseSystemBusy:
		return nil, ErrOverloaded
	}
	return nil, fmt.Errorf("the leader refused the forwarded call: %s", resp.Remark)
}

// forward sends a call to the leader once.
func (r *Remote) forward(ctx context.Context, call *Call) (*remoting.Command, error) {
	link := &r.short
	if call.Waits {
		link = &r.waits
	}
	if link.calls.Add(1) > maxForwarded {
		link.calls.Add(-1)
		return nil, ErrOverloaded
	}
	type result struct {
		resp *remoting.Command
		err  error
	}
	done := make(chan result, 1)
	changed := r.router.changed()
	if !link.Send(&remoting.Command{
		Code:      remoting.RequestForwardedCall,
		Serialize: remoting.SerializeRocketMQ,
		Ext:       []remoting.Field{{Key: remoting.CallField, Value: []byte(call.Name)}},
		Body:      call.Request(),
	}, func(resp *remoting.Command, err error) {
		if link.calls.Add(-1); err == nil {
			resp = resp.Clone()
		}
		done <- result{resp, err}
	}) {
		link.calls.Add(-1)
		return nil, ErrNoLeader
	}
	r.forwarded.Add(1)
	for {
		select {
		case got := <-done:
			return got.resp, got.err
		case <-changed:
			changed = r.router.changed()
			link.LeaderChanged()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// Serve runs a forwarded call on the leader. ctx ends when the node that sent it is gone. leads is false if this node
// does not lead; the other node then repeats the call.
type Serve func(ctx context.Context, name string, request []byte) (answer []byte, leads bool, err error)

// Register makes a server run the calls that other nodes forward. Each call gets a goroutine.
func (r *Remote) Register(s *transport.Server, serve Serve) {
	s.HandleInline(remoting.RequestForwardedCall, func(reply transport.Responder, cmd *remoting.Command) {
		if !r.router.Leads() {
			reply.ReplyError(remoting.ResponseServiceNotAvailable, ErrNotLeader.Error())
			return
		}
		name, request := cmd.GetString(remoting.CallField), append([]byte(nil), cmd.Body...)
		if r.served.Add(1) > maxServed {
			r.served.Add(-1)
			reply.ReplyError(remoting.ResponseSystemBusy, ErrOverloaded.Error())
		} else if !r.router.Spawn(func() { r.serve(reply, serve, name, request) }) {
			r.served.Add(-1)
			reply.ReplyError(remoting.ResponseServiceNotAvailable, ErrNotLeader.Error())
		}
	})
}

func (r *Remote) serve(reply transport.Responder, serve Serve, name string, request []byte) {
	defer r.served.Add(-1)
	switch answer, leads, err := serve(connContext{context.Background(), reply.Conn}, name, request); {
	case err != nil:
		reply.ReplyError(remoting.ResponseSystemError, err.Error())
	case !leads:
		reply.ReplyError(remoting.ResponseServiceNotAvailable, ErrNotLeader.Error())
	default:
		reply.Reply(&remoting.Command{Body: answer})
	}
}

// connContext ends with a connection.
type connContext struct {
	context.Context
	conn *transport.Conn
}

func (c connContext) Done() <-chan struct{} { return c.conn.Done() }

func (c connContext) Err() error {
	select {
	case <-c.conn.Done():
		return context.Canceled
	default:
		return nil
	}
}
