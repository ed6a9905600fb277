package bucket

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// echo responds to each request with its query, or fails if the query asks for that.
type echo struct{}

func (echo) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Query().Has("fail") {
		return nil, io.ErrUnexpectedEOF
	}
	return &http.Response{Body: io.NopCloser(strings.NewReader(r.URL.RawQuery))}, nil
}

func TestOnlyTheLastResponseAboutTheLifecycleIsCopied(t *testing.T) {
	var copied bytes.Buffer
	wanting := context.WithValue(t.Context(), lifecycleBody{}, &copied)
	for _, c := range []struct {
		ctx         context.Context
		query, want string
	}{
		{wanting, "location", ""},
		{wanting, "lifecycle=1", "lifecycle=1"},
		{wanting, "lifecycle=2", "lifecycle=2"},
		{wanting, "lifecycle&fail", "lifecycle=2"},
		{t.Context(), "lifecycle=3", "lifecycle=2"},
	} {
		request := httptest.NewRequestWithContext(c.ctx, http.MethodGet, "/?"+c.query, nil)
		if response, err := (lifecycleCopier{echo{}}).RoundTrip(request); err == nil {
			if body, err := io.ReadAll(response.Body); err != nil || string(body) != c.query {
				t.Errorf("the response to %q is %q, %v", c.query, body, err)
			}
		}
		if copied.String() != c.want {
			t.Errorf("after %q, the copy is %q, want %q", c.query, copied.String(), c.want)
		}
	}
}
