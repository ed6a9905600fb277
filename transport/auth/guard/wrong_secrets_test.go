package guard

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"encoding/hex"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/transport/auth"
	"raftmq/transport/remoting"
	"raftmq/transport/signature"
)

func TestWrongSecretsAreSlowedAndLockNobodyOut(t *testing.T) {
	protocols := map[string]func(k *kit, g *guard, name, secret string) bool{
		"remoting": func(k *kit, g *guard, name, secret string) bool {
			cmd := k.as(name, request(remoting.RequestGetBrokerClusterInfo))
			if secret != secretOf(name) {
				cmd.Set(signature.SignatureField, secret)
			}
			code, _ := g.Check(cmd)
			return code == 0
		},
		"gRPC": func(k *kit, g *guard, name, secret string) bool {
			at, mac := k.Config().Now().Format(time.RFC3339), hmac.New(sha1.New, []byte(secret))
			mac.Write([]byte(at))
			signed := auth.Credential{AccessKey: name, SignedAt: at, Signature: hex.EncodeToString(mac.Sum(nil))}
			_, err := g.Calls().Begin("QueryRoute", &signed)
			return err == nil
		},
	}
	here, there := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
	for protocol, signIn := range protocols {
		synctest.Test(t, func(t *testing.T) {
			k := newKit(t, auth.Enforcing)
			k.Config().SignInDelay, k.Config().Now = auth.SignInDelay, time.Now
			k.user("anna", "")
			k.user("ben", "")
			try := func(what string, g *guard, name, secret string, waits time.Duration) {
				began := time.Now()
				if ok := signIn(k, g, name, secret); ok != (secret == secretOf(name)) || time.Since(began) != waits {
					t.Fatalf("%s, %s: accepted is %t after %v", protocol, what, ok, time.Since(began))
				}
			}
			before := k.guard(here)
			try("the first sign-in", before, "anna", secretOf("anna"), 0)
			for i := range 200 {
				try("a guess", k.guard(here), "anna", "wrong", time.Duration(min(i/10, 1))*auth.SignInDelay)
			}
			try("her connection", before, "anna", secretOf("anna"), 0)
			try("her new connection", k.guard(here), "anna", secretOf("anna"), auth.SignInDelay)
			try("another address", k.guard(there), "anna", secretOf("anna"), 0)
			try("another user", k.guard(here), "ben", secretOf("ben"), 0)
			for range 10 {
				_, _ = k.SignIn("ben", "wrong", there)
			}
			if k.Delay([]byte("ben"), there) == 0 {
				t.Error("wrong sign-ins to the console are not counted")
			}
			time.Sleep(time.Minute)
			try("a minute later", k.guard(here), "anna", secretOf("anna"), 0)
		})
	}
}

// stockRequest returns a request as a stock client signs it.
func stockRequest(name, secret string, code int32) *remoting.Command {
	cmd := request(code, signature.AccessKeyField, name, "topic", "T")
	mac := hmac.New(sha1.New, []byte(secret))
	mac.Write([]byte(name + "T"))
	cmd.Set(signature.SignatureField, base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	return cmd
}

// A key that the node does not know may be a new key of the same user. A client never repeats a commit, so a limit on
// such keys must neither delay the user's other commits nor leave them unchecked.
func TestUnknownKeysDoNotAffectOtherCommitsWhileANodeCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, began := newKit(t, auth.Enforcing), time.Now()
		k.cfg.SignInDelay, k.cfg.Now, k.cfg.CaughtUp = auth.SignInDelay, time.Now, func() bool { return false }
		k.user("anna", "", allow("Topic:T", "Pub"))
		commit := func(secret string, want int32) {
			t.Helper()
			code, remark := k.guard(home).Check(stockRequest("anna", secret, remoting.RequestEndTransaction))
			if code != want {
				t.Fatalf("the commit with %q gets %d %q, want %d", secret, code, remark, want)
			}
		}
		for range 20 {
			commit("her new key", remoting.ResponseServiceNotAvailable)
		}
		commit(secretOf("anna"), remoting.ResponseSuccess)
		if waited := time.Since(began); waited != 0 {
			t.Errorf("the commits have waited for %v", waited)
		}
	})
}
