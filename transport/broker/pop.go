package broker

import (
	"context"
	"errors"
	"strconv"
	"time"

	"raftmq/fsm/messaging"
	"raftmq/fsm/pop"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/auth"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

const (
	// maxPollTime bounds how long a pop waits.
	maxPollTime = time.Minute
	// forwardedPollTime is how long the leader waits for a pop that another node has forwarded. The leader does not see
	// that client leave, and must not pop for nobody.
	forwardedPollTime = time.Second
	// maxPopHeader and maxPopBody bound the requests of POP, which stay in memory while they wait or are repeated.
	maxPopHeader = 64 << 10
	maxPopBody   = 1 << 20
)

func (b *Broker) registerPop(s *transport.Server) {
	for _, code := range []int32{remoting.RequestPopMessage, remoting.RequestPeekMessage, remoting.RequestNotification,
		remoting.RequestPollingInfo} {
		s.HandleInline(code, b.handlePop)
	}
	for _, code := range []int32{remoting.RequestAckMessage, remoting.RequestBatchAckMessage,
		remoting.RequestChangeMessageInvisibleTime} {
		s.HandleInline(code, b.handleAck)
	}
	s.Handle(remoting.RequestQueryAssignment, b.queryAssignment)
	s.Handle(remoting.RequestSetMessageRequestMode, b.leader.Only(b.leader.Refuse, b.setMode))
	s.Handle(remoting.RequestGetAllMessageRequestMode, b.leader.Reads(b.leader.Refuse, b.allModes))
	s.HandleInline(remoting.RequestPopRollback, func(r transport.Responder, _ *remoting.Command) { answer.Success(r) })
}

// popRequest is a pop, or one of the requests that look at what a pop would get.
type popRequest struct {
	b        *Broker
	r        transport.Responder
	cmd      *remoting.Command // owned
	h        remoting.PopHeader
	signer   *auth.Signer
	client   string
	deadline time.Time
}

// handlePop serves a request on a goroutine of its own. Every node takes it and holds it through an election: a client
// that is refused would ask the same node again, every 3 s, until it renews its route.
func (b *Broker) handlePop(r transport.Responder, cmd *remoting.Command) {
	head := *cmd
	head.Body = nil // none of these requests has a use for one
	if err := checkPopSize(&head); err != nil {
		refusePop(r, err)
		return
	}
	p := &popRequest{b: b, r: r, cmd: head.Clone(), signer: auth.SignerOf(r.Conn)}
	if err := p.h.Decode(cmd); err != nil {
		refusePop(r, err)
		return
	}
	b.cfg.Clients.NoteRequest([]byte(p.h.ConsumerGroup), r.Conn.ID())
	if r.Conn.Repeats(cmd) { // Its client does not wait for the whole time again.
		p.h.PollTime = 0
	}
	p.deadline = time.Now().Add(millis(p.h.PollTime, maxPollTime))
	if b.pops.Add(1) > pop.MaxWaitingTotal {
		b.pops.Add(-1)
		refusePop(r, &messaging.Error{Reason: messaging.ErrTooManyWaiting})
	} else if !b.leader.Spawn(p.run) {
		b.pops.Add(-1)
		refusePop(r, b.leader.Unavailable(r))
	}
}

// headerMemory is about how many bytes the copy of a request's header takes.
func headerMemory(cmd *remoting.Command) int {
	const perField = 40
	n := len(cmd.Remark)
	for _, f := range cmd.Ext {
		n += perField + len(f.Key) + len(f.Value)
	}
	return n
}

// checkPopSize refuses a request that is too large to be kept.
func checkPopSize(cmd *remoting.Command) error {
	if headerMemory(cmd) <= maxPopHeader && len(cmd.Body) <= maxPopBody {
		return nil
	}
	return answer.Refuse(remoting.ResponseInvalidParameter,
		"the request is too large: allowed are %d KiB for its header and %d MiB for its body",
		maxPopHeader>>10, maxPopBody>>20)
}

// millis converts a request's milliseconds. They are limited to [-1 ms, most].
func millis(n int64, most time.Duration) time.Duration {
	return time.Duration(min(max(n, -1), most.Milliseconds())) * time.Millisecond
}

// refusePop answers with the header that Java clients decode before they look at the code.
func refusePop(r transport.Responder, err error) {
	f := answer.Of(r, err)
	resp := &remoting.Command{Code: f.Code, Remark: f.Remark}
	(&remoting.PopResponseHeader{}).Encode(resp)
	r.Reply(resp)
}

func (p *popRequest) run() {
	b := p.b
	defer b.pops.Add(-1)
	weight := len(p.h.Expression) + len(p.h.AttemptID) + max(headerMemory(p.cmd), auth.PopWeight)
	if err := b.cfg.Access.Park(p.signer, weight); err != nil {
		refusePop(p.r, answer.Refuse(remoting.ResponsePollingFull, "%v", err))
		return
	}
	defer b.cfg.Access.Unpark(p.signer, weight)
	p.addRetryLimit()
	p.client = p.clientID()
	if b.leader.Leads() && p.serve() {
		return
	}
	p.cmd.Set(remoting.PopClientField, p.client)
	for {
		poll := min(max(time.Until(p.deadline), 0), forwardedPollTime)
		p.cmd.Set("pollTime", strconv.FormatInt(poll.Milliseconds(), 10))
		ctx, cancel := context.WithTimeout(b.ctx, poll+leader.Patience)
		resp, err := b.leader.Do(ctx, leader.Patience, p.cmd, func(context.Context) bool { return p.serve() })
		cancel()
		if err == nil && resp == nil {
			return
		}
		if denied := p.stillMay(); denied != nil {
			refusePop(p.r, answer.Refuse(remoting.ResponseNoPermission, "%v", denied))
			return
		}
		last := time.Until(p.deadline) < time.Millisecond || b.ctx.Err() != nil || p.r.Conn.Context().Err() != nil
		switch {
		case err == nil && (last || !foundNothing(resp)):
			p.r.Reply(resp)
			return
		case err != nil && (last || leader.Forwarded(p.cmd)):
			refusePop(p.r, b.leader.Unavailable(p.r))
			return
		}
	}
}

// addRetryLimit adds to the pop of a Java consumer that consumer's own limit, which its request does not have.
func (p *popRequest) addRetryLimit() {
	if p.cmd.Code != remoting.RequestPopMessage || p.cmd.Language != remoting.LanguageJava || leader.Forwarded(p.cmd) {
		return
	}
	if times, known := p.b.calls.RetryLimit(p.h.ConsumerGroup, p.r.Conn.ID()); known {
		p.h.MaxReconsumeTimes, p.h.HasMaxReconsumeTimes = times, true
		p.cmd.Set(remoting.RetryLimitField, strconv.Itoa(int(times)))
	}
}

// clientID names the consumer, which its request does not. One that has sent no heartbeat is known by its address.
func (p *popRequest) clientID() string {
	if leader.Forwarded(p.cmd) {
		return p.cmd.GetString(remoting.PopClientField)
	}
	if m, ok := p.b.cfg.Clients.Member(p.h.ConsumerGroup, p.r.Conn.ID()); ok {
		return m.ID
	}
	return p.r.Conn.RemoteAddr().String()
}

func foundNothing(resp *remoting.Command) bool {
	return resp.Code == remoting.ResponsePollingTimeout ||
		resp.GetString("hasMsg") == "false" && resp.GetString("pollingFull") != "true"
}

// stillMay returns nil unless the user has lost the permission while the request waited.
func (p *popRequest) stillMay() error {
	return p.b.cfg.Access.StillPulls(p.signer, []byte(p.h.ConsumerGroup), []byte(p.h.Topic))
}

// serve answers on the leader. It returns false, with nothing answered, if the request must go to another leader.
func (p *popRequest) serve() bool {
	req, err := p.request()
	svc, ctx, code := p.b.svc, p.r.Conn.Context(), p.cmd.Code
	var batch *pop.Batch
	switch {
	case err != nil:
	case code == remoting.RequestPopMessage:
		batch, err = svc.Pop.Receive(ctx, req)
	case code == remoting.RequestPeekMessage:
		batch, err = svc.Pop.Peek(req)
	case code == remoting.RequestNotification:
		var has bool
		has, err = svc.Pop.Notify(ctx, req)
		if full := errors.Is(err, messaging.ErrTooManyWaiting); err == nil || full {
			p.replyFields("hasMsg", strconv.FormatBool(has), "pollingFull", strconv.FormatBool(full))
			return true
		}
	default:
		p.replyFields("pollingNum", strconv.Itoa(svc.Pop.WaitingReceives(req.Group, req.Topic, req.QueueID)))
		return true
	}
	switch {
	case err == nil:
		p.reply(batch)
	case ctx.Err() == nil && worthRepeating(err):
		return false
	default:
		refusePop(p.r, err)
	}
	return true
}

// worthRepeating also covers a busy leader, because Java clients do not repeat an ack, and pause after a failed pop.
func worthRepeating(err error) bool {
	return messaging.ForNextLeader(err) || errors.Is(err, messaging.ErrBusy)
}

func (p *popRequest) replyFields(keysAndValues ...string) {
	var resp remoting.Command
	for i := 0; i < len(keysAndValues); i += 2 {
		resp.Set(keysAndValues[i], keysAndValues[i+1])
	}
	p.r.Reply(&resp)
}

func (p *popRequest) request() (req pop.Request, err error) {
	h, svc := &p.h, p.b.svc
	g, err := svc.Pop.Check(h.ConsumerGroup, h.Topic, h.QueueID)
	if err != nil {
		return req, err
	}
	filter, err := svc.Compile([]byte(h.ExpressionType), []byte(h.Expression))
	if h.Expression == "" {
		filter, err = messaging.Filter{}, nil
	}
	req = pop.Request{
		Group:           h.ConsumerGroup,
		Topic:           h.Topic,
		QueueID:         max(h.QueueID, pop.AllQueues),
		Client:          p.client,
		Max:             int(h.MaxMsgNums),
		Invisible:       millis(h.InvisibleTime, pop.MaxInvisible+time.Second),
		Wait:            time.Until(p.deadline),
		Match:           filter.Tags,
		MatchProperties: filter.Properties,
		FromFirst:       h.FromFirst,
		Ordered:         h.Order,
		AttemptID:       h.AttemptID,
		Check:           p.stillMay,
	}
	if !h.Order {
		own := messaging.RetryLimit{Times: h.MaxReconsumeTimes, Set: h.HasMaxReconsumeTimes}
		req.Deliveries, req.Silences = own.PopDeliveries(g), pop.AlwaysReports
	}
	if auth.HoldsCopies([]byte(h.Topic)) {
		req.May = p.b.permission(p.cmd, auth.Sub)
	}
	return req, err
}

// reply sends the records as they are stored, and gives the batch to the connection.
func (p *popRequest) reply(batch *pop.Batch) {
	h := remoting.PopResponseHeader{Rest: batch.Rest}
	resp := &remoting.Command{Remark: "FOUND"}
	if len(batch.Messages) == 0 {
		resp.Code, resp.Remark = remoting.ResponsePollingTimeout, "NO_MESSAGE_IN_QUEUE"
		if p.cmd.Code == remoting.RequestPeekMessage {
			resp.Code = remoting.ResponsePullNotFound
		}
	} else if p.cmd.Code == remoting.RequestPopMessage {
		describe(&h, batch.Messages)
	}
	h.Encode(resp)
	views := make([][]byte, 0, len(batch.Messages))
	for _, m := range batch.Messages {
		view := []byte(m.ForClient())
		if n := len(views) - 1; n >= 0 && follows(views[n], view) {
			views[n] = views[n][:len(views[n])+len(view)]
		} else {
			views = append(views, view)
		}
	}
	p.r.ReplyViews(resp, views, batch.Release)
}

// follows reports whether b begins in memory where a ends, within the capacity of a.
func follows(a, b []byte) bool { return cap(a)-len(a) >= len(b) && &a[:len(a)+1][len(a)] == &b[0] }

// describe fills in the lists from which the client builds the handles.
func describe(h *remoting.PopResponseHeader, messages []pop.Message) {
	first := messages[0].Handle
	h.PopTime, h.InvisibleTime, h.ReviveQueueID = first.PopTime, first.Invisible, int32(first.ReviveQueue())
	var starts, offsets, counts []byte
	element := func(list []byte, of pop.Handle, name string, value int64) []byte {
		if len(list) > 0 {
			list = append(list, ';')
		}
		list = append(strconv.AppendInt(list, int64(of.RetryFlag()), 10), ' ')
		return strconv.AppendInt(append(append(list, name...), ' '), value, 10)
	}
	for len(messages) > 0 {
		of, least := messages[0].Handle, messages[0].Attempt
		queue := strconv.Itoa(int(of.QueueID))
		starts, offsets = element(starts, of, queue, of.Offset), element(offsets, of, queue, of.Offset)
		for ; len(messages) > 0; messages = messages[1:] {
			m := &messages[0]
			if m.Handle.QueueID != of.QueueID || m.Handle.Retry != of.Retry {
				break
			}
			if m.Handle.Offset != of.Offset {
				offsets = strconv.AppendInt(append(offsets, ','), m.Handle.Offset, 10)
			}
			if least = min(least, m.Attempt); of.Ordered && m.Attempt > 1 {
				counts = element(counts, of, "qo"+queue+"%"+strconv.FormatInt(m.Handle.Offset, 10), int64(m.Attempt-1))
			}
		}
		if of.Ordered {
			counts = element(counts, of, queue, int64(least-1))
		}
	}
	h.StartOffsets, h.Offsets, h.OrderCounts = string(starts), string(offsets), string(counts)
}
