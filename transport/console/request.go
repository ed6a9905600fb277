package console

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftmq/transport/adminclient"
	"raftmq/transport/remoting"
)

const maxRequest = 1 << 20 // bytes of a body

// request reads a call's input. Its methods keep the first mistake, which check returns.
type request struct {
	*http.Request
	caller  caller
	unread  url.Values // parameters of the query
	mistake error
	missing []string      // the broker groups that the response lacks
	delay   time.Duration // of the answer, which holds nothing meanwhile that other requests need
}

func newRequest(from *http.Request, who caller) *request {
	r := &request{Request: from, caller: who}
	var err error
	if r.unread, err = url.ParseQuery(from.URL.RawQuery); err != nil {
		r.wrong("query: %v", err)
	}
	return r
}

func (r *request) wrong(format string, args ...any) {
	r.mistake = cmp.Or(r.mistake, refuse(http.StatusBadRequest, format, args...))
}

// check returns the first mistake. A parameter that is left over is a mistake, because it would have no effect.
func (r *request) check() error {
	r.without(slices.Sorted(maps.Keys(r.unread))...)
	return r.mistake
}

func (r *request) within(name, text string, least, most int64) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < least || n > most {
		r.wrong("%s %q: allowed: a whole number from %d to %d", name, text, least, most)
	}
	return n
}

// time reads a parameter that is a time, zero if it is missing.
func (r *request) time(name, text string) (at time.Time) {
	if text != "" {
		var err error
		if at, err = adminclient.ParseTime(text, time.Now()); err != nil {
			r.wrong("%s %q: allowed: %v", name, text, err)
		}
	}
	return at
}

// name checks the name of a topic or group.
func (r *request) name(what, name string, limit int) string {
	if name == "" {
		r.wrong("%s is required", what)
	} else if err := adminclient.CheckName(name, limit); err != nil {
		r.wrong("%s %q: %v", what, name, err)
	}
	return name
}

// topic checks the name of a topic that exists, which may be that of a group with a prefix.
func (r *request) topic(name string) string { return r.name("topic", name, remoting.MaxGroupLen) }

// checkPath checks the names in the path.
func (r *request) checkPath() {
	if name := r.PathValue("topic"); name != "" {
		r.topic(name)
	}
	if name := r.group(); name != "" {
		r.name("group", name, remoting.MaxGroupLen)
	}
	if name := r.PathValue("user"); name != "" {
		r.userName(name)
	}
}

// group returns the consumer group that the path names.
func (r *request) group() string { return r.PathValue("group") }

// without refuses parameters that would have no effect.
func (r *request) without(names ...string) {
	given := r.URL.Query()
	for _, name := range names {
		if given.Has(name) {
			r.wrong("this request has no parameter %q (docs/reference/http-api.md)", name)
		}
	}
}

// optional reads a number of a body, and returns whether the body has it.
func (r *request) optional(name string, n json.Number, least, most int64) (int64, bool) {
	if n == "" {
		return 0, false
	}
	return r.within(name, n.String(), least, most), true
}

// decode reads the body. It must be declared as JSON, which the form of another site cannot do.
func (r *request) decode(into any) {
	if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind != "application/json" {
		r.mistake = refuse(http.StatusUnsupportedMediaType, "a change needs the header Content-Type: application/json")
		return
	}
	d := json.NewDecoder(http.MaxBytesReader(nil, r.Body, maxRequest))
	d.DisallowUnknownFields()
	var mistyped *json.UnmarshalTypeError
	if err := d.Decode(into); errors.As(err, &mistyped) {
		r.wrong("%s cannot be a JSON %s", cmp.Or(mistyped.Field, "the body"), mistyped.Value)
	} else if err != nil {
		r.wrong("the body is not the JSON object of this request: %s", strings.TrimPrefix(err.Error(), "json: "))
	} else if _, err := d.Token(); !errors.Is(err, io.EOF) {
		r.wrong("the body has more than one JSON object")
	}
}
