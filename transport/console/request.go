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
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

const (
	defaultPage = 50
	maxPage     = 1000
	maxRequest  = 1 << 20 // bytes of a body
)

// request reads a call's input. Its methods keep the first mistake, which check returns.
type request struct {
	*http.Request
	caller  caller
	unread  url.Values // parameters of the query
	mistake error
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

// check is called when all input was read. A parameter that is left over would silently have no effect.
func (r *request) check() error {
	for _, name := range slices.Sorted(maps.Keys(r.unread)) {
		r.wrong("this request has no parameter %q (docs/http-api.md)", name)
	}
	return r.mistake
}

func (r *request) has(name string) bool { return r.unread.Has(name) }

// text takes a parameter, "" if it is missing.
func (r *request) text(name string) string {
	defer r.unread.Del(name)
	return r.unread.Get(name)
}

// number takes a parameter that is a whole number.
func (r *request) number(name string, missing, least, most int64) int64 {
	if !r.has(name) {
		return missing
	}
	return r.within(name, r.text(name), least, most)
}

func (r *request) within(name, text string, least, most int64) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < least || n > most {
		r.wrong("%s %q: allowed: a whole number from %d to %d", name, text, least, most)
	}
	return n
}

// time takes a parameter that is a time, zero if it is missing.
func (r *request) time(name string) (at time.Time) {
	if text := r.text(name); text != "" {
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

func (r *request) group() string { return r.name("group", r.PathValue("group"), remoting.MaxGroupLen) }

// list takes the parameters of a list of names.
func (r *request) list() api.ListRequest {
	all, err := strconv.ParseBool(cmp.Or(r.text("all"), "false"))
	if err != nil {
		r.wrong("all: allowed: true or false")
	}
	return api.ListRequest{
		After: r.text("after"),
		Limit: int(r.number("limit", defaultPage, 1, maxPage)),
		Match: r.text("match"),
		All:   all,
	}
}

// sorted takes the parameters of a list that has orders. In a sorted list "after" counts the entries to skip, and the
// request asks for those too.
func sorted[T any](r *request, orders map[string]func(*T) float64) (list api.ListRequest, skip int) {
	list = r.list()
	if list.Sort = r.text("sort"); list.Sort == "" {
		return list, 0
	}
	if orders[list.Sort] == nil {
		r.wrong("sort %q: allowed: %s", list.Sort, strings.Join(slices.Sorted(maps.Keys(orders)), ", "))
	}
	skip = int(r.within("after", cmp.Or(list.After, "0"), 0, api.MaxListPage-1))
	list.After, list.Limit = "", min(skip+list.Limit, api.MaxListPage)
	return list, skip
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
