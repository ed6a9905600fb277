package auth

import (
	"fmt"
	"sync/atomic"
	"time"

	"raftmq/transport"
	"raftmq/transport/remoting"
)

// A handler may close a connection instead of answering. A ticket ends after these times then: no request of an
// ordinary user takes as long as the first, and no change as long as the second.
const (
	requestEnds = 15 * time.Second
	changeEnds  = 11 * time.Minute
)

var limitUnderWay = fmt.Sprintf("%d requests or %d MiB under way", maxUnderWay/minUnderWay, maxUnderWay>>20)

// ticket is a request that is under way: it holds a part of its user's budget, or owes the audit log a line, or both.
type ticket struct {
	access *Access
	budget *budget // nil without limits
	bytes  int
	change *change // nil for a request that changes nothing
	timer  *time.Timer
	ended  atomic.Bool
}

// Admit implements transport.Guard.
func (g *guard) Admit(cmd *remoting.Command) (_ transport.Ticket, code int32, remark string) {
	limited := g.usage != nil && !g.frequent && g.access.Enforces()
	if !limited && g.change == nil {
		return nil, remoting.ResponseSuccess, ""
	}
	t, ends := &ticket{access: g.access, change: g.change}, changeEnds
	if limited {
		t.bytes, ends = max(minUnderWay, headerSize(cmd)+len(cmd.Body)), requestEnds
		if !g.usage.underWay.take(t.bytes, roomWait) {
			remark = g.access.OverLimit(g.usage.name, limitUnderWay)
			t.end(outcomeRefused, remark)
			return nil, remoting.ResponseSystemBusy, remark
		}
		t.budget = &g.usage.underWay
	}
	t.timer = time.AfterFunc(ends, func() { t.end(outcomeUnknown, "the request was not answered") })
	return t, remoting.ResponseSuccess, ""
}

// Answered implements transport.Ticket.
func (t *ticket) Answered(code int32, remark string) {
	t.timer.Stop()
	switch code {
	case remoting.ResponseSuccess:
		t.end(outcomePermitted, "")
	case remoting.ResponseServiceNotAvailable: // also when leadership was lost while the change was being stored
		t.end(outcomeUnknown, remark)
	default:
		t.end(outcomeFailed, remark)
	}
}

func (t *ticket) end(outcome, reason string) {
	if t.ended.Swap(true) {
		return
	}
	if t.budget != nil {
		t.budget.give(t.bytes)
	}
	if t.change != nil {
		t.access.auditChange(*t.change, outcome, reason)
	}
}
