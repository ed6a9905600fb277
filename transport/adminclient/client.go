// Package adminclient is the client with which raftmq's commands and the console administer a cluster. It serves
// nothing. It sends RocketMQ's administration requests, which package mqadmin serves, and RaftMQ's own, which package
// operator serves. It prints nothing either: commands and HTTP routes show what it returns, with the same JSON.
//
// Client itself has the methods about topics, consumer groups and their placement. Each other subject has a service
// type, as in client.DeadLetters().Resend. An operation that needs no further logic is sent with Operate or
// OperateEverywhere.
//
// Everything is read from leaders, and ends with the caller's context. A call covers all broker groups that have a part
// of its answer, or fails and names one that is missing (All-Or-Aloud). A call about a topic needs only the groups
// that have a share of it. With a Coverage, a read leaves out the broker groups that are down instead of failing.
package adminclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"

	"golang.org/x/sync/errgroup"
)

// atOnce is how many requests one question has in flight.
const atOnce = 16

// Client asks one cluster. Safe for concurrent use.
type Client struct {
	cluster   *client.Cluster
	bodyLimit int // bytes; 0 for whole bodies
}

// New returns a Client; the cluster stays the caller's.
func New(cluster *client.Cluster) *Client { return &Client{cluster: cluster} }

// WithBodyLimit returns a Client that keeps, and decompresses, only the first bytes of each message's body.
func (a *Client) WithBodyLimit(bytes int) *Client {
	return &Client{cluster: a.cluster, bodyLimit: bytes}
}

// Cluster is what New was given.
func (a *Client) Cluster() *client.Cluster { return a.cluster }

var newRequest = remoting.NewRequest

// invoke sends a request to the leader of a broker group until there is an answer or ctx ends. Its error names the
// group, if the cluster has several (All-Or-Aloud).
func (a *Client) invoke(ctx context.Context, broker string, cmd *remoting.Command) (*remoting.Command, error) {
	resp, err := a.cluster.InvokeBroker(ctx, broker, cmd)
	switch {
	case !a.cluster.Several(), errors.Is(ctx.Err(), context.Canceled): // An interrupt is no fault of the broker group.
	case err != nil:
		err = &Unreached{broker, err}
	case resp.Code == remoting.ResponseServiceNotAvailable:
		return nil, &Unreached{broker, fmt.Errorf("%w: %s", client.ErrNoLeader, resp.Remark)}
	}
	return resp, err
}

// Unreached is the error of a request that one of several broker groups has not answered.
type Unreached struct {
	BrokerGroup string
	Cause       error
}

func (e *Unreached) Error() string {
	return fmt.Sprintf("broker group %s does not answer: %v", e.BrokerGroup, e.Cause)
}

func (e *Unreached) Unwrap() error { return e.Cause }

// askWith is ask for a request that is built already.
func (a *Client) askWith(ctx context.Context, broker string, cmd *remoting.Command) (*remoting.Command, error) {
	resp, err := a.invoke(ctx, broker, cmd)
	if err != nil {
		return nil, err
	}
	return resp, refusalOf(cmd.Code, resp)
}

// ask is invoke for requests of which every answer with another code than 0 is an error, a client.ResponseError.
func (a *Client) ask(
	ctx context.Context, broker string, code int32, body []byte, fields ...string,
) (*remoting.Command, error) {
	return a.askWith(ctx, broker, newRequest(code, body, fields...))
}

func refusalOf(request int32, resp *remoting.Command) error {
	if resp.Code == remoting.ResponseSuccess {
		return nil
	}
	return client.ErrorOf(request, resp)
}

// decoder is a body of RocketMQ's.
type decoder interface{ Decode(body []byte) error }

// askInto is ask for an answer with a body.
func (a *Client) askInto(ctx context.Context, broker string, code int32, into decoder, fields ...string) error {
	resp, err := a.ask(ctx, broker, code, nil, fields...)
	if err != nil {
		return err
	}
	return into.Decode(resp.Body)
}

// Operate sends the request of an operation to the leader of a broker group, and decodes the response unless response
// is nil. In a cluster of one broker group, broker may be empty.
func Operate[Request, Response any](
	ctx context.Context, a *Client, broker string,
	op *api.Operation[Request, Response], request Request, response *Response,
) error {
	err := client.Call(ctx, func(ctx context.Context, cmd *remoting.Command) (*remoting.Command, error) {
		return a.ask(ctx, broker, cmd.Code, cmd.Body)
	}, op, request, response)
	switch {
	case answered(err, remoting.ResponseRequestCodeNotSupported):
		return fmt.Errorf("%w: the leader of %s does not know request %s; upgrade it", ErrOldNode,
			cmp.Or(broker, "the cluster"), op.Name)
	case answered(err, remoting.ResponseSystemError):
		var refused *client.ResponseError
		errors.As(err, &refused)
		if cause, _ := client.CauseOf(err); cause == remoting.CauseAccessDenied {
			return refusalf("%s", refused.Remark)
		}
		return remark(refused.Remark)
	}
	return err
}

// OperateEverywhere is Operate for each broker group in turn. It sends nothing unless all broker groups can be reached,
// except those that a Coverage leaves out. It stops at the first error, and returns the responses up to there.
// A leader's refusal is a client.Refusal. An unknown consumer group is an error only if no broker group knows it.
func OperateEverywhere[Request, Response any](
	ctx context.Context, a *Client, op *api.Operation[Request, Response], request Request,
) ([]Response, error) {
	brokers, err := a.allCovered(ctx)
	if err == nil {
		err = a.reach(ctx, brokers)
	}
	if err != nil {
		return nil, err
	}
	responses := make([]Response, len(brokers))
	lacking := 0
	for i, broker := range brokers {
		err := Operate(ctx, a, broker, op, request, &responses[i])
		if lacksGroup(err) && lacking < len(brokers)-1 {
			lacking++
		} else if err != nil {
			return responses[:i], asRefusal(err)
		}
	}
	return responses, nil
}

// remark is why the leader has not carried out a request, in a text for people.
type remark string

func (r remark) Error() string { return string(r) }

// ErrOldNode: the cluster's leader runs an older raftmq, or is a RocketMQ broker.
var ErrOldNode = errors.New("an older raftmq leads")

// answered reports whether err is an answer with one of the codes.
func answered(err error, codes ...int32) bool {
	var refused *client.ResponseError
	if !errors.As(err, &refused) {
		return false
	}
	for _, code := range codes {
		if refused.Code == code {
			return true
		}
	}
	return false
}

// each calls do for each element, several at a time, and returns the first error.
func each[T any](list []T, do func(i int, e T) error) error {
	var g errgroup.Group
	g.SetLimit(atOnce)
	for i, e := range list {
		g.Go(func() error { return do(i, e) })
	}
	return g.Wait()
}

// brokerResponseOf leaves only the broker's answer of an error that has one.
func brokerResponseOf(err error) error {
	var refused *client.ResponseError
	if _, named := errors.AsType[*Unreached](err); !named && errors.As(err, &refused) {
		return refused
	}
	return err
}
