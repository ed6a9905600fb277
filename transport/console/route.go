package console

import (
	"context"
	"reflect"
	"slices"
)

// route is one request of the HTTP API. The server and the OpenAPI description are both made from it.
type route struct {
	method, path string
	// id is the operationId of the description. Generated clients name their methods after it, so it never changes.
	id      string
	needs   right
	summary string
	// metricsToken says that a token of metrics.token gives the right overview for this route.
	metricsToken bool
	// subject is the heading under which the description lists the route.
	subject string
	// partial is set by view.
	partial bool
	// input is the query of a GET or the body of a POST, and response is the body of status 200.
	input, response reflect.Type
	serve           func(c *Console, ctx context.Context, r *request) (response any, err error)
}

// routes has all routes. Those of each subject stand at the top of the file that has their handlers.
var routes = slices.Concat(
	about("Sessions", sessionRoutes),
	about("Cluster", clusterRoutes),
	about("Topics", topicRoutes),
	about("Consumer groups", groupRoutes, lagRoutes, resetRoutes, inFlightRoutes),
	about("Lite topics", liteRoutes),
	about("Messages", messageRoutes, newestRoutes, sendRoutes),
	about("Dead letters", deadLetterRoutes),
	about("Timers", timerRoutes),
	about("Transactions", transactionRoutes),
	about("Quotas", quotaRoutes),
	about("Clients", clientRoutes),
	about("Users", accountRoutes),
)

func about(subject string, lists ...[]route) []route {
	all := slices.Concat(lists...)
	for i := range all {
		all[i].subject = subject
	}
	return all
}

// handler carries out a request whose input has been decoded, and whose path has valid names. Its response is sent as
// JSON, unless it is a download.
type handler[Input, Response any] func(c *Console, ctx context.Context, r *request, in Input) (Response, error)

// get declares a route that reads. Query is a struct with the tags that parametersOf explains.
func get[Query, Response any](path, id string, needs right, h handler[Query, Response], summary string) route {
	return h.bind(route{method: "GET", path: path, id: id, needs: needs, summary: summary}, (*request).decodeQuery)
}

// post declares a route that changes something. Body is a struct. The description calls each of its fields required
// that is not omitempty, and takes a field's text from the tag doc. A Body may also have ownProperties.
func post[Body, Response any](path, id string, needs right, h handler[Body, Response], summary string) route {
	return h.bind(route{method: "POST", path: path, id: id, needs: needs, summary: summary}, (*request).decode)
}

func (h handler[Input, Response]) bind(to route, decode func(r *request, into any)) route {
	to.input = reflect.TypeFor[Input]()
	to.response = reflect.TypeFor[Response]()
	to.serve = func(c *Console, ctx context.Context, r *request) (any, error) {
		var in Input
		decode(r, &in)
		r.checkPath()
		if err := r.check(); err != nil {
			return nil, err
		}
		return h(c, ctx, r, in)
	}
	return to
}

// withMetricsToken marks a route that shows nothing but what /metrics shows.
func (to route) withMetricsToken() route {
	to.metricsToken = true
	return to
}

// none is a query without parameters, or the body {}.
type none = struct{}

// ownProperties is a body that decodes itself, and has JSON properties that are no fields of a struct.
type ownProperties interface {
	properties() []property
}

// property describes a JSON property of a body.
type property struct {
	name, doc string
	required  bool
	// like has a value of each Go type that the property may have, such as "" and 0 for a string or a number.
	like []any
}
