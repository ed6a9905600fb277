package directory

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftmq/fsm/clusterid"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop/inflight"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// application is the body of remoting.RequestJoinCluster.
type application struct {
	// Settings are the new group's. Without a BrokerGroupID the home group only checks them.
	Settings command.Settings `json:"settings"`
	Nodes    []string         `json:"nodes"`
	// CanTier says that the applying node has a bucket, and a release with tiered storage.
	CanTier bool `json:"canTier,omitempty"`
}

// Terms are what a new broker group takes over from the home group.
type Terms struct {
	Settings command.Settings `json:"settings"`
	Level    command.Level    `json:"level"`
	// These stay in each group, so they are copied only once. An application that is only checked does not get them.
	Groups          []metadata.Group  `json:"groups,omitempty"`
	Modes           []inflight.Mode   `json:"modes,omitempty"`
	ChangedSettings map[string]string `json:"changedSettings,omitempty"`
}

func errLevel(home string) error {
	return Refusal{fmt.Sprintf("several broker groups need feature level %d: upgrade all nodes of broker group %s, "+
		"and run raftmq cluster upgrade there", command.LevelBrokerGroups, home)}
}

// admit answers remoting.RequestJoinCluster on the home group's leader. It can be repeated.
func (e *Exchange) admit(ctx context.Context, a application) (Terms, error) {
	e.joining.Lock()
	defer e.joining.Unlock()
	t := e.cfg.Tables
	terms := Terms{Level: t.Level()}
	terms.Settings, _ = t.Settings()
	if err := e.check(a, terms); err != nil || a.Settings.BrokerGroupID == "" {
		return terms, err
	}
	var entries []command.Change
	for _, s := range []command.Settings{terms.Settings, a.Settings} {
		if _, listed := t.Directory().Entry(s.BrokerName); !listed {
			entries = append(entries, command.BrokerGroup{Name: s.BrokerName, ID: clusterid.First(s.BrokerGroupID)})
		}
	}
	if err := e.cfg.Commit(ctx, entries...); err != nil {
		return terms, err
	} else if len(entries) > 0 {
		e.cfg.Logger.Info("a broker group has joined the cluster", "broker-group", a.Settings.BrokerName)
	}
	groups, _ := t.Groups()
	for _, g := range groups {
		terms.Groups = append(terms.Groups,
			metadata.Group{GroupConfig: g, GroupExtensions: t.GroupExtensions(g.GroupName)})
	}
	terms.Modes, terms.ChangedSettings = t.Pop.Modes(), t.ChangedSettings()
	return terms, nil
}

// check returns a Refusal if a group may not join.
func (e *Exchange) check(a application, terms Terms) error {
	t, name := e.cfg.Tables, a.Settings.BrokerName
	d := t.Directory()
	refuse := func(format string, args ...any) error { return Refusal{fmt.Sprintf(format, args...)} }
	switch entry, listed := d.Entry(name); {
	case e.cfg.Own != e.cfg.Home:
		return refuse("broker group %s is not the home group: use --home-group %s", e.cfg.Own, e.cfg.Home)
	case terms.Level < command.LevelBrokerGroups:
		return errLevel(e.cfg.Own)
	case entry.State == command.BrokerGroupRetired:
		return refuse("broker group %s was retired, and its name cannot be used again: choose another --broker-name",
			name)
	case listed && clusterid.Related(entry.ID, a.Settings.BrokerGroupID):
		return nil
	case listed:
		return refuse("the cluster has a broker group %s already: start its nodes with their data, restore its "+
			"backup, or choose another --broker-name", name)
	case e.cfg.Closed != nil:
		return refuse("%v", e.cfg.Closed)
	case t.TieredStorage() && !a.CanTier && len(a.Nodes) > 0: // Without nodes, a former member applies again.
		return refuse("the cluster has tiered storage: the nodes of %s need --bucket, and a release with feature "+
			"level %d", name, command.LevelTier)
	case len(d.Names()) >= command.MaxBrokerGroups:
		return refuse("a cluster has at most %d broker groups", command.MaxBrokerGroups)
	case !slices.Equal(a.Settings.DelayLevels(), terms.Settings.DelayLevels()):
		return refuse("--message-delay-level is %v here and %v in the home group: all broker groups need the same",
			a.Settings.DelayLevels(), terms.Settings.DelayLevels())
	case strings.HasSuffix(name, "-standby") || strings.HasSuffix(name, "-replicas"):
		return refuse("routes use names that end in -standby and -replicas: choose another --broker-name than %s", name)
	case len(t.Shares(name)) > 0:
		return refuse("a broker group has a topic of its own name, but topic %s exists: choose another --broker-name",
			name)
	}
	for _, id := range a.Nodes {
		other := d.GroupOfNode(id)
		if _, own := t.Node(id); own {
			other = e.cfg.Own
		}
		if other != "" {
			return refuse("broker group %s has a node %s, and node ids are unique in a cluster: choose another "+
				"--node-id", other, id)
		}
	}
	return nil
}

// Apply asks the home group whether a group with these settings and nodes may join. If the settings have an id, it is
// then in the cluster's list. An error that is no Refusal may pass.
func (e *Exchange) Apply(ctx context.Context, s command.Settings, nodes []string) (terms Terms, err error) {
	ctx, cancel := client.WithPatience(ctx, answerTime)
	defer cancel()
	err = ask(ctx, e, e.cfg.Home, remoting.RequestJoinCluster, application{s, nodes, e.cfg.HasBucket}, &terms)
	return terms, err
}

// ListedID asks the leader of a home group, at its client address, for the id under which the cluster lists a broker
// group. The id is empty if the name is free, and a retired name is never free. homeID is the id that the leader must
// have. The question changes nothing in that cluster, and needs no membership in it.
func ListedID(ctx context.Context, addr, home, homeID, brokerGroup string) (string, error) {
	ctx, cancel := client.WithPatience(ctx, answerTime)
	defer cancel()
	c, err := client.Dial(ctx, addr)
	if err != nil {
		return "", err
	}
	defer c.Close()
	var d differences
	op := &api.Operation[poll, differences]{Code: remoting.RequestListing}
	err = client.Call(ctx, c.Invoke, op, poll{Of: home, Sums: make([]byte, sumsLength)}, &d)
	switch refused, isRefusal := errors.AsType[*client.Refusal](err); {
	case isRefusal && refused.Code == remoting.ResponseRequestCodeNotSupported:
		return "", errLevel(home)
	case err != nil:
		return "", fmt.Errorf("ask %s: %w", addr, err)
	case d.Head == nil || !clusterid.Related(d.ID, homeID):
		return "", fmt.Errorf("the client address %s leads to another cluster", addr)
	}
	for _, g := range d.Head.BrokerGroups {
		if g.Name == brokerGroup {
			return g.ID, nil
		}
	}
	return "", nil
}

// maxChanges bounds the changes in one Raft entry of Join.
const maxChanges = 1024

// Join gives a new group what it needs before it serves: the terms, and the listings of all groups that answer. What an
// imported group has of its own stays. Join can be repeated.
func (e *Exchange) Join(ctx context.Context, terms Terms, millis int64, commit command.Commit) error {
	t := e.cfg.Tables
	var changes []command.Change
	for _, g := range terms.Groups {
		if _, exists := t.Group(g.GroupName); !exists {
			put, err := t.GroupChanges(g, millis)
			if err != nil {
				return err
			}
			changes = append(changes, put...)
		}
	}
	for _, m := range terms.Modes {
		if _, exists := t.Pop.Mode(m.Subscription); !exists {
			changes = append(changes, m)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(terms.ChangedSettings)) {
		changes = append(changes, t.SettingChanges(name, terms.ChangedSettings[name])...)
	}
	for some := range slices.Chunk(changes, maxChanges) {
		if err := commit(ctx, some...); err != nil {
			return err
		}
	}
	if err := e.CopyHome(ctx, commit); err != nil {
		return err
	}
	for _, name := range e.others() {
		_ = e.copyAll(ctx, name, commit) // Run retries a group that is down.
	}
	return commit(ctx, command.ListingCopy{BrokerGroup: e.cfg.Home, Home: true, Joined: true})
}

// CopyHome brings the copy of the home group's listing up to date. It is for a leader that does not call Run yet.
func (e *Exchange) CopyHome(ctx context.Context, commit command.Commit) error {
	return e.copyAll(ctx, e.cfg.Home, commit)
}

// copyAll copies a listing until nothing differs, or for as many answers as the largest one takes.
func (e *Exchange) copyAll(ctx context.Context, name string, commit command.Commit) error {
	for range command.ListingBuckets {
		if same, err := e.copyOnce(ctx, name, false, commit); same || err != nil {
			return err
		}
	}
	return nil
}

// stayListed applies again if the home group has forgotten this one, as after a restore from an older backup.
func (e *Exchange) stayListed(ctx context.Context) error {
	if _, listed := e.cfg.Tables.Directory().Entry(e.cfg.Own); listed {
		return nil
	}
	s, _ := e.cfg.Tables.Settings()
	_, err := e.Apply(ctx, s, nil)
	return err
}
