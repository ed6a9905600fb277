package auth

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftmq/fsm/phrase"
	"raftmq/transport/api"
)

// A user of the web console signs no frames. The console's node checks each request that it sends for him by the same
// rules, with the browser's address, and then forwards it as it forwards a client's request.

// PassLife is how long a sign-in to the console lasts.
const PassLife = 12 * time.Hour

// passPrefix begins each pass, and sets it apart from the tokens of the security folder.
const passPrefix = "user."

var passEncoding = base64.RawURLEncoding

// IsPass reports whether a token has the form of those that SignIn returns.
func IsPass(token string) bool { return strings.HasPrefix(token, passPrefix) }

// HasUsers reports whether the node has the key without which no user can sign in. a may be nil.
func (a *Access) HasUsers() bool { return a != nil && a.cfg.Key != nil }

// SignIn checks a user's secret key and returns a pass for Visit, or a Refusal or ErrCatchingUp. All nodes accept the
// pass. It ends after PassLife, or earlier with the user or that secret key. The caller must observe Delay.
func (a *Access) SignIn(name, secret string, from netip.Addr) (pass string, err error) {
	q := a.newQuestion(from)
	if _, err := a.visitor(&q, name, fingerprint(secret)); err != nil {
		if !errors.Is(err, ErrCatchingUp) { // Such a node has not looked at the secret.
			a.noteWrongSecret(&q, []byte(name))
		}
		return "", err
	}
	end := a.cfg.Now().Add(PassLife).Unix()
	sealed := a.cfg.Key.Seal(passOwner(name), strconv.FormatInt(end, 10)+" "+fingerprint(secret))
	return passPrefix + passEncoding.EncodeToString([]byte(name)) + "." + passEncoding.EncodeToString(sealed), nil
}

// passOwner has a blank, which no user's name has. Therefore a stored secret is never taken for a pass.
func passOwner(name string) string { return "console " + name }

func fingerprint(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return string(sum[:])
}

// Visit returns the user of a pass, who is at an address now, or a Refusal or ErrCatchingUp.
func (a *Access) Visit(pass string, from netip.Addr) (*Visitor, error) {
	encodedName, encodedSeal, _ := strings.Cut(strings.TrimPrefix(pass, passPrefix), ".")
	name, _ := passEncoding.DecodeString(encodedName) // Open fails for what is left of an invalid text
	sealed, _ := passEncoding.DecodeString(encodedSeal)
	text, err := a.cfg.Key.Open(passOwner(string(name)), sealed)
	endText, print, _ := strings.Cut(text, " ")
	if end, _ := strconv.ParseInt(endText, 10, 64); err != nil || a.cfg.Now().Unix() >= end {
		return nil, &Refusal{phrase.AccessDenied + "the sign-in has ended; sign in again"}
	}
	q := a.newQuestion(from)
	return a.visitor(&q, string(name), print)
}

// visitor returns a user if one of his secrets has a fingerprint.
func (a *Access) visitor(q *Question, name, print string) (*Visitor, error) {
	if q.catchingUp { // The tables may lack the user, or still have a user who is deleted.
		return nil, ErrCatchingUp
	}
	version := a.cfg.Tables.UsersVersion()
	u, ok := a.user([]byte(name))
	if !ok || u.node {
		u = a.nobody // it takes as long to check
	}
	secrets := []string{u.secret, u.old}
	at := slices.IndexFunc(secrets, func(secret string) bool {
		return secret != "" && subtle.ConstantTimeCompare([]byte(fingerprint(secret)), []byte(print)) == 1
	})
	switch {
	case at < 0 || u == a.nobody:
		q.Refusal = fmt.Sprintf(phrase.AccessDenied+"there is no user %s with this secret key", api.Shown([]byte(name)))
	case u.disabled:
		q.Refusal = fmt.Sprintf(phrase.AccessDenied+"user %s is disabled", name)
	default:
		return &Visitor{a, &Signer{user: u, version: version, secret: secrets[at], from: q.from}}, nil
	}
	a.Refuse(q, "console", true)
	return nil, &Refusal{q.Refusal}
}

// Visitor is a user who has signed in to the console. His permissions of the moment decide, in every mode.
type Visitor struct {
	access *Access
	signer *Signer
}

// Name returns the user's name.
func (v *Visitor) Name() string { return v.signer.user.name }

// Question returns the user's question by the permissions of this moment.
func (v *Visitor) Question() Question { return v.access.again(v.signer) }

// Refuse counts and logs a refusal, and returns it as an error.
func (v *Visitor) Refuse(q *Question, request string) error {
	v.access.Refuse(q, request, true)
	return &Refusal{q.Refusal}
}

func (v *Visitor) may(ask func(q *Question)) bool {
	q := v.Question()
	ask(&q)
	return q.Refusal == ""
}

// Administers reports whether the user is an administrator.
func (v *Visitor) Administers() bool { return v.may((*Question).Administrator) }

// MayCluster reports whether the user may do something with the cluster.
func (v *Visitor) MayCluster(do Action) bool { return v.may(func(q *Question) { q.Cluster(do) }) }

// MayTopic reports whether the user may do something with a topic.
func (v *Visitor) MayTopic(name string, do Action) bool {
	return v.may(func(q *Question) { q.Topic([]byte(name), do) })
}

// MayGroup reports whether the user may do something with a consumer group.
func (v *Visitor) MayGroup(name string, do Action) bool {
	return v.may(func(q *Question) { q.Group([]byte(name), do) })
}

// Reads reports whether the user may see a stored message. The console must ask this for each message that it shows,
// because the leader checks the copies in a pull against the connection, which is the node's.
func (v *Visitor) Reads(m Message) bool { return v.may(func(q *Question) { q.Message(m, Read) }) }
