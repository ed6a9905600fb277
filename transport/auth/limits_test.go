package auth_test

import (
	"fmt"
	"testing"

	"raftmq/fsm/command"
	"raftmq/transport/auth"
)

func TestDeletedUsersAreForgotten(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	shared := k.Open(connection{}, home) // as behind a load balancer
	defer shared.Close()
	signIn := func(name string) {
		k.user(name, command.UserNormal, allow("Topic:T", "Pub"))
		q := shared.Authenticate([]byte(name), func(secret string) bool { return secret == secretOf(name) })
		if q.Refusal != "" {
			t.Fatal(q.Refusal)
		}
	}
	signIn("first")
	for i := range 50 {
		name := fmt.Sprint("visitor", i)
		signIn(name)
		if err := k.cfg.Tables.DeleteUser(command.UserDelete{Name: name}); err != nil {
			t.Fatal(err)
		}
	}
	signIn("second")
	signIn("third")
	if k.CountedUsers() != 3 || shared.ProvenUsers() != 3 {
		t.Errorf("the node remembers %d users and the connection %d, want 3", k.CountedUsers(), shared.ProvenUsers())
	}
}
