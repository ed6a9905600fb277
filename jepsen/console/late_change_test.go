package console

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"
)

// A proxy holds up the page's purge as a network partition would, and delivers it after the page has given up.
func TestAPurgeThatArrivesLateIsRefused(t *testing.T) {
	t.Parallel()
	s := startSite(t, 1)
	s.fill()
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.Node("n1").Addrs.HTTP})
	held := make(chan *http.Request, 1)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header["X-Forwarded-For"] = nil // The node then takes the caller for a local caller.
		if r.Method != http.MethodPost {
			forward.ServeHTTP(w, r)
			return
		}
		body, _ := io.ReadAll(r.Body)
		late := r.Clone(t.Context())
		late.Body = io.NopCloser(strings.NewReader(string(body)))
		held <- late
		<-r.Context().Done()
	}))
	t.Cleanup(proxy.Close)

	b := openTab(t, proxy.URL+"/ui/")
	b.visit("topics/orders", "Messages 120")
	b.open("Purge")
	b.enter("typed", "orders"+kb.Enter)
	b.sees("Node n1 does not respond.")

	response := httptest.NewRecorder()
	forward.ServeHTTP(response, <-held)
	if response.Code != http.StatusPreconditionFailed {
		t.Errorf("the late purge: %d %s", response.Code, response.Body)
	}
	s.await("/v1/topics/orders/purge", `"messages":120`)
}
