package mqadmin

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/metadata"
	"raftmq/fsm/queues"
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

// queryMessage serves QUERY_MESSAGE, which finds records by a key and their store time. Any node answers from what it
// has applied, but only the leader may answer that there is none (Never-Guess).
func (p *Processor) queryMessage(r transport.Responder, cmd *remoting.Command) {
	var h remoting.QueryMessageHeader
	if err := h.Decode(cmd); err != nil {
		answer.BadRequest(r, err)
		return
	}
	index := cmd.GetString("indexType")
	if index != "" && index != "K" && index != "U" {
		answer.Result(r, answer.Refuse(remoting.ResponseInvalidParameter,
			"the index type is %.20q: messages are found only by key (K) and by unique key (U)", index))
		return
	}
	q := store.QueryRequest{
		Topic:  h.Topic,
		Key:    h.Key,
		Unique: h.UniqueKey || index == "U",
		Max:    int(h.MaxNum),
		Begin:  h.BeginTimestamp,
		End:    h.EndTimestamp,
	}
	if q.Unique {
		q.Max = defaultQueryMaxNum
	}
	if !p.cfg.Leader.Certain() {
		if res, err := p.query(cmd, q); err == nil && len(res.Records) > 0 {
			p.replyQuery(r, q, res)
			return
		}
	}
	p.onLeader(func(r transport.Responder, cmd *remoting.Command) {
		res, err := p.query(cmd, q)
		if err != nil || len(res.Records) == 0 {
			rec, unreadable := p.byMessageID(r, &q)
			err = cmp.Or(err, unreadable)
			if rec != nil && p.cfg.Access.SeesMessage(cmd, auth.PlaceOf(rec)) {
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
		case errors.Is(err, store.ErrIndexBehind), errors.Is(err, context.DeadlineExceeded),
			errors.Is(err, queues.ErrFetching):
			r.ReplyError(remoting.ResponseSystemBusy, "the query cannot be answered now: "+err.Error())
		case err != nil:
			r.ReplyError(remoting.ResponseSystemError, "the query failed: "+err.Error())
		default:
			p.replyQuery(r, q, res)
		}
	})(r, cmd)
}

// query leaves out expired messages, and the copies of messages that the user of a request may not read.
func (p *Processor) query(cmd *remoting.Command, q store.QueryRequest) (*store.QueryResult, error) {
	ctx, cancel := context.WithTimeout(p.cfg.Leader.Context(), queryWait)
	defer cancel()
	res, err := p.svc.Queues.Query(ctx, q)
	if err != nil || !auth.HoldsCopies([]byte(q.Topic)) {
		return res, err
	}
	res.Records = slices.DeleteFunc(res.Records, func(rec []byte) bool {
		return !p.cfg.Access.SeesMessage(cmd, auth.PlaceOf(rec))
	})
	if len(res.Records) == 0 {
		res.Release()
	}
	return res, nil
}

func (p *Processor) replyQuery(r transport.Responder, q store.QueryRequest, res *store.QueryResult) {
	resp, remark := queryAnswer(res), remarkNoMessage
	if until := p.svc.Queues.UnsearchedUntil(q.Topic); until > 0 && until >= q.Begin {
		since := time.UnixMilli(until).UTC().Format(time.RFC3339)
		resp.Set(remoting.SearchedSinceField, since)
		remark += "; messages up to " + since + " are in the bucket, which has no index of keys"
	}
	if len(res.Records) == 0 {
		resp.Code, resp.Remark = remoting.ResponseQueryNotFound, remark
		r.Reply(resp)
		return
	}
	r.ReplyViews(resp, p.shown(r, res.Records), res.Release)
}

// queryAnswer returns the head of an answer to QUERY_MESSAGE.
func queryAnswer(res *store.QueryResult) *remoting.Command {
	resp := &remoting.Command{}
	(&remoting.QueryMessageResponse{
		IndexLastUpdateTimestamp: res.LastUpdateTimestamp,
		IndexLastUpdatePhyOffset: res.LastUpdatePhyOffset,
	}).Encode(resp)
	return resp
}

// viewMessage serves VIEW_MESSAGE_BY_ID. A node that lacks the record may be behind, so it asks the leader.
func (p *Processor) viewMessage(r transport.Responder, cmd *remoting.Command) {
	var h remoting.ViewMessageHeader
	if err := h.Decode(cmd); err != nil {
		answer.BadRequest(r, err)
		return
	}
	offset := h.Offset
	if done, _ := p.replyRecord(r, cmd, offset); done {
		return
	}
	p.onLeader(func(r transport.Responder, cmd *remoting.Command) {
		done, err := p.replyRecord(r, cmd, offset)
		if errors.Is(err, queues.ErrFetching) { // Tools take SYSTEM_ERROR for "no such message".
			r.ReplyError(remoting.ResponseSystemBusy, err.Error())
		} else if err != nil {
			r.ReplyError(remoting.ResponseSystemError, "the message could not be read: "+err.Error())
		} else if !done {
			r.ReplyError(remoting.ResponseSystemError,
				"can not find message by the offset, "+strconv.FormatInt(offset, 10))
		}
	})(r, cmd)
}

// replyRecord answers with the record at a physical offset, if there is one.
func (p *Processor) replyRecord(r transport.Responder, cmd *remoting.Command, offset int64) (done bool, err error) {
	rec, release, err := p.svc.Queues.RecordAt(offset)
	switch {
	case errors.Is(err, queues.ErrNotYet):
		return false, err
	case err != nil:
		return false, nil
	}
	if err := p.cfg.Access.May(cmd, auth.Read, auth.PlaceOf(rec)); err != nil {
		release()
		answer.Refused(r, accessRefusal(err))
		return true, nil
	}
	r.ReplyViews(&remoting.Command{}, p.shown(r, [][]byte{rec}), release)
	return true, nil
}

// accessRefusal returns the response for an error of auth.Access.May.
func accessRefusal(err error) *answer.Refusal {
	if errors.Is(err, auth.ErrCatchingUp) {
		return answer.Refuse(remoting.ResponseServiceNotAvailable, "%v", err)
	}
	return answer.Refuse(remoting.ResponseNoPermission, "%v", err)
}

// mqadmin and RocketMQ's dashboard compare a message's store host with the address of broker 0 to
// determine whether a group has consumed it, and later request it from that host. The record names
// the node that led when it was stored. So answers to tools name the present leader; pulls give the
// record as it is.

// shownHost returns the address of broker 0 as routes show it, or false if that is unknown or not an IP address.
func (p *Processor) shownHost(r transport.Responder) (netip.AddrPort, bool) {
	if relayed := r.Conn.Relayed(); relayed != nil {
		return relayed.Gateway, relayed.Gateway.IsValid()
	}
	if r.External {
		if address, host := p.cfg.ExternalLeader(); address != "" {
			return host, host.IsValid()
		}
	}
	addr := p.cfg.LeaderAddress()
	if addr == "" {
		_, addr = p.cfg.LeaderAddr()
	}
	host, err := netip.ParseAddrPort(addr)
	return host, err == nil
}

// shown returns records as tools get them. Only their heads are copied.
func (p *Processor) shown(r transport.Responder, records [][]byte) [][]byte {
	host, ok := p.shownHost(r)
	if !ok {
		return records
	}
	out := make([][]byte, 0, 2*len(records))
	for _, rec := range records {
		if head, rest, ok := record.WithStoreHost(rec, host); ok {
			out = append(out, head, rest)
		} else {
			out = append(out, rec)
		}
	}
	return out
}

// byMessageID finds the message that a tool asks for by its offset message id as if that were a
// unique key: it does so when the node that the id names does not answer. Tools take only a message
// whose UNIQ_KEY is what they asked for, so the copy has the id there.
func (p *Processor) byMessageID(r transport.Responder, q *store.QueryRequest) (rec []byte, _ error) {
	host, offset, err := record.ParseMessageID(q.Key)
	if err != nil || !q.Unique {
		return nil, nil
	}
	found, release, err := p.svc.Queues.RecordAt(offset)
	if errors.Is(err, queues.ErrNotYet) {
		return nil, err
	} else if err != nil {
		return nil, nil
	}
	defer release()
	shown, _ := p.shownHost(r)
	var m record.Message
	if _, err := record.Decode(found, &m); err != nil || string(m.Topic) != q.Topic ||
		m.StoreHost != host && shown != host && !p.ownHost(host) && !(r.External && p.cfg.IsExternalHost(host)) {
		return nil, nil
	}
	props := record.AppendPropertiesWithout(nil, m.Properties, record.PropertyUniqKey)
	if props = record.AppendProperty(props, record.PropertyUniqKey, q.Key); len(props) <= record.MaxPropertiesLen {
		m.Properties = props
	}
	if leader, ok := p.shownHost(r); ok {
		m.StoreHost = leader
	}
	return record.Append(nil, &m), nil
}

// ownHost reports whether this group's routes may have shown an address for broker 0.
func (p *Processor) ownHost(host netip.AddrPort) bool {
	addr := host.String()
	return addr == p.cfg.LeaderAddress() ||
		slices.ContainsFunc(p.tables.Nodes(), func(n metadata.Node) bool { return n.ClientAddr == addr })
}
