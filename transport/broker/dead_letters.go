package broker

import (
	"context"
	"fmt"
	"math/rand/v2"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/transport/remoting"
)

const (
	// maxResend and maxResendBytes bound one entry of dead letters that are delivered again.
	maxResend      = 256
	maxResendBytes = 1 << 20

	propertyReconsumeTime = "RECONSUME_TIME" // of messages that clients sent back by themselves
)

// resender delivers dead letters to their group again, each once: the copies and the offset up to which the dead
// letters were copied are stored by one Raft entry. One request at a time reads that offset, when the outcome of the
// one before is known; a new leader has applied all that earlier leaders proposed before it answers.
type resender struct {
	free chan struct{} // has an element while no request is under way
}

func (s *resender) init() {
	s.free = make(chan struct{}, 1)
	s.free <- struct{}{}
}

// resendProposal is the copies of some dead letters and the offset of the next one.
type resendProposal struct {
	records, commit []byte
	count           int
	finish          func(error)
}

// AppendCommand implements raftnode.Proposal.
func (p *resendProposal) AppendCommand(dst []byte, storeMillis int64) []byte {
	record.PatchStoreTimestamps(p.records, storeMillis)
	dst, start := command.BeginAppend(dst)
	dst = command.EndAppend(append(dst, p.records...), start, p.count)
	return append(dst, p.commit...)
}

// Commands implements raftnode.Group.
func (p *resendProposal) Commands() int { return 2 }

// Done implements raftnode.Proposal.
func (p *resendProposal) Done(entryResult any, i int, err error) {
	_, err = command.ResultOf(entryResult, i, err)
	p.finish(err)
}

// ResendDeadLetters answers remoting.RequestResendDeadLetters.
func (b *Broker) ResendDeadLetters(ctx context.Context, req remoting.ResendRequest) (any, error) {
	topic := record.DLQPrefix + req.Group
	if _, ok := b.cfg.Tables.Topic(topic); !ok {
		return remoting.ResendAnswer{}, nil // never had one
	}
	select {
	case <-b.resend.free:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	release := func() { b.resend.free <- struct{}{} }
	var a remoting.ResendAnswer
	a.First, a.End = b.bounds(topic, 0)
	next, _ := b.cfg.Tables.ConsumerOffset(record.ResendGroup, topic, 0)
	a.Next = max(a.First, min(next, a.End))
	limit := int(min(int64(min(req.Max, maxResend)), min(req.To, a.End)-a.Next))
	if limit <= 0 {
		release()
		return a, nil
	}
	p, err := b.copyDeadLetters(req.Group, topic, &a, limit)
	if err != nil || p == nil {
		release()
		return a, err
	}
	done := make(chan error, 1)
	p.finish = func(err error) {
		release()
		done <- err
	}
	if err := b.cfg.Raft.Propose(p); err != nil {
		release()
		return nil, err
	}
	select {
	case err := <-done:
		return a, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// copyDeadLetters makes copies for the group's retry topic, and updates the answer to what it will be when they are
// stored. nil: there is none to copy at this moment.
func (b *Broker) copyDeadLetters(
	group, topic string, a *remoting.ResendAnswer, limit int,
) (*resendProposal, error) {
	g, ok := b.groupConfig([]byte(group))
	if !ok || g.RetryQueueNums <= 0 {
		return nil, fmt.Errorf("group %s takes no messages for a retry: raftmq group set %[1]s --retry-queue-nums 1",
			group)
	}
	retry, f := b.groupTopic(rwTopic(record.RetryPrefix+group, g.RetryQueueNums))
	if f != nil {
		return nil, fmt.Errorf("%s", f.Remark)
	}
	queue := rand.Int32N(int32(max(1, min(g.RetryQueueNums, retry.WriteQueueNums))))
	var res store.GetResult
	defer res.Release()
	b.cfg.Store.Get(&store.GetRequest{
		Topic:    []byte(topic),
		Offset:   a.Next,
		MaxMsgs:  limit,
		MaxBytes: maxResendBytes,
		MinFloor: b.cfg.Tables.QueueFloor([]byte(topic), 0),
	}, &res)
	if res.Status != store.Found {
		return nil, nil // not dispatched yet
	}
	p := &resendProposal{}
	for _, rec := range split(res.Buffers) {
		var m record.Message
		if _, err := record.Decode(rec, &m); err != nil {
			return nil, fmt.Errorf("dead letter %d of %s is damaged on this node: %w", a.Next, group, err)
		}
		at := m.QueueOffset
		b.toBeResent(&m, retry.TopicName, queue)
		if !b.fits(&m, 0) {
			return nil, fmt.Errorf("dead letter %d of %s is too large to be delivered again", at, group)
		}
		if int64(len(p.records)+m.Size()+record.BlankMinSize) > b.recordLimit() {
			break // the next request takes it
		}
		p.records = record.Append(p.records, &m)
		p.count++
		a.Next = at + 1
	}
	a.Sent = p.count
	var err error
	p.commit, err = command.AppendJSON(nil, command.KindOffsetsCommit, command.OffsetsCommit{
		Offsets: []command.ConsumerOffset{{Topic: topic, Group: record.ResendGroup, Offset: a.Next}},
	})
	return p, err
}

// split returns the records that buffers hold.
func split(buffers [][]byte) (all [][]byte) {
	for _, buf := range buffers {
		for len(buf) > 0 {
			n := record.View(buf).Size()
			all = append(all, buf[:n])
			buf = buf[n:]
		}
	}
	return all
}

// toBeResent makes a dead letter the copy that is delivered as if it had never failed. Consumers show it under its
// first topic, RETRY_TOPIC.
func (b *Broker) toBeResent(m *record.Message, topic string, queue int32) {
	m.Properties = record.AppendPropertiesWithout(nil, m.Properties, append([]string{propertyReconsumeTime},
		notKept...)...)
	m.Topic, m.QueueID, m.ReconsumeTimes = []byte(topic), queue, 0
	m.StoreHost, m.PreparedTransactionOffset = b.cfg.StoreHost, 0
}
