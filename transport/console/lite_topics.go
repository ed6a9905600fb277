package console

import (
	"context"
	"encoding/json"

	"raftmq/commitlog/record"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

var liteRoutes = []route{
	view("/v1/topics/{topic}/lite-topics", "listLiteTopics", operate, (*Console).liteTopics,
		"List the lite topics of a topic, or show one of them"),
	post("/v1/groups/{group}/lite-reset", "resetLiteTopics", operate, (*Console).resetLite,
		"Set the offsets of a bound consumer group in one lite topic or in all"),
}

type liteQuery struct {
	Group     string  `query:"group" doc:"Shows the progress of this bound consumer group."`
	LiteTopic *string `query:"liteTopic" doc:"Shows only the lite topic with this name."`
	Prefix    string  `query:"prefix" doc:"Keeps only the names that begin with this text."`
	Sort      string  `query:"sort" enum:"name,lag" doc:"Without group, the lag is the number of messages."`
	pageQuery
}

// liteTopic checks a name that may be missing, but not empty.
func (r *request) liteTopic(name *string) string {
	if name == nil {
		return ""
	}
	if !record.ValidLiteTopic(*name) {
		r.wrong("liteTopic %.80q: allowed: %s", *name, record.LiteTopicRule)
	}
	return *name
}

func (c *Console) liteTopics(ctx context.Context, r *request, q liteQuery) (adminclient.LiteTopicPage, error) {
	scope := api.LiteScope{Topic: r.PathValue("topic"), Name: r.liteTopic(q.LiteTopic)}
	if q.Group != "" {
		scope.Group = r.name("group", q.Group, remoting.MaxGroupLen)
	}
	if err := r.check(); err != nil {
		return adminclient.LiteTopicPage{}, err
	}
	req := api.LiteListRequest{LiteScope: scope, Prefix: q.Prefix, ByLag: q.Sort == "lag", Limit: q.Limit}
	return c.admin.Lite().List(ctx, req, q.After)
}

// textOrNumber is a string that may also be given as a JSON number.
type textOrNumber string

func (t *textOrNumber) UnmarshalJSON(value []byte) error {
	if err := json.Unmarshal(value, (*json.Number)(t)); err == nil {
		return nil
	}
	return json.Unmarshal(value, (*string)(t))
}

type liteResetBody struct {
	Topic     string       `json:"topic" doc:"The parent topic."`
	LiteTopic *string      `json:"liteTopic,omitempty" doc:"Without it, the consumer group moves in all lite topics."`
	Broker    string       `json:"broker,omitempty" doc:"Resets only in this broker group."`
	To        textOrNumber `json:"to" doc:"first, last, a time, or an offset in the lite topic."`
	DryRun    bool         `json:"dryRun,omitempty" doc:"Counts the messages, and changes nothing."`
}

func (c *Console) resetLite(ctx context.Context, r *request, body liteResetBody) (*adminclient.LiteReset, error) {
	scope := api.LiteScope{Topic: r.topic(body.Topic), Group: r.group(), Name: r.liteTopic(body.LiteTopic)}
	to := r.target(resetQuery{To: (*string)(&body.To)})
	if err := r.check(); err != nil {
		return nil, err
	}
	plan, err := c.admin.Lite().PlanReset(ctx, scope, body.Broker, to)
	if err != nil || body.DryRun {
		return plan, err
	}
	err = c.admin.Lite().ApplyReset(ctx, plan)
	c.audit(r, err, api.ResetLiteTopics.Code, "group=%s %s", scope.Group, asked(body))
	return plan, err
}
