package console

import (
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"raftmq/fsm/settings"
	"raftmq/transport/metrics"
)

// TestFiles: each file is served without a token, with its type and the content policy, and keeps to 120 columns.
func TestFiles(t *testing.T) {
	c := detached(t, Config{Access: metrics.Access{Tokens: tokens, Required: true}})
	names, _ := fs.Glob(embedded, "ui/*")
	if !slices.Contains(names, "ui/index.html") {
		t.Fatalf("the files are %v", names)
	}
	for _, name := range names {
		r := local("GET", "/"+name, "")
		w := answerTo(c, r)
		if h := w.Header(); w.Code != 200 || h.Get("Content-Type") == "" || h.Get("Content-Security-Policy") == "" {
			t.Errorf("%s: %d %v", name, w.Code, h)
		}
		if long := regexp.MustCompile(`.{121}`).FindString(w.Body.String()); long != "" {
			t.Errorf("%s: more than 120 columns: %s", name, long)
		}
		r.Header.Set("If-None-Match", w.Header().Get("Etag"))
		if w := answerTo(c, r); w.Code != http.StatusNotModified {
			t.Errorf("%s again: %d", name, w.Code)
		}
	}
}

// TestTranslations: each text of the pages has a Chinese one with the same values, and none is left over.
func TestTranslations(t *testing.T) {
	var (
		text        = regexp.MustCompile(`\b(?:t|rich)\(\s*'([^']*)'[,)]|\bcounted\([^']*'[^']*',\s*'([^']*)'`)
		translation = regexp.MustCompile(`'([^']*)':\s+'([^']+)',`)
		value       = regexp.MustCompile(`\{\w+\}`)
	)
	used := map[string]bool{}
	names, _ := fs.Glob(embedded, "ui/*.js")
	for _, name := range names {
		source, _ := embedded.ReadFile(name)
		for _, m := range text.FindAllStringSubmatch(string(source), -1) {
			used[m[1]+m[2]] = true
		}
	}
	for _, f := range slices.Concat(settingFields(settings.OfTopics, settings.Topic{}, settings.Topic{}),
		settingFields(settings.OfGroups, settings.Group{}, settings.Group{})) {
		used[f.Label], used[f.Help] = true, true
	}
	valuesOf := func(text string) []string { return slices.Sorted(slices.Values(value.FindAllString(text, -1))) }
	source, _ := embedded.ReadFile("ui/chinese.js")
	for _, m := range translation.FindAllStringSubmatch(string(source), -1) {
		if !used[m[1]] || !slices.Equal(valuesOf(m[1]), valuesOf(m[2])) {
			t.Errorf("%q is not used, or %q has other values", m[1], m[2])
		}
		delete(used, m[1])
	}
	for english := range used {
		t.Errorf("chinese.js lacks %q", english)
	}
}

func TestRoutesAreDocumented(t *testing.T) {
	text, err := os.ReadFile("../../docs/reference/http-api.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, to := range routes {
		row := fmt.Sprintf("| `%s %s` | %s |", to.method, to.path, rightNames[to.needs])
		if !strings.Contains(string(text), row) {
			t.Errorf("docs/reference/http-api.md lacks %s", row)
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
					w := answerTo(c, local("GET", "/v1/topics", ""))
					if w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), want) {
						t.Errorf("%d %s, want %s", w.Code, w.Body, want)
					}
				})
			}
			wg.Wait()
		})
	}
}

func TestUnfinishedSignInsHoldUpNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := detached(t, Config{})
		for range 3 * atOnce {
			body, sender := io.Pipe()
			defer sender.Close()
			r := local("POST", "/v1/session", "{}")
			r.Body = body
			go answerTo(c, r)
		}
		synctest.Wait()
		if w := answerTo(c, local("GET", "/v1/session", "")); w.Code != http.StatusOK {
			t.Errorf("%d %s", w.Code, w.Body)
		}
	})
}
