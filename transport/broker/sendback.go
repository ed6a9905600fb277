package broker

import (
	"errors"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging"
	"raftmq/fsm/queues"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/auth"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// sendBackPause is the time between two attempts to store a message that was sent back.
const sendBackPause = 50 * time.Millisecond

// sendBack serves CONSUMER_SEND_MSG_BACK on the leader. Go clients before 2.1.3 take any error code for success and
// lose the message, so an error is answered only if it is final. Otherwise the request is repeated, here or at the next
// leader, and if that keeps failing, its connection is closed. While the bucket is away, the request gets no response
// instead: the client retries by itself, and its other topics keep their connection.
func (b *Broker) sendBack(r transport.Responder, cmd *remoting.Command) {
	b.sendBackUntil(time.Now().Add(leader.Patience), r, cmd.Clone())
}

func (b *Broker) sendBackUntil(deadline time.Time, r transport.Responder, owned *remoting.Command) {
	var h remoting.SendBackHeader
	if err := h.Decode(owned); err != nil {
		answer.BadRequest(r, err)
		return
	}
	b.svc.Retries.SendBack(messaging.SendBack{
		Group:      h.Group,
		PhyOffset:  h.Offset,
		DelayLevel: h.DelayLevel,
		RetryLimit: retryLimit(r, h.MaxReconsumeTimes, h.HasMaxReconsumeTimes),
		UnitMode:   h.UnitMode,
		May:        b.maySendBack(owned, h.OriginMsgID),
	}, func(err error) {
		switch {
		case err == nil:
			answer.Success(r)
		case errors.Is(err, queues.ErrFetching):
			leader.Drop(owned)(r)
		case messaging.Temporary(err):
			b.sendBackAgain(deadline, r, owned, err)
		default:
			answer.ResultWithExt(r, err)
		}
	})
}

// maySendBack checks the message that a request names. Only Java clients are known to name it by its unique key. After
// a refusal they send their own copy to the retry topic.
func (b *Broker) maySendBack(cmd *remoting.Command, id string) messaging.Permission {
	permission := b.permission(cmd, auth.Sub)
	if cmd.Language != remoting.LanguageJava {
		return permission
	}
	return func(v record.View) error {
		if permission != nil {
			if err := permission(v); err != nil {
				return err
			}
		}
		return b.checkSameMessage(id, v.PhyOffset(), v.Properties())
	}
}

// sendBackAgain repeats a request until the deadline. If the outcome of the last attempt is unknown, the message may
// come back twice, but it is not lost.
func (b *Broker) sendBackAgain(deadline time.Time, r transport.Responder, owned *remoting.Command, err error) {
	fail := leader.GiveUp(closeConnection)
	if leader.Forwarded(owned) {
		fail = b.leader.Refuse // the node that forwarded it repeats it
	}
	if time.Now().Before(deadline) && b.leader.Go(func() {
		b.sleep(sendBackPause)
		b.leader.Only(fail, func(transport.Responder, *remoting.Command) {
			b.sendBackUntil(deadline, r, owned)
		})(r, owned)
	}) {
		return
	}
	b.logger.Debug("could not send a message back for retry", "client", r.Conn.RemoteAddr(), "error", err)
	fail(r)
}
