package auth

import (
	"context"

	"raftmq/fsm/command"
)

// EnsureAdministrator makes an administrator if the cluster has none that can sign in. A secret that was sealed with
// another cluster key, of a cluster that this one was restored from, does not count.
func (a *Access) EnsureAdministrator(ctx context.Context, commit command.Commit, name, secret string) error {
	exists := false
	users, _ := a.cfg.Tables.Users()
	for _, u := range users {
		exists = exists || u.Name == name
		if u.Type != command.UserSuper || u.Status != command.UserEnabled {
			continue
		}
		if _, err := a.cfg.Key.Open(u.Name, u.Secret); err == nil {
			return nil
		}
	}
	err := commit(ctx, command.UserPut{
		User: command.User{
			Name:   name,
			Secret: a.cfg.Key.Seal(name, secret),
			Type:   command.UserSuper,
			Status: command.UserEnabled,
		},
		Create: !exists,
		Millis: a.cfg.Now().UnixMilli(),
	})
	if err == nil {
		a.audit.Info("created the first administrator", "user", name, "node", a.cfg.Node)
	}
	return err
}
