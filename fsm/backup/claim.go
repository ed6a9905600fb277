package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"raftmq/fsm/clusterid"
	"raftmq/fsm/objects"
)

// conflict is the error about a target whose content does not fit the cluster. Only an operator knows which of the two
// is right, and says so with Transfer.NewGeneration.
type conflict struct{ text string }

func (c *conflict) Error() string { return c.text }

func isConflict(err error) bool { return errors.As(err, new(*conflict)) }

// claim decides whether the present moment may be added to the target, and to which generation. It writes nothing
// before it has decided (Copy-Harms-Nothing).
func (t *Transfer) claim(ctx context.Context) (err error) {
	if t.has.claimed {
		return t.checkMounted(ctx)
	}
	points := t.has.points
	if len(points) == 0 {
		if points, err = t.owner(ctx); err != nil {
			return err
		}
	}
	for _, p := range points {
		// With two clusters in a target, a restore could not tell which restore point is the newest.
		if !clusterid.Related(p.BrokerGroupID, t.m.BrokerGroupID) {
			return &conflict{text: fmt.Sprintf("%s holds a backup of cluster %s, this is %s (%s): name another folder "+
				"or prefix", t.To.Where(""), p.BrokerGroupID, t.m.ClusterName, t.m.BrokerGroupID)}
		}
	}
	t.generation = generationOf(t.m.BrokerGroupID, points, t.wroteBefore())
	if len(points) == 0 {
		err = t.claimEmpty(ctx)
	} else {
		err = t.claimUsed(ctx, points)
	}
	if err != nil {
		return err
	}
	if len(t.has.points) == 0 && !t.Manual {
		t.generation = t.aboveTier(t.generation)
	}
	t.has.claimed, t.claimedBefore = true, true
	t.expected = ""
	return nil
}

func (t *Transfer) claimEmpty(ctx context.Context) error {
	if t.claimedBefore || t.isClaimedPlace() {
		if !t.NewGeneration {
			return t.emptied()
		}
		t.beginGeneration(t.generation)
	}
	return t.m.Claim(ctx, t.To)
}

func (t *Transfer) claimUsed(ctx context.Context, points []Point) error {
	err := t.checkHistory(ctx, points)
	if t.NewGeneration && (isConflict(err) || err == nil && t.checkNewest() != nil) {
		t.beginGeneration(continueAbove(points[len(points)-1].BrokerGroupID, t.generation, t.m.BrokerGroupID))
	} else if err != nil {
		return err
	} else if t.isStale(points) {
		if !t.NewGeneration {
			return t.stale()
		}
		t.beginGeneration(t.generation)
	}
	if folder, ok := t.commandsFolder(); ok {
		return t.adopt(ctx, folder)
	}
	return nil
}

// beginGeneration resolves a conflict. In the place of a continuous backup the first restore point belongs to the
// leader, which would otherwise never prune it.
func (t *Transfer) beginGeneration(id string) {
	if claimed := t.claimedGeneration(); t.isClaimedPlace() && !owns(id, claimed) {
		id = continueAbove(claimed, claimed, t.m.BrokerGroupID) // The place would otherwise stay stale.
	}
	if t.isClaimedPlace() || t.has.isContinuous() {
		t.Manual, t.Keep = false, nil
		id = t.aboveTier(id)
	}
	t.generation, t.Began = id, clusterid.Generation(id)
}

// isClaimedPlace reports whether the tables name the target as the place of the continuous backup. The claim of a
// former generation counts, since a recovery or a restore with --replace continues the backup.
func (t *Transfer) isClaimedPlace() bool {
	claim := t.m.Saved.Tables.BackupClaim()
	return clusterid.Related(claim.BrokerGroupID, t.m.BrokerGroupID) &&
		path.Clean(claim.Place) == path.Clean(t.To.Where(""))
}

// wroteBefore reports whether this Transfer, or a leader with the broker group's present id, has used the target.
func (t *Transfer) wroteBefore() bool {
	return t.claimedBefore || t.isClaimedPlace() && t.m.Saved.Tables.BackupClaim().BrokerGroupID == t.m.BrokerGroupID
}

// isStale reports whether the claimed place lacks the restore point of the claim and all later restore points. It is
// then another folder under the same path, or a copy that is not complete.
func (t *Transfer) isStale(points []Point) bool {
	generation, index := t.claimedGeneration(), t.m.Saved.Tables.BackupClaim().RaftIndex
	return t.isClaimedPlace() && !slices.ContainsFunc(points, func(p Point) bool {
		return clusterid.Succeeds(p.BrokerGroupID, generation) || p.BrokerGroupID == generation && p.RaftIndex >= index
	})
}

// claimedGeneration returns the id in the name of the claim's restore point.
func (t *Transfer) claimedGeneration() string {
	claim := t.m.Saved.Tables.BackupClaim()
	return cmp.Or(claim.Generation, claim.BrokerGroupID)
}

func (t *Transfer) stale() error {
	return &conflict{text: fmt.Sprintf("%s lacks the latest restore points that this cluster has written there, so "+
		"nothing is written or deleted. Mount its volume, or finish copying the backup. If those restore points are "+
		"lost, continue with: %s", t.To.Where(""), t.Remedy)}
}

// checkMounted returns an error if a claimed folder has vanished, or another folder has taken its path. A write would
// go to the local disk.
func (t *Transfer) checkMounted(ctx context.Context) error {
	folder, ok := t.To.(objects.Folder)
	if !ok {
		return nil
	}
	list, err := folder.List(ctx, "")
	if err != nil {
		return err
	}
	for _, o := range list {
		if o.Name == ClusterFile || o.Name == ManifestFile || o.Name == pointDir {
			return t.checkExpected(ctx)
		}
	}
	return t.emptied()
}

// checkExpected returns an error if the leader's last restore point is gone. The next list decides what that means.
func (t *Transfer) checkExpected(ctx context.Context) error {
	if t.Manual || t.expected == "" {
		return nil
	}
	_, err := t.To.Get(ctx, t.expected, 0, 1)
	if errors.Is(err, os.ErrNotExist) {
		return t.stale()
	}
	return err
}

func (t *Transfer) emptied() error {
	return &conflict{text: fmt.Sprintf("%s held the backup of this cluster and is empty now, so nothing is written "+
		"there. Mount its volume, or check the bucket's settings. If the backup was deleted, begin again with: %s",
		t.To.Where(""), t.Remedy)}
}

// checkNewest returns an error if a restore would prefer the points of another cluster. A site that is cut off can
// learn only here that it was replaced. Its messages may be wanted, so it continues to write and deletes nothing.
func (t *Transfer) checkNewest() error {
	if len(t.has.points) == 0 {
		return nil
	}
	newest := t.has.points[len(t.has.points)-1].BrokerGroupID
	if owns(t.generation, newest) {
		return nil
	}
	return &conflict{text: fmt.Sprintf("cluster %s has replaced this one in %s, so a restore takes this cluster's "+
		"restore points only with --point. Stop the cluster that you give up, and move its data folders aside. If "+
		"you keep this cluster, then run: %s", newest, t.To.Where(""), t.Remedy)}
}

// owner returns whose a target without points is, or nothing if the target is new. The result is the backup of an
// earlier release, or else one point without a name.
func (t *Transfer) owner(ctx context.Context) ([]Point, error) {
	for _, name := range []string{ManifestFile, ClusterFile} {
		m, err := ReadManifest(ctx, t.To, name)
		switch {
		case err == nil && name == ManifestFile:
			return []Point{m.point(name, true)}, nil
		case err == nil:
			return []Point{m.point("", true)}, nil
		case !errors.Is(err, os.ErrNotExist):
			return nil, err
		}
	}
	for _, dir := range []string{"", LogDir, pieceDir, pointDir} {
		list, err := t.To.List(ctx, dir)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(list, isForeign) {
			return nil, fmt.Errorf("%s is not empty and holds no backup: name a new folder or prefix", t.To.Where(""))
		}
	}
	return nil, t.checkTierOwner(ctx)
}

// isForeign reports whether an object is more than what a new volume has, or an interrupted command leaves.
func isForeign(o objects.Object) bool {
	_, isPiece := parsePiece(o.Name)
	return !isPiece && !strings.HasPrefix(o.Name, probePrefix) && o.Name != objects.TierDir &&
		!slices.Contains([]string{LogDir, pieceDir, pointDir, groupDir, ClusterFile + objects.Unfinished, "lost+found"},
			o.Name)
}
