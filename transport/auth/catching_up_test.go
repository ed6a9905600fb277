package auth_test

import (
	"errors"
	"testing"

	"raftmq/fsm/command"
	"raftmq/transport/auth"
)

// catchUpWhenAsked lets the node apply a change and catch up just before access control learns whether it has.
func (k *kit) catchUpWhenAsked(change func()) {
	k.cfg.CaughtUp = func() bool {
		k.cfg.CaughtUp = nil
		change()
		return true
	}
}

func TestANodeThatCatchesUpDuringACallDoesNotJudgeByItsOldTables(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.catchUpWhenAsked(func() { k.user("app", "") })
	call, err := k.calls().Begin("SendMessage", k.credential("app"))
	if err != nil {
		t.Fatalf("the new user is refused: %v", err)
	}

	permit := command.PermissionsPut{User: "app", Permissions: []command.Permission{allow("Topic:T", "Pub")}}
	k.catchUpWhenAsked(func() {
		if err := k.cfg.Tables.PutPermissions(permit); err != nil {
			t.Fatal(err)
		}
	})
	if err := call.Publishes("T"); err != nil {
		t.Errorf("the new permission is not used: %v", err)
	}
}

func TestANodeThatCatchesUpDuringASignInDoesNotJudgeByItsOldTables(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.catchUpWhenAsked(func() { k.user("anna", "") })
	if _, err := k.SignIn("anna", secretOf("anna"), home); err != nil {
		t.Errorf("the new user is refused: %v", err)
	}
}

func TestACopyIsNotRefusedForGoodWhileTheNodeCatchesUp(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.user("app", "", allow("Group:g", "Sub"))
	call, err := k.calls().Begin("ReceiveMessage", k.credential("app"))
	if err != nil {
		t.Fatal(err)
	}
	deadLetter := auth.Message{Topic: []byte("%DLQ%other"), First: []byte("T")}
	for _, caughtUp := range []bool{false, true} {
		k.cfg.CaughtUp = func() bool { return caughtUp }
		if err := call.Receives(deadLetter); err == nil || errors.Is(err, auth.ErrCatchingUp) == caughtUp {
			t.Errorf("caught up is %t, and the error is %v", caughtUp, err)
		}
	}
}

// The tables of a restarted node can still have an administrator who was deleted after their snapshot.
func TestANodeThatCatchesUpAdmitsNoCallOrVisitorByItsOldTables(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.user("former", "Super")
	pass, err := k.SignIn("former", secretOf("former"), home)
	if err != nil {
		t.Fatal(err)
	}
	for caughtUp, want := range map[bool]error{false: auth.ErrCatchingUp, true: nil} {
		k.cfg.CaughtUp = func() bool { return caughtUp }
		_, call := k.calls().Begin("SendMessage", k.credential("former"))
		_, signIn := k.SignIn("former", secretOf("former"), home)
		_, visit := k.Visit(pass, home)
		for name, err := range map[string]error{"call": call, "sign-in": signIn, "visit": visit} {
			if !errors.Is(err, want) {
				t.Errorf("caught up is %t, and the %s has the error %v", caughtUp, name, err)
			}
		}
	}
}

func TestASignInAtANodeThatCatchesUpIsNoWrongSecret(t *testing.T) {
	for _, mode := range []auth.Mode{auth.Disabled, auth.Permissive, auth.Enforcing} {
		k := newKit(t, mode)
		k.cfg.SignInDelay, k.cfg.CaughtUp = auth.SignInDelay, func() bool { return false }
		k.user("anna", "")
		for range 20 {
			if _, err := k.SignIn("anna", secretOf("anna"), home); !errors.Is(err, auth.ErrCatchingUp) {
				t.Fatalf("the sign-in in the mode %s has the error %v", mode, err)
			}
		}
		if k.Delay([]byte("anna"), home) > 0 {
			t.Errorf("in the mode %s, the right secret has counted as a wrong secret", mode)
		}
	}
}
