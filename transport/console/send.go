package console

import (
	"context"
	"encoding/json"
	"maps"
	"math"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/transport/adminclient"
	"raftmq/transport/remoting"
)

var sendRoutes = []route{
	post("/v1/messages", "sendMessage", operate, (*Console).send, "Send a test message"),
}

type sendBody struct {
	Topic      string            `json:"topic"`
	Queue      json.Number       `json:"queue,omitempty"`
	Tag        string            `json:"tag,omitempty"`
	Keys       string            `json:"keys,omitempty" doc:"The keys, with spaces between them."`
	Properties map[string]string `json:"properties,omitempty"`
	Body       string            `json:"body" doc:"The body, as text."`
}

// send stores a test message.
func (c *Console) send(ctx context.Context, r *request, body sendBody) (adminclient.Sent, error) {
	r.topic(body.Topic)
	queue, given := r.optional("queue", body.Queue, 0, math.MaxInt32)
	if !given {
		queue = -1
	}
	if body.Body == "" {
		r.wrong("body is required")
	}
	properties := map[string]string{record.PropertyTags: body.Tag, record.PropertyKeys: body.Keys}
	maps.DeleteFunc(properties, func(_, value string) bool { return value == "" })
	maps.Copy(properties, body.Properties)
	for name, value := range properties {
		if name == "" || value == "" || strings.ContainsAny(name+value, "\x01\x02") {
			r.wrong("property %.40q: allowed: a name and a value, without the characters 1 and 2", name)
		}
	}
	if err := r.check(); err != nil {
		return adminclient.Sent{}, err
	}
	sent, err := c.admin.Messages().Send(ctx, body.Topic, int32(queue), properties, []byte(body.Body))
	c.audit(r, err, remoting.RequestSendMessageV2, "topic=%s id=%s", body.Topic, sent.ID)
	return sent, err
}
