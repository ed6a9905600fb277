package guard

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"raftmq/fsm/command"
	"raftmq/transport/api"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
	"raftmq/transport/signature"
)

// Keys of these tests, by the byte that they repeat. A kit begins with oldKey.
const oldKey, newKey = 7, 8

func keyOf(t testing.TB, fills ...byte) *auth.ClusterKey {
	t.Helper()
	var keys [][]byte
	for _, b := range fills {
		keys = append(keys, bytes.Repeat([]byte{b}, auth.KeySize))
	}
	key, err := auth.NewClusterKey(keys...)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// TestRotation: in each step users are served, and an open connection of a node may sign with the keys of that step.
func TestRotation(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.user("admin", command.UserSuper)
	k.user("app", "", allow("Topic:T", "Pub"))
	open := k.guard(home)
	for _, keys := range [][]byte{{oldKey}, {oldKey, newKey}, {newKey, oldKey}, {newKey}} {
		if err := k.CheckKey(keyOf(t, keys...)); err != nil {
			t.Fatalf("keys %v: %v", keys, err)
		}
		k.cfg.Key.Replace(keyOf(t, keys...))
		if slices.Contains(keys, oldKey) && k.CheckKey(keyOf(t, newKey)) == nil {
			t.Errorf("keys %v: the old key may be dropped while secrets are sealed with it", keys)
		}
		if err := k.users().Reseal(t.Context(), k.ToReseal()); err != nil || len(k.ToReseal()) > 0 {
			t.Fatalf("keys %v: %v, left: %v", keys, err, k.ToReseal())
		}
		if remark := k.check("app", full(remoting.RequestSendMessage)) +
			k.check("admin", request(remoting.RequestAuthListUser)); remark != "" {
			t.Errorf("keys %v: %s", keys, remark)
		}
		for _, with := range []byte{oldKey, newKey} {
			cmd := request(api.RepairLog.Code)
			signature.NewSigner(auth.NodeUser, keyOf(t, with).NodeSecret()).Sign(cmd, k.now)
			if _, remark := open.Check(cmd); (remark == "") != slices.Contains(keys, with) {
				t.Errorf("keys %v, a node signs with %d: %q", keys, with, remark)
			}
		}
	}
}

// TestTwoSecrets: a secret that is kept stays valid, also through a change of the cluster key, until it is dropped.
func TestTwoSecrets(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.user("app", "", allow("Topic:T", "Pub"))
	update := changeUser(k.users().Update)
	set := func(body string) error {
		_, err := update(t.Context(), &remoting.Command{Body: []byte(`{"username":"app",` + body + `}`)})
		return err
	}
	valid := func(when string, want ...bool) {
		t.Helper()
		for i, secret := range []string{secretOf("app"), "the second"} {
			cmd := request(remoting.RequestSendMessageV2, "b", "T")
			signature.NewSigner("app", secret).Sign(cmd, k.now)
			if code, remark := k.guard(home).Check(cmd); (code == 0) != want[i] {
				t.Errorf("%s, %s: %d %s", when, secret, code, remark)
			}
		}
	}
	const keep = `"password":"the second","oldSecret":true`
	if err := set(keep); !errors.Is(err, command.ErrLevel) {
		t.Fatalf("below the feature level: %v", err)
	}
	if err := k.cfg.Tables.RaiseLevel(command.Raise{Level: command.LevelOldSecret}); err != nil {
		t.Fatal(err)
	}
	old := k.signedIn("app").Signer()
	if err := errors.Join(set(keep), set(keep)); err != nil { // a tool repeats what got no answer
		t.Fatal(err)
	}
	valid("with both", true, true)
	if set(`"password":"the third","oldSecret":true`) == nil || !k.SignedIn(old) || k.Stats().OldSecret != 1 {
		t.Errorf("a third secret was taken, or the first is revoked or not counted: %+v", k.Stats())
	}
	first, next := bytes.Repeat([]byte{oldKey}, auth.KeySize), bytes.Repeat([]byte{newKey}, auth.KeySize)
	for _, keys := range [][][]byte{{next, first}, {next}} {
		key, _ := auth.NewClusterKey(keys...)
		k.cfg.Key.Replace(key)
		if err := k.users().Reseal(t.Context(), k.ToReseal()); err != nil {
			t.Fatal(err)
		}
	}
	k.user("other", "") // so that the secrets are opened again
	valid("with another cluster key", true, true)
	if err := set(`"oldSecret":false`); err != nil || k.SignedIn(old) {
		t.Errorf("dropping the old secret: %v", err)
	}
	valid("in the end", false, true)
}
