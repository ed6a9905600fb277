package bucket_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"raftmq/fsm/objects"
	"raftmq/fsm/objects/bucket"
	"raftmq/fsm/objects/bucket/buckettest"
)

func TestAListContinuesAfterAFailedPage(t *testing.T) {
	s := buckettest.Start(t)
	s.Change(func(objects map[string][]byte) {
		for i := range 100 {
			objects[fmt.Sprintf("a/b/%03d-file", i)] = nil
			objects[fmt.Sprintf("a/b/%03d-folder/x", i)] = nil
		}
	})
	requests := 0
	s.Fail(func(*http.Request) buckettest.Fault {
		requests++
		return []buckettest.Fault{buckettest.Busy, buckettest.None}[requests%2]
	})
	list, err := open(t, s.Config, place).List(t.Context(), "")
	names := map[string]bool{}
	for _, o := range list {
		names[o.Name] = true
	}
	if err != nil || len(list) != 200 || len(names) != 200 {
		t.Errorf("%d entries with %d names, %v", len(list), len(names), err)
	}
}

func TestAListOfADirectoryBucketBeginsAgainAfterAFailedPage(t *testing.T) {
	s := buckettest.Start(t)
	s.Change(func(objects map[string][]byte) {
		for i := range 50 {
			objects[fmt.Sprint(i)] = nil
		}
	})
	requests := 0
	s.Fail(func(r *http.Request) buckettest.Fault {
		r.URL.Path = "/" + buckettest.Name + "/"
		requests++
		switch {
		case r.URL.Query().Has("start-after"):
			return "400 InvalidRequest"
		case requests == 2:
			return buckettest.Busy
		}
		return buckettest.None
	})
	list, err := open(t, s.Config, "s3://backups--usw2-az1--x-s3").List(t.Context(), "")
	if err != nil || len(list) != 50 {
		t.Errorf("%d entries, %v", len(list), err)
	}
}

func TestArchivedAndHiddenObjects(t *testing.T) {
	s := buckettest.Start(t)
	to := open(t, s.Config, place)
	s.Change(func(objects map[string][]byte) {
		objects["a/b/x"], s.Cold["a/b/x"] = []byte("x"), true
	})
	if list, err := to.List(t.Context(), ""); err != nil || !list[0].Cold {
		t.Errorf("%+v, %v", list, err)
	}
	_, err := to.Get(t.Context(), "x", 0, 1)
	if !errors.Is(err, objects.ErrCold) || strings.Contains(err.Error(), "s3:GetObject") {
		t.Errorf("an archived object: %v", err)
	}
	s.Fail(func(*http.Request) buckettest.Fault { return "403 AccessDenied" })
	if _, err := to.Get(t.Context(), "missing", 0, 1); !strings.Contains(fmt.Sprint(err), "s3:ListBucket") {
		t.Errorf("a missing object without the right to list: %v", err)
	}
}

func TestEncryption(t *testing.T) {
	s := buckettest.Start(t)
	for setting, want := range map[string]string{
		"": " ", "AES256": "AES256 ", "aws:kms": "aws:kms ", "aws:kms:arn:aws:kms:x:1:key/k": "aws:kms arn:aws:kms:x:1:key/k",
	} {
		const header = "X-Amz-Server-Side-Encryption"
		s.Fail(func(r *http.Request) buckettest.Fault {
			got := r.Header.Get(header) + " " + r.Header.Get(header+"-Aws-Kms-Key-Id")
			if r.Method == http.MethodPut && got != want || r.Method != http.MethodPut && got != " " {
				return "403 AccessDenied"
			}
			return buckettest.None
		})
		s.Config.Encryption = setting
		use(t, open(t, s.Config, place), 2)
	}
	for _, s.Config.Encryption = range []string{"aes", "aws:kms:", "aws:kms:a b", "true"} {
		if _, err := s.Config.Open(place); !strings.Contains(fmt.Sprint(err), bucket.Encryptions) {
			t.Errorf("%q: %v", s.Config.Encryption, err)
		}
	}
}

func TestWarnings(t *testing.T) {
	const (
		expire   = "<Expiration><Days>30</Days></Expiration>"
		archive  = "<Transition><Days>30</Days><StorageClass>DEEP_ARCHIVE</StorageClass></Transition>"
		cool     = "<Transition><Days>10</Days><StorageClass>STANDARD_IA</StorageClass></Transition>"
		versions = "<NoncurrentVersionExpiration><NoncurrentDays>7</NoncurrentDays></NoncurrentVersionExpiration>" +
			"<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>"
	)
	for _, c := range []struct {
		versioned          bool
		prefix, rule, want string
	}{
		{false, "", "", ""},
		{false, "a/", expire, "expires or archives"},
		{false, "a/b/log/", archive, "expires or archives"},
		{false, "", archive + cool, "expires or archives"},
		{false, "", cool + archive, "expires or archives"},
		{false, "", cool, ""},
		{false, "", "<AllVersionsExpiration><Days>30</Days></AllVersionsExpiration>", "expires or archives"},
		{false, "a/bc", expire, ""},
		{true, "", "", "never shrinks"},
		{true, "other/", versions, "never shrinks"},
		{true, "", versions, ""},
	} {
		s := buckettest.Start(t)
		s.Change(func(map[string][]byte) {
			s.Versioned = c.versioned
			s.Lifecycle = "<Rule><Status>Enabled</Status><Filter><Prefix>" + c.prefix + "</Prefix></Filter>" + c.rule +
				"</Rule>"
		})
		to := open(t, s.Config, place)
		use(t, to, 2)
		got := strings.Join(bucket.Warnings(t.Context(), to), "\n")
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestEmptyObject(t *testing.T) {
	to := open(t, buckettest.Start(t).Config, place)
	stored := to.Put(t.Context(), "x", nil)
	if data, err := to.Get(t.Context(), "x", 0, 100); stored != nil || err != nil || len(data) != 0 {
		t.Errorf("%v; %q, %v", stored, data, err)
	}
}
