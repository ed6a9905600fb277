package console

import (
	"context"
	"strconv"
	"strings"

	"raftmq/transport/adminclient"
)

// searchedBody is how much of each body the filter by text looks at.
const searchedBody = 256 << 10

type newestAnswer struct {
	page[adminclient.Message]
	Searched int  `json:"searched"`
	Skipped  bool `json:"skipped"`
}

// newest lists the newest messages of a topic. Its cursor leads forward in time, so that a page can follow the topic.
func (c *Console) newest(ctx context.Context, r *request) (any, error) {
	topic, after, limit := r.topic(r.PathValue("topic")), r.ends(), r.number("limit", defaultPage, 1, maxMessages)
	filter := adminclient.Filter{Tag: r.text("tag"), Key: r.text("key"), Text: r.text("text")}
	if err := r.check(); err != nil {
		return nil, err
	}
	a := c.admin.WithBodyLimit(listedBody)
	if filter.Text != "" {
		a = c.admin.WithBodyLimit(searchedBody)
	}
	found, err := a.Messages().Newest(ctx, topic, after, int(limit), func(m *adminclient.Message) bool {
		wanted := r.reads(m) && filter.Matches(m)
		m.Cut(listedBody)
		return wanted
	})
	if err != nil {
		return nil, err
	}
	return newestAnswer{page[adminclient.Message]{found.Messages, endsCursor(found.Ends)}, found.Searched,
		found.Skipped}, nil
}

func endsCursor(ends []int64) string {
	parts := make([]string, len(ends))
	for i, end := range ends {
		parts[i] = strconv.FormatInt(end, 36)
	}
	return strings.Join(parts, ".")
}

// ends takes the parameter "after" of newest, nil if it is missing.
func (r *request) ends() (ends []int64) {
	text := r.text("after")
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
