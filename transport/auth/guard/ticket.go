package guard

import (
	"sync/atomic"
	"time"

	"raftmq/transport"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
)

// A handler may close a connection instead of answering. A ticket ends after these times then: no request of an
// ordinary user takes as long as the first, and no change as long as the second.
const (
	requestEnds = 15 * time.Second
	changeEnds  = 11 * time.Minute
)

// ticket is a request that is under way: it holds a part of its user's budget, or owes the audit log a line, or both.
type ticket struct {
	access *auth.Access
	signer *auth.Signer
	held   int          // bytes of the signer's budget
	change *auth.Change // nil for a request that changes nothing
	timer  *time.Timer
	ended  atomic.Bool
}

// Admit implements transport.Guard.
func (g *guard) Admit(cmd *remoting.Command) (_ transport.Ticket, code int32, remark string) {
	limited := g.Limited() && !g.frequent && g.access.Enforces()
	if !limited && g.change == nil {
		return nil, remoting.ResponseSuccess, ""
	}
	t, ends := &ticket{access: g.access, signer: g.Signer(), change: g.change}, changeEnds
	if limited {
		var err error
		if t.held, err = g.access.Hold(t.signer, headerSize(cmd)+len(cmd.Body)); err != nil {
			t.end(auth.OutcomeRefused, err.Error())
			return nil, remoting.ResponseSystemBusy, err.Error()
		}
		ends = requestEnds
	}
	t.timer = time.AfterFunc(ends, func() { t.end(auth.OutcomeUnknown, "the request was not answered") })
	return t, remoting.ResponseSuccess, ""
}

// Answered implements transport.Ticket.
func (t *ticket) Answered(code int32, remark string) {
	t.timer.Stop()
	switch code {
	case remoting.ResponseSuccess:
		t.end(auth.OutcomePermitted, "")
	case remoting.ResponseServiceNotAvailable: // also when leadership was lost while the change was being stored
		t.end(auth.OutcomeUnknown, remark)
	default:
		t.end(auth.OutcomeFailed, remark)
	}
}

func (t *ticket) end(outcome, reason string) {
	if t.ended.Swap(true) {
		return
	}
	t.access.Release(t.signer, t.held)
	if t.change != nil {
		t.access.Audit(*t.change, outcome, reason)
	}
}
