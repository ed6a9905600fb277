package guard

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"encoding/hex"
	"net/netip"
	"strings"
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
	test := func(protocol string, caughtUp bool) {
		signIn := protocols[protocol]
		synctest.Test(t, func(t *testing.T) {
			k := newKit(t, auth.Enforcing)
			k.cfg.CaughtUp = func() bool { return caughtUp }
			k.Config().SignInDelay, k.Config().Now = auth.SignInDelay, time.Now
			k.user("anna", "")
			k.user("ben", "")
			try := func(what string, g *guard, name, secret string, waits time.Duration) {
				began := time.Now()
				if ok := signIn(k, g, name, secret); ok != (secret == secretOf(name)) || time.Since(began) != waits {
					t.Fatalf("%s, caught up %t, %s: accepted is %t after %v", protocol, caughtUp, what, ok,
						time.Since(began))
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
	for protocol := range protocols {
		test(protocol, true)
		test(protocol, false)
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

func TestANodeThatCatchesUpConfirmsNoGuessAndHoldsUpNoCommit(t *testing.T) {
	const later = remoting.ResponseServiceNotAvailable
	synctest.Test(t, func(t *testing.T) {
		k, caughtUp, began := newKit(t, auth.Enforcing), false, time.Now()
		k.cfg.SignInDelay, k.cfg.Now, k.cfg.CaughtUp = auth.SignInDelay, time.Now, func() bool { return caughtUp }
		k.user("anna", "", allow("Topic:T", "Pub"))
		var rechecks []func() int32
		commit := func(name, secret string, want int32) {
			t.Helper()
			g := k.guard(home)
			g.postpone = func(cmd *remoting.Command, check func(*remoting.Command) (int32, string)) {
				rechecks = append(rechecks, func() int32 { code, _ := check(cmd.Clone()); return code })
			}
			if code, remark := g.Check(stockRequest(name, secret, remoting.RequestEndTransaction)); code != want {
				t.Fatalf("%s with %q gets %d %q, want %d", name, secret, code, remark, want)
			}
		}

		commit("new", secretOf("new"), later)
		for range 20 {
			rechecks[0]()
		}
		if k.Delay([]byte("new"), home) != 0 {
			t.Error("the node counts its own checks as tries")
		}

		commit("anna", secretOf("anna"), 0)
		for range 10 {
			commit("anna", "wrong", later)
		}
		commit("anna", secretOf("anna"), later)
		if len(rechecks) != 12 || rechecks[11]() != 0 || rechecks[10]() != later {
			t.Errorf("%d commits are kept, want 12, of which anna's right key passes", len(rechecks))
		}
		if lines := strings.Count(k.log.String(), "limiting sign-ins"); lines != 1 {
			t.Errorf("the log has %d lines about the tries:\n%s", lines, &k.log)
		}

		caughtUp = true
		commit("anna", secretOf("anna"), 0)
		if waited := time.Since(began); waited != 0 {
			t.Errorf("the requests have waited for %v", waited)
		}
	})
}
