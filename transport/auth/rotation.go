package auth

import (
	"context"
	"errors"
	"fmt"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

// The cluster key is rotated in three steps, each on all nodes: they accept the new key, they use it, they drop the
// old one. After the second the leader seals all users' secrets again.

// ToReseal lists the users whose secrets are sealed with another of the cluster's keys than the first.
func (a *Access) ToReseal() (names []string) {
	if len(a.cfg.Key.ring.Load().seals) == 1 {
		return nil
	}
	users, _ := a.cfg.Tables.Users()
	for _, u := range users {
		if _, index := a.cfg.Key.open(u.Name, u.Secret); index > 0 {
			names = append(names, u.Name)
		}
	}
	return names
}

// CheckKey returns an error if next cannot open a secret that the keys in use can.
func (a *Access) CheckKey(next *ClusterKey) error {
	users, _ := a.cfg.Tables.Users()
	for _, u := range users {
		if _, err := next.Open(u.Name, u.Secret); err == nil {
			continue
		}
		if _, err := a.cfg.Key.Open(u.Name, u.Secret); err == nil {
			return fmt.Errorf("the secret of user %s is sealed with a key that was removed: keep that key as the "+
				"second line until the leader has sealed all secrets with the first", u.Name)
		}
	}
	return nil
}

// Reseal seals the secrets of ToReseal with the first key. Leader only: ctx must end with the leadership.
func (a *Access) Reseal(ctx context.Context, commit command.Commit) error {
	names := a.ToReseal()
	for _, name := range names {
		if err := a.reseal(ctx, commit, name); err != nil && !errors.Is(err, metadata.ErrNoUser) {
			return fmt.Errorf("user %s: %w", name, err)
		}
	}
	if len(names) > 0 {
		a.audit.Info("sealed users' secrets with the first cluster key", "users", len(names), "node", a.cfg.Node)
	}
	return nil
}

// reseal must not bring back a secret that an administrator replaces meanwhile. The lock keeps new changes out. A
// change whose request has timed out may still be in flight, so an empty change is applied before the secret is read.
func (a *Access) reseal(ctx context.Context, commit command.Commit, name string) error {
	if err := a.LockSecrets(ctx); err != nil {
		return err
	}
	defer a.UnlockSecrets()
	put := command.UserPut{User: command.User{Name: name}, Millis: a.cfg.Now().UnixMilli()}
	if err := commit(ctx, put); err != nil {
		return err
	}
	u, _, _ := a.cfg.Tables.User(name)
	secret, index := a.cfg.Key.open(name, u.Secret)
	if index <= 0 {
		return nil
	}
	put.Secret = a.cfg.Key.Seal(name, secret)
	if old, err := a.cfg.Key.Open(name, u.OldSecret); err == nil { // both are always sealed with the same key
		put.OldSecret = a.cfg.Key.Seal(name, old)
	}
	if err := ctx.Err(); err != nil {
		return err // another leader may have changed the secret
	}
	return commit(ctx, put)
}

// LockSecrets waits until no other goroutine changes a user's secret, or until ctx ends.
func (a *Access) LockSecrets(ctx context.Context) error {
	select {
	case a.sealing <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// UnlockSecrets undoes LockSecrets.
func (a *Access) UnlockSecrets() { <-a.sealing }
