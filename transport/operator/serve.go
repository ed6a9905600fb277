package operator

import (
	"context"
	"errors"

	"raftmq/fsm/lite"
	"raftmq/fsm/messaging"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/api"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
)

// Serve registers handlers on a server. Each request runs on a goroutine of its own, on the node that the declaration
// of its operation names. Its context ends with the connection, so a request that waits for a leader is not carried out
// after its caller has given up.
func (o *Service) Serve(s *transport.Server, handlers ...api.Handler) {
	for _, h := range handlers {
		s.Handle(h.Code, func(r transport.Responder, cmd *remoting.Command) {
			cmd = cmd.Clone()
			started := o.cfg.Spawn(func(ctx context.Context) {
				ctx, cancel := context.WithTimeout(ctx, requestTimeout)
				defer cancel()
				stop := cancelWhen(r.Conn.Done(), cancel)
				defer stop()
				o.serveOrForward(ctx, h, r, cmd)
			})
			if !started {
				r.ReplyError(remoting.ResponseServiceNotAvailable, "this node is stopping")
			}
		})
	}
}

func (o *Service) serveOrForward(ctx context.Context, h api.Handler, r transport.Responder, cmd *remoting.Command) {
	if h.ServedBy == api.AskedNode {
		serveHere(ctx, h, r, cmd)
		return
	}
	router := o.cfg.Leader
	if h.ServedBy == api.HomeLeader {
		router = o.cfg.Home
	}
	resp, err := router.Do(ctx, leaderTimeout, cmd, func(ctx context.Context) bool {
		serveHere(ctx, h, r, cmd)
		return true
	})
	switch {
	case err != nil:
		r.ReplyError(remoting.ResponseServiceNotAvailable, err.Error())
	case resp != nil:
		r.Reply(resp)
	}
}

func serveHere(ctx context.Context, h api.Handler, r transport.Responder, cmd *remoting.Command) {
	body, err := h.Serve(auth.For(ctx, cmd), cmd.Body)
	if h.Idempotent && messaging.ForNextLeader(err) {
		answer.Result(r, err)
		return
	}
	if h.Idempotent && errors.Is(err, lite.ErrNotReady) { // A new leader's index needs a moment.
		r.ReplyError(remoting.ResponseServiceNotAvailable, err.Error())
		return
	}
	if err != nil {
		r.ReplyError(remoting.ResponseSystemError, err.Error())
		return
	}
	r.Reply(&remoting.Command{Body: body})
}

// cancelWhen calls cancel when done is closed, until stop is called.
func cancelWhen(done <-chan struct{}, cancel context.CancelFunc) (stop func()) {
	ended := make(chan struct{})
	go func() {
		select {
		case <-done:
			cancel()
		case <-ended:
		}
	}()
	return func() { close(ended) }
}
