// Package auth is access control on the client ports: it finds out who sent a request, and whether
// that user may have it carried out, before the request's handler runs. One table (rules.go) says
// what each request code needs; a code that is not in it is refused.
//
// Users and their permissions are replicated tables (fsm/metadata), so every node decides by
// itself, as of what it has applied. Their secrets are sealed with the cluster key, since
// RocketMQ's signatures can be checked only with the secret itself. Requests between nodes are
// signed with a secret that is derived from the same key. A node that passes a client's request on
// has checked it, and names its user in UserField.
//
// Invariants: a refusal never says whether a secret was nearly right, nor whether a user exists; a
// client's own UserField is deleted before anything reads it; checking a send or a pull allocates
// nothing.
package auth

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/fsm/metadata"
	"raftmq/transport"
	"raftmq/transport/remoting"

	"github.com/hashicorp/go-hclog"
)

// Mode is how access control is applied.
type Mode string

// Modes, in RocketMQ's words for TLS.
const (
	// Disabled: signatures are not looked at, except those of requests about users.
	Disabled Mode = "disabled"
	// Permissive: what would be refused is served, counted and logged.
	Permissive Mode = "permissive"
	// Enforcing: what is not permitted is refused.
	Enforcing Mode = "enforcing"
)

// Config of New.
type Config struct {
	Mode        Mode
	Key         *ClusterKey // nil only when Disabled
	Tables      *metadata.Tables
	ClusterName string
	Node        string // id of this node, for the audit log
	Now         func() time.Time
	Logger      hclog.Logger
	// MaxUnauthenticated is how many connections without a signed request each server keeps when Enforcing. 0: all.
	MaxUnauthenticated int
	// CaughtUp reports whether Tables have once held all that the leader had applied. nil: they have.
	CaughtUp func() bool
	// FirstAdministrator returns the administrator of the node's security folder. Needed with CaughtUp.
	FirstAdministrator func() (name, secret string)
}

// Access decides who may do what. Its methods may be called from any goroutine.
type Access struct {
	cfg     Config
	logger  hclog.Logger
	audit   hclog.Logger
	known   atomic.Pointer[knownUsers]
	node    *user // all nodes of the cluster
	nobody  *user // stands in for users that do not exist
	stats   counters
	refused refusalLog
	// sealing has an element while a user's secret is being changed on this node; see lockSecrets.
	sealing chan struct{}
}

// knownUsers are the users that were needed since the tables' latest change, by name.
type knownUsers struct {
	version uint64
	users   sync.Map // string → *user
}

// New returns an Access.
func New(cfg Config) (*Access, error) {
	if cfg.Logger == nil {
		cfg.Logger = hclog.NewNullLogger()
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	a := &Access{cfg: cfg, logger: cfg.Logger.Named("auth"), audit: cfg.Logger.Named("audit")}
	a.known.Store(&knownUsers{})
	a.sealing = make(chan struct{}, 1)
	a.nobody = &user{secret: rand.Text()}
	if cfg.Key != nil {
		a.node = &user{name: NodeUser, node: true}
	} else if cfg.Mode != Disabled {
		return nil, fmt.Errorf("access control %s without a cluster key", cfg.Mode)
	}
	return a, nil
}

// Guard is one server's transport.Config.Guard, nil when this node has no users. That server must call Closed.
func (a *Access) Guard() func(*transport.Conn) transport.Guard {
	if a.cfg.Key == nil {
		return nil
	}
	waiting := &unauthenticated{limit: a.cfg.MaxUnauthenticated, stats: &a.stats}
	return func(c *transport.Conn) transport.Guard {
		g := a.guard(c.RemoteAddr().Addr())
		if a.Enforces() {
			g.newcomer = waiting.add(c)
		}
		return g
	}
}

// Closed forgets a connection that has ended (transport.Server.OnClose).
func Closed(c *transport.Conn) {
	if g, ok := c.Guard().(*guard); ok {
		g.newcomer.remove()
	}
}

func (a *Access) guard(from netip.Addr) *guard { return &guard{access: a, from: from} }

// user returns who has an access key; false when nobody has it.
func (a *Access) user(accessKey []byte) (*user, bool) {
	if string(accessKey) == NodeUser {
		return a.node, true
	}
	version := a.cfg.Tables.UsersVersion()
	known := a.known.Load()
	if known.version != version {
		known = &knownUsers{version: version}
		a.known.Store(known)
	}
	name := string(accessKey)
	if u, ok := known.users.Load(name); ok {
		return u.(*user), true
	}
	stored, permissions, ok := a.cfg.Tables.User(name)
	if !ok {
		return nil, false
	}
	secret, err := a.cfg.Key.Open(stored.Name, stored.Secret)
	if err != nil {
		a.logger.Error("a user's secret was sealed with another cluster key: add that key to cluster.key, or set a "+
			"new secret (raftmq user set)", "user", name, "error", err)
		return nil, false
	}
	u := compile(stored, secret, permissions)
	known.users.Store(name, u)
	return u, true
}

// May returns nil if the user for whom a request is carried out may do something to a topic that
// only the handler knows, because the request names a message. Every request that needs this has
// later set in its rule.
func (a *Access) May(cmd *remoting.Command, do Action, topic []byte) error {
	if a == nil || a.cfg.Mode == Disabled {
		return nil
	}
	from, name, ok := requester(cmd)
	if !ok { // the cluster itself, or permissive without a user
		return nil
	}
	q := question{access: a, from: from}
	if q.user, ok = a.user(name); !ok {
		q.user = &user{name: string(name)}
	}
	q.topic(topic, do)
	if q.refusal == "" || !a.refuse(&q, cmd.Code) {
		return nil
	}
	return &Refusal{q.refusal}
}

// Sees reports whether a list may show a topic to the user who asks for it.
func (a *Access) Sees(cmd *remoting.Command, topic string) bool {
	if a == nil || a.cfg.Mode != Enforcing {
		return true
	}
	from, name, ok := requester(cmd)
	if !ok {
		return true
	}
	q := question{access: a, from: from}
	if q.user, ok = a.user(name); !ok {
		return false
	}
	q.topic([]byte(topic), Pub|Sub|Get|List)
	return q.refusal == ""
}

// Enforces reports whether what is not permitted is refused.
func (a *Access) Enforces() bool { return a != nil && a.cfg.Mode == Enforcing }

// Reaches reports whether a message of a topic may be sent to a client that has not asked for it: whether the user who
// signs the requests of its connection may do something to the topic now.
func (a *Access) Reaches(c *transport.Conn, do Action, topic []byte) bool {
	if !a.Enforces() {
		return true
	}
	g, ok := c.Guard().(*guard)
	return ok && g.reaches(do, topic)
}

// UserOf returns who signs the requests of a connection, "" if nothing is enforced.
func (a *Access) UserOf(c *transport.Conn) string {
	if !a.Enforces() {
		return ""
	}
	if g, ok := c.Guard().(*guard); ok {
		if signed := g.signed.Load(); signed != nil {
			return signed.name
		}
	}
	return ""
}

func (g *guard) reaches(do Action, topic []byte) bool {
	signed := g.signed.Load()
	if signed == nil {
		return false
	}
	q := question{access: g.access, from: g.from}
	var ok bool
	if q.user, ok = g.access.user([]byte(signed.name)); !ok || q.user.disabled {
		return false
	}
	q.topic(topic, do)
	return q.refusal == ""
}

type requestKey struct{}

// For returns the context in which a request is carried out, for SeesIn.
func For(ctx context.Context, cmd *remoting.Command) context.Context {
	return context.WithValue(ctx, requestKey{}, cmd)
}

// SeesIn is Sees for the request of a context. Without one, nobody else asks than this node.
func (a *Access) SeesIn(ctx context.Context, topic string) bool {
	cmd, ok := ctx.Value(requestKey{}).(*remoting.Command)
	return !ok || a.Sees(cmd, topic)
}

// Refusal is the error of a request that its user may not have carried out.
type Refusal struct{ Remark string }

func (r *Refusal) Error() string { return r.Remark }
