package backup

import (
	"context"
	"path"
	"slices"
	"strings"

	"raftmq/fsm/objects"
)

// groupDir has a folder for each further broker group, which is a target of its own. The home group's backups are at
// the top, where they were while it was alone.
const groupDir = "groups"

// PlaceOf returns where a broker group keeps its backups, below the cluster's place. home may be "" for that group.
func PlaceOf(place, brokerGroup, home string) string {
	if home == "" || home == brokerGroup {
		return place
	}
	return GroupPlace(place, brokerGroup)
}

// GroupPlace is PlaceOf for a further broker group.
func GroupPlace(place, brokerGroup string) string {
	return strings.TrimSuffix(place, "/") + "/" + groupDir + "/" + brokerGroup
}

// FurtherGroups returns the sorted names of the further broker groups of a cluster's backup: those that have a folder,
// and those that should have one because the home group's newest point lists them.
func FurtherGroups(ctx context.Context, top objects.Target) (names []string, err error) {
	folders, err := top.List(ctx, groupDir)
	for _, o := range folders {
		names = append(names, path.Base(o.Name))
	}
	if b, err := Open(ctx, top, Choice{}); err == nil && b.Saved.Tables.Directory().Home == "" {
		names = slices.DeleteFunc(append(names, b.Saved.Tables.Directory().Names()...),
			func(name string) bool { return name == b.BrokerName })
	}
	slices.Sort(names)
	return slices.Compact(names), err
}
