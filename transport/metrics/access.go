package metrics

import (
	"crypto/subtle"
	"net/http"
	"net/netip"
	"strings"
)

// Access says who may see which page. Health checks are open to everybody, since load balancers have no credentials.
type Access struct {
	// Tokens returns the tokens for all pages, and those for /metrics only. nil: there are none.
	Tokens func() (all, metrics []string)
	// Required: without a token only the health checks answer. Otherwise only profiles need one, and not from this
	// machine.
	Required bool
	// Tolerates, if not nil, lifts Required while it returns true. It is asked for each request without a token.
	Tolerates func() bool
}

// NeedsToken reports whether a request without a token is refused now.
func (a Access) NeedsToken() bool { return a.Required && (a.Tolerates == nil || !a.Tolerates()) }

// guard refuses requests that need a token and have none.
func (a Access) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/" || r.URL.Path == OpenAPIPath || strings.HasPrefix(r.URL.Path, "/health/"):
		case a.Holds(r):
		case a.NeedsToken():
			w.Header().Set("WWW-Authenticate", `Bearer realm="raftmq"`)
			http.Error(w, "this page needs the header Authorization: Bearer TOKEN, with a token of the node's "+
				"security "+
				"folder", http.StatusUnauthorized)
			return
		case strings.HasPrefix(r.URL.Path, "/debug/") && !FromHere(r):
			http.Error(w, "profiles are served to this machine only, or with a token (docs/operations/security.md)",
				http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// Holds reports whether a request has a token for its page.
func (a Access) Holds(r *http.Request) bool { return a.holds(r, r.URL.Path == "/metrics") }

// HoldsMetricsToken reports whether a request has a token with which it could read /metrics.
func (a Access) HoldsMetricsToken(r *http.Request) bool { return a.holds(r, true) }

func (a Access) holds(r *http.Request, forMetrics bool) bool {
	scheme, given, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if a.Tokens == nil || !strings.EqualFold(scheme, "Bearer") {
		return false
	}
	all, metrics := a.Tokens()
	if forMetrics {
		all = append(all[:len(all):len(all)], metrics...)
	}
	found := 0
	for _, token := range all {
		found |= subtle.ConstantTimeCompare([]byte(strings.TrimSpace(given)), []byte(token))
	}
	return found == 1
}

// FromHere reports whether a request comes from this machine, and was not passed on by a proxy.
func FromHere(r *http.Request) bool {
	peer, err := netip.ParseAddrPort(r.RemoteAddr)
	return err == nil && peer.Addr().Unmap().IsLoopback() && r.Header.Get("X-Forwarded-For") == "" &&
		r.Header.Get("Forwarded") == ""
}
