// Package console is the web console: plain files below /ui/, and the HTTP API below /v1/ that they use.
//
// It keeps no state and reads none of its node's. Like raftmq's commands it asks the cluster through package
// adminclient, so every node gives the leader's answers. It asks with the node's own credentials, which may do
// everything, so what a caller may do is decided here: by each route and access.go, and for a user of access
// control also by that user's permissions, against which each request to the cluster is checked before it is sent
// (user.go).
package console

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"raftmq/transport/adminclient"
	"raftmq/transport/auth"
	"raftmq/transport/auth/guard"
	"raftmq/transport/client"
	"raftmq/transport/metrics"
	"raftmq/transport/remoting"

	"github.com/hashicorp/go-hclog"
)

// Config of New.
type Config struct {
	NodeID, ClusterName string
	// ClientAddr is this node's client port, and Options are how to connect to it and to those of other nodes.
	ClientAddr string
	Options    client.Options
	// KnowsLeader reports whether the node knows a leader now.
	KnowsLeader func() bool
	// NeverVotes reports whether the node serves no clients. It may be nil.
	NeverVotes func() bool
	// Hosts are the names under which it answers, beside IP addresses and localhost.
	Hosts  []string
	Access metrics.Access
	// Users lets the users of access control sign in. It may be nil.
	Users *auth.Access
	// TrustLoopback lets callers on this machine do everything unless Access requires a token. It must be false if the
	// client port would refuse them.
	TrustLoopback bool
	// Audit gets a line for each change.
	Audit hclog.Logger
}

const (
	// answerTime bounds a request. Without a leader it ends after electionTime.
	answerTime   = 15 * time.Second
	electionTime = 2 * time.Second
	// atOnce is how many requests of each right are worked on at a time, which bounds what they cost the broker.
	atOnce = 8
)

// Console is an http.Handler.
type Console struct {
	cfg      Config
	admin    *adminclient.Client
	mux      *http.ServeMux
	working  [rights]chan struct{} // by right, so that callers without a token cannot hold up a change
	forUsers chan struct{}         // the same for users who are no administrators
}

// New returns a console. It connects to the cluster with its first request.
func New(cfg Config) *Console {
	c := &Console{
		cfg:   cfg,
		admin: adminclient.New(client.NewCluster([]string{cfg.ClientAddr})),
		mux:   http.NewServeMux(),
	}
	for i := range c.working {
		c.working[i] = make(chan struct{}, atOnce)
	}
	c.forUsers = make(chan struct{}, atOnce)
	c.mux.Handle("GET /ui/", files())
	methods := map[string][]string{}
	for _, to := range routes {
		methods[to.path] = append(methods[to.path], to.method)
		c.mux.HandleFunc(to.method+" "+to.path, func(w http.ResponseWriter, r *http.Request) { c.serve(to, w, r) })
	}
	for path, allowed := range methods {
		c.mux.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Allow", strings.Join(allowed, ", "))
			writeError(w, refuse(http.StatusMethodNotAllowed, "method %s: allowed: %s", r.Method,
				w.Header().Get("Allow")))
		})
	}
	c.mux.HandleFunc("/v1/", func(w http.ResponseWriter, r *http.Request) {
		writeError(w, refuse(http.StatusNotFound, "the API has no path %s (docs/reference/http-api.md)", r.URL.Path))
	})
	return c
}

// Close closes the connections to the cluster.
func (c *Console) Close() error { return c.admin.Cluster().Close() }

// contentPolicy lets pages load only the console's own files, and lets no script turn text into markup.
const contentPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

// ServeHTTP answers below /ui/ and /v1/.
func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", contentPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
	if err := c.checkHost(r); err != nil {
		writeError(w, err)
		return
	}
	c.mux.ServeHTTP(w, r)
}

func (c *Console) serve(to route, w http.ResponseWriter, r *http.Request) {
	who, err := c.admit(r, to)
	if err != nil {
		writeError(w, err)
		return
	}
	ctx, cancel, err := withDeadline(r)
	if err != nil {
		tellTime(w)
		writeError(w, err)
		return
	}
	defer cancel()
	// A caller that stalls must not keep an answer in memory. Connections of the HTTP server all have deadlines.
	control, deadline := http.NewResponseController(w), time.Now().Add(4*answerTime)
	_, _ = control.SetReadDeadline(deadline), control.SetWriteDeadline(deadline)
	req := newRequest(r.WithContext(ctx), who)
	answer, err := c.work(to, req)
	time.Sleep(req.delay)
	tellTime(w)
	if err != nil {
		writeError(w, err)
		return
	}
	nameMissing(w, req.missing)
	writeAnswer(w, http.StatusOK, answer)
}

// maxSignIn bounds the body of a request that needs no token, in bytes.
const maxSignIn = 16 << 10

// work carries out a request that was admitted, within the limits of time and of requests at once.
func (c *Console) work(to route, r *request) (any, error) {
	if to.needs == anybody {
		// These ask nothing of the cluster, and a stranger's unfinished body must not hold up a sign-in.
		r.Body = http.MaxBytesReader(nil, r.Body, maxSignIn)
		return to.serve(c, r.Context(), r)
	}
	if c.cfg.NeverVotes != nil && c.cfg.NeverVotes() && to.path != "/v1/allowed" &&
		!strings.HasPrefix(to.path, "/v1/cluster") {
		return nil, refuse(http.StatusServiceUnavailable, "node %s never votes and shows only the cluster's nodes; "+
			"open the console of another node", c.cfg.NodeID)
	}
	options, working := c.cfg.Options, c.working[to.needs]
	options.Alone = r.Method == http.MethodPost // A change that has failed must not arrive later.
	if user := r.caller.user; user != nil {
		options.Check = func(cmd *remoting.Command) (*remoting.Command, error) { return guard.Forward(user, cmd) }
		if r.caller.may < administer {
			working = c.forUsers
		}
	}
	ctx, cancel := context.WithTimeout(client.With(r.Context(), options), answerTime)
	defer cancel()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	defer time.AfterFunc(electionTime, func() {
		if !c.cfg.KnowsLeader() {
			end(client.ErrNoLeader)
		}
	}).Stop()
	var answer any
	var err error
	select {
	case working <- struct{}{}:
		defer func() { <-working }()
		answer, err = to.serve(c, ctx, r)
	case <-ctx.Done():
		err = errors.New("the console is busy with other requests")
	}
	switch {
	case err == nil || ctx.Err() == nil || r.mistake != nil:
		return answer, err
	case errors.Is(context.Cause(ctx), errDeadline):
		return nil, refuse(http.StatusServiceUnavailable, "%v: %v", errDeadline, err)
	case errors.Is(context.Cause(ctx), client.ErrNoLeader):
		return nil, refuse(http.StatusServiceUnavailable, "node %s knows no leader; the cluster's status says why",
			c.cfg.NodeID)
	}
	return nil, refuse(http.StatusServiceUnavailable, "the cluster did not answer within %v: %v", answerTime, err)
}
