package console

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"raftmq/transport/adminclient"
)

// Bodies are cut, since a list of large or highly compressed ones would take the broker's memory.
const (
	listedBody  = 256
	shownBody   = 256 << 10
	maxMessages = 200 // of a page
)

// messages searches a topic: by key, in one queue, or by time.
func (c *Console) messages(ctx context.Context, r *request) (any, error) {
	a, topic := c.admin.WithBodyLimit(listedBody), r.topic(r.text("topic"))
	switch {
	case r.has("key"):
		return messagesByKey(ctx, a, topic, r)
	case r.has("queue"):
		return messagesOfQueue(ctx, a, topic, r)
	}
	from, to := r.period()
	after := r.position()
	limit := r.number("limit", defaultPage, 1, maxMessages)
	if err := r.check(); err != nil {
		return nil, err
	}
	found, more, err := a.Messages().ByTime(ctx, topic, from, to, after, int(limit))
	return r.readable(pageOf(found, more, func(m adminclient.Message) string { return cursorOf(m.Position()) })), err
}

// period takes the parameters "from" and "to", each zero if it is missing.
func (r *request) period() (from, to time.Time) {
	from, to = r.time("from"), r.time("to")
	if !to.IsZero() && to.Before(from) {
		r.wrong("to is earlier than from")
	}
	return from, to
}

const cursorFormat = "%d.%d.%d.%s"

func cursorOf(p adminclient.Position) string {
	return fmt.Sprintf(cursorFormat, p.Stored, p.Queue, p.Offset, p.Broker)
}

// position takes the parameter "after" of a search by time, nil if it is missing.
func (r *request) position() *adminclient.Position {
	text, p := r.text("after"), new(adminclient.Position)
	if text == "" {
		return nil
	}
	_, err := fmt.Sscanf(text, cursorFormat, &p.Stored, &p.Queue, &p.Offset, &p.Broker)
	if err != nil || cursorOf(*p) != text {
		r.wrong("after %q: allowed: the field next of the page before", text)
	}
	return p
}

func messagesByKey(ctx context.Context, a *adminclient.Client, topic string, r *request) (any, error) {
	key := r.text("key")
	from, to := r.period()
	limit := r.number("limit", adminclient.MaxByKey, 1, adminclient.MaxByKey)
	if key == "" {
		r.wrong("key is empty")
	}
	if err := r.check(); err != nil {
		return nil, err
	}
	found, err := a.Messages().SearchKey(ctx, topic, key, from, to, int(limit))
	return r.readable(pageOf(found, false, nil)), err
}

// messagesOfQueue lists them from the newest on.
func messagesOfQueue(ctx context.Context, a *adminclient.Client, topic string, r *request) (any, error) {
	broker, queue := r.text("broker"), int32(r.number("queue", 0, 0, math.MaxInt32))
	end, limit := r.number("after", math.MaxInt64, 0, math.MaxInt64), r.number("limit", defaultPage, 1, maxMessages)
	if err := r.check(); err != nil {
		return nil, err
	}
	queues, err := a.Ranges(ctx, topic)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(queues, func(q adminclient.QueueRange) bool {
		return q.Queue == queue && (broker == "" || q.Broker == broker)
	})
	if at < 0 && broker != "" {
		return nil, fmt.Errorf("topic %s %w %s/%d", topic, adminclient.ErrNoQueue, broker, queue)
	} else if at < 0 {
		return nil, fmt.Errorf("topic %s %w %d", topic, adminclient.ErrNoQueue, queue)
	}
	part := queues[at]
	part.Max = min(part.Max, end)
	part.Min = max(part.Min, part.Max-limit)
	var found []adminclient.Message
	err = a.Messages().Read(ctx, topic, part, func(m adminclient.Message) error {
		found = append(found, m)
		return nil
	})
	slices.Reverse(found)
	cursor := func(m adminclient.Message) string { return fmt.Sprint(m.Offset) }
	return r.readable(pageOf(found, part.Min > queues[at].Min, cursor)), err
}

// messageID takes all input of a request about one message.
func (r *request) messageID() (id, topic string, err error) {
	if topic = r.text("topic"); topic != "" {
		r.topic(topic)
	}
	return r.PathValue("id"), topic, r.check()
}

// messagesWith returns those with an id that the caller may read, at least one, with bodies as short as in lists.
func (c *Console) messagesWith(ctx context.Context, r *request, id, topic string) ([]adminclient.Message, error) {
	found, err := c.admin.WithBodyLimit(listedBody).Messages().ByID(ctx, id, topic)
	if found = r.readable(page[adminclient.Message]{Items: found}).Items; err == nil && len(found) == 0 {
		return nil, errUnreadable
	}
	return found, err
}

// message has several items if a producer's id was stored several times.
func (c *Console) message(ctx context.Context, r *request) (any, error) {
	id, topic, err := r.messageID()
	if err != nil {
		return nil, err
	}
	found, err := c.messagesWith(ctx, r, id, topic)
	if err == nil && len(found) == 1 && found[0].Truncated {
		found, err = c.admin.WithBodyLimit(shownBody).Messages().ByID(ctx, found[0].ID, found[0].Topic)
	}
	return pageOf(found[:min(len(found), maxMessages)], false, nil), err
}

func (c *Console) body(ctx context.Context, r *request) (any, error) {
	id, topic, err := r.messageID()
	if err != nil {
		return nil, err
	}
	found, err := c.messagesWith(ctx, r, id, topic)
	if err == nil && found[0].Truncated {
		found, err = c.admin.Messages().ByID(ctx, found[0].ID, found[0].Topic)
	}
	if err != nil {
		return nil, err
	}
	return download(found[0].Body), nil
}

func (c *Console) trace(ctx context.Context, r *request) (any, error) {
	id, topic, err := r.messageID()
	if err != nil {
		return nil, err
	}
	trace, err := c.admin.WithBodyLimit(listedBody).Traces().Get(ctx, id, topic)
	if err == nil && !r.reads(&trace.Message) {
		return nil, errUnreadable
	}
	return trace, err
}
