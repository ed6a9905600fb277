package auth_test

import (
	"bytes"
	"net/netip"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/transport/auth"

	"github.com/hashicorp/go-hclog"
)

var home = netip.MustParseAddr("10.1.2.3")

// These are limits that docs/operations/access-control.md states.
const maxUnderWay, maxParked, parkedUnit = 64 << 20, 50_000, 256

// kit is access control over tables that the test changes.
type kit struct {
	*auth.Access
	cfg *auth.Config
	t   testing.TB
	now time.Time
	log bytes.Buffer
}

type connection struct{}

func (connection) Abort()       {}
func (connection) Close() error { return nil }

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
