// Package bucket keeps backups in an object store that speaks S3. It uses only plain uploads, ranged downloads, lists
// and deletions, which all such stores have, and it never looks for an endpoint, a region or keys by itself.
package bucket

import (
	"cmp"
	"context"
	"crypto/md5"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"raftmq/commitlog/suggest"
	"raftmq/fsm/objects"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// DefaultRegion is what stores without regions expect.
const DefaultRegion = "us-east-1"

const directoryBucketSuffix = "--x-s3"

// tries is how often a call is made before its failure counts.
const tries = 4

// Config says how to reach a store. Its fields are the flags --bucket-*.
type Config struct {
	Endpoint   string
	Region     string
	Keys       string // a file, or Role
	InHostName bool
	Encryption string // one of Encryptions, or ""

	// Silence ends a connection on which no byte has moved for so long, and Pause is the wait before a call is first
	// repeated. They are 10 s and 200 ms unless a test sets them.
	Silence, Pause time.Duration
}

// CheckPlace returns an error unless a text is a folder or s3://NAME/PREFIX.
func CheckPlace(place string) error {
	_, _, err := parsePlace(place)
	return err
}

// parsePlace returns no name for a folder.
func parsePlace(place string) (name, prefix string, err error) {
	scheme, rest, isURL := strings.Cut(place, "://")
	name, prefix, _ = strings.Cut(strings.TrimRight(rest, "/"), "/")
	switch {
	case place == "" || isURL && scheme != "s3" || !isURL && strings.HasPrefix(place, "s3:"):
		return "", "", errors.New("is neither a folder nor s3://NAME/PREFIX")
	case isURL && s3utils.CheckValidBucketName(name) != nil:
		return "", "", fmt.Errorf("has %q where s3://NAME/PREFIX has the bucket's name", name)
	case prefix != "" && path.Clean("/"+prefix) != "/"+prefix:
		return "", "", errors.New(`has a prefix with an empty part, "." or ".."`)
	}
	return name, prefix, nil
}

// CheckEndpoint returns an error unless a text is the URL of a host.
func CheckEndpoint(endpoint string) error {
	u, err := url.Parse(endpoint)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" ||
		strings.TrimSuffix(endpoint, "/") != u.Scheme+"://"+u.Host {
		return errors.New("is not https://HOST or http://HOST, with an optional port and nothing else")
	}
	return nil
}

// Open returns the target for a folder or for s3://NAME/PREFIX. It does not touch the place or the keys.
func (c Config) Open(place string) (objects.Target, error) {
	name, prefix, err := parsePlace(place)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%q %w", place, err)
	case name == "":
		return objects.Folder(place), nil
	case c.Endpoint == "" || c.Keys == "":
		return nil, errors.New("a bucket needs --bucket-endpoint and --bucket-keys")
	}
	if err := CheckEndpoint(c.Endpoint); err != nil {
		return nil, fmt.Errorf("--bucket-endpoint %w", err)
	}
	c.Region = cmp.Or(c.Region, DefaultRegion)
	c.Silence, c.Pause = cmp.Or(c.Silence, 10*time.Second), cmp.Or(c.Pause, 200*time.Millisecond)
	transport := &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         c.dial,
		MaxIdleConnsPerHost: 8,
		DisableCompression:  true,
	}
	if strings.HasPrefix(c.Endpoint, "https:") || c.Keys == Role {
		transport.TLSClientConfig = &tls.Config{RootCAs: authorities()}
	}
	return c.openWith(transport, name, prefix)
}

func (c Config) openWith(transport http.RoundTripper, name, prefix string) (objects.Target, error) {
	encryption, err := parseEncryption(c.Encryption)
	if err != nil {
		return nil, fmt.Errorf("--bucket-encryption %q: %w", c.Encryption, err)
	}
	scheme, host, _ := strings.Cut(strings.TrimSuffix(c.Endpoint, "/"), "://")
	lookup, bucketHost := minio.BucketLookupPath, host
	if c.InHostName {
		lookup, bucketHost = minio.BucketLookupDNS, name+"."+host
	}
	keys := c.credentials()
	if c.endpointRegion() == c.Region {
		transport = namedHost{next: transport, host: bucketHost, region: c.Region, keys: keys}
	}
	core, err := minio.NewCore(host, &minio.Options{
		Creds:        keys,
		Secure:       scheme == "https",
		Region:       c.Region,
		BucketLookup: lookup,
		MaxRetries:   1, // The library does not repeat a download that was cut, so call repeats everything.
		Transport:    lifecycleCopier{transport},
	})
	if err != nil {
		return nil, fmt.Errorf("--bucket-endpoint %s: %w", c.Endpoint, err)
	}
	core.SetS3EnableDualstack(false) // It would turn to another host than the one that was named.
	return &store{Config: c, core: core, name: name, prefix: prefix, encryption: encryption}, nil
}

// Remedy returns the command that begins a new generation of the backup in a place (backup.Transfer.Remedy).
func (c Config) Remedy(place string) string {
	flags := []string{"--new-generation"}
	if c.Region == DefaultRegion {
		c.Region = ""
	}
	for _, flag := range [][2]string{
		{"--bucket-endpoint", c.Endpoint},
		{"--bucket-region", c.Region},
		{"--bucket-keys", c.Keys},
		{"--bucket-encryption", c.Encryption},
	} {
		if flag[1] != "" {
			flags = append(flags, flag[0], suggest.Word(flag[1]))
		}
	}
	if c.InHostName {
		flags = append(flags, "--bucket-in-host-name")
	}
	return suggest.Command("cluster backup", place, flags...)
}

// dialTimeout is how long a store may take to accept a connection.
const dialTimeout = 10 * time.Second

func (c Config) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return watched{conn, c.Silence}, nil
}

// watched is a connection that fails after a silence. A limit for a whole call would be too short for a slow link, or
// too long for a lost answer.
type watched struct {
	net.Conn
	silence time.Duration
}

func (w watched) Read(p []byte) (int, error) {
	_ = w.SetDeadline(time.Now().Add(w.silence)) // On a closed connection the read fails too.
	return w.Conn.Read(p)
}

func (w watched) Write(p []byte) (int, error) {
	_ = w.SetDeadline(time.Now().Add(w.silence))
	return w.Conn.Write(p)
}

// ReadFrom sends the body of a request, in larger writes than io.Copy would make.
func (w watched) ReadFrom(body io.Reader) (int64, error) {
	return io.CopyBuffer(struct{ io.Writer }{w}, body, make([]byte, 256<<10))
}

// store implements objects.Target.
type store struct {
	Config
	core         *minio.Core
	name, prefix string
	encryption   encrypt.ServerSide
	versioned    atomic.Bool // An upload has shown that the bucket keeps versions.
}

func (s *store) key(name string) string { return path.Join(s.prefix, name) }

// folder returns what the keys in a folder begin with.
func (s *store) folder(dir string) string { return strings.TrimPrefix(s.key(dir)+"/", "/") }

func (s *store) Where(name string) string { return "s3://" + path.Join(s.name, s.prefix, name) }

// call repeats what may pass by itself. All calls may be repeated, since objects never change (Written-Once).
func (s *store) call(ctx context.Context, verb, name string, f func() error) error {
	for try := 1; ; try++ {
		err := f()
		switch answer := minio.ToErrorResponse(err); {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case answer.Code == minio.NoSuchKey:
			return &os.PathError{Op: verb, Path: s.Where(name), Err: os.ErrNotExist}
		case answer.Code == "InvalidObjectState":
			return fmt.Errorf("%s %s: %w (let the store restore it, and remove the lifecycle rule that archives)", verb,
				s.Where(name), objects.ErrCold)
		case try == tries || !mayPass(err):
			return fmt.Errorf("%s %s: %s", verb, s.Where(name), s.explain(verb, err))
		}
		select {
		case <-ctx.Done():
		case <-time.After(s.Pause << (try - 1)):
		}
	}
}

func (s *store) Put(ctx context.Context, name string, data []byte) error {
	// With these options the upload is a plain one, which the store checks. Some refuse the library's signed chunks.
	sum := md5.New()
	_, _ = io.Copy(sum, objects.ThrottledReader(ctx, data)) // Neither side can fail.
	options := minio.PutObjectOptions{DisableContentSha256: true, ServerSideEncryption: s.encryption}
	return s.call(ctx, "write", name, func() error {
		info, err := s.core.PutObject(ctx, s.name, s.key(name), objects.ThrottledReader(ctx, data), int64(len(data)),
			base64.StdEncoding.EncodeToString(sum.Sum(nil)), "", options)
		if info.VersionID != "" && info.VersionID != "null" {
			s.versioned.Store(true)
		}
		return err
	})
}

func (s *store) Get(ctx context.Context, name string, offset, length int64) (data []byte, err error) {
	var options minio.GetObjectOptions
	options.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, offset+max(length, 1)-1))
	err = s.call(ctx, "read", name, func() error {
		data = nil
		body, info, _, err := s.core.GetObject(ctx, s.name, s.key(name), options)
		if minio.ToErrorResponse(err).StatusCode == http.StatusRequestedRangeNotSatisfiable {
			return nil // The object ends before the offset.
		} else if err != nil {
			return err
		}
		defer body.Close()
		if info.Size < 0 { // A proxy has left the length out.
			data, err = io.ReadAll(io.LimitReader(body, length))
			return err
		}
		data = make([]byte, min(length, info.Size))
		_, err = io.ReadFull(body, data)
		return err
	})
	return data, err
}

// List continues after the last complete page if a page fails, so that each page has its own tries. Amazon's
// directory buckets list in no order and cannot start after a key, so their list begins again.
func (s *store) List(ctx context.Context, dir string) (list []objects.Object, err error) {
	prefix, last := s.folder(dir), ""
	ordered := !strings.HasSuffix(s.name, directoryBucketSuffix)
	for complete := false; !complete && err == nil; {
		err = s.call(ctx, "list", dir, func() error {
			if !ordered {
				list, last = nil, ""
			}
			options := minio.ListObjectsOptions{Prefix: prefix, StartAfter: last, FetchOwner: new(bool)}
			for o := range s.core.ListObjectsIter(ctx, s.name, options) {
				if o.Err != nil && ordered && last != options.StartAfter {
					return nil // The next call begins with the page that has failed.
				} else if o.Err != nil {
					return o.Err
				}
				last = max(last, o.Key)
				// Web consoles mark a folder with an object. A folder that has ended a page may begin the next one.
				if name := strings.TrimPrefix(o.Key, prefix); name != "" && o.Key > options.StartAfter {
					list = append(list, objects.Object{
						Name:     path.Join(dir, name),
						Size:     o.Size,
						Modified: o.LastModified,
						Cold:     isArchive(o.StorageClass),
					})
				}
			}
			complete = true
			return ctx.Err() // The library ends a cancelled list as if it were complete.
		})
	}
	return list, err
}

func (s *store) Delete(ctx context.Context, name string) error {
	return s.call(ctx, "delete", name, func() error {
		err := s.core.RemoveObject(ctx, s.name, s.key(name), minio.RemoveObjectOptions{})
		if answer := minio.ToErrorResponse(err); answer.Code == minio.NoSuchKey || answer.StatusCode == http.StatusOK {
			return nil // Not every store answers 204.
		}
		return err
	})
}
