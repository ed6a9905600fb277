package console

import (
	"context"
	"strconv"
	"strings"

	"raftmq/transport/adminclient"
)

var newestRoutes = []route{
	view("/v1/topics/{topic}/newest", "listNewestMessages", operate, (*Console).newest,
		"List the newest messages of a topic, or follow the topic"),
}

type newestMessages struct {
	page[adminclient.Message]
	Searched int  `json:"searched"`
	Skipped  bool `json:"skipped"`
}

type newestQuery struct {
	Tag   string `query:"tag" doc:"Keeps the messages with this tag; a||b is either tag."`
	Key   string `query:"key" doc:"Keeps the messages with this key."`
	Text  string `query:"text" doc:"Keeps the messages with this text in the first 256 KiB of their body."`
	After string `query:"after" doc:"The field next of an earlier response, to get only what has arrived since."`
	Limit int    `query:"limit" default:"50" min:"1" max:"200" doc:"The largest number of messages to return."`
}

// newest lists the newest messages of a topic. Its cursor leads forward in time, so that a page can follow the topic.
func (c *Console) newest(ctx context.Context, r *request, q newestQuery) (newestMessages, error) {
	after := r.ends(q.After)
	filter := adminclient.Filter{Tag: q.Tag, Key: q.Key, Text: q.Text}
	if err := r.check(); err != nil {
		return newestMessages{}, err
	}
	found, err := c.searching(filter).Messages().Newest(ctx, r.PathValue("topic"), after, q.Limit, r.matcher(filter))
	if err != nil {
		return newestMessages{}, err
	}
	return newestMessages{page[adminclient.Message]{found.Messages, endsCursor(found.Ends)}, found.Searched,
		found.Skipped}, nil
}

func endsCursor(ends []int64) string {
	parts := make([]string, len(ends))
	for i, end := range ends {
		parts[i] = strconv.FormatInt(end, 36)
	}
	return strings.Join(parts, ".")
}

// ends reads the parameter "after" of newest, nil if it is missing.
func (r *request) ends(text string) (ends []int64) {
	if text == "" {
		return nil
	}
	for part := range strings.SplitSeq(text, ".") {
		end, err := strconv.ParseUint(part, 36, 63)
		if err != nil {
			r.wrong("after %.40q: allowed: the field next of the answer before", text)
			return nil
		}
		ends = append(ends, int64(end))
	}
	return ends
}
