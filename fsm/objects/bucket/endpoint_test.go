package bucket

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/minio/minio-go/v7/pkg/signer"
)

// recorder responds to each request itself, so that no request leaves the process.
type recorder struct{ last *http.Request }

func (r *recorder) RoundTrip(request *http.Request) (*http.Response, error) {
	r.last = request
	return httptest.NewRecorder().Result(), nil
}

func TestRequestsGoToTheNamedEndpoint(t *testing.T) {
	keys := filepath.Join(t.TempDir(), "keys.yml")
	if err := os.WriteFile(keys, []byte("accessKey: a\nsecretKey: s\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		host, region, want string
		inHostName         bool
	}{
		{"s3.xx-new-1.amazonaws.com", "xx-new-1", "s3.xx-new-1.amazonaws.com", false},
		{"s3.xx-new-1.amazonaws.com", "xx-new-1", "backups.s3.xx-new-1.amazonaws.com", true},
		{"s3.dualstack.eu-west-1.amazonaws.com", "eu-west-1", "s3.dualstack.eu-west-1.amazonaws.com", false},
		{"s3.eu-west-1.amazonaws.com", "eu-west-1", "s3.eu-west-1.amazonaws.com", false},
		{"s3.amazonaws.com", "eu-west-1", "s3.eu-west-1.amazonaws.com", false}, // It would only redirect there.
		{"s3.example.com", "eu-west-1", "s3.example.com", false},
	} {
		synctest.Test(t, func(t *testing.T) { // A signature depends on the time.
			var sent recorder
			config := Config{Endpoint: "https://" + c.host, Region: c.region, Keys: keys, InHostName: c.inHostName}
			to, err := config.openWith(&sent, "backups", "mq")
			if err == nil {
				err = to.Put(t.Context(), "x", []byte("x"))
			}
			if err != nil {
				t.Fatal(err)
			}
			signed := signer.SignV4(*sent.last.Clone(t.Context()), "a", "s", "", c.region)
			if got := sent.last; got.URL.Host != c.want || got.Host != c.want ||
				got.Header.Get("Authorization") != signed.Header.Get("Authorization") {
				t.Errorf("%+v: sent to %s with %v", c, got.URL, got.Header)
			}
		})
	}
}
