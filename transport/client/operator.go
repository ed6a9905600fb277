package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// ErrNoNode: the server at the address does not know RaftMQ's own requests.
var ErrNoNode = errors.New("this is not a RaftMQ node: it does not know the status request")

// Refusal is a node's answer that it does not carry out an operator's request. Its text is for
// operators.
type Refusal struct {
	Code   int32
	Remark string
	Cause  string // see CauseOf
}

func (e *Refusal) Error() string { return e.Remark }

// Is makes a node that finds no leader an ErrNoLeader.
func (e *Refusal) Is(target error) bool {
	return target == ErrNoLeader && e.Code == remoting.ResponseServiceNotAvailable
}

// usersNotKnownYet reports whether a node has refused a request because it has not caught up with the users.
func (e *Refusal) usersNotKnownYet() bool {
	cause, _ := CauseOf(e)
	return e.Code == remoting.ResponseServiceNotAvailable && cause == remoting.CauseAccessDenied
}

// ErrUnknownRequest is wrapped by the error of an operator's request that a node of an earlier release gets.
var ErrUnknownRequest = errors.New("it does not know request")

// lineEnd ends the bodies of operators' requests, where it has no meaning: an HTTP server answers
// an invalid request only after the end of a line.
var lineEnd = []byte("\r\n\r\n")

// NodeStatus requests the status of the node at addr.
func NodeStatus(ctx context.Context, addr string) (*api.NodeStatus, error) {
	c, err := Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	resp, err := c.Invoke(ctx, &remoting.Command{Code: api.GetStatus.Code, Body: lineEnd})
	if err != nil {
		return nil, err
	}
	switch resp.Code {
	case remoting.ResponseSuccess:
	case remoting.ResponseRequestCodeNotSupported:
		return nil, ErrNoNode
	default:
		return nil, ErrorOf(api.GetStatus.Code, resp)
	}
	status := new(api.NodeStatus)
	if err := json.Unmarshal(resp.Body, status); err != nil {
		return nil, fmt.Errorf("status answer: %w", err)
	}
	return status, nil
}

// Invoker sends a request and returns its answer, as Client.Invoke does.
type Invoker func(context.Context, *remoting.Command) (*remoting.Command, error)

// Call sends the request of an operation, and decodes the response unless response is nil. A response with another
// code than 0 is a Refusal.
func Call[Request, Response any](
	ctx context.Context, invoke Invoker,
	op *api.Operation[Request, Response], request Request, response *Response,
) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	resp, err := invoke(ctx, &remoting.Command{Code: op.Code, Body: append(body, lineEnd...)})
	switch {
	case err != nil:
		return err
	case resp.Code != remoting.ResponseSuccess:
		return &Refusal{Code: resp.Code, Remark: resp.Remark, Cause: resp.GetString(remoting.CauseField)}
	case response == nil:
		return nil
	}
	if err := op.DecodeResponse(resp.Body, response); err != nil {
		return fmt.Errorf("answer: %w", err)
	}
	return nil
}

const (
	// catchUpPatience is how long a command waits for a restarted node to learn the users.
	catchUpPatience = 15 * time.Second
	catchUpPause    = 200 * time.Millisecond
)

// RepeatWhileCatchingUp repeats an attempt for as long as it reports that a node has yet to catch up. It gives up after
// catchUpPatience, or when ctx ends.
func RepeatWhileCatchingUp(ctx context.Context, attempt func() (tooEarly bool)) {
	for deadline := time.Now().Add(catchUpPatience); attempt() && time.Now().Before(deadline); {
		select {
		case <-ctx.Done():
			return
		case <-time.After(catchUpPause):
		}
	}
}

// Operate is Call on the first of the nodes that can be reached and can check the user. If no node can check the user
// yet, Operate waits for that, unless the operation is meant for a node that has not caught up.
func Operate[Request, Response any](
	ctx context.Context, addrs []string,
	op *api.Operation[Request, Response], request Request, response *Response,
) error {
	if len(addrs) == 0 {
		return errors.New("none of the nodes can be reached")
	}
	var err error
	RepeatWhileCatchingUp(ctx, func() (tooEarly bool) {
		tooEarly, err = operateOnce(ctx, addrs, op, request, response)
		return tooEarly && !op.WhileCatchingUp
	})
	return err
}

// operateOnce tries each node once. tooEarly says that no node has carried the request out, and that a node could not
// check the user yet.
func operateOnce[Request, Response any](
	ctx context.Context, addrs []string,
	op *api.Operation[Request, Response], request Request, response *Response,
) (tooEarly bool, err error) {
	var errs []error
	for _, addr := range addrs {
		c, err := Dial(ctx, addr)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		err = Call(ctx, c.Invoke, op, request, response)
		c.Close()
		refusal, refused := errors.AsType[*Refusal](err)
		if refused && refusal.usersNotKnownYet() {
			errs, tooEarly = append(errs, err), true
			continue
		}
		if refused && refusal.Code == remoting.ResponseRequestCodeNotSupported {
			err = fmt.Errorf("%s is not a RaftMQ node, or is an older one: %w %s", addr, ErrUnknownRequest, op.Name)
		} else if refused || err == nil {
			return false, err
		}
		// The request may have been executed, so another node would execute it again.
		return false, fmt.Errorf("%s: %w", addr, err)
	}
	return tooEarly, errors.Join(errs...)
}
