package auth

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"

	"raftmq/fsm/phrase"
	"raftmq/transport"
	"raftmq/transport/api"
)

// Session is what access control knows about one connection: who has signed its newest request, and what it holds of
// that user's limits. One goroutine at a time uses it; only Signer may be called from others.
type Session struct {
	access   *Access
	conn     Connection
	from     netip.Addr
	user     *user
	version  uint64       // of the tables that user is from
	pending  *pendingConn // nil once a user has signed a request
	usage    *usage       // of the user for whom the connection counts; nil without limits
	reserved int          // bytes of usage.reading
	surplus  bool
	proven   map[string]bool // the users who have signed in here
	signed   atomic.Pointer[Signer]
	changing atomic.Int32 // requests about users that wait for their answers
}

// Open begins the session of a connection. Close must follow.
func (a *Access) Open(conn Connection, from netip.Addr) *Session {
	s := &Session{access: a, conn: conn, from: from, pending: a.waiting.add(conn), proven: map[string]bool{}}
	a.sessions.Store(s, nil)
	return s
}

// Close gives back all that the connection holds.
func (s *Session) Close() {
	s.pending.remove()
	s.leave()
	s.access.sessions.Delete(s)
}

func (s *Session) session() *Session { return s }

// sessionOf returns the Session that a connection's guard embeds, or nil.
func sessionOf(c *transport.Conn) *Session {
	if g, ok := c.Guard().(interface{ session() *Session }); ok {
		return g.session()
	}
	return nil
}

// Closed closes the session of a connection that has ended. It is made for transport.Server.OnClose.
func Closed(c *transport.Conn) {
	if s := sessionOf(c); s != nil {
		s.Close()
	}
}

// Signer returns who has signed the newest request that had a valid signature.
func (s *Session) Signer() *Signer { return s.signed.Load() }

// Surplus reports whether the user may not have this connection, which then ends after the refusal.
func (s *Session) Surplus() bool { return s.surplus }

// Limited reports whether the connection belongs to a user with limits.
func (s *Session) Limited() bool { return s.usage != nil }

// NoteRefusal counts the refusal of a request without a user, which may wait in memory for a peer that does not read.
func (s *Session) NoteRefusal() { s.pending.refused() }

const remarkUnsigned = phrase.AccessDenied +
	"the request is not signed: give the client an access key and its secret key"

// Authenticate finds out who has signed a request, and returns that user's question. signedWith reports whether the
// request is signed with a secret. If the user is not known or may not sign in, the question is refused already.
func (s *Session) Authenticate(name []byte, signedWith func(secret string) bool) Question {
	a := s.access
	q := a.newQuestion(s.from)
	if len(name) == 0 {
		q.Refusal = remarkUnsigned
		return q
	}
	if version := a.cfg.Tables.UsersVersion(); s.user == nil || s.version != version || s.user.name != string(name) {
		u, ok := a.user(name)
		if !ok {
			u = a.nobody // checking its secret takes as long
		}
		if s.version != version {
			maps.DeleteFunc(s.proven, func(name string, _ bool) bool { return a.isDeleted(name) })
		}
		s.user, s.version = u, version
	}
	secrets := []string{s.user.secret, s.user.old}
	if s.user.node {
		secrets = a.cfg.Key.ring.Load().nodeSecrets
	}
	i := slices.IndexFunc(secrets, func(secret string) bool { return secret != "" && signedWith(secret) })
	if i < 0 || s.user == a.nobody {
		q.Refusal = fmt.Sprintf(phrase.AccessDenied+"there is no user %s with this secret key", api.Shown(name))
		a.noteWrongSecret(&q, name)
	} else if q.Refusal = s.signIn(secrets[i]); q.Refusal == "" {
		q.user = s.user
	}
	return q
}

// signIn makes the connection one of s.user, who has signed with a secret, or returns why that is refused.
func (s *Session) signIn(secret string) (problem string) {
	if s.user.disabled {
		return fmt.Sprintf(phrase.AccessDenied+"user %s is disabled", s.user.name)
	}
	if last := s.Signer(); last == nil || last.user != s.user || last.secret != secret {
		if problem := s.countAs(s.access.usageOf(s.user)); problem != "" {
			s.signed.Store(nil)
			return problem
		}
		s.signed.Store(&Signer{s.user, s.version, secret, s.from, s.usage})
		s.pending.remove()
		s.pending, s.proven[s.user.name] = nil, true
	}
	if !s.user.node && secret != s.user.secret {
		s.access.usedOldSecret(s.user.name, s.from)
	}
	return ""
}

// FirstSecret returns the secret of the security folder's administrator, if that has this name and the tables have no
// such user.
func (a *Access) FirstSecret(name string) (secret string, ok bool) {
	first, secret := a.cfg.FirstAdministrator()
	_, known := a.user([]byte(name))
	return secret, name == first && !known
}
