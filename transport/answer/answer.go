// Package answer writes answers in RocketMQ's codes and remarks.
package answer

import (
	"encoding/json"
	"fmt"

	"raftmq/transport"
	"raftmq/transport/remoting"
)

// Remarks and remark parts of a 4.9.4 broker.
const (
	FAQHint        = "\nSee http://rocketmq.apache.org/docs/faq/ for further details."
	RemarkNoCode   = "not set any response code"
	RemarkRejected = "[REJECTREQUEST]system busy, start flow control for a while"
	RemarkOverload = "[OVERLOAD]system busy, start flow control for a while"
)

// Refusal is an answer other than success.
type Refusal struct {
	Code   int32
	Remark string
}

func (f *Refusal) Error() string { return f.Remark }

// Refuse returns a refusal with a remark.
func Refuse(code int32, format string, args ...any) *Refusal {
	return &Refusal{Code: code, Remark: fmt.Sprintf(format, args...)}
}

// Body answers 0 with a body.
func Body(r transport.Responder, body []byte) {
	r.Reply(&remoting.Command{Body: body})
}

// EmptyExt answers with an empty ext map instead of none, as handlers with a response header class
// do in Java.
func EmptyExt(r transport.Responder, code int32, remark string) {
	r.Reply(&remoting.Command{Code: code, Remark: remark, Ext: []remoting.Field{}})
}

// JSON answers 0 with a JSON body.
func JSON(r transport.Responder, body any) {
	b, err := json.Marshal(body)
	if err != nil {
		r.ReplyError(remoting.ResponseSystemError, "the answer cannot be written: "+err.Error())
		return
	}
	Body(r, b)
}

// Success answers 0 with nothing else.
func Success(r transport.Responder) { r.Reply(&remoting.Command{}) }

// Refused answers with a refusal.
func Refused(r transport.Responder, f *Refusal) { r.ReplyError(f.Code, f.Remark) }

// BadRequest answers a header or body that cannot be read, as a Java broker answers the exception.
func BadRequest(r transport.Responder, err error) {
	EmptyExt(r, remoting.ResponseSystemError, err.Error())
}

// Busy answers that too many requests are waiting.
func Busy(r transport.Responder) { r.ReplyError(remoting.ResponseSystemBusy, RemarkOverload) }
