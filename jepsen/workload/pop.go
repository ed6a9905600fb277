package workload

import (
	"context"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"
	"time"

	"github.com/apache/rocketmq-client-go/v2/primitive"

	"raftmq/jepsen/history"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

const (
	popInvisible = 4 * time.Second
	popPoll      = time.Second
	popTimeout   = 3 * time.Second
	popFailEvery = 60
)

// popWorker is the application behind a consumer of either protocol. As Java's consumer does, it never repeats an
// acknowledgement.
type popWorker struct {
	rec     *history.Recorder
	ordered bool
	// failEvery says that one first delivery in so many is not acknowledged; 0 for none.
	failEvery uint32

	// The functions may be nil.
	hopeless func(value string) bool // reports whether every delivery of a message fails
	holding  func()                  // is called between a receive and its first acknowledgement
	acked    func(value string)      // is called after each acknowledgement, whatever its outcome
}

// popped is a delivery, and what its consumer can do with it.
type popped struct {
	op       history.Op
	giveBack func()
	ack      func() (stale string, err error)
}

func (w *Queue) popWorker(group string, ordered bool) popWorker {
	return popWorker{
		rec:       w.rec,
		ordered:   ordered,
		failEvery: popFailEvery,
		acked: func(value string) {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.mu.received[group][value] = true
		},
	}
}

// popper pops and acknowledges on one connection.
type popper struct {
	*Caller
	popWorker
	header remoting.PopHeader
}

// Pop pops a few messages without waiting, and acknowledges most of them.
func (c *Caller) Pop(ctx context.Context, rec *history.Recorder, group, topic string, ordered bool) {
	p := popper{c, popWorker{rec: rec, ordered: ordered, failEvery: 4}, popHeader(group, topic, ordered)}
	p.header.MaxMsgNums, p.header.InvisibleTime, p.header.PollTime = 4, 300, 0
	_ = p.consume(ctx)
}

func popHeader(group, topic string, ordered bool) remoting.PopHeader {
	return remoting.PopHeader{
		ConsumerGroup: group,
		Topic:         topic,
		QueueID:       -1,
		MaxMsgNums:    16,
		InvisibleTime: popInvisible.Milliseconds(),
		PollTime:      popPoll.Milliseconds(),
		FromFirst:     true,
		Order:         ordered,
	}
}

// popConsumer pops at one node, whether or not that leads, and takes the next node after an error.
type popConsumer struct {
	stop context.CancelFunc
	done chan struct{}
}

func (w *Queue) newPopConsumer(
	ctx context.Context, addrs []string, name, group string, first int, ordered bool,
) Consumer {
	p := popper{&Caller{Name: name}, w.popWorker(group, ordered), popHeader(group, w.cfg.Topic, ordered)}
	return p.start(ctx, addrs, first)
}

// start runs a copy of the popper, beginning at one of the nodes.
func (p popper) start(ctx context.Context, addrs []string, first int) Consumer {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	c := &popConsumer{stop: cancel, done: make(chan struct{})}
	p.Caller = &Caller{Name: p.Name}
	go func() {
		defer close(c.done)
		for i := first; sleep(ctx, 50*time.Millisecond); i++ {
			dialing, cancel := context.WithTimeout(ctx, time.Second)
			conn, err := client.Dial(dialing, addrs[i%len(addrs)])
			if cancel(); err != nil {
				continue
			}
			for p.Conn = conn; err == nil; {
				err = p.consume(ctx)
			}
			_ = conn.Close()
		}
	}()
	return c
}

func (c *popConsumer) Close() {
	c.stop()
	<-c.done
}

func (p *popper) invoke(ctx context.Context, cmd *remoting.Command) (*remoting.Command, error) {
	ctx, cancel := context.WithTimeout(ctx, popTimeout)
	defer cancel()
	resp, err := p.Caller.invoke(ctx, cmd)
	if err == nil && resp.Code != remoting.ResponseSuccess && resp.Code != remoting.ResponsePollingTimeout {
		err = fmt.Errorf("workload: request %d answered %d: %s", cmd.Code, resp.Code, resp.Remark)
	}
	return resp, err
}

// consume pops once and works on what it gets.
func (p *popper) consume(ctx context.Context) error {
	cmd := &remoting.Command{Code: remoting.RequestPopMessage}
	p.header.Encode(cmd)
	began := p.rec.Now()
	resp, err := p.invoke(ctx, cmd)
	var h remoting.PopResponseHeader
	if err == nil {
		err = h.Decode(resp)
	}
	if err != nil {
		return err
	}
	var batch []popped
	for _, m := range primitive.DecodeMessage(resp.Body) {
		batch = append(batch, popped{
			op:       p.delivery(m, &h),
			giveBack: func() { _, _ = p.invoke(ctx, p.about(remoting.RequestChangeMessageInvisibleTime, m, &h)) },
			ack: func() (string, error) {
				resp, err := p.invoke(ctx, p.about(remoting.RequestAckMessage, m, &h))
				if err != nil || resp.Remark != remoting.RemarkStaleAck {
					return "", err
				}
				return resp.Remark, nil
			},
		})
	}
	return p.work(began, batch)
}

// delivery describes a message. Its offset is that of its first record in the commit log.
func (p *popper) delivery(m *primitive.MessageExt, h *remoting.PopResponseHeader) history.Op {
	op := history.Op{
		Kind:    history.Receive,
		Process: p.Name,
		Group:   p.header.ConsumerGroup,
		Outcome: history.OK,
		Value:   ValueOf(m.Body),
		Topic:   p.header.Topic,
		Queue:   -1,
		Offset:  originOf(m),
		Size:    len(m.Body),
		Sum:     crc32.ChecksumIEEE(m.Body),
		Tries:   int(m.ReconsumeTimes),
		Delay:   time.Duration(p.header.InvisibleTime) * time.Millisecond,
	}
	if p.header.Order {
		op.Key = m.GetProperty(shardingKey)
		for count := range strings.SplitSeq(h.OrderCounts, ";") {
			if n, ok := strings.CutPrefix(count, fmt.Sprintf("0 qo%d%%%d ", m.Queue.QueueId, m.QueueOffset)); ok {
				op.Tries, _ = strconv.Atoi(n)
			}
		}
	}
	return op
}

// about returns an acknowledgement of a message, or the change that gives it back.
func (p *popper) about(code int32, m *primitive.MessageExt, h *remoting.PopResponseHeader) *remoting.Command {
	retry := 0
	if m.Topic != p.header.Topic {
		retry = 1
	}
	cmd := &remoting.Command{Code: code}
	(&remoting.AckHeader{
		ConsumerGroup: p.header.ConsumerGroup,
		Topic:         m.Topic,
		QueueID:       int32(m.Queue.QueueId),
		Offset:        m.QueueOffset,
		Handle: fmt.Sprintf("%d %d %d %d %d broker %d %[1]d", m.QueueOffset, h.PopTime, h.InvisibleTime,
			h.ReviveQueueID, retry, m.Queue.QueueId),
		InvisibleTime: 200,
	}).Encode(cmd)
	return cmd
}

// work acknowledges most messages of a receive that began at some time.
func (w *popWorker) work(began time.Duration, batch []popped) (err error) {
	came, stopped := w.rec.Now(), map[string]bool{}
	if w.holding != nil {
		w.holding()
	}
	for _, m := range batch {
		op := m.op
		op.Start, op.End, op.Batch = began, came, fmt.Sprint(op.Process, "@", came)
		givesBack := false
		switch {
		case stopped[op.Key] || err != nil: // an orderly consumer does not go on with a message group after a failure
			op.Outcome, op.Error = history.Fail, history.NotTried
		case w.hopeless != nil && w.hopeless(op.Value):
			op.Outcome, givesBack = history.Fail, true
		case w.failEvery > 0 && op.Tries == 0 && op.Sum%w.failEvery == 0:
			op.Outcome, givesBack = history.Fail, op.Sum/w.failEvery%2 == 0
		}
		if givesBack {
			op.Delay = 0
		}
		w.rec.Add(op)
		counts := false
		switch {
		case givesBack:
			m.giveBack()
		case op.Outcome == history.OK:
			counts, err = w.ack(op, m.ack)
		}
		stopped[op.Key] = w.ordered && !counts
	}
	return err
}

// ack acknowledges a delivery, and reports whether that is known to count.
func (w *popWorker) ack(of history.Op, ack func() (stale string, err error)) (counts bool, err error) {
	of.Kind, of.Outcome = history.Acknowledge, history.Unknown
	op := w.rec.Begin(of)
	defer w.rec.End(op)
	stale, err := ack()
	switch {
	case err != nil:
		op.Error = err.Error()
	case stale != "":
		op.Error = stale // an earlier attempt of the node that forwarded it may have counted
	default:
		op.Outcome = history.OK
	}
	if w.acked != nil {
		w.acked(op.Value)
	}
	return op.Outcome == history.OK, err
}
