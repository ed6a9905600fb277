package workload

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"

	"raftmq/jepsen/history"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// Caller makes single requests on one connection and records them. It never tries again and never looks for a
// leader: its owner decides which node gets a request, and when. It is used by one goroutine at a time.
type Caller struct {
	Name string // the process in the history
	Node string // the id of the node at the other end
	Conn *client.Client
}

// invoke closes the connection after a request without an answer, so that the next one does not wait behind it.
func (c *Caller) invoke(ctx context.Context, cmd *remoting.Command) (*remoting.Command, error) {
	resp, err := c.Conn.Invoke(ctx, cmd)
	if err != nil {
		_ = c.Conn.Close()
	}
	return resp, err
}

// Send sends a message and returns its queue offset, if it was acknowledged; -1 for a timer message. While an attempt
// may have stored it, Send calls again, which makes another attempt with any Caller and to any queue, and
// returns false if that was the last one. again may be nil.
func (c *Caller) Send(
	ctx context.Context, rec *history.Recorder, topic string, queue int32, m *Message,
	again func(attempt func(ctx context.Context, c *Caller, queue int32)) bool,
) (offset int64, ok bool) {
	m.UniqKey = m.Value
	op := rec.Begin(history.Op{
		Kind:    history.Send,
		Process: c.Name,
		Node:    c.Node,
		Value:   m.Value,
		UniqKey: m.UniqKey,
		Topic:   topic,
		Queue:   queue,
		Offset:  -1,
		Delay:   m.Delay,
		Size:    len(m.Body),
		Sum:     crc32.ChecksumIEEE(m.Body),
	})
	defer rec.End(op)
	var ack Ack
	var err error
	attempt := func(ctx context.Context, c *Caller, queue int32) {
		var resp *remoting.Command
		if resp, err = c.invoke(ctx, sendRequest(topic, "jepsen-caller", queue, m)); err == nil {
			ack, err = sendAnswer(resp, c.Node)
		}
		if op.Attempts, op.Node = op.Attempts+1, c.Node; errors.Is(err, ErrRefused) {
			op.Refused++
		}
	}
	attempt(ctx, c, queue)
	for err != nil && op.Refused < op.Attempts && again != nil && again(attempt) {
	}
	switch {
	case err == nil && m.Delay > 0: // the offset is that of the queue in which it waits
		op.Outcome, op.Queue, ack.Offset = history.OK, -1, -1
	case err == nil:
		op.Outcome, op.Queue, op.Offset = history.OK, ack.Queue, ack.Offset
	case op.Refused == op.Attempts:
		op.Outcome, op.Error = history.Fail, err.Error()
	default:
		op.Error = err.Error()
	}
	return ack.Offset, err == nil
}

// Commit writes a consumer offset.
func (c *Caller) Commit(ctx context.Context, rec *history.Recorder, group, topic string, queue int32, offset int64) {
	op := rec.Begin(history.Op{
		Kind:    history.Commit,
		Process: c.Name,
		Node:    c.Node,
		Group:   group,
		Topic:   topic,
		Queue:   queue,
		Offset:  offset,
	})
	defer rec.End(op)
	switch resp, err := c.invoke(ctx, commitRequest(op)); {
	case err != nil:
		op.Error = err.Error()
	case resp.Code != remoting.ResponseSuccess:
		op.Error = fmt.Sprintf("code %d, %s", resp.Code, resp.Remark)
	default:
		op.Outcome = history.OK
	}
}

// Fetch reads a consumer offset and reports whether there was an answer.
func (c *Caller) Fetch(ctx context.Context, rec *history.Recorder, group, topic string, queue int32) bool {
	op := rec.Begin(history.Op{
		Kind:    history.Fetch,
		Process: c.Name,
		Node:    c.Node,
		Group:   group,
		Topic:   topic,
		Queue:   queue,
		Offset:  -1,
	})
	defer rec.End(op)
	resp, err := c.invoke(ctx, fetchRequest(op))
	if err == nil {
		err = answerOf(op, resp)
	}
	if err != nil {
		op.Error = err.Error()
		return false
	}
	op.Outcome = history.OK
	return true
}

// Pull reads a queue once, from an offset on, and records the messages that it gets.
func (c *Caller) Pull(ctx context.Context, rec *history.Recorder, group, topic string, queue int32, offset int64) {
	p, err := pull(ctx, c.Conn, group, topic, queue, offset, false)
	if err != nil {
		_ = c.Conn.Close()
	}
	for _, d := range p.messages {
		op := d.op(history.Receive, c.Name, c.Node)
		op.Group = group
		rec.Add(op)
	}
}
