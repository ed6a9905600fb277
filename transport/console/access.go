package console

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"raftmq/transport/api"
	"raftmq/transport/auth"
	"raftmq/transport/metrics"
	"raftmq/transport/remoting"
)

// right is what a caller may do. Each includes those before it.
type right int

const (
	anybody    right = iota // the console's files, and how to sign in
	overview                // names, figures and states, for all who may see /metrics without a token
	operate                 // messages and changes
	administer              // users and permissions; only an administrator of access control has it
	rights
)

var rightNames = [rights]string{"none", "overview", "operate", "administer"}

// caller is who sent a request.
type caller struct {
	name string // in the audit log
	may  right
	user *auth.Visitor // if not nil, his permissions narrow the right
}

// admit refuses a request of another site's page, and one of a caller who lacks a right.
func (c *Console) admit(r *http.Request, to route) (caller, error) {
	if err := checkOrigin(r); err != nil {
		return caller{}, err
	}
	var who caller
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	switch {
	case c.cfg.Access.Holds(r):
		who = caller{name: "(http.token)", may: operate}
	case to.metricsToken && c.cfg.Access.HoldsMetricsToken(r):
		who.may = overview
	case c.cfg.Users.HasUsers() && strings.EqualFold(scheme, "Bearer") && auth.IsPass(token):
		var err error
		if who, err = c.visitor(r, token); err != nil {
			return who, err
		}
	case c.cfg.Access.Tokens != nil && strings.EqualFold(scheme, "Bearer"):
		return who, refuse(http.StatusUnauthorized, "the token is not in http.token of node %s", c.cfg.NodeID)
	case c.cfg.Access.NeedsToken():
	case c.cfg.TrustLoopback && direct(r):
		who = caller{name: "(loopback)", may: operate}
	default:
		who.may = overview
	}
	switch {
	case who.may >= to.needs:
		return who, nil
	case to.needs == administer && who.may > anybody:
		return who, refuse(http.StatusForbidden, "users and permissions are served only to an administrator of "+
			"access control who has signed in (docs/operations/console.md)")
	case c.cfg.Access.Tokens != nil:
		return who, refuse(http.StatusUnauthorized, "this request needs the header Authorization: Bearer TOKEN, with "+
			"a token of http.token in the node's security folder")
	}
	return who, refuse(http.StatusForbidden, "without a security folder, messages and changes are served only at "+
		"localhost on the node's machine, for example through an SSH tunnel (docs/operations/console.md)")
}

// direct reports whether a request was made on this machine. Those that a proxy on it passes on come from loopback too,
// but name another host, have a proxy's header, or are HTTP/1.0.
func direct(r *http.Request) bool {
	for _, name := range []string{"Via", "X-Real-Ip", "X-Forwarded-Host", "X-Forwarded-Proto"} {
		if r.Header.Get(name) != "" {
			return false
		}
	}
	host := hostOf(r)
	return metrics.FromHere(r) && r.ProtoAtLeast(1, 1) && (host == "localhost" || net.ParseIP(host).IsLoopback())
}

func hostOf(r *http.Request) string {
	return strings.ToLower(strings.TrimSuffix((&url.URL{Host: r.Host}).Hostname(), "."))
}

// checkHost refuses unknown names. A site that points its own name at this node would be the console's origin for the
// browser (DNS rebinding).
func (c *Console) checkHost(r *http.Request) error {
	host := hostOf(r)
	if host == "localhost" || net.ParseIP(host) != nil || slices.ContainsFunc(c.cfg.Hosts, func(known string) bool {
		return strings.EqualFold(strings.TrimSuffix(known, "."), host)
	}) {
		return nil
	}
	return refuse(http.StatusForbidden, "the console does not answer under the name %s: use the node's IP address, "+
		"or add the name to --console-hosts", host)
}

// checkOrigin refuses what a browser sends for another site's page. Unlike http.CrossOriginProtection it refuses reads
// too.
func checkOrigin(r *http.Request) error {
	origin, site := r.Header.Get("Origin"), r.Header.Get("Sec-Fetch-Site")
	own := origin == "" || strings.EqualFold(origin, "http://"+r.Host) || strings.EqualFold(origin, "https://"+r.Host)
	if own && (site == "" || site == "none" || site == "same-origin") {
		return nil
	}
	return refuse(http.StatusForbidden, "the API does not answer pages of other origins; a proxy must pass the header "+
		"Host on unchanged")
}

// audit writes the line that package auth writes for a user's change. It writes none for requests of nodes, as which
// the console sends them.
func (c *Console) audit(r *request, err error, code int32, format string, args ...any) {
	from, _, _ := net.SplitHostPort(r.RemoteAddr)
	outcome := []any{"permitted"}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		outcome = []any{"unknown", "reason", err}
	} else if _, refused := deniedBy(err); refused {
		outcome = []any{"refused"}
	} else if err != nil {
		outcome = []any{"failed", "reason", err}
	}
	c.cfg.Audit.Info("change requested", append([]any{"request", remoting.RequestCodeName(code), "what",
		fmt.Sprintf(format, args...), "user", r.caller.name, "from", from, "node", c.cfg.NodeID, "outcome"},
		outcome...)...)
}

// auditOperation is audit with the name and the text that an operation declares.
func auditOperation[Request, Response any](
	c *Console, r *request, err error, op *api.Operation[Request, Response], sent Request,
) {
	if text, audited := op.AuditInConsole(sent); audited {
		c.audit(r, err, op.Code, "%s", text)
	}
}

// asked is the body of a change as the audit log shows it. The body must have no secret.
func asked(body any) string {
	text, _ := json.Marshal(body) // it was decoded from JSON
	return fmt.Sprintf("%.300s", text)
}
