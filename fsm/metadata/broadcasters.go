package metadata

import (
	"fmt"
	"slices"
	"strings"

	"raftmq/fsm/command"
)

// Broadcasters returns the consumer groups that command.BroadcasterAdd has recorded for this share of a topic, sorted.
func (t *catalog) Broadcasters(topic string) []string {
	text, _ := t.own.get(BroadcastersNamespace, topic)
	return splitNames(text)
}

// LacksBroadcaster reports whether a consumer group can be recorded for a topic, and is not recorded yet.
func (t *catalog) LacksBroadcaster(topic, group string) bool {
	settings, _ := t.Settings()
	_, exists := t.Topic(topic)
	return t.Level() >= command.LevelBroadcasters && exists && ofApplication(settings, topic) &&
		!slices.Contains(t.Broadcasters(topic), group)
}

func (t *catalog) addBroadcaster(add command.BroadcasterAdd) error {
	if _, exists := t.Group(add.Group); !exists {
		return fmt.Errorf("%w: %s", ErrNoGroup, add.Group)
	}
	for _, topic := range add.Topics {
		if t.LacksBroadcaster(topic, add.Group) {
			t.putBroadcasters(topic, append(t.Broadcasters(topic), add.Group))
		}
	}
	return nil
}

func (t *catalog) dropBroadcaster(group string) {
	for topic, text := range t.own.all(BroadcastersNamespace) {
		groups := splitNames(text)
		if at := slices.Index(groups, group); at >= 0 {
			t.putBroadcasters(topic, slices.Delete(groups, at, at+1))
		}
	}
}

func (t *catalog) putBroadcasters(topic string, groups []string) {
	if len(groups) == 0 {
		_ = t.own.remove(BroadcastersNamespace, topic) // Most topics have no record.
		return
	}
	slices.Sort(groups)
	t.own.put(BroadcastersNamespace, topic, strings.Join(groups, ","))
}

// AllRecordBroadcasters reports whether all broker groups have command.LevelBroadcasters. Until then, some name servers
// do not know the records, so no route may depend on the records.
func (t *Tables) AllRecordBroadcasters() bool {
	for _, listing := range t.Directory().copies {
		if !listing.Head.RecordsBroadcasters {
			return false
		}
	}
	return t.Level() >= command.LevelBroadcasters
}

// StaysReadable reports whether all clients keep the queues of a topic's withdrawn shares for reading (Whole-List).
func (t *Tables) StaysReadable(topic string) bool {
	return t.AllRecordBroadcasters() &&
		slices.ContainsFunc(t.Shares(topic), func(s command.Share) bool { return s.HasBroadcasters })
}

// omitBroadcasters removes from a copy what a replica without command.LevelBroadcasters would not store
// (Deterministic-Apply).
func omitBroadcasters(c command.ListingCopy) {
	if c.Head != nil {
		c.Head.RecordsBroadcasters = false
	}
	for _, b := range c.Buckets {
		for i := range b.Shares {
			b.Shares[i].HasBroadcasters = false
		}
	}
}

// outdated returns a directory whose checksums match no listing, so that the leader copies all listings again.
func (d *Directory) outdated() *Directory {
	const noChecksum = 2 // All checksums are odd, and 0 stands for an empty part.
	next := d.changed()
	for name, former := range d.copies {
		listing := *former
		listing.Head.Sum = noChecksum
		for i := range listing.Buckets {
			if listing.Buckets[i].Sum != 0 {
				listing.Buckets[i].Sum = noChecksum
			}
		}
		next.copies[name] = &listing
	}
	return next.settled()
}
