package metrics

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// TestAccess: who sees which page.
func TestAccess(t *testing.T) {
	tokens := func() (all, metrics []string) {
		return []string{"all-0123456789abcdef", "new-0123456789abcdef"}, []string{"read-0123456789abcdef"}
	}
	const all, read = "Bearer new-0123456789abcdef", "bearer read-0123456789abcdef"
	const here, there, here6 = "127.0.0.1:5", "10.0.0.9:5", "[::1]:5"
	for _, tc := range []struct {
		name          string
		access        Access
		path          string
		peer          string
		authorization string
		want          int
	}{
		{"nothing configured", Access{}, "/metrics", there, "", 200},
		{"nothing configured", Access{}, "/v1/status", there, "", 200},
		{"nothing configured", Access{}, "/debug/pprof/cmdline", here, "", 200},
		{"nothing configured", Access{}, "/debug/pprof/cmdline", here6, "", 200},
		{"nothing configured", Access{}, "/debug/pprof/cmdline", there, "", 403},
		{"nothing configured", Access{}, "/debug/pprof/cmdline", there, all, 403},
		{"accepted", Access{Tokens: tokens}, "/metrics", there, "", 200},
		{"accepted", Access{Tokens: tokens}, "/debug/pprof/cmdline", there, all, 200},
		{"accepted", Access{Tokens: tokens}, "/debug/pprof/cmdline", there, read, 403},
		{"required", Access{tokens, true, nil}, "/health/live", there, "", 200},
		{"required", Access{tokens, true, nil}, "/", there, "", 200},
		{"required", Access{tokens, true, nil}, "/metrics", here, "", 401},
		{"required", Access{tokens, true, nil}, "/metrics", there, read, 200},
		{"required", Access{tokens, true, nil}, "/metrics", there, all, 200},
		{"required", Access{tokens, true, nil}, "/metrics", there, "Bearer wrong", 401},
		{"required", Access{tokens, true, nil}, "/metrics", there, "Basic " + all[7:], 401},
		{"required", Access{tokens, true, nil}, "/v1/status", there, read, 401},
		{"required", Access{tokens, true, nil}, "/v1/status", there, all, 200},
		{"required", Access{tokens, true, nil}, "/debug/pprof/cmdline", here, "", 401},
		{"required", Access{tokens, true, nil}, "/debug/pprof/cmdline", there, all, 200},
	} {
		s := serve(t, Config{Access: tc.access}, Pages{Status: func() any { return 1 }})
		r := httptest.NewRequest(http.MethodGet, tc.path, nil)
		r.RemoteAddr = tc.peer
		if tc.authorization != "" {
			r.Header.Set("Authorization", tc.authorization)
		}
		w := httptest.NewRecorder()
		s.http.Handler.ServeHTTP(w, r)
		if w.Code != tc.want {
			t.Errorf("%s: %s from %s with %q: %d, want %d", tc.name, tc.path, tc.peer, tc.authorization, w.Code,
				tc.want)
		}
		r.Header.Set("X-Forwarded-For", "10.0.0.9")
		if proxied := httptest.NewRecorder(); tc.want == 200 && tc.peer != there && tc.path != "/" {
			if s.http.Handler.ServeHTTP(proxied, r); proxied.Code != 403 {
				t.Errorf("%s: %s through a proxy of this machine: %d", tc.name, tc.path, proxied.Code)
			}
		}
	}
}
