package console

import (
	"context"

	"raftmq/transport/adminclient"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
)

var timerRoutes = []route{
	view("/v1/timers", "listTimers", operate, (*Console).timers, "List the earliest timer messages that wait"),
	post("/v1/timers/recall", "recallTimer", operate, (*Console).recall, "Cancel a timer message"),
}

type timerList struct {
	adminclient.Timers
	Messages []listedTimer `json:"messages"`
}

type listedTimer struct {
	adminclient.Timer
	MayRecall bool `json:"mayRecall"`
}

type timersQuery struct {
	Topic string `query:"topic" doc:"Lists only this topic."`
	limitQuery
}

func (c *Console) timers(ctx context.Context, r *request, q timersQuery) (timerList, error) {
	if q.Topic != "" {
		r.topic(q.Topic)
	}
	if err := r.check(); err != nil {
		return timerList{}, err
	}
	found, err := c.admin.Timers().List(ctx, q.Topic, q.Limit)
	answer := timerList{Timers: found, Messages: []listedTimer{}}
	for _, t := range found.Messages {
		if r.reads(&adminclient.Message{Topic: t.Topic}) {
			may := r.caller.user == nil || r.caller.user.MayTopic(t.Topic, auth.Pub)
			answer.Messages = append(answer.Messages, listedTimer{t, may && t.RecallHandle != ""})
		}
	}
	return answer, err
}

type recallBody struct {
	Topic  string `json:"topic"`
	Handle string `json:"recallHandle" doc:"The recallHandle or the id from the list of timer messages."`
}

type recalledTimer struct {
	UniqueKey string `json:"uniqueKey"`
}

func (c *Console) recall(ctx context.Context, r *request, body recallBody) (recalledTimer, error) {
	r.topic(body.Topic)
	if body.Handle == "" {
		r.wrong("recallHandle is required")
	}
	if err := r.check(); err != nil {
		return recalledTimer{}, err
	}
	key, err := c.admin.Timers().Recall(ctx, body.Topic, body.Handle)
	c.audit(r, err, remoting.RequestRecallMessage, "topic=%s msgId=%q", body.Topic, key)
	return recalledTimer{key}, err
}
