package auth

import (
	"net/netip"
	"slices"

	"raftmq/fsm/phrase"
	"raftmq/transport"
)

// A request is checked when it arrives, but some things outlast it: a parked pull, a consumer's place in its group, a
// producer that is asked about transactions or waits for a reply. They are checked again before a message is sent, and
// when users have changed.

// Signer is who has signed a request, with which secret and from where. It does not change. nil is nobody.
type Signer struct {
	user    *user
	version uint64 // of the tables that user is from
	secret  string
	from    netip.Addr
	usage   *usage // nil without limits
}

// SignerOf returns who has signed the newest request of a connection: for an inline handler, its own request.
func SignerOf(c *transport.Conn) *Signer {
	if s := sessionOf(c); s != nil {
		return s.Signer()
	}
	return nil
}

// UserOf returns the name of SignerOf, "" for nobody.
func (a *Access) UserOf(c *transport.Conn) string {
	if s := SignerOf(c); s != nil {
		return s.user.name
	}
	return ""
}

// again returns the question of a signer as the tables are now. It is refused if the signature would be.
func (a *Access) again(s *Signer) Question {
	if s == nil {
		return Question{access: a, user: a.nobody, Refusal: remarkUnsigned}
	}
	q := a.newQuestion(s.from)
	q.user = s.user
	if s.user.node {
		if !slices.Contains(a.cfg.Key.ring.Load().nodeSecrets, s.secret) {
			q.Refusal = phrase.AccessDenied + "the cluster key of this request was removed"
		}
		return q
	}
	if s.version == a.cfg.Tables.UsersVersion() {
		return q
	}
	if now, ok := a.user([]byte(s.user.name)); ok && !now.disabled && now.signsWith(s.secret) {
		q.user = now
	} else {
		q.Refusal = phrase.AccessDenied + "user " + s.user.name + " or its secret key is no longer valid"
	}
	return q
}

// pullRequest names a read in the log.
const pullRequest = "PULL_MESSAGE"

// StillPulls returns a Refusal if a pull that was parked would be refused now.
func (a *Access) StillPulls(s *Signer, group, topic []byte) error {
	if !a.Enforces() {
		return nil
	}
	q := a.again(s)
	q.Reader(group, Sub)
	q.Topic(topic, Sub)
	if q.Refusal == "" || !a.Refuse(&q, pullRequest, true) {
		return nil
	}
	return &Refusal{q.Refusal}
}

// MayPull is May for a message that a pull has found in a topic that HoldsCopies.
func (a *Access) MayPull(s *Signer, m Message) error {
	if s == nil || a.Mode() == Disabled {
		return nil // the pull itself was decided
	}
	q := a.again(s)
	q.Message(m, Sub)
	return q.aboutMessage(pullRequest)
}

// MayTake is MayPull on the leader, for a user at an address whose signature another node has checked.
func (a *Access) MayTake(name string, from netip.Addr, m Message) error {
	if !a.Enforces() {
		return nil
	}
	u, ok := a.user([]byte(name))
	if !ok || u.disabled {
		return &Refusal{phrase.AccessDenied + "user " + name + " is no longer valid"}
	}
	q := Question{access: a, user: u, from: from}
	q.Message(m, Sub)
	return q.aboutMessage(pullRequest)
}

// Reaches reports whether a message may be sent to a client that has not asked for it: whether its
// signer may do something with the message now.
func (a *Access) Reaches(s *Signer, do Action, m Message) bool {
	if !a.Enforces() {
		return true
	}
	q := a.again(s)
	q.Message(m, do)
	return q.Refusal == ""
}

// SignedIn reports whether the user and the secret of a signer are still valid.
func (a *Access) SignedIn(s *Signer) bool {
	return !a.Enforces() || a.again(s).Refusal == ""
}

// Consumes reports whether a user at an address may be a member of a group that subscribes to topics.
func (a *Access) Consumes(name string, from netip.Addr, group string, topics []string) bool {
	if !a.Enforces() {
		return true
	}
	u, ok := a.user([]byte(name))
	if !ok || u.disabled {
		return false
	}
	q := Question{access: a, user: u, from: from}
	q.Reader([]byte(group), Sub)
	for _, t := range topics {
		if group != toolsGroup { // its members have nothing in common
			q.Topic([]byte(t), Sub)
		}
	}
	return q.Refusal == ""
}

// CloseRevoked closes the connections whose user was deleted or disabled, or whose secret was replaced. Those of
// nodes stay: they sign their next request with the key that is in use then.
func (a *Access) CloseRevoked() {
	if !a.Enforces() {
		return
	}
	closed := map[string]int{}
	for key := range a.sessions.Range {
		key.(*Session).closeIfRevoked(closed)
	}
	a.logClosed(closed)
}

// Changing keeps CloseRevoked from a connection until answered is called, so that a user who replaces their own secret
// learns that it was done. Further requests with the old secret are refused meanwhile.
func (a *Access) Changing(c *transport.Conn) (answered func()) {
	session := sessionOf(c)
	if session == nil {
		return func() {}
	}
	session.changing.Add(1)
	return func() {
		if session.changing.Add(-1); a.Enforces() {
			closed := map[string]int{}
			session.closeIfRevoked(closed)
			a.logClosed(closed)
		}
	}
}

// closeIfRevoked counts the connection for its user if it closes it.
func (s *Session) closeIfRevoked(closed map[string]int) {
	if by := s.Signer(); by != nil && !by.user.node && s.changing.Load() == 0 && s.access.again(by).Refusal != "" {
		closed[by.user.name]++
		_ = s.conn.Close() // the answers that are queued were permitted
	}
}

func (a *Access) logClosed(closed map[string]int) {
	for name, n := range closed {
		a.logger.Info("closed connections whose user or secret key is no longer valid", "user", name, "connections", n)
	}
}
