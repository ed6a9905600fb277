package broker

import (
	"context"
	"errors"
	"slices"
	"time"

	"raftmq/commitlog/store"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
)

const (
	// defaultQueryMaxNum is how many messages a query for a unique key may get, whatever it asks for (RocketMQ's
	// BrokerConfig.defaultQueryMaxNum).
	defaultQueryMaxNum = 32
	// queryWait is how long a query waits until the index includes all published messages; clients
	// wait 3 s or more.
	queryWait = 2 * time.Second

	remarkNoMessage = "can not find message, maybe time range not correct"
)

// queryMessage serves QUERY_MESSAGE: records by key or unique key and store time. Any node answers
// from what it has applied; when it finds nothing, only the leader may answer that (Never-Guess).
func (b *Broker) queryMessage(r transport.Responder, cmd *remoting.Command) {
	var h remoting.QueryMessageHeader
	if err := h.Decode(cmd); err != nil {
		answer.BadRequest(r, err)
		return
	}
	q := store.QueryRequest{
		Topic:  h.Topic,
		Key:    h.Key,
		Unique: h.UniqueKey,
		Max:    int(h.MaxNum),
		Begin:  h.BeginTimestamp,
		End:    h.EndTimestamp,
	}
	if q.Unique {
		q.Max = defaultQueryMaxNum
	}
	if !b.leader.Authoritative() {
		if res, err := b.query(cmd, q); err == nil && len(res.Records) > 0 {
			b.replyQuery(r, res)
			return
		}
	}
	b.leader.Only(b.refuseUnavailable, func(r transport.Responder, cmd *remoting.Command) {
		res, err := b.query(cmd, q)
		if err != nil || len(res.Records) == 0 {
			if rec := b.byMessageID(&q); rec != nil && b.cfg.Access.SeesMessage(cmd, placeOf(rec)) {
				resp := queryAnswer(&store.QueryResult{})
				resp.Body = rec
				r.Reply(resp)
				return
			}
		}
		switch {
		case errors.Is(err, store.ErrIndexOff):
			r.ReplyError(remoting.ResponseSystemError,
				"the broker keeps no key index, messageIndexEnable is false there")
		case errors.Is(err, store.ErrIndexBehind), errors.Is(err, context.DeadlineExceeded):
			r.ReplyError(remoting.ResponseSystemBusy, "the query cannot be answered now: "+err.Error())
		case err != nil:
			r.ReplyError(remoting.ResponseSystemError, "the query failed: "+err.Error())
		default:
			b.replyQuery(r, res)
		}
	})(r, cmd)
}

// query leaves out the copies of messages that the user of a request may not read.
func (b *Broker) query(cmd *remoting.Command, q store.QueryRequest) (*store.QueryResult, error) {
	ctx, cancel := context.WithTimeout(b.ctx, queryWait)
	defer cancel()
	res, err := b.svc.Store.Query(ctx, q)
	if err != nil || !auth.HoldsCopies([]byte(q.Topic)) {
		return res, err
	}
	res.Records = slices.DeleteFunc(res.Records, func(rec []byte) bool {
		return !b.cfg.Access.SeesMessage(cmd, placeOf(rec))
	})
	if len(res.Records) == 0 {
		res.Release()
	}
	return res, nil
}

func (b *Broker) replyQuery(r transport.Responder, res *store.QueryResult) {
	resp := queryAnswer(res)
	if len(res.Records) == 0 {
		resp.Code, resp.Remark = remoting.ResponseQueryNotFound, remarkNoMessage
		r.Reply(resp)
		return
	}
	r.ReplyViews(resp, b.shown(res.Records), res.Release)
}
