package broker

import (
	"cmp"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/auth"
	"raftmq/transport/clientcall"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// withOrigin adds the client's address to a request that this node will forward to a leader.
func withOrigin(to *leader.Router, h transport.Handler) transport.Handler {
	return func(r transport.Responder, cmd *remoting.Command) {
		if !to.Leads() && !leader.Forwarded(cmd) {
			cmd = cmd.Clone()
			cmd.Set(remoting.BornHostField, r.Conn.RemoteAddr().String())
		}
		h(r, cmd)
	}
}

// atNamedLeader has a request served by the leader of the broker group that it names. Flink's committer knows only the
// brokers in the route of TBW102. It sends the commits for other broker groups to its name server, and ignores a
// refusal.
func (b *Broker) atNamedLeader(h transport.Handler) transport.Handler {
	at := func(to *leader.Router) transport.Handler { return withOrigin(to, to.Only(to.Refuse, h)) }
	atOwnLeader := at(b.leader)
	return func(r transport.Responder, cmd *remoting.Command) {
		serve := atOwnLeader
		name, other := b.otherBrokerGroup(cmd.GetString("bname"))
		if other && !leader.Forwarded(cmd) && b.cfg.LeaderOf != nil {
			serve = at(b.cfg.LeaderOf(name))
		}
		serve(r, cmd)
	}
}

// endTransaction serves END_TRANSACTION on the leader.
func (b *Broker) endTransaction(r transport.Responder, cmd *remoting.Command) {
	var h remoting.EndTransactionHeader
	if err := h.Decode(cmd); err != nil {
		answer.Result(r, err)
		return
	}
	if err := b.checkBrokerName("transaction", h.BrokerName); err != nil {
		answer.Result(r, err)
		return
	}
	var answersCheck func(*record.Message) (bool, error)
	if h.FromTransactionCheck {
		by := clientcall.Producer{Addr: cmp.Or(cmd.GetString(remoting.BornHostField), r.Conn.RemoteAddr().String())}
		b.calls.CheckAnswered(h.TranStateTableOffset, by)
		answersCheck = func(half *record.Message) (bool, error) { return b.calls.RollsBack(half, by) }
	}
	if h.CommitOrRollback == remoting.TransactionNone {
		// The producer does not know the outcome yet and will be asked again. RocketMQ does not answer this.
		if h.FromTransactionCheck {
			b.cfg.TransactionUnknown(h.TranStateTableOffset)
		}
		answer.Success(r)
		return
	}
	commit := h.CommitOrRollback == remoting.TransactionCommit
	end := b.svc.Transactions.End
	if commit && b.svc.Transactions.ChecksHaveEnded(h.TranStateTableOffset) && mayKeep(cmd) {
		cmd.Body = nil // The request may be kept for long, and its body has no meaning.
		cmd = cmd.Clone()
		user := b.cfg.Access.RequesterName(cmd)
		end = func(req messaging.End, done func(error)) { b.svc.Transactions.CommitLate(user, req, done) }
	}
	end(messaging.End{
		PhyOffset:     h.CommitLogOffset,
		QueueOffset:   h.TranStateTableOffset,
		Group:         h.ProducerGroup,
		Commit:        commit,
		AnswersCheck:  answersCheck,
		MayPublishAny: func() bool { return b.cfg.Access.PublishesAny(cmd) },
		May: func(half *record.Message) error {
			err := b.cfg.Access.May(cmd, auth.Pub, auth.Message{Topic: half.Topic})
			if err != nil || h.FromTransactionCheck {
				return err
			}
			return b.checkSameMessage(h.MsgID, h.CommitLogOffset, half.Properties)
		},
	}, func(err error) {
		if err == nil && !commit {
			r.Reply(&remoting.Command{Remark: answer.RemarkNoCode}) // as 4.9.4 does
			return
		}
		answer.Result(r, err)
	})
}

// mayKeep reports whether a request's header is small enough to wait in memory. The commits of stock clients have about
// fifteen fields and less than 1 KiB.
func mayKeep(cmd *remoting.Command) bool {
	const mostFields, mostBytes = 64, 4 << 10
	size := len(cmd.Remark)
	for _, field := range cmd.Ext {
		size += len(field.Key) + len(field.Value)
	}
	return len(cmd.Ext) <= mostFields && size <= mostBytes
}

// resumeHalf serves RESUME_CHECK_HALF_MESSAGE on the leader.
func (b *Broker) resumeHalf(r transport.Responder, cmd *remoting.Command) {
	_, offset, err := record.ParseMessageID(cmd.GetString("msgId"))
	if err != nil {
		r.ReplyError(remoting.ResponseSystemError, answer.RemarkNotResumed)
		return
	}
	b.svc.Transactions.ResumeHalf(offset, b.permission(cmd, auth.Update), func(err error) { answer.Result(r, err) })
}
