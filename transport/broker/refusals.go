package broker

import (
	"errors"

	"raftmq/fsm/command"
	"raftmq/fsm/raftnode"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/remoting"
)

// unavailable is the answer of a node that may not write: 14 with the leader's name, if it is known.
func (b *Broker) unavailable() *answer.Refusal {
	if b.ctx.Err() != nil {
		// "message store has been shut down"
		return answer.Refuse(remoting.ResponseServiceNotAvailable, "%s",
			b.serviceNotAvailable()+remoting.RemarkStopping)
	}
	node, addr := b.cfg.LeaderAddr()
	if node == "" {
		return answer.Refuse(remoting.ResponseServiceNotAvailable,
			"service not available now. No leader is known, an election may be under way.")
	}
	return answer.Refuse(remoting.ResponseServiceNotAvailable,
		"service not available now. This node does not lead; the leader is node %s at %s.", node, addr)
}

// refuseUnavailable answers 14.
func (b *Broker) refuseUnavailable(r transport.Responder) { answer.Refused(r, b.unavailable()) }

// closeConnection closes the connection instead of answering: for requests where clients treat
// every error code as an answer (Java reads any error to QUERY_CONSUMER_OFFSET as "no offset yet"
// and skips or replays the queue).
func closeConnection(r transport.Responder) { _ = r.Conn.Close() }

// refusalOf is the one place where errors of other packages become response codes. limit is the
// largest body (for MESSAGE_ILLEGAL).
func refusalOf(err error, limit int) (f *answer.Refusal) {
	var put *putRefused
	switch {
	case errors.As(err, &put):
		f = &answer.Refusal{Code: put.code, Remark: put.remark}
	case errors.Is(err, command.ErrNoResult):
		f = &answer.Refusal{Code: remoting.ResponseSystemError, Remark: remarkUnknown}
	case errors.Is(err, raftnode.ErrBusy):
		f = answer.Refuse(remoting.ResponseSystemBusy, answer.RemarkRejected)
	case errors.Is(err, raftnode.ErrTooLarge):
		f = messageIllegal(limit)
	case errors.Is(err, raftnode.ErrNotLeader), errors.Is(err, raftnode.ErrLeadershipLost),
		errors.Is(err, raftnode.ErrClosed):
		f = answer.Refuse(remoting.ResponseServiceNotAvailable, "service not available now. %v", err)
	default:
		f = answer.Refuse(remoting.ResponseServiceNotAvailable,
			"service not available now. The command failed on this node: %v", err)
	}
	f.Cause = err
	return f
}

func messageIllegal(limit int) *answer.Refusal {
	return answer.Refuse(remoting.ResponseMessageIllegal,
		"the message is illegal, maybe msg body or properties length not matched. msg body length limit %dB, msg "+
			"properties length limit 32KB.", limit)
}
