package backup

import (
	"errors"
	"testing"

	"raftmq/fsm/clusterid"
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

// tierIn returns a value for cluster.tiered that offloads one segment in each of some generations.
func tierIn(swept bool, generations ...string) func(*metadata.Tables) error {
	return func(tables *metadata.Tables) (err error) {
		settings, _ := tables.Settings()
		for i, generation := range generations {
			from, to := int64(i)*settings.SegmentSize, int64(i+1)*settings.SegmentSize
			o := &command.Offload{
				From:    from,
				Segment: &command.TieredSegment{From: from, Generation: generation},
				Kept:    map[string][]command.QueuePart{"T": {{From: int64(i), To: int64(i + 1)}}},
			}
			err = errors.Join(err, tables.Offload(command.LogTrim{MinOffset: to, Offload: o}, from, to+1))
		}
		if swept {
			sweep := command.Command{Kind: command.KindTierSweep, Payload: []byte(`{"version":1}`)}
			result, failed := tables.Apply(sweep, nil)
			err = errors.Join(err, failed, result.Err)
		}
		return err
	}
}

// withTier returns a cluster whose log begins after two segments.
func withTier(tiered func(*metadata.Tables) error) *cluster {
	c := newCluster()
	c.level, c.tiered = command.LevelTier, tiered
	for range 3 {
		c.turnOver(0)
	}
	return c
}

func wantGeneration(t *testing.T, m *Manifest, generation uint64, manual bool) {
	t.Helper()
	p, _ := parsePoint(m.Point)
	if clusterid.Generation(p.BrokerGroupID) != generation || clusterid.First(p.BrokerGroupID) != "c1" ||
		p.Manual != manual {
		t.Errorf("the restore point is %s, want generation %d of c1 and manual %t", m.Point, generation, manual)
	}
}

func TestABackupThatBeginsAnewLiesAboveTheTieredMessages(t *testing.T) {
	here := metadata.SweepPermit{Generation: "c1", Place: newMemory().Where("")}
	elsewhere := metadata.SweepPermit{Generation: "c1", Place: "elsewhere"}
	for name, c := range map[string]struct {
		tiered func(*metadata.Tables) error
		permit metadata.SweepPermit
		manual bool
		want   uint64
	}{
		"nothing is tiered":             {nil, here, false, 1},
		"objects of its own generation": {tierIn(false, "c1"), elsewhere, false, 1},
		"objects of another cluster":    {tierIn(false, "c2-5-x"), elsewhere, false, 1},
		"objects of a later generation": {tierIn(false, "c1", "c1-3-x"), elsewhere, false, 4},
		"a command":                     {tierIn(false, "c1", "c1-3-x"), elsewhere, true, 1},
		"a permit for this place":       {tierIn(false, "c1"), here, false, 2},
		"only a sweep":                  {tierIn(true), here, false, 2},
	} {
		t.Run(name, func(t *testing.T) {
			source := withTier(c.tiered)
			source.claim = []command.Change{c.permit.Put()}
			wantGeneration(t, write(t, &Transfer{From: source, To: newMemory(), Manual: c.manual}), c.want, c.manual)
		})
	}
}

func TestANewGenerationInAnEmptiedPlaceLiesAboveTheTieredMessages(t *testing.T) {
	c, to := withTier(tierIn(false, "c1-3-x")), newMemory()
	c.claim = withBackupIn(to.Where("")).claim
	run := &Transfer{From: c, To: to, Manual: true, NewGeneration: true}
	wantGeneration(t, write(t, run), 4, false)
	if run.Began != 4 {
		t.Errorf("the command reports generation %d", run.Began)
	}
}

// A cluster that was restored under a new id still reads the objects of the original.
func TestATargetWithInheritedTieredMessagesBelongsToTheHeir(t *testing.T) {
	c, to := withTier(tierIn(false, "c2")), newMemory()
	must(t, to.Put(t.Context(), objects.TierDir+"/c2_00000000000000000000_0_00000000", nil))
	write(t, &Transfer{From: c, To: to})
	restores(t, to, Choice{}, c)
}
