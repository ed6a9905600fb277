package backup

import (
	"context"
	"fmt"
	"path"
	"strings"

	"raftmq/fsm/clusterid"
	"raftmq/fsm/objects"
)

// checkTierOwner returns an error if a target without a backup has only tiered messages of another cluster. The
// cluster's own objects are there when an operator has copied only them, or has deleted the backup.
func (t *Transfer) checkTierOwner(ctx context.Context) error {
	list, err := t.To.List(ctx, objects.TierDir)
	if err != nil || len(list) == 0 {
		return err
	}
	own := map[string]bool{clusterid.First(t.m.BrokerGroupID): true}
	for _, row := range t.m.Saved.Tables.Tier().Segments {
		own[clusterid.First(row.Generation)] = true
	}
	for _, o := range list {
		if generation, _, _ := strings.Cut(path.Base(o.Name), "_"); own[clusterid.First(generation)] {
			return nil
		}
	}
	return fmt.Errorf("%s holds tiered messages of another cluster: name a new folder or prefix", t.To.Where(""))
}

// aboveTier returns the generation in which a continuous backup begins anew. It is id, or a higher generation if id
// would not inherit the cluster's tiered objects, or would fit the sweep's permit. The place may still lack restore
// points that need these objects.
func (t *Transfer) aboveTier(id string) string {
	tier, permit := t.m.Saved.Tables.Tier(), t.m.Saved.Tables.SweepPermit()
	if len(tier.Segments) == 0 && tier.Sweep.Version == 0 {
		return id
	}
	used := []string{t.claimedGeneration(), permit.Generation}
	if len(tier.Segments) > 0 {
		used = append(used, tier.Segments[len(tier.Segments)-1].Generation)
	}
	for _, former := range used {
		if clusterid.Related(id, former) && !owns(id, former) {
			id = continueAbove(former, former, t.m.BrokerGroupID)
		}
	}
	if id == permit.Generation && path.Clean(permit.Place) == path.Clean(t.To.Where("")) {
		return continueAbove(id, id, t.m.BrokerGroupID)
	}
	return id
}

// LeavesTierBehind reports whether the last Run has written a restore point whose tiered messages are in another place.
func (t *Transfer) LeavesTierBehind() bool {
	return len(t.m.Saved.Tables.Tier().Segments) > 0 && !t.isClaimedPlace()
}
