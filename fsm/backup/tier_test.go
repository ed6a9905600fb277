package backup

import (
	"testing"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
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

func TestOnlyABackupInAnotherPlaceLeavesTieredMessagesBehind(t *testing.T) {
	c, bucket := newCluster(), newMemory()
	c.level = command.LevelTier
	c.claim = []command.Change{metadata.BackupClaim{BrokerGroupID: c.id, Place: bucket.Where("")}.Put()}
	m, err := c.Start(t.Context())
	must(t, err)
	beside, elsewhere := &Transfer{To: bucket, m: m}, &Transfer{To: objects.Folder(t.TempDir()), m: m}
	if elsewhere.LeavesTierBehind() {
		t.Error("a cluster without tiered messages leaves some behind")
	}
	o := &command.Offload{Segment: &command.TieredSegment{}, Kept: map[string][]command.QueuePart{"T": {{To: 1}}}}
	must(t, m.Saved.Tables.Offload(command.LogTrim{MinOffset: c.segment, Offload: o}, 0, c.segment+1))
	if in, out := beside.LeavesTierBehind(), elsewhere.LeavesTierBehind(); in || !out {
		t.Errorf("a backup in the bucket leaves them behind: %t; a backup elsewhere does: %t", in, out)
	}
}
