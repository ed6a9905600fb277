package console

import (
	"encoding/json"
	"flag"
	"maps"
	"net/http"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"raftmq/transport/api"
	"raftmq/transport/metrics"

	"github.com/getkin/kin-openapi/openapi3"
)

var update = flag.Bool("update", false, "write openapi.json")

func TestOpenAPIIsCurrent(t *testing.T) {
	text, err := json.MarshalIndent(describe(t), "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	text = append(text, '\n')
	loaded, err := openapi3.NewLoader().LoadFromData(text)
	if err != nil {
		t.Fatal(err)
	}
	if err := loaded.Validate(t.Context()); err != nil {
		t.Fatal(err)
	}
	if *update {
		if err := os.WriteFile("openapi.json", text, 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(text) != OpenAPI {
		t.Error("a route or one of its types has changed: run go generate ./transport/console, and check in the " +
			"diff of openapi.json that nothing released was changed or removed")
	}
}

const introduction = "Every node serves this API on its HTTP port, and responds for the whole cluster. The paths " +
	"tagged Node are about the responding node only, and are the only paths of a node with --console=false. " +
	"Later releases add paths and fields, so a client must ignore the fields that it does not know."

var errorStatuses = map[int]string{
	http.StatusBadRequest:           "The input is wrong, or has an unknown parameter or field.",
	http.StatusUnauthorized:         "The token is missing, wrong or no longer valid, or a sign-in is refused.",
	http.StatusForbidden:            "A permission or a right is missing, or the Host or the Origin is refused.",
	http.StatusNotFound:             "Something that the request names does not exist.",
	http.StatusConflict:             "The cluster refuses the request, for example because the topic exists.",
	http.StatusUnsupportedMediaType: "The header Content-Type is not application/json.",
	http.StatusInternalServerError:  "The node cannot encode its response.",
	http.StatusBadGateway:           "The request has failed in the cluster. A change may still have been made.",
	http.StatusServiceUnavailable:   "No leader has responded in time. A change may still have been made.",
}

var pathParameters = map[string]string{
	"topic": "The name of a topic.",
	"group": "The name of a consumer group.",
	"user":  "The name of a user, which is the access key.",
	"id":    "The id that the broker or the producer has given the message.",
}

// sortOrders has the values of a sortedQuery, by route.
var sortOrders = map[string][]string{
	"listTopics": slices.Sorted(maps.Keys(api.TopicOrders)),
	"listGroups": slices.Sorted(maps.Keys(api.GroupOrders)),
}

var securitySchemes = map[string]string{
	"nodeToken":    "A token of the file http.token in the node's security folder.",
	"metricsToken": "A token of the file metrics.token in the node's security folder.",
	"userToken":    "The token that POST /v1/session returns. The user's permissions apply to each request.",
}

// noToken stands in a list of security schemes for a request without a token.
const noToken = ""

// security says which tokens give each right, and when none is needed.
var security = [rights]struct {
	schemes []string
	text    string
}{
	anybody: {[]string{"nodeToken", "userToken", noToken}, "Needs no token."},
	overview: {[]string{"nodeToken", "userToken", noToken},
		"Needs the right overview. Every caller has it, unless the node requires a token."},
	operate: {[]string{"nodeToken", "userToken", noToken},
		"Needs the right operate. Callers at localhost have it, unless the node requires a token."},
	administer: {[]string{"userToken"}, "Needs the right administer, which only a signed-in administrator has."},
}

func anyOf(schemes ...string) *openapi3.SecurityRequirements {
	list := openapi3.SecurityRequirements{}
	for _, name := range schemes {
		requirement := openapi3.SecurityRequirement{}
		if name != noToken {
			requirement[name] = []string{}
		}
		list = append(list, requirement)
	}
	return &list
}

// describe derives the description of the HTTP port.
func describe(t *testing.T) *openapi3.T {
	s := newSchemas(t)
	doc := &openapi3.T{
		OpenAPI: "3.0.3",
		Info:    &openapi3.Info{Title: "RaftMQ HTTP API", Version: "v1", Description: introduction},
		Components: &openapi3.Components{
			Schemas:         s.components,
			Responses:       openapi3.ResponseBodies{},
			SecuritySchemes: openapi3.SecuritySchemes{},
		},
	}
	for name, text := range securitySchemes {
		scheme := &openapi3.SecurityScheme{Type: "http", Scheme: "bearer", Description: text}
		doc.Components.SecuritySchemes[name] = &openapi3.SecuritySchemeRef{Value: scheme}
	}
	for status, text := range errorStatuses {
		response := s.response(text, reflect.TypeFor[errorResponse]())
		doc.Components.Responses[statusName(status)] = &openapi3.ResponseRef{Value: response}
	}
	for _, to := range routes {
		doc.AddOperation(to.path, to.method, describeRoute(s, to))
	}
	describeNodePaths(doc, s)
	return doc
}

func statusName(status int) string { return strings.ReplaceAll(http.StatusText(status), " ", "") }

func newOperation(subject, id, summary string, success *openapi3.Response) *openapi3.Operation {
	return &openapi3.Operation{
		Tags:        []string{subject},
		OperationID: id,
		Summary:     summary,
		Responses:   openapi3.NewResponses(openapi3.WithName("200", success)),
	}
}

func describeRoute(s *schemas, to route) *openapi3.Operation {
	op := newOperation(to.subject, to.id, to.summary, s.response("Success.", to.response))
	op.Description = security[to.needs].text
	op.Security = anyOf(security[to.needs].schemes...)
	if to.metricsToken {
		*op.Security = append(*op.Security, *anyOf("metricsToken")...)
	}
	for status := range errorStatuses {
		if to.method == "POST" || status != http.StatusUnsupportedMediaType {
			ref := "#/components/responses/" + statusName(status)
			op.Responses.Set(strconv.Itoa(status), &openapi3.ResponseRef{Ref: ref})
		}
	}
	for _, name := range regexp.MustCompile(`\{(\w+)\}`).FindAllStringSubmatch(to.path, -1) {
		p := openapi3.NewPathParameter(name[1]).WithDescription(pathParameters[name[1]])
		op.AddParameter(p.WithSchema(openapi3.NewStringSchema()))
	}
	if to.method == "POST" {
		body := openapi3.NewRequestBody().WithRequired(true).WithJSONSchema(s.input(to.input))
		op.RequestBody = &openapi3.RequestBodyRef{Value: body}
		deadline := openapi3.NewHeaderParameter(deadlineHeader).WithSchema(openapi3.NewInt64Schema())
		op.AddParameter(deadline.WithDescription("The request is refused if it arrives after this time of the " +
			"node's clock, in milliseconds since 1970."))
		return op
	}
	for _, p := range parametersOf(to.input) {
		if p.name == "sort" {
			p.allowed = sortOrders[to.id]
		}
		op.AddParameter(describeParameter(s, p))
	}
	if to.partial {
		describePartial(op)
	}
	return op
}

func describePartial(op *openapi3.Operation) {
	accept := openapi3.NewHeaderParameter(partialHeader).WithSchema(openapi3.NewBoolSchema())
	op.AddParameter(accept.WithDescription("Accepts a response without the broker groups that are down."))
	missing := &openapi3.Header{Parameter: openapi3.Parameter{
		Description: "The broker groups that a partial response lacks, with commas.",
		Schema:      openapi3.NewStringSchema().NewRef(),
	}}
	op.Responses.Status(http.StatusOK).Value.Headers = openapi3.Headers{missingHeader: {Value: missing}}
}

func describeParameter(s *schemas, p parameter) *openapi3.Parameter {
	const exact = 1 << 53 // A bound is a float64. The format int64 stands for larger bounds.
	schema := s.input(p.valueType())
	if schema.Type.Is("integer") && p.least > -exact {
		schema.WithMin(float64(p.least))
	}
	if schema.Type.Is("integer") && p.most < exact {
		schema.WithMax(float64(p.most))
	}
	for _, value := range p.allowed {
		schema.Enum = append(schema.Enum, value)
	}
	if p.missing != "" {
		value := reflect.New(p.valueType()).Elem()
		new(request).set(value, p, p.missing)
		schema.Default = value.Interface()
	}
	described := openapi3.NewQueryParameter(p.name).WithDescription(p.field.Tag.Get("doc"))
	return described.WithRequired(p.required()).WithSchema(schema)
}

// describeNodePaths adds the paths that package metrics serves.
func describeNodePaths(doc *openapi3.T, s *schemas) {
	text := func(description string) *openapi3.Response {
		content := openapi3.NewContentWithSchema(openapi3.NewStringSchema(), []string{"text/plain"})
		return openapi3.NewResponse().WithDescription(description).WithContent(content)
	}
	add := func(path, id, summary string, success *openapi3.Response, tokens ...string) *openapi3.Operation {
		op := newOperation("Node", id, summary, success)
		op.Security = anyOf(append(tokens, noToken)...)
		if len(tokens) > 0 {
			op.AddResponse(http.StatusUnauthorized, text("The node requires a token."))
		}
		doc.AddOperation(path, "GET", op)
		return op
	}
	health := func(path, id, summary string) {
		op := add(path, id, summary, s.response("The check has passed.", reflect.TypeFor[metrics.Health]()))
		failure := s.response("The check has failed.", reflect.TypeFor[metrics.Health]())
		op.AddResponse(http.StatusServiceUnavailable, failure)
	}
	health("/health/live", "checkLive", "Check that the process is healthy")
	health("/health/ready", "checkReady", "Check that the node can serve clients")
	health("/health/leader", "checkLeader", "Check that the node leads and takes writes")
	add("/v1/status", "getNodeStatus", "Show the status of this node",
		s.response("Success.", reflect.TypeFor[api.NodeStatus]()), "nodeToken")
	add("/metrics", "getMetrics", "Get the metrics of this node", text("Prometheus's text format."),
		"metricsToken", "nodeToken")
	add(metrics.OpenAPIPath, "getOpenAPI", "Get this description",
		openapi3.NewResponse().WithDescription("Success.").WithJSONSchema(openapi3.NewObjectSchema()))
}
