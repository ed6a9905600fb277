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

// LeavesTierBehind reports whether the last Run has written a restore point whose tiered messages are in another place.
func (t *Transfer) LeavesTierBehind() bool {
	return len(t.m.Saved.Tables.Tier().Segments) > 0 && !t.isClaimedPlace()
}
