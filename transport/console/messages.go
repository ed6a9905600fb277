package console

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"raftmq/transport/adminclient"
)

var messageRoutes = []route{
	view("/v1/messages", "searchMessages", operate, (*Console).messages, "Search a topic by time, by key or by queue"),
	view("/v1/messages/{id}", "getMessage", operate, (*Console).message, "Get the messages that have an id"),
	get("/v1/messages/{id}/body", "getMessageBody", operate, (*Console).body,
		"Download the whole body of a message, decompressed"),
	view("/v1/messages/{id}/trace", "traceMessage", operate, (*Console).trace,
		"Show what each consumer group has done with a message"),
}

// Bodies are cut, since a list of large or highly compressed ones would take the broker's memory.
const (
	listedBody      = 256
	shownBody       = 256 << 10
	searchedBody    = 256 << 10 // for the filter by text
	maxMessages     = 200       // of a page
	defaultMessages = 50
)

type messagePage = page[adminclient.Message]

type searchQuery struct {
	Topic  string  `query:"topic" required:"true" doc:"The topic to search."`
	Key    *string `query:"key" doc:"Finds the newest messages with this key, in one page."`
	Queue  *int32  `query:"queue" doc:"Lists this queue, the newest first. It excludes key, from and to."`
	Broker string  `query:"broker" doc:"The broker group of the queue."`
	From   string  `query:"from" doc:"A time such as 2026-12-24T18:30:00Z, 2h (ago), or milliseconds since 1970."`
	To     string  `query:"to" doc:"The end of the period, written like from."`
	Tag    string  `query:"tag" doc:"Keeps the messages with this tag; a||b is either tag."`
	Text   string  `query:"text" doc:"Keeps the messages with this text in the first 256 KiB of their body."`
	After  string  `query:"after" doc:"The field next of the previous page."`
	Limit  int     `query:"limit" min:"1" max:"200" doc:"It is 50 by default. With key, default and maximum are 64."`
}

func (q searchQuery) filter() adminclient.Filter { return adminclient.Filter{Tag: q.Tag, Text: q.Text} }

// searching returns a client that keeps as much of each body as a filter needs.
func (c *Console) searching(filter adminclient.Filter) *adminclient.Client {
	if filter.Text != "" {
		return c.admin.WithBodyLimit(searchedBody)
	}
	return c.admin.WithBodyLimit(listedBody)
}

// matcher returns a function that selects messages, and shortens them for a list. A message that the caller may not
// read never matches, so the end of a page tells nothing about its content.
func (r *request) matcher(filter adminclient.Filter) func(*adminclient.Message) bool {
	return func(m *adminclient.Message) bool {
		wanted := r.reads(m) && filter.Matches(m)
		m.Cut(listedBody)
		return wanted
	}
}

// messages searches a topic: by key, in one queue, or by time.
func (c *Console) messages(ctx context.Context, r *request, q searchQuery) (messagePage, error) {
	a := c.searching(q.filter())
	r.topic(q.Topic)
	switch {
	case q.Key != nil:
		return messagesByKey(ctx, a, r, q)
	case q.Queue != nil:
		return messagesOfQueue(ctx, a, r, q)
	}
	from, to := r.period(q)
	after := r.position(q.After)
	r.without("broker")
	if err := r.check(); err != nil {
		return messagePage{}, err
	}
	search := adminclient.TimeSearch{Topic: q.Topic, From: from, To: to, After: after}
	search.Most = cmp.Or(q.Limit, defaultMessages)
	if q.filter() != (adminclient.Filter{}) {
		search.Match = r.matcher(q.filter())
	}
	found, next, err := a.Messages().ByTime(ctx, search)
	p := r.readable(messagePage{Items: found})
	if next != nil {
		p.Next = cursorOf(*next)
	}
	return p, err
}

// period reads the parameters "from" and "to", each zero if it is missing.
func (r *request) period(q searchQuery) (from, to time.Time) {
	from = r.time("from", q.From)
	to = r.time("to", q.To)
	if !to.IsZero() && to.Before(from) {
		r.wrong("to is earlier than from")
	}
	return from, to
}

const cursorFormat = "%d.%d.%d.%s"

func cursorOf(p adminclient.Position) string {
	return fmt.Sprintf(cursorFormat, p.Stored, p.Queue, p.Offset, p.Broker)
}

// position reads the parameter "after" of a search by time, nil if it is missing.
func (r *request) position(text string) *adminclient.Position {
	p := new(adminclient.Position)
	if text == "" {
		return nil
	}
	_, err := fmt.Sscanf(text, cursorFormat, &p.Stored, &p.Queue, &p.Offset, &p.Broker)
	if err != nil || cursorOf(*p) != text {
		r.wrong("after %q: allowed: the field next of the page before", text)
	}
	return p
}

func messagesByKey(ctx context.Context, a *adminclient.Client, r *request, search searchQuery) (messagePage, error) {
	r.without("after", "broker", "queue")
	topic, key := search.Topic, *search.Key
	from, to := r.period(search)
	limit := r.within("limit", strconv.Itoa(cmp.Or(search.Limit, adminclient.MaxByKey)), 1, adminclient.MaxByKey)
	if key == "" {
		r.wrong("key is empty")
	}
	if err := r.check(); err != nil {
		return messagePage{}, err
	}
	var reach adminclient.SearchReach
	found, err := a.Messages().Noting(&reach).SearchKey(ctx, topic, key, from, to, int(limit))
	if warning := reach.Warning(); err == nil && len(found) == 0 && warning != "" {
		err = fmt.Errorf("%w: %s", adminclient.ErrNoMessage, warning)
	}
	p, wanted := messagePage{Items: []adminclient.Message{}}, r.matcher(search.filter())
	for _, m := range found {
		if wanted(&m) {
			p.Items = append(p.Items, m)
		}
	}
	return p, err
}

// messagesOfQueue lists them from the newest on.
func messagesOfQueue(ctx context.Context, a *adminclient.Client, r *request, search searchQuery) (messagePage, error) {
	r.without("from", "to")
	topic, broker, queue := search.Topic, search.Broker, *search.Queue
	limit := int64(cmp.Or(search.Limit, defaultMessages))
	end := int64(math.MaxInt64)
	if search.After != "" {
		end = r.within("after", search.After, 0, math.MaxInt64)
	}
	if err := r.check(); err != nil {
		return messagePage{}, err
	}
	queues, err := a.Ranges(ctx, topic)
	if err != nil {
		return messagePage{}, err
	}
	at := slices.IndexFunc(queues, func(q adminclient.QueueRange) bool {
		return q.Queue == queue && (broker == "" || q.Broker == broker)
	})
	if at < 0 && broker != "" {
		return messagePage{}, fmt.Errorf("topic %s %w %s/%d", topic, adminclient.ErrNoQueue, broker, queue)
	} else if at < 0 {
		return messagePage{}, fmt.Errorf("topic %s %w %d", topic, adminclient.ErrNoQueue, queue)
	}
	part := queues[at]
	part.Max = min(part.Max, end)
	part.Min = max(part.Min, part.Max-limit)
	p, wanted := messagePage{Items: []adminclient.Message{}}, r.matcher(search.filter())
	err = a.Messages().Read(ctx, topic, part, func(m adminclient.Message) error {
		if wanted(&m) {
			p.Items = append(p.Items, m)
		}
		return nil
	})
	slices.Reverse(p.Items)
	if part.Min > queues[at].Min {
		p.Next = fmt.Sprint(part.Min)
	}
	return p, err
}

type messageQuery struct {
	Topic string `query:"topic" doc:"The topic. A producer's id needs it in a cluster of over 1,000 topics."`
}

// messageID checks the input of a request about one message.
func (r *request) messageID(q messageQuery) (id, topic string, err error) {
	if q.Topic != "" {
		r.topic(q.Topic)
	}
	return r.PathValue("id"), q.Topic, r.check()
}

// messagesWith returns those with an id that the caller may read, at least one, with bodies as short as in lists.
func (c *Console) messagesWith(ctx context.Context, r *request, id, topic string) ([]adminclient.Message, error) {
	found, err := c.admin.WithBodyLimit(listedBody).Messages().ByID(ctx, id, topic)
	found = r.readable(messagePage{Items: found}).Items
	if err == nil && len(found) == 0 {
		return nil, errUnreadable
	}
	return found, err
}

// message has several items if a producer's id was stored several times.
func (c *Console) message(ctx context.Context, r *request, q messageQuery) (messagePage, error) {
	id, topic, err := r.messageID(q)
	if err != nil {
		return messagePage{}, err
	}
	found, err := c.messagesWith(ctx, r, id, topic)
	if err == nil && len(found) == 1 && found[0].Truncated {
		found, err = c.admin.WithBodyLimit(shownBody).Messages().ByID(ctx, found[0].ID, found[0].Topic)
	}
	return pageOf(found[:min(len(found), maxMessages)], false, nil), err
}

func (c *Console) body(ctx context.Context, r *request, q messageQuery) (download, error) {
	id, topic, err := r.messageID(q)
	if err != nil {
		return "", err
	}
	found, err := c.messagesWith(ctx, r, id, topic)
	if err == nil && found[0].Truncated {
		found, err = c.admin.Messages().ByID(ctx, found[0].ID, found[0].Topic)
	}
	if err != nil {
		return "", err
	}
	return download(found[0].Body), nil
}

func (c *Console) trace(ctx context.Context, r *request, q messageQuery) (*adminclient.Trace, error) {
	id, topic, err := r.messageID(q)
	if err != nil {
		return nil, err
	}
	trace, err := c.admin.WithBodyLimit(listedBody).Traces().Get(ctx, id, topic)
	if err == nil && !r.reads(&trace.Message) {
		return nil, errUnreadable
	}
	return trace, err
}
