package guard

import (
	"bytes"
	"net/netip"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
	"raftmq/transport/signature"

	"github.com/hashicorp/go-hclog"
)

var home = netip.MustParseAddr("10.1.2.3")

// These are the limits that docs/operations/access-control.md states.
const (
	maxReading, maxUnderWay = 256 << 20, 64 << 20
	maxParked, parkedUnit   = 50_000, 256
	maxNew, newWindow       = 10_000, time.Hour
	authenticateWithin      = 2 * time.Minute
	maxUnauthenticatedBytes = 96 << 20
)

const toolsGroup = "TOOLS_CONSUMER"

// kit is access control over tables that the test changes.
type kit struct {
	*auth.Access
	cfg    *auth.Config
	t      testing.TB
	now    time.Time
	log    bytes.Buffer
	answer remoting.Command // of the handlers
}

func newKit(t testing.TB, mode auth.Mode) *kit {
	t.Helper()
	key, err := auth.NewClusterKey(bytes.Repeat([]byte{7}, auth.KeySize))
	if err != nil {
		t.Fatal(err)
	}
	k := &kit{t: t, now: time.Unix(1_700_000_000, 0)}
	k.Access, err = auth.New(auth.Config{
		Mode:        mode,
		Key:         key,
		Tables:      metadata.New(),
		ClusterName: "C",
		Node:        "n1",
		Now:         func() time.Time { return k.now },
		Logger:      hclog.New(&hclog.LoggerOptions{Output: &k.log}),
	})
	if err != nil {
		t.Fatal(err)
	}
	k.cfg = k.Config()
	return k
}

// guard returns the guard of a new connection.
func (k *kit) guard(from netip.Addr) *guard { return open(k.Access, new(closeFlag), from) }

func secretOf(name string) string {
	if name == auth.NodeUser {
		key, _ := auth.NewClusterKey(bytes.Repeat([]byte{7}, auth.KeySize))
		return key.NodeSecret()
	}
	return "secret of " + name
}

// user makes a user with permissions: resource, actions, resource, actions…
func (k *kit) user(name, kind string, permissions ...command.Permission) {
	k.t.Helper()
	if err := k.cfg.Tables.PutUser(command.UserPut{
		User:   command.User{Name: name, Type: kind, Secret: k.cfg.Key.Seal(name, secretOf(name))},
		Create: true,
	}); err != nil {
		k.t.Fatal(err)
	}
	for i := range permissions {
		if err := auth.CheckPermission(&permissions[i]); err != nil {
			k.t.Fatal(err)
		}
	}
	if err := k.cfg.Tables.PutPermissions(command.PermissionsPut{User: name, Permissions: permissions}); err != nil {
		k.t.Fatal(err)
	}
}

func allow(resource string, actions ...string) command.Permission {
	return command.Permission{Resource: resource, Actions: actions, Decision: command.DecisionAllow}
}

func deny(resource string, actions ...string) command.Permission {
	return command.Permission{Resource: resource, Actions: actions, Decision: command.DecisionDeny}
}

// as returns the request as a user's client sends it; "" signs nothing.
func (k *kit) as(name string, cmd *remoting.Command) *remoting.Command {
	signed := *cmd
	if name != "" {
		signature.NewSigner(name, secretOf(name)).Sign(&signed, k.now)
	}
	return signed.Clone()
}

// check sends a request on a new connection.
func (k *kit) check(name string, cmd *remoting.Command) (remark string) {
	g, cmd := k.guard(home), k.as(name, cmd)
	defer g.Close()
	code, remark := g.Check(cmd)
	if code == 0 {
		if t, _, _ := g.Admit(cmd); t != nil {
			t.Answered(k.answer.Code, k.answer.Remark)
		}
	}
	if (code == 0) != (remark == "") || code != 0 && code != remoting.ResponseNoPermission {
		k.t.Errorf("code %d with remark %q", code, remark)
	}
	return remark
}

func request(code int32, pairs ...string) *remoting.Command {
	cmd := &remoting.Command{Code: code}
	for i := 0; i < len(pairs); i += 2 {
		cmd.Set(pairs[i], pairs[i+1])
	}
	return cmd
}
