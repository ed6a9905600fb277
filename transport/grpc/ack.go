package grpc

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"

	"raftmq/fsm/messaging"
	"raftmq/fsm/pop"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

// Push consumers repeat a call that has failed each second, without end. Only INVALID_RECEIPT_HANDLE stops that for an
// acknowledgement or a change, and only OK for a dead letter.

var errStale = fail(pb.Code_INVALID_RECEIPT_HANDLE,
	"the receipt handle is no longer valid: its invisible duration is over, or the message was acknowledged")

// receipts are messages that a consumer has received, as the leader gets them.
type receipts struct {
	Group   string       `json:"group"`
	Topic   string       `json:"topic"`
	Handles []pop.Handle `json:"handles"`
	// Invisible is how long from now on they shall be invisible, for the operations that change it.
	Invisible time.Duration `json:"invisible,omitempty"`

	brokerGroup string // that the handles name, on the node that has the client
}

func (r *receipts) key() subscriptionKey { return subscriptionKey{r.brokerGroup, r.Group, r.Topic} }

// change is a change of the invisible duration, as the leader gets it.
type change struct {
	receipts
	// Failed means that a push consumer returns the message. A simple consumer may just need more time.
	Failed  bool `json:"failed,omitempty"`
	Suspend bool `json:"suspend,omitempty"`
	// Asked is pop.Change.Asked. Attempt counts from 1.
	Asked   int64     `json:"asked,omitempty"`
	Attempt int       `json:"attempt,omitempty"`
	Client  clientKey `json:"client,omitzero"`
}

func (c *change) beforeAttempt() { c.Attempt++ }

// staleHandles says for each handle whether it is no longer valid.
type staleHandles []bool

// groupOfHandle returns the broker group that has given a handle out (Handle-Names-Its-Group). If it names none, that
// is this node's group and false.
func (s *Server) groupOfHandle(text string) (brokerGroup string, listed bool) {
	if !s.several() {
		return s.own(), true
	} else if name := pop.BrokerOf(text); s.listed(name) {
		return name, true
	}
	return s.own(), false
}

func (s *Server) parseHandle(text string) (handle pop.Handle, brokerGroup string, err error) {
	brokerGroup, listed := s.groupOfHandle(text)
	if handle, err = pop.ParseHandle(text); err != nil || !listed {
		err = fail(pb.Code_INVALID_RECEIPT_HANDLE, "%s is not a receipt handle of this cluster", shown(text))
	}
	return handle, brokerGroup, err
}

// receiptOf checks a call about one message.
func (c *call) receiptOf(group, topic *pb.Resource, text string) (r *receipts, err error) {
	r = &receipts{Handles: make([]pop.Handle, 1)}
	if r.Group, r.Topic, err = c.consumes(group, topic); err == nil {
		r.Handles[0], r.brokerGroup, err = c.server.parseHandle(text)
	}
	return r, err
}

// ack answers one result per entry.
func (c *call) ack(ctx context.Context, request *pb.AckMessageRequest) (*pb.AckMessageResponse, error) {
	if n := len(request.Entries); n == 0 || n > pop.MaxHandles {
		return nil, fail(pb.Code_BAD_REQUEST, "the request has %d entries, allowed are 1 to %d", n, pop.MaxHandles)
	}
	errs := make([]error, len(request.Entries))
	if err := c.ackEntries(ctx, request, errs); err != nil {
		for i := range errs {
			errs[i] = err
		}
	}
	response := &pb.AckMessageResponse{}
	for i, entry := range request.Entries {
		response.Entries = append(response.Entries, &pb.AckMessageResultEntry{
			MessageId:     echoed(entry.MessageId),
			ReceiptHandle: echoed(entry.ReceiptHandle),
			Status:        statusOf(errs[i]),
		})
	}
	return response, summary(errs)
}

// ackEntries sets the errors of single entries, or returns one that concerns all. It asks all broker groups at once, so
// that one that is down costs only its own entries.
func (c *call) ackEntries(ctx context.Context, request *pb.AckMessageRequest, errs []error) error {
	group, topic, err := c.consumes(request.Group, request.Topic)
	if err != nil {
		return err
	} else if !c.server.several() {
		c.ackIn(ctx, subscriptionKey{c.server.own(), group, topic}, request.Entries, errs)
		return nil
	}
	byGroup := map[string][]*pb.AckMessageEntry{}
	for i, entry := range request.Entries {
		name, _ := c.server.groupOfHandle(entry.GetReceiptHandle())
		if byGroup[name] == nil {
			byGroup[name] = make([]*pb.AckMessageEntry, len(errs))
		}
		byGroup[name][i] = entry
	}
	var all sync.WaitGroup
	for name, entries := range byGroup {
		all.Go(func() { c.ackIn(ctx, subscriptionKey{name, group, topic}, entries, errs) })
	}
	all.Wait()
	return nil
}

// ackIn acknowledges the entries that are not nil in one broker group, and sets their errors.
func (c *call) ackIn(ctx context.Context, key subscriptionKey, entries []*pb.AckMessageEntry, errs []error) {
	r := &receipts{Group: key.group, Topic: key.topic}
	var places []int
	for i, entry := range entries {
		if entry == nil {
			continue
		}
		var handle pop.Handle
		if handle, _, errs[i] = c.server.parseHandle(entry.ReceiptHandle); errs[i] == nil {
			r.Handles, places = append(r.Handles, handle), append(places, i)
		}
	}
	if len(places) == 0 {
		return
	}
	c.session.drop(key, r.Handles) // a client that gives up must not leave them invisible for hours
	stale, err := c.askAck(ctx, key.brokerGroup, r)
	for i, place := range places {
		if errs[place] = err; err == nil && i < len(*stale) && (*stale)[i] {
			errs[place] = errStale
		}
	}
}

var ackHandles = operation[receipts, staleHandles]{
	name: "Ack",
	run: func(s *Server, ctx context.Context, _ netip.AddrPort, r *receipts) (*staleHandles, error) {
		stale, err := s.messaging.Pop.Ack(ctx, r.Group, r.Topic, r.Handles)
		return (*staleHandles)(&stale), staleIfGone(err)
	},
}

// staleIfGone returns errStale for the errors that show that a handle will never be valid again.
func staleIfGone(err error) error {
	if isAny(err, messaging.ErrStaleHandle, messaging.ErrNoTopic, messaging.ErrNoGroup, messaging.ErrInvalid) {
		return errStale
	}
	return err
}

// changeInvisible answers a handle in every case, because clients replace theirs by it even after an error.
func (c *call) changeInvisible(
	ctx context.Context, request *pb.ChangeInvisibleDurationRequest,
) (*pb.ChangeInvisibleDurationResponse, error) {
	response := &pb.ChangeInvisibleDurationResponse{ReceiptHandle: echoed(request.ReceiptHandle)}
	r, err := c.receiptOf(request.Group, request.Topic, request.ReceiptHandle)
	if err != nil {
		return response, err
	}
	r.Invisible = request.InvisibleDuration.AsDuration()
	if err := checkInvisible(r.Invisible, 0); err != nil {
		return response, err
	}
	member, _ := c.session.asConsumer()
	handle, err := changeHandle.ask(ctx, c.server, r.brokerGroup, c.from(), &change{
		receipts: *r,
		Failed:   c.session.drop(r.key(), r.Handles) || member.Push,
		Suspend:  request.GetSuspend(),
		Client:   member.key(),
		Asked:    c.server.messaging.Now().UnixMilli(),
	})
	if err == nil {
		response.ReceiptHandle = handle.Text(r.brokerGroup)
	}
	return response, err
}

var changeHandle = operation[change, pop.Handle]{
	name: "ChangeInvisible",
	run: func(s *Server, ctx context.Context, _ netip.AddrPort, r *change) (*pop.Handle, error) {
		if len(r.Handles) != 1 {
			return nil, errMalformed
		}
		// The node that has the call may know nothing about the client, and so may a new leader. A new handle ends the
		// renewal on any node, so only a known simple consumer keeps its old one.
		push, simple := r.Failed, r.Client.ID == ""
		s.called(r.Client, func(p *presence) { push, simple = push || p.push, simple || p.simple })
		handle, err := s.messaging.Pop.ChangeInvisible(ctx, r.Group, r.Topic, r.Handles[0], pop.Change{
			Invisible: r.Invisible,
			Failed:    push,
			Replaces:  push || !simple,
			Suspend:   r.Suspend,
			Asked:     r.Asked,
			Repeated:  r.Attempt > 1,
		})
		return &handle, staleIfGone(err)
	},
}

// deadLetter succeeds without effect for a message that is no longer the caller's.
func (c *call) deadLetter(
	ctx context.Context, request *pb.ForwardMessageToDeadLetterQueueRequest,
) (*pb.ForwardMessageToDeadLetterQueueResponse, error) {
	r, err := c.receiptOf(request.Group, request.Topic, request.ReceiptHandle)
	if err != nil {
		return nil, err
	}
	c.session.drop(r.key(), r.Handles)
	_, err = deadLetterHandle.ask(ctx, c.server, r.brokerGroup, c.from(), r)
	return nil, err
}

var deadLetterHandle = operation[receipts, nothing]{
	name: "DeadLetter",
	run: func(s *Server, ctx context.Context, _ netip.AddrPort, r *receipts) (*nothing, error) {
		if len(r.Handles) != 1 {
			return nil, errMalformed
		}
		err := staleIfGone(s.messaging.Pop.DeadLetter(ctx, r.Group, r.Topic, r.Handles[0]))
		if errors.Is(err, errStale) {
			err = nil
		}
		return &nothing{}, err
	},
}
