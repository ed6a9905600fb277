package answer

import (
	"errors"
	"testing"

	"raftmq/fsm/messaging"
	"raftmq/fsm/raftnode"
	"raftmq/transport"
	"raftmq/transport/remoting"
)

// A node that forwards a send learns from the remark whether it may have been stored, however the cause is worded.
func TestTheMeaningOfCode14SurvivesTheWire(t *testing.T) {
	meanings := map[messaging.Reason]remoting.Unavailable{
		messaging.ErrOutcomeUnknown: remoting.OutcomeUnknown,
		messaging.ErrFailed:         remoting.OutcomeUnknown,
		messaging.ErrNotWriteable:   remoting.StoreRefuses,
		messaging.ErrPeersFull:      remoting.StoreRefuses,
	}
	send := transport.Responder{Code: remoting.RequestSendMessageV2}
	for reason, row := range byReason {
		for _, cause := range []error{nil, errors.New("any words")} {
			if row.Code != unavailable {
				continue
			}
			remark := Of(send, &messaging.Error{Reason: reason, Cause: cause}).Remark
			if got := remoting.UnavailableOf(remark); got != meanings[reason] {
				t.Errorf("%q means %d, want %d", remark, got, meanings[reason])
			}
		}
	}
	lost := Of(send, &messaging.Error{Reason: messaging.ErrOutcomeUnknown, Cause: raftnode.ErrLeadershipLost})
	if lost.Remark != "service not available now. raftnode: leadership lost while the entry was in flight" {
		t.Errorf("the released remark has changed: %q", lost.Remark)
	}
}
