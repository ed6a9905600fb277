package console

import "context"

var lagRoutes = []route{
	get("/v1/groups/{group}/lag/{topic}", "getLag", overview, (*Console).lag,
		"Show the lag of a consumer group in a topic, for an autoscaler").withMetricsToken(),
}

type topicLag struct {
	Lag int64 `json:"lag" doc:"The topic's unconsumed messages, and the consumer group's retries that are due."`
}

func (c *Console) lag(ctx context.Context, r *request, _ none) (topicLag, error) {
	lag, err := c.admin.Lag(ctx, r.group(), r.PathValue("topic"))
	return topicLag{lag}, err
}
