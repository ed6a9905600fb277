package console

import (
	"context"

	"raftmq/transport/adminclient"
	"raftmq/transport/api"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
)

type timersAnswer struct {
	adminclient.Timers
	Messages []listedTimer `json:"messages"`
}

type listedTimer struct {
	adminclient.Timer
	MayRecall bool `json:"mayRecall"`
}

func (c *Console) timers(ctx context.Context, r *request) (any, error) {
	topic, limit := r.text("topic"), r.number("limit", defaultPage, 1, api.MaxTimers)
	if topic != "" {
		r.topic(topic)
	}
	if err := r.check(); err != nil {
		return nil, err
	}
	found, err := c.admin.Timers().List(ctx, topic, int(limit))
	answer := timersAnswer{Timers: found, Messages: []listedTimer{}}
	for _, t := range found.Messages {
		if r.reads(&adminclient.Message{Topic: t.Topic}) {
			may := r.caller.user == nil || r.caller.user.MayTopic(t.Topic, auth.Pub)
			answer.Messages = append(answer.Messages, listedTimer{t, may && t.RecallHandle != ""})
		}
	}
	return answer, err
}

func (c *Console) recall(ctx context.Context, r *request) (any, error) {
	var body struct {
		Topic  string `json:"topic"`
		Handle string `json:"recallHandle"`
	}
	r.decode(&body)
	if r.topic(body.Topic); body.Handle == "" {
		r.wrong("recallHandle is required")
	}
	if err := r.check(); err != nil {
		return nil, err
	}
	key, err := c.admin.Timers().Recall(ctx, body.Topic, body.Handle)
	c.audit(r, err, remoting.RequestRecallMessage, "topic=%s msgId=%q", body.Topic, key)
	return map[string]string{"uniqueKey": key}, err
}
