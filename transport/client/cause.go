package client

import (
	"errors"
	"strings"

	"raftmq/fsm/phrase"
	"raftmq/transport/remoting"
)

// CauseOf returns the remoting.CauseField of the response that an error stands for, or "". For a response without that
// field it falls back on the phrases that released nodes have in their remarks.
func CauseOf(err error) (cause, remark string) {
	if response, ok := errors.AsType[*ResponseError](err); ok {
		cause, remark = response.Cause, response.Remark
	} else if refusal, ok := errors.AsType[*Refusal](err); ok {
		cause, remark = refusal.Cause, refusal.Remark
	}
	switch {
	case cause != "":
	case strings.HasPrefix(remark, phrase.AccessDenied):
		cause = remoting.CauseAccessDenied
	case strings.Contains(remark, phrase.NoUsers):
		cause = remoting.CauseNoUsers
	}
	return cause, remark
}

// ErrorOf returns the error for a response whose code is not 0.
func ErrorOf(request int32, resp *remoting.Command) *ResponseError {
	cause := resp.GetString(remoting.CauseField)
	return &ResponseError{Request: request, Code: resp.Code, Remark: resp.Remark, Cause: cause}
}
