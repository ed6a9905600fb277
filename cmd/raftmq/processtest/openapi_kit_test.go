package processtest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"raftmq/scripts/testkit"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
	"github.com/getkin/kin-openapi/routers/legacy"
)

// describedAPI calls a node's HTTP port, and checks each response against the description that the node serves.
type describedAPI struct {
	t           *testing.T
	url, token  string
	contentType string
	doc         *openapi3.T
	router      routers.Router
	// seen has "OPERATION STATUS" for each response, and "OPERATION FIELD" for each list in it that was not empty.
	seen map[string]bool
}

func newDescribedAPI(t *testing.T, port int) describedAPI {
	t.Helper()
	a := describedAPI{t: t, url: "http://" + loopback(port), contentType: "application/json", seen: map[string]bool{}}
	var resp *http.Response
	var err error
	testkit.Eventually(t, "the node serves its description", func() bool {
		resp, err = http.Get(a.url + "/v1/openapi.json")
		return err == nil
	})
	defer resp.Body.Close()
	if a.doc, err = openapi3.NewLoader().LoadFromIoReader(resp.Body); err != nil {
		t.Fatal(err)
	}
	// The description allows unknown fields, which later releases add. This release must describe all its fields.
	for _, schema := range a.doc.Components.Schemas {
		schema.Value.WithoutAdditionalProperties()
	}
	if a.router, err = legacy.NewRouter(a.doc); err != nil {
		t.Fatal(err)
	}
	return a
}

func (a describedAPI) as(token string) describedAPI {
	a.token = token
	return a
}

// request builds a request from a line with the method, the path and perhaps a body.
func (a describedAPI) request(line string) *http.Request {
	method, rest, _ := strings.Cut(line, " ")
	path, body, _ := strings.Cut(rest, " ")
	r, err := http.NewRequestWithContext(a.t.Context(), method, a.url+path, strings.NewReader(body))
	if err != nil {
		a.t.Fatal(err)
	}
	r.Header.Set("Content-Type", a.contentType)
	if a.token != "" {
		r.Header.Set("Authorization", "Bearer "+a.token)
	}
	return r
}

// try sends a request. mismatch says how the response, or a request that the node has accepted, differs from the
// description.
func (a describedAPI) try(line string) (status int, body []byte, mismatch error) {
	a.t.Helper()
	resp, err := http.DefaultClient.Do(a.request(line))
	if err != nil {
		a.t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, err = io.ReadAll(resp.Body); err != nil {
		a.t.Fatal(err)
	}
	options := &openapi3filter.Options{
		IncludeResponseStatus: true,
		AuthenticationFunc:    openapi3filter.NoopAuthenticationFunc,
	}
	sent := &openapi3filter.RequestValidationInput{Request: a.request(line), Options: options}
	if sent.Route, sent.PathParams, err = a.router.FindRoute(sent.Request); err != nil {
		a.t.Fatalf("%s: %v", line, err)
	}
	a.note(sent.Route.Operation.OperationID, resp.StatusCode, body)
	mismatch = openapi3filter.ValidateResponse(a.t.Context(), &openapi3filter.ResponseValidationInput{
		RequestValidationInput: sent,
		Status:                 resp.StatusCode,
		Header:                 resp.Header,
		Body:                   io.NopCloser(bytes.NewReader(body)),
		Options:                options,
	})
	if mismatch == nil && resp.StatusCode == http.StatusOK {
		mismatch = openapi3filter.ValidateRequest(a.t.Context(), sent)
	}
	return resp.StatusCode, body, mismatch
}

func (a describedAPI) note(operation string, status int, body []byte) {
	a.seen[fmt.Sprint(operation, " ", status)] = true
	for name, value := range fieldsOf(body) {
		if list, _ := value.([]any); len(list) > 0 {
			a.seen[operation+" "+name] = true
		}
	}
}

// fieldsOf returns nil for a body that is no JSON object.
func fieldsOf(body []byte) (fields map[string]any) {
	_ = json.Unmarshal(body, &fields)
	return fields
}

// expect wants a status, and returns the fields of the response.
func (a describedAPI) expect(want int, line string) map[string]any {
	a.t.Helper()
	status, body, mismatch := a.try(line)
	if status != want || mismatch != nil {
		a.t.Fatalf("%s: status %d, want %d: %.2000s\nmismatch: %.600v", line, status, want, body, mismatch)
	}
	return fieldsOf(body)
}

func (a describedAPI) ok(line string) map[string]any {
	a.t.Helper()
	return a.expect(http.StatusOK, line)
}

// await repeats a request until it succeeds with a text in its response, and returns the fields of that response.
func (a describedAPI) await(line, text string) (fields map[string]any) {
	a.t.Helper()
	testkit.Eventually(a.t, line+" shows "+text, func() bool {
		status, body, mismatch := a.try(line)
		if mismatch != nil {
			a.t.Fatalf("%s: %.2000s\nmismatch: %.600v", line, body, mismatch)
		}
		fields = fieldsOf(body)
		return status == http.StatusOK && bytes.Contains(body, []byte(text))
	})
	return fields
}

func (a describedAPI) signIn(user, secret any) describedAPI {
	a.t.Helper()
	return a.as(a.ok(fmt.Sprintf(`POST /v1/session {"user":%q,"secret":%q}`, user, secret))["token"].(string))
}

// operations visits each operation of the description with the start of a line for it.
func (a describedAPI) operations(visit func(line string, op *openapi3.Operation) bool) {
	withoutBraces := strings.NewReplacer("{", "", "}", "")
	for path, item := range a.doc.Paths.Map() {
		for method, op := range item.Operations() {
			if !visit(method+" "+withoutBraces.Replace(path), op) {
				return
			}
		}
	}
}
