package guard

import (
	"testing"

	"raftmq/transport/api"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
	"raftmq/transport/signature"
)

// TestWhileCatchingUp: no answer calls a user's keys wrong, and a user can only get the status and end a
// transaction.
func TestWhileCatchingUp(t *testing.T) {
	const served, later, refused = 0, remoting.ResponseServiceNotAvailable, remoting.ResponseNoPermission
	k := newKit(t, auth.Enforcing)
	caughtUp, folderSecret := false, secretOf("first")
	k.cfg.CaughtUp = func() bool { return caughtUp }
	k.cfg.FirstAdministrator = func() (string, string) { return "first", folderSecret }
	k.user("app", "", allow("Topic:T", "Pub"))
	expect := func(user string, code, want int32) {
		t.Helper()
		if got, remark := k.guard(home).Check(k.as(user, full(code))); got != want {
			t.Errorf("%s of %q: %d %q, want %d", remoting.RequestCodeName(code), user, got, remark, want)
		}
	}
	expect("app", remoting.RequestSendMessage, later)
	expect("app", remoting.RequestEndTransaction, served)
	expect("app", remoting.RequestPullMessage, later)
	expect("new", api.GetStatus.Code, later)
	expect("", api.GetStatus.Code, refused)
	expect("first", api.GetStatus.Code, served)
	expect("first", remoting.RequestLogRange, later)

	var closed closeFlag
	g := k.guard(home)
	g.conn = &closed
	if g.Check(request(remoting.RequestGetRouteInfoByTopic, signature.AccessKeyField, "new")); !closed.Load() {
		t.Error("a stock client stays with a name server that does not know its user")
	}

	folderSecret = "another"
	expect("first", api.GetStatus.Code, later)
	caughtUp, folderSecret = true, secretOf("first")
	expect("first", api.GetStatus.Code, refused)
	caughtUp = false
	k.user("first", "") // no administrator any more
	expect("first", api.GetStatus.Code, later)
}

func TestANodeThatCatchesUpDuringACheckDoesNotJudgeByItsOldTables(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.cfg.CaughtUp = func() bool {
		k.cfg.CaughtUp = nil
		k.user("app", "", allow("Topic:T", "Pub"))
		return true
	}
	if remark := k.check("app", full(remoting.RequestSendMessage)); remark != "" {
		t.Errorf("the new user is refused: %s", remark)
	}
}

// The tables of a restarted node can still have an administrator who was deleted after their snapshot.
func TestANodeThatCatchesUpGrantsNothingByItsOldTables(t *testing.T) {
	const served, later = 0, remoting.ResponseServiceNotAvailable
	for _, c := range []struct {
		mode       auth.Mode
		code, want int32
	}{
		{auth.Enforcing, remoting.RequestAuthCreateUser, later},
		{auth.Enforcing, remoting.RequestDeleteTopicInBroker, later},
		{auth.Enforcing, remoting.RequestViewMessageByID, later},
		{auth.Enforcing, api.GetStatus.Code, served},
		{auth.Enforcing, api.Drain.Code, served},
		{auth.Enforcing, api.GetDiagnostics.Code, served},
		{auth.Enforcing, api.GetChecksum.Code, later}, // The checksum of a single byte reveals that byte.
		{auth.Enforcing, api.GetBackupState.Code, later},
		{auth.Enforcing, api.Leave.Code, later},
		{auth.Enforcing, api.Rejoin.Code, later},
		{auth.Enforcing, api.Advertise.Code, later},
		{auth.Disabled, api.GetSecurity.Code, served},
		{auth.Disabled, api.ChangeSecurity.Code, later},
		{auth.Permissive, remoting.RequestAuthCreateUser, later},
		{auth.Permissive, remoting.RequestViewMessageByID, served},
		{auth.Disabled, remoting.RequestAuthCreateUser, later},
	} {
		k := newKit(t, c.mode)
		k.user("former", "Super")
		caughtUp := false
		k.cfg.CaughtUp = func() bool { return caughtUp }
		g, name := k.guard(home), remoting.RequestCodeName(c.code)
		if got, remark := g.Check(k.as("former", full(c.code))); got != c.want {
			t.Errorf("%s in the mode %v: %d %q, want %d", name, c.mode, got, remark, c.want)
		}
		caughtUp = true
		if got, remark := g.Check(k.as("former", full(c.code))); got != served {
			t.Errorf("%s in the mode %v after the catch-up: %d %q", name, c.mode, got, remark)
		}
	}
}

// The checksums of the log up to two adjacent offsets reveal a byte of a message.
func TestOnlyAKnownAdministratorGetsAChecksumWithTheStatus(t *testing.T) {
	const served, later, refused = 0, remoting.ResponseServiceNotAvailable, remoting.ResponseNoPermission
	k := newKit(t, auth.Enforcing)
	k.cfg.FirstAdministrator = func() (string, string) { return "first", secretOf("first") }
	k.user("anna", "Super")
	k.user("monitor", "", allow("Cluster:*", "Get"))
	for _, c := range []struct {
		user     string
		caughtUp bool
		want     int32
	}{
		{"anna", true, served},
		{"monitor", true, refused},
		{"anna", false, later},
		{"monitor", false, later},
		{"first", false, later},
	} {
		k.cfg.CaughtUp = func() bool { return c.caughtUp }
		if got, remark := k.guard(home).Check(k.as(c.user, request(api.GetStatus.Code))); got != served {
			t.Errorf("%+v: the status alone gets %d %q", c, got, remark)
		}
		checksum := k.as(c.user, request(api.GetStatus.Code, api.ChecksumToField, "100"))
		if got, remark := k.guard(home).Check(checksum); got != c.want {
			t.Errorf("%+v: the status with a checksum gets %d %q", c, got, remark)
		}
	}
}
