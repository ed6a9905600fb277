// Package buckettest is an object store for tests, on loopback. It answers the calls of S3 that backups use, and
// fails on demand.
package buckettest

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"raftmq/fsm/objects/bucket"
)

// Name is the store's only bucket, and AccessKey its only user.
const (
	Name      = "backups"
	AccessKey = "tester"
)

// Fault is what happens to a request: one of these, or "STATUS CODE" for a refusal such as "403 AccessDenied".
type Fault string

// Faults.
const (
	None       Fault = ""
	Busy       Fault = "503 SlowDown"
	Hang       Fault = "hang"        // until the client gives up
	LoseAnswer Fault = "lose answer" // it is carried out, and the connection is closed
	Cut        Fault = "cut"         // the connection is closed in the middle of the answer
	Flip       Fault = "flip"        // a bit of the request's or the answer's body changes on its way
)

// Store holds objects by their keys, which begin with a place's prefix.
type Store struct {
	// Config reaches the store.
	Config bucket.Config

	// These describe the bucket, and may be changed within Change.
	Cold      map[string]bool // by key, until the object is uploaded again
	Versioned bool
	Lifecycle string // rules in XML

	mu      sync.Mutex
	objects map[string][]byte
	fault   func(*http.Request) Fault
}

// Start returns a store that ends with the test.
func Start(t testing.TB) *Store {
	s := &Store{objects: map[string][]byte{}, Cold: map[string]bool{}}
	server := httptest.NewServer(s)
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	s.Config = bucket.Config{
		Endpoint: server.URL,
		Keys:     filepath.Join(t.TempDir(), "keys.yml"),
		Silence:  time.Minute, // A busy machine must not look like a silent store.
		Pause:    time.Millisecond,
	}
	if err := os.WriteFile(s.Config.Keys, []byte("accessKey: "+AccessKey+"\nsecretKey: secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return s
}

// Flags are Config for a command.
func (s *Store) Flags() []string {
	return []string{"--bucket-endpoint", s.Config.Endpoint, "--bucket-keys", s.Config.Keys}
}

// Fail lets f decide about each request from now on, one at a time; nil ends all faults.
func (s *Store) Fail(f func(*http.Request) Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = f
}

// Change lets f read and change the objects.
func (s *Store) Change(f func(objects map[string][]byte)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f(s.objects)
}

func (s *Store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	answer, fault := httptest.NewRecorder(), None
	s.Change(func(map[string][]byte) {
		if s.fault != nil {
			fault = s.fault(r)
		}
		if fault == Flip && len(body) > 0 {
			body[len(body)/2] ^= 1
		}
		if fault != Hang && !refuse(answer, fault) {
			s.serve(answer, r, body)
		}
	})
	sent := answer.Body.Bytes()
	switch {
	case fault == Hang:
		<-r.Context().Done()
		panic(http.ErrAbortHandler)
	case fault == LoseAnswer, fault == Cut && len(sent) == 0:
		panic(http.ErrAbortHandler)
	case fault == Cut:
		sent = sent[:len(sent)/2]
	case fault == Flip && answer.Code == http.StatusPartialContent:
		sent[len(sent)/2] ^= 1
	}
	maps.Copy(w.Header(), answer.Header())
	w.Header().Set("Content-Length", fmt.Sprint(answer.Body.Len()))
	w.WriteHeader(answer.Code)
	_, _ = w.Write(sent)
}

func refuse(w http.ResponseWriter, f Fault) bool {
	var status int
	var code string
	if _, err := fmt.Sscan(string(f), &status, &code); err != nil {
		return false
	}
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>refused</Message></Error>", code)
	return true
}

func (s *Store) serve(w http.ResponseWriter, r *http.Request, body []byte) {
	name, key, _ := strings.Cut(r.URL.Path[1:], "/")
	sum := md5.Sum(body)
	switch data, there := s.objects[key]; {
	case !strings.Contains(r.Header.Get("Authorization"), "Credential="+AccessKey+"/"):
		refuse(w, "403 InvalidAccessKeyId")
	case name != Name:
		refuse(w, "404 NoSuchBucket")
	case key == "" && r.URL.Query().Get("list-type") == "2":
		query := r.URL.Query()
		s.list(w, query.Get("prefix"), query.Get("start-after"), query.Get("continuation-token"))
	case key == "" && r.URL.Query().Has("lifecycle"):
		fmt.Fprintf(w, "<LifecycleConfiguration>%s</LifecycleConfiguration>", s.Lifecycle)
	case key == "", strings.HasPrefix(r.Header.Get("X-Amz-Content-Sha256"), "STREAMING"):
		refuse(w, "400 NotImplemented")
	case r.Method == http.MethodPut && r.Header.Get("Content-Md5") != base64.StdEncoding.EncodeToString(sum[:]):
		refuse(w, "400 BadDigest")
	case r.Method == http.MethodPut:
		s.objects[key] = body
		delete(s.Cold, key)
		if s.Versioned {
			w.Header().Set("X-Amz-Version-Id", "1")
		}
	case r.Method == http.MethodDelete:
		delete(s.objects, key)
		w.WriteHeader(http.StatusNoContent)
	case !there:
		refuse(w, "404 NoSuchKey")
	case s.Cold[key]:
		refuse(w, "403 InvalidObjectState")
	default:
		http.ServeContent(w, r, "", time.Now(), bytes.NewReader(data))
	}
}

// pageSize is small, so that lists have several pages.
const pageSize = 20

func (s *Store) list(w io.Writer, prefix, startAfter, after string) {
	entries := map[string]string{}
	for key, data := range s.objects {
		rest, ok := strings.CutPrefix(key, prefix)
		if !ok || key <= startAfter {
			continue
		}
		class := "STANDARD"
		if s.Cold[key] {
			class = "DEEP_ARCHIVE"
		}
		entry := fmt.Sprintf("<Contents><Key>%s</Key><Size>%d</Size><StorageClass>%s</StorageClass></Contents>", key,
			len(data), class)
		if dir, _, below := strings.Cut(rest, "/"); below {
			key = prefix + dir + "/"
			entry = "<CommonPrefixes><Prefix>" + key + "</Prefix></CommonPrefixes>"
		}
		if key > after {
			entries[key] = entry
		}
	}
	fmt.Fprint(w, "<ListBucketResult>")
	keys := slices.Sorted(maps.Keys(entries))
	if len(keys) > pageSize {
		keys = keys[:pageSize]
		fmt.Fprintf(w, "<IsTruncated>true</IsTruncated><NextContinuationToken>%s</NextContinuationToken>",
			keys[pageSize-1])
	}
	for _, key := range keys {
		fmt.Fprint(w, entries[key])
	}
	fmt.Fprint(w, "</ListBucketResult>")
}
