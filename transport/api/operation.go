// Package api declares RaftMQ's own requests: those that RocketMQ does not have, and that the commands, the console and
// other nodes send to a node's client port. Each is an Operation, which stands beside the types of its request and its
// response. The package also has the rules that interpret responses, such as when a consumer group is in trouble.
//
// It sends and serves nothing. Packages client and adminclient send operations, package auth/guard checks and audits
// them, and package operator serves them. All of them take what they need from the declaration. The HTTP API is a
// different thing, and is in package console.
package api

import (
	"context"
	"encoding/json"
	"fmt"

	"raftmq/transport/remoting"
)

// Operation declares a request. The bodies of its request and its response are JSON. Code and Name never change after
// a release, and the two types only get further fields.
type Operation[Request, Response any] struct {
	// Code is the request code on the wire, from 9001 to 9999.
	Code int32
	// Name stands for the operation in logs, errors and the audit log.
	Name     string
	ServedBy ServedBy
	// Idempotent says that the request may be carried out twice. If a leader change interrupts it, the response is
	// SERVICE_NOT_AVAILABLE, after which clients repeat the request at the next leader.
	Idempotent bool

	// For says who may send the request. Without it, access control refuses the request to everybody.
	For Senders
	// Needs asks for the permissions on the topics and consumer groups that the request names. It may be nil.
	Needs func(Permissions, Request)
	// Fresh refuses a request that was not signed for this code within the last minutes. Changes implies it.
	Fresh bool
	// AlwaysChecked checks the sender even while access control is disabled or permissive.
	AlwaysChecked bool
	// CheckedAgain also checks the user of a request that a node has forwarded, in a cluster of several broker groups.
	// That node's copy of the users may be outdated.
	CheckedAgain bool
	// WhileCatchingUp lets a node that has not caught up serve the request by the users that it has so far. Those may
	// include a deleted user, so the request must not reveal messages or keys, and a restart must undo its effect.
	WhileCatchingUp bool

	// Changes says that the operation changes something, so that each request gets a line in the audit log, and is
	// withdrawn if its caller gives up.
	Changes bool
	// OnlyReads, if it is set, picks the requests that change nothing after all.
	OnlyReads func(Request) bool
	// Polled says that a command repeats the request until the work is done. The repeats get no lines.
	Polled bool
	// Audit returns the text of the line. If it is nil, the text is the start of the body, which must have no secret.
	Audit func(Request) string
	// AuditedAs returns the code whose name the line has, if released tools made the same change with another request.
	// It returns 0 for the operation's own name. New operations leave it out.
	AuditedAs func(Request) int32
	// ConsoleAudit is set where released consoles write another text than the client port. New operations leave it out.
	ConsoleAudit func(Request) string
}

// Empty is a request or a response without fields.
type Empty = struct{}

// Raw is a response that is sent as it is, and not as JSON.
type Raw []byte

// ServedBy says which node carries out an operation. Any other node forwards the request to that node.
type ServedBy int

// The nodes that serve operations.
const (
	// Leader is the leader of the broker group whose node has received the request.
	Leader ServedBy = iota
	// HomeLeader is the leader of the home broker group.
	HomeLeader
	// AskedNode is the node that has received the request, whether it leads or not.
	AskedNode
)

// declare makes an operation known to access control, and its name to logs. It panics if the code is taken.
func declare[Request, Response any](op Operation[Request, Response]) *Operation[Request, Response] {
	remoting.NameOwnRequest(op.Code, op.Name)
	if op.For != 0 {
		rules = append(rules, op.rule())
	}
	return &op
}

// Handler is an operation together with the function that carries it out.
type Handler struct {
	Code       int32
	ServedBy   ServedBy
	Idempotent bool
	// Serve takes the body of a request, and returns the body of the response.
	Serve func(ctx context.Context, body []byte) ([]byte, error)
}

// Handler binds the operation to a function. A request without a body reaches the function as the zero Request.
func (op *Operation[Request, Response]) Handler(carryOut func(context.Context, Request) (Response, error)) Handler {
	serve := func(ctx context.Context, body []byte) ([]byte, error) {
		var request Request
		if len(body) > 0 {
			if err := json.Unmarshal(body, &request); err != nil {
				return nil, fmt.Errorf("body of the request: %w", err)
			}
		}
		response, err := carryOut(ctx, request)
		if err != nil {
			return nil, err
		}
		if raw, ok := any(response).(Raw); ok {
			return raw, nil
		}
		return json.Marshal(response)
	}
	return Handler{Code: op.Code, ServedBy: op.ServedBy, Idempotent: op.Idempotent, Serve: serve}
}

// DecodeResponse reads the body that the operation's Handler has returned.
func (op *Operation[Request, Response]) DecodeResponse(body []byte, response *Response) error {
	if raw, ok := any(response).(*Raw); ok {
		*raw = body
		return nil
	}
	return json.Unmarshal(body, response)
}
