package metadata

import (
	"slices"
	"strings"

	"raftmq/fsm/command"
)

// RoutedShares divides a topic's shares into those whose addresses clients get, and those that are withdrawn because
// their broker groups are down. Together with StaysReadable, it decides Whole-List.
func (t *Tables) RoutedShares(topic string, down func(brokerGroup string) bool) (routed, left []command.Share) {
	shares := t.AppendShares(make([]command.Share, 0, 2), topic)
	isDown := func(s command.Share) bool { return down(s.BrokerGroup) }
	if len(shares) < 2 || down == nil || !slices.ContainsFunc(shares, isDown) {
		return shares, nil
	}
	_, ordered := t.OrderedQueues(topic)
	whole := ordered || slices.ContainsFunc(shares, func(s command.Share) bool { return !s.Optional })
	for _, s := range shares {
		// No key is hashed to a closed share, so its absence moves no key.
		if isDown(s) && (!whole || s.State == command.ShareClosed) {
			left = append(left, s)
		} else {
			routed = append(routed, s)
		}
	}
	if !slices.ContainsFunc(routed, func(s command.Share) bool { return !isDown(s) }) {
		return shares, nil
	}
	return routed, left
}

// applyLevel raises the feature level. Topics that were spread before command.LevelOutages get KeepQueuesAttribute,
// because their producers may rely on a list of queues that never changes.
func (t *Tables) applyLevel(r command.Raise) error {
	if t.Level() < command.LevelBroadcasters && r.Level >= command.LevelBroadcasters {
		t.directory.current.Store(t.Directory().outdated()) // The copies lack what omitBroadcasters has removed.
	}
	if t.Level() >= command.LevelOutages || r.Level < command.LevelOutages {
		return t.RaiseLevel(r)
	}
	for other := range t.EachOtherShare {
		if _, here := t.Topic(other.Topic); here {
			t.putAttribute(other.Topic, command.KeepQueuesAttribute, "true")
		}
	}
	return t.RaiseLevel(r)
}

func splitNames(text string) []string {
	if text == "" {
		return nil
	}
	return strings.Split(text, ",")
}

// closes returns Topic.Closes.
func (t *catalog) closes(topic string) []string {
	text, _ := t.own.get(ClosesNamespace, topic)
	return splitNames(text)
}

// applyClosings shows those of a topic's shares as closed that were closed while their broker groups were down.
func applyClosings(shares []command.Share) {
	for _, closer := range shares {
		names := splitNames(closer.Closes)
		for i := range shares {
			if slices.Contains(names, shares[i].BrokerGroup) {
				shares[i].State = command.ShareClosed
				shares[i].Perm &^= PermWrite
			}
		}
	}
}

// followClosings runs after a listing was copied. It closes the own shares that the listing asks to close, and removes
// the own requests that the listing's broker group has carried out (One-Owner).
func (t *Tables) followClosings(c command.ListingCopy) {
	if t.Level() < command.LevelOutages {
		return
	}
	settings, _ := t.Settings()
	for _, b := range c.Buckets {
		for _, s := range b.Shares {
			if slices.Contains(splitNames(s.Closes), settings.BrokerName) {
				t.closeOwnShare(s.Topic)
			}
		}
	}
	listing := t.Directory().Copy(c.BrokerGroup)
	for topic, text := range t.own.all(ClosesNamespace) {
		names := splitNames(text)
		at := slices.Index(names, c.BrokerGroup)
		share, exists := listing.Share(topic)
		if at < 0 || exists && share.State != command.ShareClosed {
			continue
		}
		if len(names) == 1 {
			_ = t.own.remove(ClosesNamespace, topic) // The key exists.
		} else {
			t.own.put(ClosesNamespace, topic, strings.Join(slices.Delete(names, at, at+1), ","))
		}
		t.listingVersion.Add(1)
	}
}

func (t *Tables) closeOwnShare(topic string) {
	if _, here := t.Topic(topic); here && t.closing(topic).State != command.ShareClosed {
		t.own.put(SharesNamespace, topic, Closing{State: command.ShareClosed}.text())
		t.listingVersion.Add(1)
	}
}
