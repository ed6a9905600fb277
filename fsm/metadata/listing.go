package metadata

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"raftmq/fsm/command"
)

// ErrHomeOnly refuses a change of the shared tables in a further broker group.
var ErrHomeOnly = errors.New("only the home group changes users, quotas, the name server's keys and the list of " +
	"broker groups")

// ListingVersion grows on this node after each command that may have changed this group's listing.
func (t *Tables) ListingVersion() uint64 { return t.listingVersion.Load() }

// IsShared reports whether clients may look for the effect of a change in another broker group.
func IsShared(c command.Change) bool {
	return c.Kind().ChangesListing() && c.Kind() != command.KindBrokerGroupPut // a group that joins cannot copy yet
}

// watchListing makes the handlers count ListingVersion, and keeps further groups from changing what they copy from the
// home group (One-Owner).
func (t *Tables) watchListing() {
	for kind, apply := range t.handlers {
		if !kind.ChangesListing() {
			continue
		}
		t.handlers[kind] = func(c command.Command, log command.Log) (command.Result, error) {
			if kind.HomeOnly() && t.Directory().Home != "" {
				return command.Result{Err: ErrHomeOnly}, nil
			}
			defer t.listingVersion.Add(1)
			return apply(c, log)
		}
	}
}

// OwnListing returns this group's listing. head has what only the node's settings say. former, which may be nil, spares
// the checksums of buckets that have not changed.
func (t *Tables) OwnListing(head command.ListingHead, former *Listing) *Listing {
	l, d := &Listing{Head: head}, t.Directory()
	settings, _ := t.Settings()
	l.Head.ID = settings.BrokerGroupID
	l.Head.RecordsBroadcasters = t.Level() >= command.LevelBroadcasters
	for _, n := range t.ServingNodes() {
		l.Head.Nodes = append(l.Head.Nodes, command.ListedNode{ID: n.ID, ClientAddr: n.ClientAddr, Number: n.Number})
	}
	var names []string
	for topic := range t.EachTopic {
		names = append(names, topic.TopicName)
	}
	for _, name := range names {
		if s, listed := t.OwnShare(name); listed {
			b := &l.Buckets[command.BucketOf(name)]
			b.Shares = append(b.Shares, s)
		}
	}
	t.listStarts(l)
	if d.Home == "" {
		l.Head.BrokerGroups = d.List
		t.listShared(l)
	}
	l.Head.Sum = checksum(l.Head)
	for i := range l.Buckets {
		b := &l.Buckets[i]
		b.Number = uint8(i)
		slices.SortFunc(b.Shares, func(x, y command.Share) int { return cmp.Compare(x.Topic, y.Topic) })
		switch old := &cmp.Or(former, &noListing).Buckets[i]; {
		case len(b.Shares)+len(b.Users)+len(b.Keys)+len(b.Quotas) == 0:
		case slices.Equal(b.Shares, old.Shares) && slices.Equal(b.Starts, old.Starts) &&
			slices.Equal(b.Keys, old.Keys) && slices.Equal(b.Quotas, old.Quotas) &&
			reflect.DeepEqual(b.Users, old.Users):
			*b = *old
		default:
			b.Sum = checksum(b)
		}
	}
	return l
}

// checksum is never 0.
func checksum(value any) uint64 {
	text, _ := json.Marshal(value) // numbers and texts cannot fail
	sum := sha256.Sum256(text)
	return binary.BigEndian.Uint64(sum[:]) | 1
}

func (t *Cluster) listShared(l *Listing) {
	t.userTable.mu.RLock()
	users := sortedValues(t.users)
	t.userTable.mu.RUnlock()
	for _, a := range users {
		b := &l.Buckets[command.BucketOf(a.Name)]
		b.Users = append(b.Users, a)
	}
	for _, q := range t.Quotas().All {
		b := &l.Buckets[command.BucketOf(q.Name)]
		b.Quotas = append(b.Quotas, q)
	}
	t.shared.mu.RLock()
	defer t.shared.mu.RUnlock()
	for _, namespace := range slices.Sorted(maps.Keys(t.shared.kv)) {
		keys := t.shared.kv[namespace]
		for _, key := range slices.Sorted(maps.Keys(keys)) {
			b := &l.Buckets[command.BucketOf(key)]
			b.Keys = append(b.Keys, command.KVPut{Namespace: namespace, Key: key, Value: keys[key]})
		}
	}
}

// CopyListing stores parts of another group's listing.
func (t *Tables) CopyListing(c command.ListingCopy) error {
	d := t.Directory()
	settings, _ := t.Settings()
	joins := c.Home && d.Home == ""
	switch err := checkCopy(c); {
	case err != nil:
		return err
	case c.BrokerGroup == settings.BrokerName || joins && len(d.List) > 0 ||
		!joins && c.Home != (c.BrokerGroup == d.Home):
		return fmt.Errorf("broker group %s cannot take this listing of %s", settings.BrokerName, c.BrokerGroup)
	}
	if t.Level() < command.LevelBroadcasters {
		omitBroadcasters(c)
	}
	if c.Home {
		t.copyShared(c.Buckets, joins)
	}
	if t.changeDirectory(d.with(c)); joins {
		t.listingVersion.Add(1)
	}
	t.followClosings(c)
	return nil
}

// copyShared replaces what the shared tables have in some buckets, or in all.
func (t *Cluster) copyShared(buckets []command.ListingBucket, all bool) {
	var numbers [command.ListingBuckets]bool
	var from command.ListingBucket
	for _, b := range buckets {
		numbers[b.Number] = true
		from.Users, from.Keys = append(from.Users, b.Users...), append(from.Keys, b.Keys...)
		from.Quotas = append(from.Quotas, b.Quotas...)
	}
	replaced := func(name string) bool { return all || numbers[command.BucketOf(name)] }
	t.userTable.replace(replaced, from.Users)
	t.shared.replace(replaced, from.Keys)
	t.quotas.replace(replaced, from.Quotas)
}

// replace leaves the version alone if no user changes: most copies are about topics, and a new version makes every
// connection look its user up again.
func (t *userTable) replace(replaced func(name string) bool, accounts []command.Account) {
	t.mu.Lock()
	defer t.mu.Unlock()
	next := maps.Clone(t.users)
	maps.DeleteFunc(next, func(name string, _ command.Account) bool { return replaced(name) })
	for _, a := range accounts {
		next[a.Name] = a
	}
	if !maps.EqualFunc(next, t.users, sameAccount) {
		t.usersChangedLocked(t.usersData.Timestamp)
		t.users = next
	}
}

// sameAccount compares what is stored, in which an empty list and none are the same (Deterministic-Apply).
func sameAccount(a, b command.Account) bool {
	return reflect.DeepEqual(a, b) || checksum(a) == checksum(b)
}

func (t *keyTable) replace(replaced func(key string) bool, keys []command.KVPut) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, namespace := range t.kv {
		maps.DeleteFunc(namespace, func(key, _ string) bool { return replaced(key) })
	}
	for _, k := range keys {
		t.putLocked(k.Namespace, k.Key, k.Value)
	}
}

func (p *quotaPart) replace(replaced func(name string) bool, quotas []command.Quota) {
	next := byName(slices.DeleteFunc(slices.Clone(p.load().All),
		func(q command.Quota) bool { return replaced(q.Name) }),
		func(q command.Quota) string { return q.Name })
	for _, q := range quotas {
		next[q.Name] = q
	}
	if all := sortedValues(next); !slices.Equal(all, p.load().All) {
		p.current.Store(newQuotas(all))
	}
}
