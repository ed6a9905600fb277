package auth

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"raftmq/transport/leader"
	"raftmq/transport/remoting"
	"raftmq/transport/signature"
)

// UserField is set by the node that has checked a client's request, for handlers that must ask for more (May, Sees) and
// for other nodes that the request is passed on to: "ADDRESS NAME".
const UserField = "raftmqUser"

// IsField reports whether an ext field serves access control only.
func IsField(key string) bool {
	switch key {
	case UserField, signature.AccessKeyField, signature.SignatureField, signature.SecurityTokenField,
		signature.RequestField:
		return true
	}
	return false
}

// maxAge is how old an operator's request may be, and how far the clocks of two machines may differ.
const maxAge = 15 * time.Minute

const remarkUnsigned = "access control: the request is not signed: give the client an access key and its secret key"

// guard checks the requests of one connection, on its reader. It keeps what the newest one needed.
type guard struct {
	access   *Access
	conn     connection
	from     netip.Addr
	user     *user
	version  uint64 // of the tables that user is from
	key      *signature.Key
	oldKey   *signature.Key // of the user's second secret, nil without one
	ring     *keyRing       // that nodeKeys are from
	nodeKeys []*signature.Key
	variant  signature.Variant
	identity []byte // value of UserField
	question question
	pending  *pendingConn           // nil once a user has signed a request
	usage    *usage                 // of the user for whom the connection counts; nil without limits
	reserved int                    // of usage.reading
	surplus  bool                   // the user may not have this connection: it ends after the refusal
	change   *change                // that the newest request asks for, between Check and Admit
	frequent bool                   // of its rule, likewise
	signed   atomic.Pointer[Signer] // who has signed the newest request that was; for other goroutines
}

// Check implements transport.Guard.
func (g *guard) Check(cmd *remoting.Command) (code int32, remark string) {
	r, known := rules[cmd.Code]
	if g.change = nil; g.access.Mode() == Disabled && !r.always {
		return remoting.ResponseSuccess, ""
	}
	q := &g.question
	*q = question{access: g.access, from: g.from, refusal: g.authenticate(cmd)}
	switch {
	case q.refusal != "":
	case !known:
		q.user = g.user
		q.refusal = "access control: request " + remoting.RequestCodeName(cmd.Code) + " has no rule"
	default:
		q.user = g.user
		g.ask(q, &r, cmd)
	}
	if q.user == nil || !q.user.node {
		g.identify(cmd, q.user)
	}
	switch {
	case q.refusal == "":
	case !g.surplus && g.access.mayBeOutdated(cmd):
		return g.whileCatchingUp(cmd)
	case g.access.refuse(q, cmd.Code):
		g.refused(q, &r, cmd)
		return remoting.ResponseNoPermission, q.refusal
	}
	if g.change, g.frequent = changeOf(q, &r, cmd), r.frequent; r.frequent && !r.sends {
		cmd.Body = nil // it has none, and one that a client adds would be kept while the request waits
	}
	return remoting.ResponseSuccess, ""
}

// ask decides about a request whose user is known.
func (g *guard) ask(q *question, r *rule, cmd *remoting.Command) {
	if q.refusal = g.bound(cmd, r); q.refusal != "" {
		return
	}
	if q.refusal = g.oversize(cmd, r); q.refusal != "" {
		return
	}
	if g.usage != nil && !r.sends && len(cmd.Body) > 0 {
		g.usage.decoding.Lock()
		defer g.usage.decoding.Unlock()
	}
	r.ask(q, cmd)
}

// refused notes a refusal. Those of requests without a user get no line in the audit log, which anybody could fill.
func (g *guard) refused(q *question, r *rule, cmd *remoting.Command) {
	if q.user == nil {
		g.pending.refused()
		return
	}
	if len(cmd.Body) > maxBody {
		cmd.Body = nil // it is not decoded for the line
	}
	if c := changeOf(q, r, cmd); c != nil {
		g.access.auditChange(*c, outcomeRefused, "")
	}
}

// authenticate finds out who has signed a request, and returns why that is not known.
func (g *guard) authenticate(cmd *remoting.Command) (problem string) {
	accessKey := cmd.Get(signature.AccessKeyField)
	if len(accessKey) == 0 {
		return remarkUnsigned
	}
	if version := g.access.cfg.Tables.UsersVersion(); g.user == nil || g.version != version ||
		g.user.name != string(accessKey) {
		u, ok := g.access.user(accessKey)
		if !ok {
			u = g.access.nobody // it takes as long to check
		}
		if g.user == nil || g.user.secret != u.secret {
			g.key = signature.NewKey(u.secret)
		}
		if g.oldKey = nil; u.old != "" {
			g.oldKey = signature.NewKey(u.old)
		}
		g.user, g.version, g.identity = u, version, nil
	}
	secret, ok := g.verify(cmd)
	if !ok || g.user == g.access.nobody {
		g.user = nil
		return fmt.Sprintf("access control: there is no user %s with this secret key", shown(accessKey))
	}
	return g.signIn(secret)
}

// signIn makes the connection one of g.user, who has signed with a secret, or returns why that is refused.
func (g *guard) signIn(secret string) (problem string) {
	if g.user.disabled {
		return fmt.Sprintf("access control: user %s is disabled", g.user.name)
	}
	if s := g.signed.Load(); s == nil || s.user != g.user || s.secret != secret {
		if problem := g.countAs(g.access.usageOf(g.user)); problem != "" {
			g.signed.Store(nil)
			return problem
		}
		g.signed.Store(&Signer{g.user, g.version, secret, g.from, g.usage})
		g.pending.remove()
		g.pending = nil
	}
	if !g.user.node && secret != g.user.secret {
		g.access.usedOldSecret(g.user.name, g.from)
	}
	return ""
}

// verify reports whether g.user has signed a request, and with which of its secrets. A node may sign with any of the
// cluster's keys.
func (g *guard) verify(cmd *remoting.Command) (secret string, ok bool) {
	if !g.user.node {
		if g.key.Verify(cmd, &g.variant) {
			return g.user.secret, true
		}
		return g.user.old, g.oldKey != nil && g.oldKey.Verify(cmd, &g.variant)
	}
	if ring := g.access.cfg.Key.ring.Load(); ring != g.ring {
		g.ring, g.nodeKeys = ring, nil
		for _, secret := range ring.nodeSecrets {
			g.nodeKeys = append(g.nodeKeys, signature.NewKey(secret))
		}
	}
	for i, k := range g.nodeKeys {
		if k.Verify(cmd, &g.variant) {
			return g.ring.nodeSecrets[i], true
		}
	}
	return "", false
}

// shown cuts a name that may be of any length.
func shown(name []byte) string {
	const most = 64
	if len(name) > most {
		return fmt.Sprintf("%q…", name[:most])
	}
	return string(name)
}

// bound checks what RocketMQ's signatures do not cover, where a recorded request could do harm:
// which request it is, and when it was signed.
func (g *guard) bound(cmd *remoting.Command, r *rule) (problem string) {
	if !g.user.node && !r.fresh && cmd.Get(signature.RequestField) == nil { // a stock client's
		return ""
	}
	code, at, ok := signature.Request(cmd)
	if !ok || code != cmd.Code {
		return "access control: the signature is not for this request"
	}
	if !r.fresh {
		return ""
	}
	if age := g.access.cfg.Now().Sub(at).Round(time.Second); age.Abs() > maxAge {
		return fmt.Sprintf("access control: the request was signed %s ago by this node's clock, allowed: %s: "+
			"compare the clocks of both machines", age, maxAge)
	}
	return ""
}

// identify deletes the fields that only nodes may set, and sets UserField to who has signed.
func (g *guard) identify(cmd *remoting.Command, u *user) {
	client := g.access.Enforces() // otherwise it may be a node that has no security folder yet
	cmd.Ext = slices.DeleteFunc(cmd.Ext, func(f remoting.Field) bool {
		return f.Key == UserField || client && (f.Key == leader.ForwardedField || f.Key == remoting.BornHostField)
	})
	if u == nil {
		return
	}
	if g.identity == nil {
		g.identity = append(g.from.AppendTo(nil), ' ')
		g.identity = append(g.identity, u.name...)
	}
	cmd.Ext = append(cmd.Ext, remoting.Field{Key: UserField, Value: g.identity})
}

// requester reads UserField: for whom a request is carried out, and from where it came.
func requester(cmd *remoting.Command) (from netip.Addr, name []byte, ok bool) {
	address, name, ok := bytes.Cut(cmd.Get(UserField), []byte{' '})
	if !ok {
		return from, nil, false
	}
	from, _ = netip.ParseAddr(string(address))
	return from, name, true
}
