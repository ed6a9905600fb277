package console

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/settings"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"
)

var mistakes = []struct {
	method, path, body string
	status             int
	want               string
}{
	{"GET", "/v1/topic", "", 404, "no path"},
	{"DELETE", "/v1/topics", "", 405, "allowed: GET, POST"},
	{"GET", "/v1/topics?limit=0", "", 400, "from 1 to 1000"},
	{"GET", "/v1/topics?match=%DLQ", "", 400, "query: "},
	{"GET", "/v1/messages?topic=t&key=k&limit=65", "", 400, "from 1 to 64"},
	{"GET", "/v1/messages?topic=t&queue=2147483648", "", 400, "from 0 to 2147483647"},
	{"GET", "/v1/messages?topic=t&queue=0&from=1h", "", 400, "no parameter"},
	{"GET", "/v1/messages?topic=t&broker=b", "", 400, "no parameter"},
	{"GET", "/v1/topics/a%20b", "", 400, "topic "},
	{"GET", "/v1/groups/a%20b", "", 400, "group "},
	{"GET", "/v1/session?any=1", "", 200, "operate"},
	{"GET", "/v1/groups?all=some", "", 400, "true or false"},
	{"GET", "/v1/messages", "", 400, "topic is required"},
	{"GET", "/v1/messages?topic=t&from=soon", "", 400, "allowed: a time"},
	{"GET", "/v1/messages?topic=t&after=1.2", "", 400, "the page before"},
	{"GET", "/v1/messages?topic=t&key=k&queue=1", "", 400, "no parameter"},
	{"GET", "/v1/groups/g/reset?topic=t&to=last&shiftBy=1", "", 400, "exactly one"},
	{"POST", "/v1/groups/g/reset", `{"topic":"t","queues":[{"broker":"b","queue":0}]}`, 400, "a whole number"},
	{"POST", "/v1/groups/g/reset", `{"topic":"t","dryRun":true}`, 400, "unknown field"},
	{"POST", "/v1/topics", `{"topic":"t","queues":-1}`, 400, "from 0 to 65535"},
	{"POST", "/v1/groups/g/reset",
		`{"topic":"t","queues":[{"broker":"b","queue":0,"to":1},{"broker":"b","queue":0,"to":2}]}`,
		400, "b/0 is named twice"},
	{"GET", "/v1/messages?topic=t&from=1h&to=2h", "", 400, "earlier than from"},
	{"POST", "/v1/topics", `{"topic":7}`, 400, "topic cannot be a JSON number"},
	{"POST", "/v1/topics", `{"topic":"t"}{}`, 400, "more than one"},
	{"GET", "/v1/topics?sort=lag", "", 400, "allowed: "},
	{"GET", "/v1/groups?sort=lag&after=billing", "", 400, "from 0 to 4999"},
	{"GET", "/v1/history?span=week", "", 400, "allowed: hour, day"},
	{"GET", "/v1/history?topic=t&group=g", "", 400, "either topic or group"},
	{"GET", "/v1/topics/t/newest?after=1.-2", "", 400, "the answer before"},
	{"POST", "/v1/topics/t", `{"perm":16}`, 400, "allowed: rw, r, w"},
	{"POST", "/v1/topics/t", `{"retension":"1h"}`, 400, "unknown field"},
	{"POST", "/v1/topics/t", `{"queues":2,"readQueues":3}`, 400, "queues contradicts readQueues"},
	{"POST", "/v1/groups/g", `{"modes":{"t":"push"}}`, 400, "allowed: pop, pull"},
	{"POST", "/v1/topics/t/delete", `{"dryRun":true}`, 400, "unknown field"},
	{"POST", "/v1/groups/g", `{"retryMaxTimes":-2}`, 400, "from -1 to"},
	{"POST", "/v1/messages", `{"topic":"t"}`, 400, "body is required"},
	{"POST", "/v1/messages", `{"topic":"t","body":"b","tag":"a\u0002DELAY"}`, 400, "without the characters"},
	{"GET", "/v1/groups/g/in-flight?limit=0", "", 400, "limit"},
	{"POST", "/v1/groups/g/release", `{"id":"a","client":"c"}`, 400, "either id or client"},
	{"POST", "/v1/groups/g/dead-letter", `{}`, 400, "id is required"},
	{"POST", "/v1/timers/recall", `{"topic":"t"}`, 400, "recallHandle is required"},
	{"POST", "/v1/session", `{"user":"u","secret":"s"}`, 409, "has no users"},
	{"POST", "/v1/dead-letters/g/resend", `{}`, 400, "from 1 to 10000"},
}

func TestMistakes(t *testing.T) {
	c := detached(t, Config{TrustLoopback: true})
	for _, tc := range mistakes {
		w := answerTo(c, local(tc.method, tc.path, tc.body))
		if w.Code != tc.status || !strings.Contains(w.Body.String(), tc.want) {
			t.Errorf("%+v: %d %s", tc, w.Code, w.Body)
		}
	}
	form := local("POST", "/v1/topics", `{"topic":"t"}`)
	form.Header.Set("Content-Type", "text/plain")
	if w := answerTo(c, form); w.Code != http.StatusUnsupportedMediaType {
		t.Errorf("a form: %d %s", w.Code, w.Body)
	}
	w := answerTo(c, local("POST", "/v1/topics", strings.Repeat(" ", maxRequest)+"{}"))
	if !strings.Contains(w.Body.String(), "too large") {
		t.Errorf("a large body: %d %s", w.Code, w.Body)
	}
}

func TestASlowRequestLearnsOfItsOwnMistake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := local("POST", "/v1/topics", "")
		var body *io.PipeWriter
		r.Body, body = io.Pipe()
		go func() {
			time.Sleep(2 * electionTime)
			_, _ = io.WriteString(body, `{"topic":7}`)
		}()
		if w := answerTo(detached(t, Config{TrustLoopback: true}), r); w.Code != http.StatusBadRequest {
			t.Errorf("the response is %d %s", w.Code, w.Body)
		}
	})
}

func queryOf[Query any](r *request) (q Query) {
	r.decodeQuery(&q)
	return q
}

// FuzzRequest: input that passes the check is within its bounds.
func FuzzRequest(f *testing.F) {
	f.Add("topic=t&after=1798129815000.3.77.raftmq-a", `{"topic":"t","queues":[{"broker":"b","queue":0,"to":"7"}]}`)
	f.Add("topic=t&offset=7", "null")
	for _, tc := range mistakes {
		_, query, _ := strings.Cut(tc.path, "?")
		f.Add(query, tc.body)
	}
	f.Fuzz(func(t *testing.T, query, body string) {
		for name, valid := range map[string]func(r *request) bool{
			"list": func(r *request) bool { l := queryOf[listQuery](r); return l.Limit >= 1 && l.Limit <= maxPage },
			"target": func(r *request) bool {
				to := r.target(queryOf[resetQuery](r))
				return to.Offset == nil || *to.Offset >= 0
			},
			"sorted": func(r *request) bool {
				l, skip := sorted(r, queryOf[sortedQuery](r), api.GroupOrders)
				return skip >= 0 && skip < l.Limit && l.Limit <= api.MaxListPage
			},
			"topic settings": func(r *request) bool {
				var body topicChange
				r.decode(&body)
				return settings.OfTopics.Set(new(settings.Topic), body.given.values(r)) == nil
			},
			"group settings": func(r *request) bool {
				var body groupChange
				r.decode(&body)
				return settings.OfGroups.Set(new(settings.Group), body.given.values(r)) == nil
			},
			"ends": func(r *request) bool { return slices.Min(append(r.ends(queryOf[newestQuery](r).After), 0)) == 0 },
			"position": func(r *request) bool {
				p := r.position(queryOf[searchQuery](r).After)
				return p == nil || cursorOf(*p) == r.URL.Query().Get("after")
			},
			"offsets": func(r *request) bool {
				var body resetBody
				r.decode(&body)
				topic, queues, _ := r.wantedOffsets(body)
				return topic != "" && len(queues) > 0 &&
					!slices.ContainsFunc(queues, func(q adminclient.ResetQueue) bool { return q.To < 0 || q.Queue < 0 })
			},
		} {
			from := local("POST", "/", body)
			from.URL.RawQuery = query
			if r := newRequest(from, caller{}); !valid(r) && r.mistake == nil {
				t.Errorf("%s accepts %q, %q", name, query, body)
			}
		}
	})
}
