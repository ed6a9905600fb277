// Package guard is access control for remoting requests. Before a request's handler runs, it verifies the signature and
// asks package auth for what the request needs. The table in rules.go says what that is for RocketMQ's requests, and
// the declarations of package api say it for RaftMQ's operations. A request code without a rule is refused.
// The package also serves the requests that read and change users and permissions.
//
// Invariants: a client's own auth.UserField is deleted before anything reads it. Checking a send or a pull allocates
// nothing.
package guard

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"raftmq/fsm/phrase"
	"raftmq/transport"
	"raftmq/transport/auth"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
	"raftmq/transport/signature"
)

// IsField reports whether an ext field serves access control only.
func IsField(key string) bool {
	switch key {
	case auth.UserField, signature.AccessKeyField, signature.SignatureField, signature.SecurityTokenField,
		signature.RequestField:
		return true
	}
	return false
}

const (
	// maxAge is how old an operator's request may be, and how far the clocks of two machines may differ.
	maxAge = 15 * time.Minute
	// maxKeys is how many prepared signing keys a connection keeps.
	maxKeys = 8

	// These bound a request that is not a send, if its user has limits. Decoding takes many times the bytes of a small
	// JSON object.
	maxHeader  = 64 << 10
	maxBody    = 2 << 20
	maxObjects = 20_000
)

// guard checks the requests of one connection, on its reader. It keeps what the newest one needed.
type guard struct {
	*auth.Session
	access   *auth.Access
	conn     auth.Connection
	from     netip.Addr
	postpone Postpone                  // may be nil
	keys     map[string]*signature.Key // by secret
	variant  signature.Variant
	user     string
	identity []byte // the value of auth.UserField for user
	question auth.Question
	change   *auth.Change // that the newest request asks for, between Check and Admit
	frequent bool         // from its rule, likewise
}

// New returns the transport.Config.Guard of a node's servers, or nil if it has no users. They must call auth.Closed.
// postpone may be nil.
func New(a *auth.Access, postpone Postpone) func(*transport.Conn) transport.Guard {
	if !a.HasUsers() {
		return nil
	}
	return func(c *transport.Conn) transport.Guard {
		g := open(a, c, c.RemoteAddr().Addr())
		g.postpone = postpone
		return g
	}
}

func open(a *auth.Access, conn auth.Connection, from netip.Addr) *guard {
	return &guard{Session: a.Open(conn, from), access: a, conn: conn, from: from}
}

// Check implements transport.Guard.
func (g *guard) Check(cmd *remoting.Command) (code int32, remark string) {
	r, known := ruleOf(cmd)
	g.change = nil
	if g.access.Mode() == auth.Disabled && !r.always {
		return remoting.ResponseSuccess, ""
	}
	if r.unsigned {
		g.frequent = true
		g.NoteRefusal() // Its response may wait in memory, as a refusal does.
		return remoting.ResponseSuccess, ""
	}
	q, accessKey := &g.question, cmd.Get(signature.AccessKeyField)
	enforced := g.access.Enforces() || r.always
	if enforced {
		time.Sleep(g.Delay(accessKey))
	}
	*q = g.Authenticate(accessKey, func(secret string) bool { return g.key(secret).Verify(cmd, &g.variant) })
	if q.Refusal == "" && !known {
		q.Refusal = noRule(cmd)
	} else if q.Refusal == "" {
		g.ask(q, &r, cmd)
	}
	if !q.ByNode() {
		g.identify(cmd, q)
	} else if q.Refusal == "" && r.shared && g.access.Config().Tables.Directory().Several() {
		q.Refusal = g.askAgain(&r, cmd)
	}
	switch {
	case q.Refusal == "":
		if enforced && q.MayBeRevoked() && !servedByOldTables(&r, cmd) {
			return g.whileCatchingUp(cmd)
		}
	case !g.Surplus() && q.MayBeOutdated(string(accessKey)):
		return g.whileCatchingUp(cmd)
	case g.access.Refuse(q, cmd.Name(), enforced):
		g.refused(q, &r, cmd)
		return remoting.ResponseNoPermission, q.Refusal
	}
	g.change = changeOf(q, &r, cmd)
	g.frequent = r.frequent
	if r.frequent && !r.sends {
		cmd.Body = nil // it has none, and one that a client adds would be kept while the request waits
	}
	return remoting.ResponseSuccess, ""
}

func noRule(cmd *remoting.Command) string {
	return phrase.AccessDenied + "request " + cmd.Name() + " " + phrase.NoRule
}

// key returns the prepared signing key of a secret.
func (g *guard) key(secret string) *signature.Key {
	k := g.keys[secret]
	if k == nil {
		if g.keys == nil || len(g.keys) == maxKeys {
			g.keys = map[string]*signature.Key{}
		}
		k = signature.NewKey(secret)
		g.keys[secret] = k
	}
	return k
}

// ask decides about a request whose user is known.
func (g *guard) ask(q *auth.Question, r *rule, cmd *remoting.Command) {
	if q.Refusal = g.bound(q, cmd, r); q.Refusal == "" && !r.sends && g.Limited() {
		if limit := exceededLimit(cmd); limit != "" {
			q.Refusal = g.access.OverLimit(q.User(), limit)
		}
	}
	switch {
	case q.Refusal != "":
	case r.sends || len(cmd.Body) == 0:
		r.ask(q, cmd)
	default:
		g.Decode(func() { r.ask(q, cmd) })
	}
}

// askAgain returns why the user for whom a node has forwarded a request may not make it, or "".
func (g *guard) askAgain(r *rule, cmd *remoting.Command) (refusal string) {
	q, named := g.access.Requester(cmd)
	if named {
		r.ask(&q, cmd)
	}
	return q.Refusal
}

// refused notes a refusal. Those of requests without a user get no line in the audit log, which anybody could fill.
func (g *guard) refused(q *auth.Question, r *rule, cmd *remoting.Command) {
	if q.User() == "" {
		g.NoteRefusal()
		return
	}
	if len(cmd.Body) > maxBody {
		cmd.Body = nil // it is not decoded for the line
	}
	if c := changeOf(q, r, cmd); c != nil {
		g.access.Audit(*c, auth.OutcomeRefused, "")
	}
}

// bound checks what RocketMQ's signatures do not cover, where a recorded request could do harm:
// which request it is, and when it was signed.
func (g *guard) bound(q *auth.Question, cmd *remoting.Command, r *rule) (problem string) {
	if !q.ByNode() && !r.fresh && cmd.Get(signature.RequestField) == nil { // a stock client's
		return ""
	}
	code, at, ok := signature.Request(cmd)
	if !ok || code != cmd.Code {
		return phrase.AccessDenied + "the signature is not for this request"
	}
	if !r.fresh {
		return ""
	}
	if age := g.access.Config().Now().Sub(at).Round(time.Second); age.Abs() > maxAge {
		return fmt.Sprintf(phrase.AccessDenied+"the request was signed %s ago by this node's clock, allowed: %s: "+
			"compare the clocks of both machines", age, maxAge)
	}
	return ""
}

// identify deletes the fields that only nodes may set, and sets UserField to who has signed.
func (g *guard) identify(cmd *remoting.Command, q *auth.Question) {
	client := g.access.Enforces() // otherwise it may be a node that has no security folder yet
	cmd.Ext = slices.DeleteFunc(cmd.Ext, func(f remoting.Field) bool {
		switch f.Key {
		case leader.ForwardedField, remoting.BornHostField, remoting.RepeatedField, remoting.TermField:
			return client
		}
		return f.Key == auth.UserField
	})
	if q.User() == "" {
		return
	}
	if g.user != q.User() {
		g.user, g.identity = q.User(), q.Identity()
	}
	cmd.Ext = append(cmd.Ext, remoting.Field{Key: auth.UserField, Value: g.identity})
}

// headerSize is about how many bytes a request's header takes.
func headerSize(cmd *remoting.Command) int {
	n := len(cmd.Remark)
	for i := range cmd.Ext {
		n += len(cmd.Ext[i].Key) + len(cmd.Ext[i].Value)
	}
	return n
}

// WithinLimits reports whether a JSON body that a user with limits has sent may be decoded.
func WithinLimits(body []byte) bool {
	return len(body) <= maxBody && bytes.Count(body, []byte{'{'}) <= maxObjects
}

// exceededLimit returns the limit by which a request is larger than those of any real client, or "".
func exceededLimit(cmd *remoting.Command) string {
	switch {
	case headerSize(cmd) > maxHeader:
		return fmt.Sprintf("%d KiB for the header of a request", maxHeader>>10)
	case !WithinLimits(cmd.Body):
		return fmt.Sprintf("%d MiB and %d groups, subscriptions or queues for a request that is no send",
			maxBody>>20, maxObjects)
	}
	return ""
}

// Forward returns a request as the node may send it for a user of the console, or a Refusal. cmd is not changed.
func Forward(v *auth.Visitor, cmd *remoting.Command) (*remoting.Command, error) {
	q := v.Question()
	if r, known := ruleOf(cmd); !known {
		q.Refusal = noRule(cmd)
	} else if q.Refusal == "" {
		r.ask(&q, cmd)
	}
	if q.Refusal != "" {
		return nil, v.Refuse(&q, cmd.Name())
	}
	named := *cmd
	named.Ext = append(slices.Clip(cmd.Ext), remoting.Field{Key: auth.UserField, Value: q.Identity()})
	return &named, nil
}
