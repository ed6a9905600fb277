package auth_test

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/hex"
	"errors"
	"strings"
	"testing"
	"time"

	"raftmq/transport/auth"
)

func credential(name, secret, signedAt string) *auth.Credential {
	mac := hmac.New(sha1.New, []byte(secret))
	mac.Write([]byte(signedAt))
	return &auth.Credential{AccessKey: name, SignedAt: signedAt, Signature: hex.EncodeToString(mac.Sum(nil))}
}

func (k *kit) credential(name string) *auth.Credential {
	return credential(name, secretOf(name), k.now.UTC().Format("20060102T150405Z"))
}

func (k *kit) calls() *auth.Calls { return k.Open(connection{}, home).Calls() }

func TestCallSignatures(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.user("app", "")
	at := func(d time.Duration, layout string) *auth.Credential {
		return credential("app", secretOf("app"), k.now.Add(d).UTC().Format(layout))
	}
	upper := k.credential("app")
	upper.Signature = strings.ToUpper(upper.Signature)
	for name, c := range map[string]struct {
		credential *auth.Credential
		refusal    string
	}{
		"lower case":     {k.credential("app"), ""},
		"upper case":     {upper, ""},
		"far time zone":  {at(14*time.Hour, "20060102T150405Z"), ""},
		"RFC 3339":       {at(123*time.Millisecond, time.RFC3339Nano), ""},
		"two days old":   {at(-48*time.Hour, time.RFC3339), "not a time within 24 hours"},
		"text of frame":  {credential("app", secretOf("app"), "apporders0"), "not a time within 24 hours"},
		"wrong secret":   {credential("app", "guess", upper.SignedAt), "no user app with this secret key"},
		"unknown user":   {k.credential("stranger"), "no user stranger with this secret key"},
		"a node's name":  {k.credential(auth.NodeUser), "with this secret key"},
		"no credentials": {&auth.Credential{}, "is not signed"},
	} {
		_, err := k.calls().Begin("SendMessage", c.credential)
		if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: %v, want %q", name, err, c.refusal)
		}
	}
}

func TestCallPermissions(t *testing.T) {
	for _, mode := range []auth.Mode{auth.Enforcing, auth.Permissive, auth.Disabled} {
		k := newKit(t, mode)
		k.user("app", "", allow("Topic:out", "Pub"), allow("Topic:in", "Sub"), allow("Group:G", "Sub"))
		c, err := k.calls().Begin("ReceiveMessage", k.credential("app"))
		if err != nil {
			t.Fatal(err)
		}
		permitted := errors.Join(c.Describes("out"), c.Describes("in"), c.Publishes("out"), c.Subscribes("G", "in"))
		if permitted != nil {
			t.Errorf("%s: %v", mode, permitted)
		}
		for i, err := range []error{c.Describes("other"), c.Publishes("in"), c.Subscribes("G", "out"),
			c.Subscribes("H", "in"), c.Receives(auth.Message{Topic: []byte("%DLQ%H"), First: []byte("other")})} {
			if (err != nil) != (mode == auth.Enforcing) {
				t.Errorf("%s, question %d: %v", mode, i, err)
			}
		}
		if logged := strings.Contains(k.log.String(), "request=ReceiveMessage"); logged != (mode != auth.Disabled) {
			t.Errorf("%s: the log has %q", mode, k.log.String())
		}
	}
}

func TestCallLimits(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.user("app", "")
	calls := k.calls()
	begin := func() *auth.Call {
		c, err := calls.Begin("ReceiveMessage", k.credential("app"))
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	first, second := begin(), begin()
	if err := errors.Join(first.Wait((maxParked-1)*parkedUnit), first.Hold(maxUnderWay)); err != nil {
		t.Fatal(err)
	}
	var limit *auth.LimitReached
	if err := second.Wait(0); !errors.As(err, &limit) {
		t.Errorf("one waiting call too many: %v", err)
	}
	first.End()
	if err := errors.Join(second.Wait(0), second.Hold(maxUnderWay)); err != nil {
		t.Errorf("after the first call has ended: %v", err)
	}
	if calls.Close(); calls.Reading(0) {
		t.Error("a closed connection may read")
	}
}

func TestAConnectionGivesBackOnlyTheBytesThatItHolds(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.user("app", "")
	for _, bytes := range []int{1 << 20, -100} {
		session := k.Open(connection{}, home)
		calls := session.Calls()
		call, err := calls.Begin("SendMessage", k.credential("app"))
		if err != nil {
			t.Fatal(err)
		}
		call.End()
		if !calls.Reading(bytes) {
			t.Errorf("a connection with %d incomplete bytes may not read", bytes)
		}
		defer session.Close() // It panics if the user's connections give back more than they have taken.
	}
}
