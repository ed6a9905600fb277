package console

import (
	"context"
	"net/http"
	"strings"

	"raftmq/transport/adminclient"
)

// A caller gets a partial response only if it asks for that, so no program mistakes the response for a whole response.
const (
	// partialHeader of a request accepts a response without the broker groups that are down, if it is "true".
	partialHeader = "Raftmq-Accept-Partial"
	// missingHeader of a response names the broker groups that were left out, with commas.
	missingHeader = "Raftmq-Missing-Broker-Groups"
)

// view is get for a route that obeys partialHeader. Downloads and the plans of changes are no views.
func view[Query, Response any](path, id string, needs right, h handler[Query, Response], summary string) route {
	to := get(path, id, needs, h, summary)
	serve := to.serve
	to.partial = true
	to.serve = func(c *Console, ctx context.Context, r *request) (any, error) {
		if r.Header.Get(partialHeader) != "true" {
			return serve(c, ctx, r)
		}
		var coverage adminclient.Coverage
		response, err := serve(c, coverage.Allow(ctx), r)
		if err != nil {
			return nil, coverage.Explain(err)
		}
		r.missing = coverage.Missing()
		return response, nil
	}
	return to
}

func nameMissing(w http.ResponseWriter, brokerGroups []string) {
	if len(brokerGroups) > 0 {
		w.Header().Set(missingHeader, strings.Join(brokerGroups, ","))
	}
}
