package bucket

import (
	"bytes"
	"context"
	"encoding/xml"
	"io"
	"net/http"
	"slices"

	"github.com/minio/minio-go/v7/pkg/lifecycle"
)

// rule is a lifecycle rule with all of its transitions. minio-go keeps only the last transition.
type rule struct {
	lifecycle.Rule
	Transitions []lifecycle.Transition `xml:"Transition"`
}

// harms reports whether the rule takes current objects away.
func (r rule) harms() bool {
	return !r.Expiration.IsDaysNull() || !r.Expiration.IsDateNull() || !r.AllVersionsExpiration.IsNull() ||
		slices.ContainsFunc(r.Transitions, func(t lifecycle.Transition) bool { return isArchive(t.StorageClass) })
}

// lifecycleRules lets the library make the request, and decodes the response again.
func (s *store) lifecycleRules(ctx context.Context) ([]rule, error) {
	var body bytes.Buffer
	if _, err := s.core.GetBucketLifecycle(context.WithValue(ctx, lifecycleBody{}, &body), s.name); err != nil {
		return nil, err
	}
	var configuration struct {
		Rules []rule `xml:"Rule"`
	}
	err := xml.Unmarshal(body.Bytes(), &configuration)
	return configuration.Rules, err
}

// lifecycleBody is the key of the buffer in a request's context into which lifecycleCopier copies the response.
type lifecycleBody struct{}

type lifecycleCopier struct{ next http.RoundTripper }

func (c lifecycleCopier) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := c.next.RoundTrip(r)
	body, wanted := r.Context().Value(lifecycleBody{}).(*bytes.Buffer)
	if wanted && err == nil && r.URL.Query().Has("lifecycle") {
		body.Reset()
		response.Body = struct {
			io.Reader
			io.Closer
		}{io.TeeReader(response.Body, body), response.Body}
	}
	return response, err
}
