// Package auth is access control for all protocols: it knows the users, and decides whether one may do something and
// how much one may hold on a node. Package guard knows what each remoting request needs; Calls serves gRPC.
//
// Users and their permissions are replicated tables (fsm/metadata), so every node decides by
// itself, as of what it has applied. Their secrets are sealed with the cluster key, since
// RocketMQ's signatures can be checked only with the secret itself. Requests between nodes are
// signed with a secret that is derived from the same key. A node that forwards a client's request
// has checked it, and names its user in UserField.
//
// Invariants: a refusal never says whether a secret was nearly right, nor whether a user exists; a
// client's own UserField is deleted before anything reads it; checking a send or a pull allocates
// nothing.
package auth

import (
	"crypto/rand"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/fsm/metadata"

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
	Mode        Mode        // at first, see SetMode
	Key         *ClusterKey // nil only when Disabled
	Tables      *metadata.Tables
	ClusterName string
	Node        string // id of this node, for the audit log
	Now         func() time.Time
	Logger      hclog.Logger
	// MaxConns is how many connections the node's servers take together; users get shares of it. 0: any number.
	MaxConns int
	// SignInDelay is how long a sign-in waits after too many wrong secrets. 0: it does not wait.
	SignInDelay time.Duration
	// OnPassed is called for each request that is served although Enforcing would refuse it. May be nil.
	OnPassed func()
	// CaughtUp reports whether Tables have once held all that the leader had applied. nil: they have.
	CaughtUp func() bool
	// FirstAdministrator returns the administrator of the node's security folder. Needed with CaughtUp.
	FirstAdministrator func() (name, secret string)
}

// Access decides who may do what. Its methods may be called from any goroutine.
type Access struct {
	cfg      Config
	logger   hclog.Logger
	audit    hclog.Logger
	known    atomic.Pointer[knownUsers]
	node     *user // all nodes of the cluster
	nobody   *user // stands in for users that do not exist
	stats    counters
	refused  refusalLog
	outdated refusalLog // of clients with an old secret
	wrong    wrongSecrets

	mode        atomic.Pointer[Mode]
	modeChanges atomic.Uint64
	sessions    sync.Map // *Session → nil: those of the open connections
	waiting     unauthenticated
	usages      sync.Map     // name → *usage
	userConns   atomic.Int64 // of all users with limits
	drain       lastChange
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
	a.mode.Store(&cfg.Mode)
	a.waiting.access = a
	a.nobody = &user{secret: rand.Text()}
	if cfg.Key != nil {
		a.node = &user{name: NodeUser, node: true}
	} else if cfg.Mode != Disabled {
		return nil, fmt.Errorf("access control %s without a cluster key", cfg.Mode)
	}
	return a, nil
}

// Config returns what the Access was made with. Callers do not change it.
func (a *Access) Config() *Config { return &a.cfg }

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
		a.forgetDeletedUsers()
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
	old, _ := a.cfg.Key.Open(stored.Name, stored.OldSecret) // "" without one
	u := compile(stored, secret, old, permissions)
	known.users.Store(name, u)
	return u, true
}

// Enforces reports whether what is not permitted is refused.
func (a *Access) Enforces() bool { return a.Mode() == Enforcing }

// Mode is how access control is applied now. a may be nil.
func (a *Access) Mode() Mode {
	if a == nil {
		return Disabled
	}
	return *a.mode.Load()
}

// SetMode changes the mode, for open connections too. It needs Config.Key.
func (a *Access) SetMode(mode Mode) {
	a.mode.Store(&mode)
	a.modeChanges.Add(1)
}

// Version grows with each change that may take a right away.
func (a *Access) Version() uint64 {
	if a == nil {
		return 0
	}
	return a.cfg.Tables.UsersVersion() + a.modeChanges.Load()
}

// Refusal is the error of a request that its user may not have carried out.
type Refusal struct{ Remark string }

func (r *Refusal) Error() string { return r.Remark }
