package bucket_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"raftmq/fsm/objects"
	"raftmq/fsm/objects/bucket"
	"raftmq/fsm/objects/bucket/buckettest"
)

const place = "s3://" + buckettest.Name + "/a/b"

func open(t *testing.T, c bucket.Config, place string) objects.Target {
	t.Helper()
	to, err := c.Open(place)
	if err != nil {
		t.Fatal(err)
	}
	return to
}

// use makes each call of a Target, and compares the results with its contract.
func use(t *testing.T, to objects.Target, objects int) {
	t.Helper()
	ctx := t.Context()
	for i := range objects {
		if err := to.Put(ctx, fmt.Sprintf("log/%02d", i), []byte("012345")); err != nil {
			t.Fatal(err)
		}
	}
	for _, r := range []struct {
		offset, length int64
		want           string
	}{{0, 1, "0"}, {2, 2, "23"}, {2, math.MaxInt32, "2345"}, {6, 1, ""}, {9, 1, ""}, {0, 0, ""}} {
		if got, err := to.Get(ctx, "log/00", r.offset, r.length); err != nil || string(got) != r.want {
			t.Errorf("%+v: %q, %v", r, got, err)
		}
	}
	if err := errors.Join(to.Delete(ctx, "log/00"), to.Delete(ctx, "log/00")); err != nil {
		t.Error(err)
	}
	if _, err := to.Get(ctx, "log/00", 0, 1); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a deleted object: %v", err)
	}
	for dir, want := range map[string]int{"": 1, "log": objects - 1, "lo": 0} {
		list, err := to.List(ctx, dir)
		if err != nil || len(list) != want || dir == "" && list[0].Name != "log" ||
			dir == "log" && (list[0].Name != "log/01" || list[0].Size != 6) {
			t.Errorf("list of %q: %+v, %v", dir, list, err)
		}
	}
}

func TestTargets(t *testing.T) {
	s := buckettest.Start(t)
	for _, place := range []string{t.TempDir(), place + "c", place + "/"} {
		use(t, open(t, s.Config, place), 25)
	}
	use(t, open(t, buckettest.Start(t).Config, "s3://"+buckettest.Name), 2)
}

func TestFaultsThatPass(t *testing.T) {
	for _, fault := range []buckettest.Fault{buckettest.Busy, buckettest.LoseAnswer, buckettest.Cut, buckettest.Flip} {
		s, requests := buckettest.Start(t), 0
		s.Fail(func(r *http.Request) buckettest.Fault {
			// Bytes that change in a download are found by the backup's checksums.
			if requests++; requests%2 == 0 || fault == buckettest.Flip && r.Method != http.MethodPut {
				return buckettest.None
			}
			return fault
		})
		t.Run(string(fault), func(t *testing.T) {
			t.Parallel()
			use(t, open(t, s.Config, place), 2)
		})
	}
}

func TestSilentStore(t *testing.T) {
	t.Parallel()
	s := buckettest.Start(t)
	ctx, cancel := context.WithCancel(t.Context())
	s.Fail(func(*http.Request) buckettest.Fault {
		cancel()
		return buckettest.Hang
	})
	to := open(t, s.Config, place)
	if err := to.Put(ctx, "a", []byte("a")); !errors.Is(err, context.Canceled) {
		t.Errorf("a cancelled upload: %v", err)
	}
	// A list that is taken for complete would let pruning delete what a point needs.
	if _, err := to.List(ctx, ""); !errors.Is(err, context.Canceled) {
		t.Errorf("a cancelled list: %v", err)
	}
	s.Config.Silence = 20 * time.Millisecond
	if _, err := open(t, s.Config, place).Get(t.Context(), "a", 0, 1); err == nil ||
		!strings.Contains(err.Error(), "was silent for 20ms") {
		t.Errorf("no answer: %v", err)
	}
}

func TestErrorsNameTheCause(t *testing.T) {
	t.Parallel()
	s := buckettest.Start(t)
	to := open(t, s.Config, place)
	says := func(to objects.Target, want string) {
		t.Helper()
		err := to.Put(t.Context(), "x", []byte("x"))
		if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(text, "hidden") ||
			!strings.HasPrefix(text, "write "+to.Where("x")) || errors.Is(err, os.ErrNotExist) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	for fault, want := range map[buckettest.Fault]string{
		"403 AccessDenied":                 "the right to write (s3:PutObject)",
		"403 SignatureDoesNotMatch":        "check secretKey",
		"403 RequestTimeTooSkewed":         "clock",
		"403 SecondLevelDomainForbidden":   "set --bucket-in-host-name",
		"400 AuthorizationHeaderMalformed": "--bucket-region",
		"507 XMinioStorageFull":            "make room",
		buckettest.LoseAnswer:              "that the store runs",
	} {
		s.Fail(func(*http.Request) buckettest.Fault { return fault })
		says(to, want)
	}
	s.Fail(nil)
	says(open(t, s.Config, "s3://other"), "create the bucket")

	// The same client reads the keys again.
	for _, c := range [][2]string{
		{"accessKey: other\nsecretKey: hidden", "check accessKey"},
		{"hidden", `needs the lines "accessKey`},
	} {
		if err := os.WriteFile(s.Config.Keys, []byte(c[0]), 0o600); err != nil {
			t.Fatal(err)
		}
		says(to, c[1])
	}
	s.Config.Keys += ".missing"
	says(open(t, s.Config, place), "--bucket-keys: open")
}

func TestErrorsOfTLSNameTheCause(t *testing.T) {
	c := buckettest.Start(t).Config
	private := httptest.NewUnstartedServer(http.NotFoundHandler())
	private.Config.ErrorLog = log.New(io.Discard, "", 0)
	private.StartTLS()
	defer private.Close()
	for _, test := range []struct{ endpoint, file, want string }{
		{private.URL, "", "name the store's authority in SSL_CERT_FILE"},
		{private.URL, c.Keys + ".missing", "SSL_CERT_FILE: open " + c.Keys + ".missing"},
		{private.URL, c.Keys, "SSL_CERT_FILE: " + c.Keys + " has no certificate"},
		{strings.Replace(private.URL, "https", "http", 1), "", "which may need https://"},
	} {
		t.Setenv("SSL_CERT_FILE", test.file)
		c.Endpoint = test.endpoint
		if _, err := open(t, c, place).List(t.Context(), ""); !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%v, want %q", err, test.want)
		}
	}
}

// TestRole gives the library a role's endpoint on loopback, and clears all that would make it ask another.
func TestRole(t *testing.T) {
	s := buckettest.Start(t)
	role := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"AccessKeyId": %q, "SecretAccessKey": "s", "Expiration": "2999-01-01T00:00:00Z"}`,
			buckettest.AccessKey)
	}))
	defer role.Close()
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", role.URL)
	s.Config.Keys = bucket.Role
	use(t, open(t, s.Config, place), 2)
}

func TestOpenRefuses(t *testing.T) {
	c := bucket.Config{Endpoint: "http://127.0.0.1:1", Keys: "keys.yml"}
	for _, place := range []string{"", "s3://", "s3:/abc", "gs://abc", "https://abc/d", "s3://a b", "s3://abc//d",
		"s3://abc/../d"} {
		if to, err := c.Open(place); err == nil {
			t.Errorf("%q is taken for %s", place, to.Where(""))
		}
	}
	for _, c.Endpoint = range []string{"", "127.0.0.1:1", "ftp://127.0.0.1", "http://127.0.0.1/b", "http://u:p@127.0.0.1"} {
		if _, err := c.Open(place); err == nil || !strings.Contains(err.Error(), "--bucket-endpoint") {
			t.Errorf("endpoint %q: %v", c.Endpoint, err)
		}
	}
	if _, err := (bucket.Config{Endpoint: "http://127.0.0.1:1"}).Open(place); err == nil {
		t.Error("a bucket without keys is opened")
	}
}
