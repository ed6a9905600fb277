package bucket

import (
	"net/http"
	"net/url"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// namedHost sends requests to the Amazon endpoint that the operator has named. minio-go replaces that host by the one
// in its own table of regions, and by the host of us-east-1 for a region that is newer than the table.
type namedHost struct {
	next         http.RoundTripper
	host, region string
	keys         *credentials.Credentials
}

// endpointRegion returns the region in the name of an Amazon endpoint, or "" for any other endpoint.
func (c Config) endpointRegion() string {
	endpoint, err := url.Parse(c.Endpoint)
	if err != nil || !s3utils.IsAmazonEndpoint(*endpoint) || s3utils.IsAmazonExpressRegionalEndpoint(*endpoint) {
		return ""
	}
	return s3utils.GetRegionFromURL(*endpoint)
}

func (n namedHost) RoundTrip(r *http.Request) (*http.Response, error) {
	// The requests for a role's keys use this transport too, and are not signed for S3.
	if r.URL.Host == n.host || r.Header.Get("X-Amz-Content-Sha256") == "" {
		return n.next.RoundTrip(r)
	}
	keys, err := n.keys.GetWithContext(&credentials.CredContext{
		Client:  &http.Client{Transport: n.next},
		Context: r.Context(),
	})
	if err != nil {
		if r.Body != nil {
			_ = r.Body.Close()
		}
		return nil, err
	}
	r = r.Clone(r.Context())
	r.URL.Host, r.Host = n.host, n.host
	return n.next.RoundTrip(signer.SignV4(*r, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, n.region))
}
