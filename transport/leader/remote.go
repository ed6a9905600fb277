package leader

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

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
	// maxCallBytes leaves room in a frame for its header. The leader closes a connection that sends a larger frame, and
	// with it the calls of all other clients.
	maxCallBytes = remoting.MaxFrameSize - 64<<10
)

// Errors of Remote.Do, beside ErrNoLeader.
var (
	ErrOverloaded     = errors.New("too many calls are on their way to the leader; retry in a moment")
	ErrEarlierRelease = errors.New("the leader runs a release that does not take forwarded calls")
	ErrTooLarge       = errors.New("the call is too large to be forwarded to the leader")
	ErrNotSent        = errors.New("the leader cannot be reached; retry in a moment")
)

// Call is a call that only the leader can answer.
type Call struct {
	Name string
	// Waits is set if the leader may keep the call for seconds. Such calls have a connection of their own, and are
	// cancelled at the leader when their context ends.
	Waits bool
	// Local runs the call on this node. It returns false if this node does not lead; the call is then repeated.
	Local func(ctx context.Context) bool
	// Request encodes the call for another node. It is called for each attempt, after Name was read.
	Request func() []byte
	// Patience, if not 0, is for a call that could go to another broker group. It ends with ErrNotSent if no leader has
	// got it by then.
	Patience time.Duration

	sent bool // a leader may have run it
}

// Remote takes calls to the leader for a front end that has no remoting frame to forward. The front end encodes the
// call and its answer, and the same code runs it on the leader, whichever node has the client.
type Remote struct {
	router       *Router
	short, waits remoteLink
	forwarded    atomic.Uint64
	lastID       atomic.Uint64

	served  atomic.Int64
	waiting sync.Map // waitingCall → context.CancelFunc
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
	local := func(ctx context.Context) bool {
		call.sent = true
		return call.Local(ctx)
	}
	forward := func() bool {
		var resp *remoting.Command
		if resp, err = r.forward(ctx, call); err == nil && resp.Code != remoting.ResponseServiceNotAvailable {
			answer, err = answerOf(resp)
		} else if !errors.Is(err, ErrOverloaded) && !errors.Is(err, ErrTooLarge) {
			err = nil
			return false
		}
		return true
	}
	if call.Patience > 0 {
		switch {
		case r.router.reach(ctx, time.After(call.Patience), passPause, local, forward):
			return answer, err
		case ctx.Err() != nil || r.router.ctx.Err() != nil:
			return nil, ErrNoLeader
		case !call.sent:
			return nil, ErrNotSent
		}
	}
	if !r.router.reach(ctx, nil, passPause, local, forward) {
		return nil, ErrNoLeader
	}
	return answer, err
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
	case remoting.ResponseRequestCodeNotSupported:
		return nil, ErrEarlierRelease
	}
	return nil, fmt.Errorf("the leader refused the forwarded call: %s", resp.Remark)
}

type outcome struct {
	resp *remoting.Command
	err  error
}

// forward sends a call to the leader once.
func (r *Remote) forward(ctx context.Context, call *Call) (*remoting.Command, error) {
	link := &r.short
	cmd := &remoting.Command{Code: remoting.RequestForwardedCall, Serialize: remoting.SerializeRocketMQ}
	cmd.Set(remoting.TermField, strconv.FormatUint(r.router.State().Term, 10))
	if cmd.Set(remoting.CallField, call.Name); call.Waits {
		link = &r.waits
		cmd.Set(remoting.CallIDField, strconv.FormatUint(r.lastID.Add(1), 10))
	}
	if link.calls.Add(1) > maxForwarded {
		link.calls.Add(-1)
		return nil, ErrOverloaded
	}
	if cmd.Body = call.Request(); len(cmd.Body) > maxCallBytes {
		link.calls.Add(-1)
		return nil, ErrTooLarge
	}
	done, changed := make(chan outcome, 1), r.router.changed()
	if !link.Send(cmd, func(resp *remoting.Command, err error) {
		if link.calls.Add(-1); err == nil {
			resp = resp.Clone()
		}
		done <- outcome{resp, err}
	}) {
		link.calls.Add(-1)
		return nil, ErrNoLeader
	}
	call.sent = true
	r.forwarded.Add(1)
	for {
		select {
		case got := <-done:
			return got.resp, got.err
		case <-changed:
			changed = r.router.changed()
			link.LeaderChanged()
		case <-ctx.Done():
			if call.Waits {
				return link.cancel(cmd.GetString(remoting.CallIDField), done)
			}
			return nil, ctx.Err()
		}
	}
}

// cancel ends a call that waits at the leader. It still returns the answer, which may have crossed the request.
func (l *remoteLink) cancel(id string, done <-chan outcome) (*remoting.Command, error) {
	cmd := &remoting.Command{Code: remoting.RequestForwardedCall, Serialize: remoting.SerializeRocketMQ}
	cmd.Set(remoting.CallIDField, id)
	l.Send(cmd, func(*remoting.Command, error) {}) // if the connection is gone, so is the call
	select {
	case got := <-done:
		return got.resp, got.err
	case <-time.After(remoteLastAnswers):
		return nil, context.Canceled
	}
}

// Serve runs a forwarded call on the leader. ctx ends when the node that sent it is gone, or has cancelled it. leads
// is false if this node does not lead; the other node then repeats the call.
type Serve func(ctx context.Context, name string, request []byte) (answer []byte, leads bool, err error)

type termKey struct{}

// ForwardedIn returns the leader's term as the node knew it that has forwarded the call with this context. It returns 0
// for a call that was not forwarded, or by a node of 0.3.
func ForwardedIn(ctx context.Context) uint64 {
	term, _ := ctx.Value(termKey{}).(uint64)
	return term
}

// waitingCall names a forwarded call that may be cancelled.
type waitingCall struct {
	conn uint64
	id   string
}

// Register makes a server run the calls that other nodes forward. Each call gets a goroutine.
func (r *Remote) Register(s *transport.Server, serve Serve) {
	s.HandleInline(remoting.RequestForwardedCall, func(reply transport.Responder, cmd *remoting.Command) {
		name := cmd.GetString(remoting.CallField)
		key := waitingCall{reply.Conn.ID(), cmd.GetString(remoting.CallIDField)}
		if name == "" {
			if cancel, ok := r.waiting.Load(key); ok {
				cancel.(context.CancelFunc)()
			}
			reply.Reply(&remoting.Command{})
			return
		}
		ctx, end := r.begin(reply.Conn, key)
		if term, err := strconv.ParseUint(cmd.GetString(remoting.TermField), 10, 64); err == nil {
			ctx = context.WithValue(ctx, termKey{}, term)
		}
		request := bytes.Clone(cmd.Body)
		switch {
		case r.served.Load() > maxServed:
			reply.ReplyError(remoting.ResponseSystemBusy, ErrOverloaded.Error())
		case r.router.Leads() && r.router.Spawn(func() {
			defer end()
			growStack(0)
			reply.Reply(responseOf(serve(ctx, name, request)))
		}):
			return
		default:
			reply.Reply(responseOf(nil, false, nil))
		}
		end()
	})
}

// begin returns the context of a forwarded call, and what must be called at its end.
func (r *Remote) begin(conn *transport.Conn, key waitingCall) (_ context.Context, end func()) {
	r.served.Add(1)
	if key.id == "" {
		return conn.Context(), func() { r.served.Add(-1) }
	}
	ctx, cancel := context.WithCancel(conn.Context())
	r.waiting.Store(key, cancel)
	return ctx, func() {
		r.waiting.Delete(key)
		cancel()
		r.served.Add(-1)
	}
}

func responseOf(answer []byte, leads bool, err error) *remoting.Command {
	switch {
	case err != nil:
		return &remoting.Command{Code: remoting.ResponseSystemError, Remark: err.Error()}
	case !leads:
		return &remoting.Command{Code: remoting.ResponseServiceNotAvailable, Remark: ErrNotLeader.Error()}
	}
	return &remoting.Command{Body: answer}
}
