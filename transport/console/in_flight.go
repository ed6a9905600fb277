package console

import (
	"context"
	"net/http"

	"raftmq/transport/adminclient"
	"raftmq/transport/api"
)

var inFlightRoutes = []route{
	view("/v1/groups/{group}/in-flight", "listInFlight", operate, (*Console).inFlight,
		"List the messages that a consumer group has begun and not finished"),
	post("/v1/groups/{group}/release", "releaseMessages", operate, (*Console).release,
		"Have in-flight messages redelivered now"),
	post("/v1/groups/{group}/dead-letter", "deadLetterMessage", operate, (*Console).deadLetter,
		"Make an in-flight message a dead letter"),
}

type inFlightQuery struct {
	Client string `query:"client" doc:"Lists only the messages that the client with this id has."`
	From   string `query:"from" doc:"The field next of the previous page."`
	limitQuery
}

func (c *Console) inFlight(ctx context.Context, r *request, q inFlightQuery) (adminclient.InFlightPage, error) {
	return c.admin.InFlight().List(ctx, r.group(), q.Client, q.From, q.Limit)
}

type releaseBody struct {
	ID     string `json:"id,omitempty" doc:"The id or the uniqueKey of an in-flight message."`
	Client string `json:"client,omitempty" doc:"Releases all messages of this client instead."`
}

func (c *Console) release(ctx context.Context, r *request, body releaseBody) (api.Intervened, error) {
	req := api.InterventionRequest{Group: r.group(), ID: body.ID, Client: body.Client}
	if (req.ID == "") == (req.Client == "") {
		return api.Intervened{}, refuse(http.StatusBadRequest, "either id or client is required")
	}
	done, err := c.admin.InFlight().Release(ctx, req)
	auditOperation(c, r, err, api.ReleaseMessages, req)
	return done, err
}

type deadLetterBody struct {
	ID string `json:"id" doc:"The id or the uniqueKey of an in-flight message."`
}

func (c *Console) deadLetter(ctx context.Context, r *request, body deadLetterBody) (api.Intervened, error) {
	req := api.InterventionRequest{Group: r.group(), ID: body.ID}
	if req.ID == "" {
		return api.Intervened{}, refuse(http.StatusBadRequest, "id is required")
	}
	done, err := c.admin.InFlight().DeadLetter(ctx, req)
	auditOperation(c, r, err, api.DeadLetterMessage, req)
	return done, err
}
