package auth

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"
	"time"

	"raftmq/fsm/phrase"
	"raftmq/transport"
	"raftmq/transport/api"
)

// A gRPC call has no frame and no request code, and the calls of one connection run at the same time. They get the
// same decisions, limits and log lines as frames do.

// maxCallAge is how far the time that a call has signed may be from this node's clock. Most gRPC clients sign their
// local time and call it UTC, so the limit must cover all time zones.
const maxCallAge = 24 * time.Hour

// ErrCatchingUp refuses a call that may be permitted or forbidden by a change which this node has not applied yet.
var ErrCatchingUp = errors.New(phrase.AccessDenied + "this node has not caught up with its cluster and may not " +
	"know the user or its permissions yet: retry in a moment or ask another node")

// LimitReached is the error of a call that would take its user beyond a limit.
type LimitReached struct{ Remark string }

func (l *LimitReached) Error() string { return l.Remark }

// Credential is what a gRPC call says about its sender.
type Credential struct {
	AccessKey string // "" if the call is not signed
	SignedAt  string // the text that is signed: a date and time
	Signature string // HMAC-SHA1 of SignedAt, in hexadecimal
}

func (c *Credential) signedWith(secret string) bool {
	mac := hmac.New(sha1.New, []byte(secret))
	mac.Write([]byte(c.SignedAt))
	signature, err := hex.DecodeString(c.Signature)
	return err == nil && hmac.Equal(signature, mac.Sum(nil)) && c.AccessKey != NodeUser // nodes make no calls
}

// outdated returns why the signed text is not a recent time. Without this check the signature of any recorded frame
// could be used for every call.
func (c *Credential) outdated(now time.Time) (problem string) {
	for _, layout := range []string{"20060102T150405Z", time.RFC3339} {
		if at, err := time.Parse(layout, c.SignedAt); err == nil && now.Sub(at).Abs() <= maxCallAge {
			return ""
		}
	}
	return fmt.Sprintf(phrase.AccessDenied+"the call was signed at %s, which is not a time within %.0f hours of this "+
		"node's clock", api.Shown([]byte(c.SignedAt)), maxCallAge.Hours())
}

// Calls checks the calls of one connection. It is safe for concurrent use. nil permits everything.
type Calls struct {
	access *Access

	mu      sync.Mutex
	session *Session // guarded by mu; nil once the connection has ended
}

// Calls returns what checks the calls of a connection, nil if the node has no users. Close must follow before the
// server reports the connection as closed.
func (a *Access) Calls(c *transport.Conn) *Calls {
	return sessionOf(c).Calls()
}

// Calls is Access.Calls for the connection of a session, which may be nil.
func (s *Session) Calls() *Calls {
	if s == nil {
		return nil
	}
	return &Calls{access: s.access, session: s}
}

// Close refuses further calls.
func (c *Calls) Close() {
	if c != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.session = nil
	}
}

// Reading notes how many bytes of incomplete calls the connection holds. False: it must be closed.
func (c *Calls) Reading(bytes int) bool {
	if c == nil {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	bytes += transport.SmallReadBuffer
	return c.session != nil && c.session.Reading(bytes, bytes) > 0
}

// Begin finds out who has signed a call. The Call is nil if nothing has to be checked. End must follow.
func (c *Calls) Begin(name string, credential *Credential) (*Call, error) {
	if c == nil || c.access.Mode() == Disabled {
		return nil, nil
	}
	time.Sleep(c.delay(credential.AccessKey)) // without the lock: behind a balancer, other users share the connection
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.session
	if s == nil {
		return nil, transport.ErrConnClosed
	}
	call := &Call{access: c.access, name: name, accessKey: credential.AccessKey}
	q := c.access.newQuestion(s.from)
	q.Refusal = credential.outdated(c.access.cfg.Now())
	if q.Refusal == "" || credential.AccessKey == "" {
		q = s.Authenticate([]byte(credential.AccessKey), credential.signedWith)
	}
	if q.Refusal == "" {
		if c.access.Enforces() && q.MayBeRevoked() {
			return nil, ErrCatchingUp
		}
		call.signer = s.signed.Load()
		return call, nil
	}
	err := call.decide(&q)
	if err != nil {
		s.pending.refused()
	}
	return nil, err
}

func (c *Calls) delay(accessKey string) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.session == nil || !c.access.Enforces() {
		return 0
	}
	return c.session.Delay([]byte(accessKey))
}

// Call is a call whose user is known. Each of its questions is answered by the permissions of that moment, with nil,
// a Refusal or ErrCatchingUp. A nil Call may do everything.
type Call struct {
	access    *Access
	name      string
	accessKey string
	signer    *Signer
	held      int // bytes of the user's budget for requests under way
	parked    int // 1 + the bytes that Wait has counted, 0 for none
}

// Signer returns who has signed the call.
func (c *Call) Signer() *Signer {
	if c == nil {
		return nil
	}
	return c.signer
}

// User returns the name of the call's user, and how many bytes the places of that user's clients in groups may take,
// 0 for any number.
func (c *Call) User() (name string, limit int) {
	switch {
	case c == nil:
		return "", 0
	case c.signer.usage == nil || !c.access.Enforces():
		return c.signer.user.name, 0
	}
	return c.signer.user.name, maxGroupBytes
}

// Describes asks for the route of a topic.
func (c *Call) Describes(topic string) error {
	return c.ask(func(q *Question) { q.Topic([]byte(topic), Describe) })
}

// Publishes asks for sending to a topic, and for ending or recalling what was sent.
func (c *Call) Publishes(topic string) error {
	return c.ask(func(q *Question) { q.Topic([]byte(topic), Pub) })
}

// Subscribes asks for consuming topics as a member of a group.
func (c *Call) Subscribes(group string, topics ...string) error {
	return c.ask(func(q *Question) {
		q.Group([]byte(group), Sub)
		for _, topic := range topics {
			q.WholeTopic([]byte(topic), Sub)
		}
		q.UsesGroup([]byte(group))
	})
}

// Receives asks for a message that was found in a topic that HoldsCopies.
func (c *Call) Receives(m Message) error {
	err := c.ask(func(q *Question) { q.Message(m, Sub) })
	if err == nil || errors.Is(err, ErrCatchingUp) {
		return err
	}
	return &Refusal{fmt.Sprintf(remarkMessage, c.signer.user.name)}
}

func (c *Call) ask(ask func(q *Question)) error {
	if c == nil {
		return nil
	}
	q := c.access.again(c.signer)
	ask(&q)
	return c.decide(&q)
}

func (c *Call) decide(q *Question) error {
	a := c.access
	switch {
	case q.Refusal == "":
		return nil
	case q.MayBeOutdated(c.accessKey):
		return ErrCatchingUp
	case a.Refuse(q, c.name, a.Enforces()):
		return &Refusal{q.Refusal}
	}
	return nil
}

// Hold counts the call as under way with the bytes of its request, or returns LimitReached. It may be called once.
func (c *Call) Hold(bytes int) (err error) {
	if c != nil {
		c.held, err = c.access.Hold(c.signer, bytes)
	}
	return err
}

// Wait counts a call that stays open as a waiting pull, or returns LimitReached. It may be called once.
func (c *Call) Wait(bytes int) error {
	if c == nil {
		return nil
	}
	if err := c.access.Park(c.signer, bytes); err != nil {
		return &LimitReached{err.Error()}
	}
	c.parked = 1 + bytes
	return nil
}

// End gives back what Hold and Wait have counted.
func (c *Call) End() {
	if c == nil {
		return
	}
	c.access.Release(c.signer, c.held)
	if c.parked > 0 {
		c.access.Unpark(c.signer, c.parked-1)
	}
	c.held, c.parked = 0, 0
}
