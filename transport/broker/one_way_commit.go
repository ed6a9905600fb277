package broker

import (
	"context"
	"errors"
	"fmt"

	"raftmq/fsm/messaging"
	"raftmq/transport"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// A remoting producer sends its commit once, and does not read the response. So the node at which a commit fails for a
// temporary cause repeats that commit.

// oneWayCommit returns a commit that outlives its request. It returns false for another decision, and for a request
// that is too large to keep.
func (b *Broker) oneWayCommit(h *remoting.EndTransactionHeader, cmd *remoting.Command) (messaging.OneWayCommit, bool) {
	if h.CommitOrRollback != remoting.TransactionCommit || !mayKeep(cmd) {
		return messaging.OneWayCommit{}, false
	}
	cmd.Body = nil // The request may be kept for long, and its body has no meaning.
	owned := cmd.Clone()
	return messaging.OneWayCommit{
		End:            b.endOf(h, owned),
		User:           b.cfg.Access.RequesterName(owned),
		UniqueKey:      h.MsgID,
		MayBeMisrouted: b.mayBeMisrouted(h),
		Forward:        inBackground(b.leader, func() error { return forwardCommit(b.leader, owned) }),
	}, true
}

// inBackground returns a messaging.OneWayCommit.Forward that makes a try on one of a router's goroutines.
func inBackground(to *leader.Router, try func() error) func(done func(error)) {
	return func(done func(error)) {
		if !to.Go(func() { done(try()) }) {
			done(&messaging.Error{Reason: messaging.ErrBusy})
		}
	}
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

// keepWithoutLeader is Router.Only for END_TRANSACTION. A commit that reaches no leader in time waits on this node.
func (b *Broker) keepWithoutLeader(serve transport.Handler) transport.Handler {
	return func(r transport.Responder, cmd *remoting.Command) {
		if b.leader.Leads() {
			serve(r, cmd)
			return
		}
		owned := cmd.Clone()
		if b.leader.State().LeaderID == "" {
			b.keepCommit(owned) // A shutdown during the election then waits for the commit.
		}
		giveUp := func(r transport.Responder) {
			b.keepCommit(owned)
			b.leader.Refuse(r)
		}
		b.leader.Only(giveUp, serve)(r, cmd)
	}
}

// commitOf is oneWayCommit for a request of any kind.
func (b *Broker) commitOf(cmd *remoting.Command) (messaging.OneWayCommit, bool) {
	var h remoting.EndTransactionHeader
	if cmd.Code != remoting.RequestEndTransaction || h.Decode(cmd) != nil {
		return messaging.OneWayCommit{}, false
	}
	return b.oneWayCommit(&h, cmd)
}

// keepCommit keeps an owned request for the broker group that it names. It returns false if that is no valid commit,
// or if the sending node repeats it.
func (b *Broker) keepCommit(owned *remoting.Command) bool {
	commit, ok := b.commitOf(owned)
	name, other := b.otherGroupOfEnd(owned)
	switch {
	case !ok, isRelayed(owned), other && !b.mayPassOn(owned):
		return false
	case b.cfg.Access.CatchingUp() && !b.cfg.Access.PublishesAny(owned):
		// The guard has verified the signature, but the user's permissions may follow in a later entry.
		b.KeepUnchecked(owned, func(*remoting.Command) (int32, string) { return remoting.ResponseSuccess, "" })
	case other:
		b.relayCommit(name, commit, owned)
	default:
		b.svc.Transactions.Keep(commit, leader.ErrNoLeader)
	}
	return true
}

// KeepUnchecked is a guard.Postpone. It keeps a commit until this node can tell whether its user may make it. The name
// of that user proves nothing yet, so all unchecked commits share one limit.
func (b *Broker) KeepUnchecked(cmd *remoting.Command, check func(*remoting.Command) (code int32, remark string)) {
	commit, ok := b.commitOf(cmd)
	if !ok {
		return
	}
	signed := cmd.Clone()
	commit.User, commit.MayPublishAny = "", nil
	commit.Forward = inBackground(b.leader, func() error {
		checked, catchingUp := signed.Clone(), b.cfg.Access.CatchingUp()
		if err := resultOfCommit(check(checked)); err != nil {
			return err
		}
		if !b.cfg.Access.PublishesAny(checked) { // The check has passed if the request names no topic.
			if catchingUp { // The user's permissions may follow in a later entry.
				return &messaging.Error{Reason: messaging.ErrBusy}
			}
			return errors.New("its user may not send to any topic")
		}
		b.keepCommit(checked)
		return nil
	})
	b.svc.Transactions.Relay("the current users and permissions", commit)
}

// forwardCommit sends a commit to a leader once.
func forwardCommit(to *leader.Router, cmd *remoting.Command) error {
	ctx, cancel := context.WithTimeout(to.Context(), leader.Patience)
	defer cancel()
	request := cmd.Clone()
	if !leader.Forwarded(request) {
		request = leader.Forward(request)
	}
	resp, err := to.Once(ctx, request)
	if err != nil {
		return &messaging.Error{Reason: messaging.ErrNotLeader, Cause: err}
	}
	return resultOfCommit(resp.Code, resp.Remark)
}

// resultOfCommit returns the error for a response. RocketMQ's code 1 also stands for some temporary failures of the
// store. It counts as final here, because the leader then keeps the commit itself.
func resultOfCommit(code int32, remark string) error {
	switch code {
	case remoting.ResponseSuccess:
		return nil
	case remoting.ResponseServiceNotAvailable, remoting.ResponseSystemBusy:
		return &messaging.Error{Reason: messaging.ErrBusy}
	}
	return fmt.Errorf("the response has code %d: %s", code, remark)
}
