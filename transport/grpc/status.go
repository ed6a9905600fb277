package grpc

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftmq/fsm/messaging"
	"raftmq/transport"
	"raftmq/transport/auth"
	"raftmq/transport/leader"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

// failure is an error that has its code of the protocol.
type failure struct {
	code   pb.Code
	reason string
}

func (f *failure) Error() string { return f.reason }

func fail(code pb.Code, format string, args ...any) error {
	return &failure{code, fmt.Sprintf(format, args...)}
}

var (
	errUnconfirmed = fail(pb.Code_MASTER_PERSISTENCE_TIMEOUT,
		"a majority of the nodes has not confirmed the request in time; it may still be carried out")
	errLevel = fail(pb.Code_UNSUPPORTED, `gRPC needs feature level %d: upgrade all nodes, then run "raftmq cluster `+
		`upgrade"`, level)
)

// codesOf has the codes of errors that come from other packages; the first match counts. All other errors are
// INTERNAL_SERVER_ERROR.
var codesOf = []struct {
	err  error
	code pb.Code
}{
	{messaging.ErrNoTopic, pb.Code_TOPIC_NOT_FOUND},
	{messaging.ErrNoGroup, pb.Code_CONSUMER_GROUP_NOT_FOUND},
	{messaging.ErrGroupName, pb.Code_ILLEGAL_CONSUMER_GROUP},
	{messaging.ErrReservedTopic, pb.Code_ILLEGAL_TOPIC},
	{messaging.ErrForbidden, pb.Code_FORBIDDEN},
	{messaging.ErrGroupDisabled, pb.Code_FORBIDDEN},
	{messaging.ErrTopicNotReadable, pb.Code_FORBIDDEN},
	{messaging.ErrTopicNotWriteable, pb.Code_FORBIDDEN},
	{messaging.ErrNoQueue, pb.Code_FORBIDDEN},
	{messaging.ErrTooLarge, pb.Code_MESSAGE_BODY_TOO_LARGE},
	{messaging.ErrPropertiesTooLarge, pb.Code_MESSAGE_PROPERTIES_TOO_LARGE},
	{messaging.ErrInvalid, pb.Code_BAD_REQUEST},
	{messaging.ErrIllegalMessage, pb.Code_BAD_REQUEST},
	{messaging.ErrMessageType, pb.Code_MESSAGE_PROPERTY_CONFLICT_WITH_TYPE},
	{messaging.ErrTimerTime, pb.Code_ILLEGAL_DELIVERY_TIME},
	{messaging.ErrRecallHandle, pb.Code_BAD_REQUEST},
	{messaging.ErrRecallLate, pb.Code_BAD_REQUEST},
	{messaging.ErrLiteTopic, pb.Code_ILLEGAL_LITE_TOPIC},
	{messaging.ErrLiteBinding, pb.Code_ILLEGAL_TOPIC},
	{messaging.ErrLiteTopicLimit, pb.Code_LITE_TOPIC_QUOTA_EXCEEDED},
	{messaging.ErrLiteSubscriptionLimit, pb.Code_LITE_SUBSCRIPTION_QUOTA_EXCEEDED},
	{messaging.ErrLevel, pb.Code_UNSUPPORTED},
	{messaging.ErrQuota, pb.Code_FORBIDDEN},
	{messaging.ErrSendRate, pb.Code_TOO_MANY_REQUESTS},
	{messaging.ErrBusy, pb.Code_TOO_MANY_REQUESTS},
	{messaging.ErrTooManyWaiting, pb.Code_TOO_MANY_REQUESTS},
	{messaging.ErrPeersFull, pb.Code_HA_NOT_AVAILABLE},
	{messaging.ErrNotWriteable, pb.Code_HA_NOT_AVAILABLE},
	{leader.ErrNoLeader, pb.Code_HA_NOT_AVAILABLE},
	{leader.ErrNotSent, pb.Code_HA_NOT_AVAILABLE},
	{leader.ErrOverloaded, pb.Code_TOO_MANY_REQUESTS},
	{leader.ErrTooLarge, pb.Code_PAYLOAD_TOO_LARGE},
	{auth.ErrCatchingUp, pb.Code_HA_NOT_AVAILABLE},
	{transport.ErrConnClosed, pb.Code_HA_NOT_AVAILABLE},
}

// failureOf returns the code and the reason of any error.
func failureOf(err error) *failure {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		err = errUnconfirmed
	} else if errors.Is(err, leader.ErrEarlierRelease) {
		err = errLevel
	}
	if f, ok := errors.AsType[*failure](err); ok {
		return f
	}
	if _, ok := errors.AsType[*auth.Refusal](err); ok {
		return &failure{pb.Code_UNAUTHORIZED, err.Error()}
	}
	if _, ok := errors.AsType[*auth.LimitReached](err); ok {
		return &failure{pb.Code_TOO_MANY_REQUESTS, err.Error()}
	}
	for _, row := range codesOf {
		if errors.Is(err, row.err) {
			return &failure{row.code, err.Error()}
		}
	}
	return &failure{pb.Code_INTERNAL_SERVER_ERROR, err.Error()}
}

// statusOK is shared by all responses, and is never changed.
var statusOK = &pb.Status{Code: pb.Code_OK, Message: "OK"}

// statusOf returns the status of an answer. Clients show its message to their users, so it has the code's name too.
func statusOf(err error) *pb.Status {
	if err == nil {
		return statusOK
	}
	f := failureOf(err)
	return &pb.Status{Code: f.code, Message: f.code.String() + ": " + text(f.reason)}
}

// statusOf also logs the errors that the client cannot have caused.
func (c *call) statusOf(err error) *pb.Status {
	result := statusOf(err)
	if result.Code == pb.Code_INTERNAL_SERVER_ERROR {
		if ok, suppressed := c.server.logs.failed.Allow(time.Now()); ok {
			c.server.logger.Warn("a call failed", "call", c.name, "peer", c.connection.conn.RemoteAddr(), "error", err,
				"suppressed", suppressed)
		}
	}
	return result
}

// summary returns the error of a call whose entries have these errors: the one that all have, or MULTIPLE_RESULTS.
func summary(errs []error) error {
	code := func(err error) pb.Code {
		if err == nil {
			return pb.Code_OK
		}
		return failureOf(err).code
	}
	for _, err := range errs[1:] {
		if code(err) != code(errs[0]) {
			return fail(pb.Code_MULTIPLE_RESULTS, "the entries have different results")
		}
	}
	return errs[0]
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// text makes a string of any bytes. The library refuses to send a message with a string that is not UTF-8.
func text[T string | []byte](b T) string { return strings.ToValidUTF8(string(b), "\uFFFD") }
