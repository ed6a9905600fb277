// Package catalog checks and proposes the changes that operators make to topics, consumer groups, users, settings and
// the KV table. A whole change is one Raft entry, so a leader change never leaves half of it. It knows no frame or
// response code: a front end decodes a request, calls the Catalog, and encodes the result.
//
// Package metadata has the types that it stores, and package messaging creates topics and groups at their first use.
package catalog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
)

// Catalog changes the tables of one broker group. Its methods work on the leader, from any goroutine. An error that is
// not a messaging.Error lies with the request.
type Catalog struct {
	Tables *metadata.Tables
	Commit command.Commit
	Now    func() time.Time
	// LogRetention returns for how long the log keeps messages. With nil, a topic may have any retention.
	LogRetention func() time.Duration
}

func (c Catalog) millis() int64 { return c.Now().UnixMilli() }

// commit takes it for a success that something to be deleted is gone already, or stays for another group.
func (c Catalog) commit(ctx context.Context, changes []command.Change) error {
	err := c.Commit(ctx, changes...)
	for _, harmless := range []error{metadata.ErrNoTopic, metadata.ErrNoGroup, metadata.ErrNoKey,
		metadata.ErrRetriesOfOthers} {
		if errors.Is(err, harmless) {
			return nil
		}
	}
	if errors.Is(err, messaging.ErrFailed) {
		return errors.Unwrap(err) // repeating it would not help
	}
	return err
}

// CheckSettings refuses the settings that need a higher feature level.
func (c Catalog) CheckSettings(values map[string]string) error {
	if values[metadata.TieredStorageSetting] != "" && c.Tables.Level() < command.LevelTier {
		return fmt.Errorf("tiered-storage needs feature level %d: run raftmq cluster upgrade when all nodes have this "+
			"version", command.LevelTier)
	}
	return nil
}

// ChangeSettings stores settings that count on all nodes; "" gives each node its own value again. The caller has
// checked them.
func (c Catalog) ChangeSettings(ctx context.Context, values map[string]string) error {
	if err := c.CheckSettings(values); err != nil {
		return err
	}
	var changes []command.Change
	for _, name := range slices.Sorted(maps.Keys(values)) {
		changes = append(changes, c.Tables.SettingChanges(name, values[name])...)
	}
	return c.commit(ctx, changes)
}

// CheckKey returns nil if a client may put and delete a key of the KV table.
func CheckKey(namespace, key string) error {
	if namespace == "" || key == "" {
		return errors.New("namespace or key is missing")
	}
	if owner, owned := metadata.NamespaceOwner(namespace); owned {
		return fmt.Errorf("namespace %s %s", namespace, owner)
	}
	return nil
}

// SetKey stores a key of the KV table. Without a value it deletes the key, or succeeds if there is none.
func (c Catalog) SetKey(ctx context.Context, namespace, key string, value *string) error {
	if err := CheckKey(namespace, key); err != nil {
		return err
	} else if value == nil {
		return c.commit(ctx, []command.Change{command.KVDelete{Namespace: namespace, Key: key}})
	}
	return c.commit(ctx, []command.Change{command.KVPut{Namespace: namespace, Key: key, Value: *value}})
}
