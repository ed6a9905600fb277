package console

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"raftmq/transport/metrics"

	"github.com/hashicorp/go-hclog"
)

const here, there = "127.0.0.1:5", "192.0.2.9:5"

func tokens() (all, metrics []string) { return []string{"all"}, []string{"scrape"} }

// detached is a console without a cluster: it has no address to connect to.
func detached(t testing.TB, cfg Config) *Console {
	cfg.KnowsLeader, cfg.Audit, cfg.Hosts = func() bool { return false }, hclog.NewNullLogger(), []string{"MQ.test"}
	c := New(cfg)
	t.Cleanup(func() { c.Close() })
	return c
}

func local(method, path, body string) *http.Request {
	r := httptest.NewRequest(method, "http://localhost:9879"+path, strings.NewReader(body))
	r.RemoteAddr = here
	r.Header.Set("Content-Type", "application/json")
	return r
}

func answerTo(c *Console, r *http.Request) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	c.ServeHTTP(w, r)
	return w
}

// TestRights holds every route against every kind of caller.
func TestRights(t *testing.T) {
	const nothing right = -1
	plain := Config{TrustLoopback: true}
	permissive := Config{TrustLoopback: true, Access: metrics.Access{Tokens: tokens}}
	enforcing := Config{TrustLoopback: true, Access: metrics.Access{Tokens: tokens, Required: true}}
	certificates := Config{Access: metrics.Access{Tokens: tokens}}
	for i, tc := range []struct {
		cfg                 Config
		peer, header, value string
		want                right
	}{
		{plain, here, "Origin", "http://localhost:9879", operate},
		{plain, "[::1]:5", "Host", "[::1]:9879", operate},
		{plain, there, "", "", overview},
		{plain, there, "Authorization", "Bearer ", overview},
		{plain, here, "X-Forwarded-For", "192.0.2.9", overview},
		{plain, here, "Via", "1.1 proxy", overview},
		{plain, here, "Proto", "1.0", overview},
		{plain, here, "Host", "192.0.2.1:9879", overview},
		{plain, here, "Host", "mq.test.", overview},
		{plain, here, "Host", "localhost.other.test", nothing},
		{plain, here, "Origin", "http://localhost:8080", nothing},
		{plain, here, "Origin", "null", nothing},
		{plain, here, "Sec-Fetch-Site", "same-site", nothing},
		{permissive, here, "", "", operate},
		{permissive, there, "", "", overview},
		{permissive, there, "Authorization", "Bearer all", operate},
		{certificates, here, "", "", overview},
		{enforcing, here, "", "", anybody},
		{enforcing, here, "Authorization", "Bearer scrape", nothing},
		{enforcing, there, "Authorization", "Bearer all", operate},
	} {
		c := detached(t, tc.cfg)
		for _, to := range routes {
			needs := overview // stated again, so that a mistake in the table shows
			switch {
			case to.id == "getLag" && tc.value == "Bearer scrape":
				needs = nothing
			case to.path == "/v1/session":
				needs = anybody
			case strings.HasPrefix(to.path, "/v1/users"):
				needs = administer
			case to.method != "GET", strings.HasPrefix(to.path, "/v1/messages"), to.path == "/v1/timers",
				to.path == "/v1/transactions", strings.HasSuffix(to.path, "/export"), to.id == "planPurge",
				strings.HasSuffix(to.path, "/newest"), strings.HasSuffix(to.path, "/in-flight"),
				strings.HasSuffix(to.path, "/lite-topics"):
				needs = operate
			}
			r := local(to.method, to.path+"?unknown=1", "{}") // if admitted, it ends at its input
			switch r.RemoteAddr = tc.peer; tc.header {
			case "Host":
				r.Host = tc.value
			case "Proto":
				r.ProtoMinor = 0
			default:
				r.Header.Set(tc.header, tc.value)
			}
			w := answerTo(c, r)
			if refused := w.Code == 401 || w.Code == 403; refused != (tc.want < needs) || w.Code > 403 {
				t.Errorf("case %d, %s %s: %d %s", i, to.method, to.path, w.Code, w.Body)
			}
		}
	}
}
