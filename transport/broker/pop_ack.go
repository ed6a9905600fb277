package broker

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging"
	"raftmq/fsm/pop"
	"raftmq/fsm/pop/inflight"
	"raftmq/membership/route"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// ackPatience is for how long an acknowledgement looks for a leader. That is longer than its client waits: Java's
// consumer never repeats one, and a late one still keeps the message from coming again.
const ackPatience = 10 * time.Second

// ackRequest is an acknowledgement, a batch of them, or a change of the invisible time.
type ackRequest struct {
	b         *Broker
	r         transport.Responder
	h         remoting.AckHeader
	batch     remoting.BatchAcks
	forwarded bool
	deadline  time.Time // set when the first attempt has failed
}

func (b *Broker) handleAck(r transport.Responder, cmd *remoting.Command) {
	a := &ackRequest{b: b, r: r, forwarded: leader.Forwarded(cmd)}
	err := a.decode(cmd)
	if !a.forwarded {
		a.h.Asked = b.svc.Now().UnixMilli()
	}
	switch {
	case err != nil:
		a.finish(nil, err)
	case b.leader.Leads():
		a.serve()
	default:
		a.finish(nil, &messaging.Error{Reason: messaging.ErrNotLeader})
	}
}

// decode reads the request, and refuses one that is too large to be kept through an election.
func (a *ackRequest) decode(cmd *remoting.Command) error {
	if err := checkPopSize(cmd); err != nil {
		return err
	}
	if cmd.Code != remoting.RequestBatchAckMessage {
		if err := a.h.Decode(cmd); err != nil {
			return err
		}
		return a.b.checkBrokerName("receipt handle", pop.BrokerOf(a.h.Handle))
	}
	err := a.batch.Decode(cmd.Body)
	if err == nil && len(a.batch.Acks) > pop.MaxHandles {
		return tooManyAcks()
	}
	return cmp.Or(err, a.b.checkBrokerName("receipt handle", a.batch.BrokerName))
}

// checkBrokerName refuses what names another broker group of the cluster, or its standby name, because its offsets mean
// other messages here (Handle-Names-Its-Group). Other names pass as they always did: proxies put in their own.
func (b *Broker) checkBrokerName(what, name string) error {
	if name, other := b.otherBrokerGroup(name); other {
		return answer.Refuse(remoting.ResponseNoMessage, "the %s belongs to broker group %s, and this is %s",
			what, name, b.svc.BrokerName)
	}
	return nil
}

// otherBrokerGroup returns the broker group of a broker name, and whether it is another broker group of the cluster.
func (b *Broker) otherBrokerGroup(brokerName string) (name string, other bool) {
	name = route.GroupOf(brokerName)
	_, listed := b.cfg.Tables.Directory().Entry(name)
	return name, listed && name != b.svc.BrokerName
}

func tooManyAcks() error {
	return answer.Refuse(remoting.ResponseInvalidParameter, "a request may acknowledge at most %d messages",
		pop.MaxHandles)
}

// serve proposes the request and does not wait.
func (a *ackRequest) serve() {
	if a.r.Code == remoting.RequestBatchAckMessage {
		a.serveBatch()
		return
	}
	svc, group := a.b.svc, a.h.ConsumerGroup
	topic, retry := record.PopOrigin(group, a.h.Topic)
	h, err := pop.ParseHandle(a.h.Handle)
	h.Retry, h.QueueID, h.Offset = retry, a.h.QueueID, a.h.Offset
	beyond := int64(0)
	if a.r.Code == remoting.RequestAckMessage {
		beyond = 1 // RocketMQ lets the queue's end pass
	}
	if unknown := svc.Pop.CheckHandle(group, topic, h, beyond); unknown != nil {
		err = unknown
	}
	switch {
	case err != nil:
		a.finish(nil, err)
	case a.r.Code == remoting.RequestAckMessage:
		svc.Pop.StartAck(group, topic, []pop.Handle{h}, a.acked)
	default:
		change := pop.Change{
			Invisible: millis(a.h.InvisibleTime, pop.MaxInvisible+time.Second),
			Failed:    true, // Java's consumer changes the time only of a message that it has failed to consume
			Suspend:   a.h.Suspend,
			Asked:     a.h.Asked,
			Repeated:  a.forwarded && a.h.Asked != 0 || !a.deadline.IsZero(),
		}
		svc.Pop.StartChange(group, topic, h, change, func(next pop.Handle, err error) {
			var resp remoting.Command
			(&remoting.PopResponseHeader{
				PopTime:       next.PopTime,
				InvisibleTime: next.Invisible,
				ReviveQueueID: int32(next.ReviveQueue()),
			}).Encode(&resp)
			a.finish(&resp, err)
		})
	}
}

func (a *ackRequest) serveBatch() {
	all, err := batchHandles(a.batch.Acks)
	if err != nil || len(all) == 0 {
		a.finish(&remoting.Command{}, err)
		return
	}
	var mu sync.Mutex
	var stale []bool
	left := len(all)
	for name, handles := range all {
		a.b.svc.Pop.StartAck(name.Group, name.Topic, handles, func(some []bool, failure error) {
			mu.Lock()
			defer mu.Unlock()
			if stale = append(stale, some...); failure != nil {
				err = failure
			}
			if left--; left == 0 {
				a.acked(stale, err)
			}
		})
	}
}

// batchHandles returns the handles that a batch names, by subscription.
func batchHandles(acks []remoting.BatchAck) (map[inflight.Subscription][]pop.Handle, error) {
	if len(acks) == 0 {
		return nil, answer.Refuse(remoting.ResponseNoMessage, "the request has no acknowledgements")
	}
	all, count := map[inflight.Subscription][]pop.Handle{}, 0
	for i := range acks {
		in := &acks[i]
		if in.Retry != "0" && in.Retry != "1" && in.Retry != "2" {
			return nil, answer.Refuse(remoting.ResponseSystemError, "the retry flag is %.20q, allowed are 0, 1 and 2",
				in.Retry)
		}
		name := inflight.Subscription{Topic: in.Topic, Group: in.ConsumerGroup}
		h := pop.Handle{Retry: in.Retry == "1", QueueID: in.QueueID, PopTime: in.PopTime, Invisible: in.InvisibleTime}
		if in.Retry == "2" || !record.ValidTopic(in.Topic) || in.QueueID < 0 || in.StartOffset < 0 {
			continue // no such queue exists here, and RocketMQ skips unknown queues
		}
		handles := all[name]
		for h.Offset = range in.Offsets {
			if count++; count > pop.MaxHandles {
				return nil, tooManyAcks()
			}
			handles = append(handles, h)
		}
		if len(handles) > 0 {
			all[name] = handles
		}
	}
	return all, nil
}

func (a *ackRequest) acked(stale []bool, err error) {
	var resp remoting.Command
	if slices.Contains(stale, true) {
		resp.Remark = remoting.RemarkStaleAck
	}
	a.finish(&resp, err)
}

// finish answers, or repeats the request at the next leader.
func (a *ackRequest) finish(resp *remoting.Command, err error) {
	if err == nil {
		a.r.Reply(resp)
		return
	}
	if worthRepeating(err) && !a.forwarded {
		pause := sendBackPause
		if a.deadline.IsZero() {
			a.deadline, pause = time.Now().Add(ackPatience), 0
		}
		if time.Now().Before(a.deadline) && a.b.leader.Go(func() { a.b.sleep(pause); a.repeat() }) {
			return
		}
	}
	if errors.Is(err, messaging.ErrNotLeader) {
		err = a.b.leader.Unavailable(a.r)
	}
	refusePop(a.r, err)
}

// repeat lets the leader serve the request. This node has checked the user's permission.
func (a *ackRequest) repeat() {
	cmd := &remoting.Command{Code: a.r.Code, Version: a.r.Version}
	if cmd.Code == remoting.RequestBatchAckMessage {
		cmd.Body = a.batch.Encode()
	} else {
		a.h.Encode(cmd)
	}
	ctx, cancel := context.WithTimeout(a.b.ctx, leader.Patience)
	defer cancel()
	resp, err := a.b.leader.Do(ctx, leader.Patience, cmd, func(context.Context) bool { a.serve(); return true })
	if err != nil {
		a.finish(nil, &messaging.Error{Reason: messaging.ErrNotLeader})
	} else if resp != nil {
		a.r.Reply(resp)
	}
}
