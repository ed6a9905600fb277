package grpc

import (
	"bytes"
	"cmp"
	"context"
	"net/netip"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/pop"
	"raftmq/transport"
	"raftmq/transport/auth"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"
)

const (
	// maxReceiveMessages is the most that one receive returns. A client may ask for more.
	maxReceiveMessages = pop.MaxMessages
	minInvisible       = 10 * time.Second
	maxInvisible       = 12 * time.Hour
	maxAttemptID       = 128

	// defaultWait is how long a receive waits if it has neither a polling time nor a deadline. Clients ask again at
	// once after an empty answer, so every receive waits for at least minWait.
	defaultWait = 20 * time.Second
	minWait     = 100 * time.Millisecond
	maxWait     = time.Minute
	// takeTime is left of the client's deadline when the wait ends. Messages that arrive after the deadline reach
	// nobody, and stay invisible. Without a polling time it is assumedRequestTime, which Go adds to its user's wait.
	takeTime           = 500 * time.Millisecond
	assumedRequestTime = 3 * time.Second
)

var errNothingNew = fail(pb.Code_MESSAGE_NOT_FOUND, "no new message")

// take is a receive, as the leader gets it.
type take struct {
	Group     string        `json:"group"`
	Topic     string        `json:"topic"`
	Filter    filter        `json:"filter"`
	Max       int           `json:"max"`
	Invisible time.Duration `json:"invisible"`
	Wait      time.Duration `json:"wait"`
	AttemptID string        `json:"attemptId,omitempty"`
	User      string        `json:"user,omitempty"` // empty if the call needs no permissions
	ClientID  string        `json:"clientId,omitempty"`
	Push      bool          `json:"push,omitempty"` // the messages are renewed
	// Lite means that the client is known as a lite consumer, and Listener that it is a lite push consumer.
	Lite     bool `json:"lite,omitempty"`
	Listener bool `json:"listener,omitempty"`
	// Concurrent means that the listener keeps no order within a batch, even if its consumer group is orderly.
	Concurrent bool `json:"concurrent,omitempty"`
	// Arrived is when a lite push consumer first called the node that has it, in Unix milliseconds.
	Arrived int64 `json:"arrived,omitempty"`

	// Only the node that has the client knows these.
	until       time.Time // end of the wait
	brokerGroup string    // that is asked, or has given the messages
}

func (t *take) key() subscriptionKey { return subscriptionKey{t.brokerGroup, t.Group, t.Topic} }

// hasListener reports whether the receive is that of a push consumer, which reports its failures.
func (t *take) hasListener() bool { return t.Push || t.Listener }

// beforeAttempt leaves a new leader only the rest of the wait.
func (t *take) beforeAttempt() { t.Wait = max(time.Until(t.until), 0) }

// receive answers a status, then the messages, then the time.
func (c *call) receive() (pb.Code, error) {
	var request pb.ReceiveMessageRequest
	var t *take
	var got *taken
	defer c.releaseReserved()
	err := c.begin()
	if err == nil {
		if _, err := c.read(&request); err != nil {
			return pb.Code_BAD_REQUEST, err
		}
		t, err = c.takeOf(&request)
	}
	if err == nil {
		got, err = c.take(t)
	}
	var withheld, sendErr error
	if err == nil {
		withheld, sendErr = c.deliver(t, *got, request.MessageQueue.Topic)
	}
	result := c.statusOf(cmp.Or(err, withheld))
	if result.Code != pb.Code_OK && sendErr == nil {
		sendErr = c.sendStatus(result)
	}
	if sendErr == nil {
		sendErr = c.stream.SendMsg(&pb.ReceiveMessageResponse{
			Content: &pb.ReceiveMessageResponse_DeliveryTimestamp{DeliveryTimestamp: timestamppb.Now()},
		})
	}
	if err == nil && (sendErr != nil || c.stream.Context().Err() != nil) {
		c.giveBack(t, got.handles()) // clients drop all messages of an answer that is not complete
	}
	return result.Code, sendErr
}

func (c *call) sendStatus(result *pb.Status) error {
	return c.stream.SendMsg(&pb.ReceiveMessageResponse{Content: &pb.ReceiveMessageResponse_Status{Status: result}})
}

// takeOf checks a receive.
func (c *call) takeOf(request *pb.ReceiveMessageRequest) (t *take, err error) {
	t = &take{
		Max:       min(int(request.BatchSize), maxReceiveMessages),
		Invisible: request.InvisibleDuration.AsDuration(),
		AttemptID: request.GetAttemptId(),
		ClientID:  c.session.clientID,
		Push:      request.AutoRenew,
	}
	t.User, _ = c.access.User()
	if t.Group, t.Topic, err = c.consumes(request.Group, request.GetMessageQueue().GetTopic()); err != nil {
		return nil, err
	}
	if t.Filter, err = filterOf(request.FilterExpression); err != nil {
		return nil, err
	}
	switch {
	case t.Max <= 0:
		return nil, fail(pb.Code_BAD_REQUEST, "the batch size is %d, but must be at least 1", t.Max)
	case len(t.AttemptID) > maxAttemptID:
		return nil, fail(pb.Code_BAD_REQUEST, "the attempt id has more than %d bytes", maxAttemptID)
	case t.Push:
		t.Invisible = lease
	default:
		if err := checkInvisible(t.Invisible, minInvisible); err != nil {
			return nil, err
		}
	}
	c.markLite(t)
	now := time.Now()
	left := time.Duration(-1)
	if deadline, ok := c.stream.Context().Deadline(); ok {
		left = max(deadline.Sub(now), 0)
	}
	wait, err := waitOf(request.LongPollingTimeout, left)
	t.until = now.Add(wait)
	return t, err
}

// checkInvisible has RocketMQ's words, which programs look for.
func checkInvisible(d, least time.Duration) error {
	if d >= least && d <= maxInvisible {
		return nil
	}
	size := "small"
	if d > maxInvisible {
		size = "large"
	}
	return fail(pb.Code_ILLEGAL_INVISIBLE_TIME, "the invisibleTime is too %s: it is %s, allowed are %s to %s", size, d,
		least, maxInvisible)
}

// waitOf returns how long a receive waits for messages. left is the time until its deadline, negative without one.
func waitOf(polling *durationpb.Duration, left time.Duration) (time.Duration, error) {
	wait := defaultWait
	if polling != nil {
		wait = polling.AsDuration()
	} else if left >= 0 {
		wait = max(left-assumedRequestTime, left/2)
	}
	wait = min(max(wait, minWait), maxWait)
	switch {
	case left < 0:
		return wait, nil
	case left < 2*minWait:
		return 0, fail(pb.Code_ILLEGAL_POLLING_TIME, "the call's deadline is in %s, but a receive needs at least %s",
			left.Round(time.Millisecond), 2*minWait)
	}
	return min(wait, max(left-takeTime, left/2)), nil
}

// take waits for messages. It returns an error instead of none.
func (c *call) take(t *take) (*taken, error) {
	if err := c.access.Wait(len(t.Filter.Expression)); err != nil {
		return nil, err
	}
	c.server.counters.waiting.Add(1)
	defer c.server.counters.waiting.Add(-1)
	end := t.until.Add(maxHold)
	if deadline, ok := c.stream.Context().Deadline(); ok && deadline.Add(-answerTime).Before(end) {
		end = deadline.Add(-answerTime)
	}
	ctx, cancel := context.WithDeadline(c.stream.Context(), end)
	defer cancel()
	leaving := c.connection.generation.leaving
	defer context.AfterFunc(leaving, cancel)()
	undo := c.session.receives(c.connection, t.Group, t.Topic, t.hasListener(), t.Filter)
	if undo != nil && c.session.announce(ctx, c.from(), t.Topic) {
		undo()
	}
	got, err := c.takeAnywhere(ctx, t)
	switch {
	case err != nil && leaving.Err() != nil, err == nil && len(*got) == 0:
		return nil, errNothingNew
	case err != nil:
		return nil, err
	}
	if err := c.load(ctx, t, got); err != nil {
		c.giveBack(t, got.handles())
		return nil, err
	}
	if err := c.mayReceive(t, *got); err != nil {
		return nil, err
	}
	if t.Push {
		c.session.hold(t.key(), got.handles())
	}
	return got, nil
}

// mayReceive checks the caller's rights again: they may have changed while the call waited.
func (c *call) mayReceive(t *take, got taken) error {
	if err := c.access.Subscribes(t.Group, t.Topic); err != nil {
		c.giveBack(t, got.handles())
		return err
	}
	if !auth.HoldsCopies([]byte(t.Topic)) {
		return nil
	}
	for _, d := range got {
		if err := c.access.Receives(auth.PlaceOf(d.record)); err != nil {
			return err // they stay invisible, or the same caller would take them again at once
		}
	}
	return nil
}

var takeMessages = operation[take, taken]{name: "Receive", waits: true, run: (*Server).take}

// popRequest checks a receive on the leader.
func (s *Server) popRequest(ctx context.Context, from netip.AddrPort, t *take) (request pop.Request, err error) {
	if _, err := s.existingTopic(ctx, t.Topic); err != nil {
		return request, err
	}
	subscription, err := s.subscription(t.Topic, t.Filter)
	if err != nil {
		return request, err
	}
	group, _, err := s.messaging.Pop.Group(ctx, t.Group, t.Topic)
	if err != nil {
		return request, err
	}
	var may func(record.View) error
	if t.User != "" && auth.HoldsCopies([]byte(t.Topic)) {
		may = func(v record.View) error { return s.cfg.Access.MayTake(t.User, from.Addr().Unmap(), auth.PlaceOf(v)) }
	}
	request = pop.Request{
		Group:           t.Group,
		Topic:           t.Topic,
		QueueID:         pop.AllQueues,
		Client:          t.ClientID,
		Max:             t.Max,
		Invisible:       t.Invisible,
		Wait:            t.Wait,
		Match:           subscription.Match,
		MatchProperties: subscription.MatchProperties,
		AttemptID:       t.AttemptID,
		Deliveries:      deliveries(group.RetryMaxTimes),
		May:             may,
	}
	s.messaging.Pop.FollowGroup(&request, t.hasListener())
	return request, nil
}

func (s *Server) take(ctx context.Context, from netip.AddrPort, t *take) (*taken, error) {
	batch, err := s.receiveBatch(ctx, from, t)
	if err != nil {
		return nil, err
	}
	defer batch.Release()
	got := make(taken, len(batch.Messages))
	for i, m := range batch.Messages {
		got[i] = delivery{handle: m.Handle, attempt: m.Attempt, at: m.Record.PhyOffset(), size: len(m.Record)}
	}
	if got.size() > transport.LargeRequest {
		return &got, nil // the node that has the client asks for the records when it has memory for them
	}
	for i, m := range batch.Messages {
		if err := got[i].set(bytes.Clone(m.Record)); err != nil {
			return nil, err
		}
	}
	return &got, nil
}
