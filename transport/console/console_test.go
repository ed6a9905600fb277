package console

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"raftmq/transport/metrics"
)

// TestFiles: each file is served without a token, with its type and the content policy, and keeps to 120 columns.
func TestFiles(t *testing.T) {
	c := detached(t, Config{Access: metrics.Access{Tokens: tokens, Required: true}})
	list, err := embedded.ReadDir("ui")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range list {
		r := local("GET", "/ui/"+f.Name(), "")
		w := record(c, r)
		if h := w.Header(); w.Code != 200 || h.Get("Content-Type") == "" || h.Get("Content-Security-Policy") == "" {
			t.Errorf("%s: %d %v", f.Name(), w.Code, h)
		}
		if long := regexp.MustCompile(`.{121}`).FindString(w.Body.String()); long != "" {
			t.Errorf("%s: more than 120 columns: %s", f.Name(), long)
		}
		r.Header.Set("If-None-Match", w.Header().Get("Etag"))
		if w := record(c, r); w.Code != http.StatusNotModified {
			t.Errorf("%s again: %d", f.Name(), w.Code)
		}
	}
}

func TestRoutesAreDocumented(t *testing.T) {
	text, err := os.ReadFile("../../docs/http-api.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, to := range routes {
		row := fmt.Sprintf("| `%s %s` | %s |", to.method, to.path, rightNames[to.needs])
		if !strings.Contains(string(text), row) {
			t.Errorf("docs/http-api.md lacks %s", row)
		}
	}
}

// TestUnansweredRequests: they end, also more of them than are worked on at once, and name the cause.
func TestUnansweredRequests(t *testing.T) {
	for led, want := range map[bool]string{false: "knows no leader", true: "did not answer within 15s"} {
		synctest.Test(t, func(t *testing.T) {
			c := detached(t, Config{})
			c.cfg.KnowsLeader = func() bool { return led }
			var wg sync.WaitGroup
			for range 3 * atOnce {
				wg.Go(func() {
					w := record(c, local("GET", "/v1/topics", ""))
					if w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), want) {
						t.Errorf("%d %s, want %s", w.Code, w.Body, want)
					}
				})
			}
			wg.Wait()
		})
	}
}
