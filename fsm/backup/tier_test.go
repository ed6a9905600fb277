package backup

import (
	"testing"

	"raftmq/fsm/objects"
)

func TestATargetWithOnlyTieredMessagesBelongsToTheirCluster(t *testing.T) {
	for generation, own := range map[string]bool{"c1": true, "c1-2-x": true, "c2": false} {
		to, c := objects.Folder(t.TempDir()), newCluster()
		must(t, to.Put(t.Context(), objects.TierDir+"/"+generation+"_00000000000000000000_0_00000000", nil))
		c.grow(0, 100)
		if _, err := (&Transfer{From: c, To: to}).Run(t.Context()); (err == nil) != own {
			t.Errorf("beside an object of %s: %v", generation, err)
		}
	}
}
