package replica

import (
	"testing"

	"raftmq/transport/api"
)

// A leader must not wait with its deletion for a voter to which it would not hand over.
func TestWhichVoterSucceedsAFullLeader(t *testing.T) {
	deletesAbove := func(percent int) *api.DiskOutlook { return &api.DiskOutlook{Deletes: true, LimitPercent: percent} }
	for name, c := range map[string]struct {
		level                            int
		used                             float64
		disk                             *api.DiskOutlook
		isMajorityFull, isSafe, hasSpace bool
	}{
		"this release, nearly full":    {8, 0.88, deletesAbove(85), true, true, false},
		"this release, with space":     {8, 0.80, deletesAbove(78), false, true, true},
		"0.5, nearly full":             {7, 0.86, deletesAbove(85), false, false, false},
		"0.5, with space":              {7, 0.80, deletesAbove(85), false, true, true},
		"0.5, with a higher limit":     {7, 0.88, deletesAbove(94), false, true, false},
		"0.5, with a lower limit":      {7, 0.81, deletesAbove(78), false, false, false},
		"0.5, without early deletion":  {7, 0.88, &api.DiskOutlook{LimitPercent: 90}, true, true, false},
		"0.5, beside a full majority":  {7, 0.80, deletesAbove(85), true, false, false},
		"0.5, empty beside full disks": {7, 0.40, deletesAbove(85), true, true, true},
		"0.1, nearly full":             {2, 0.86, nil, false, false, false},
		"0.1, with space":              {2, 0.80, nil, false, true, true},
	} {
		rules := diskRules{maxUsedPercent: 75, forciblyPercent: 85, isMajorityFull: c.isMajorityFull}
		s := &api.NodeStatus{Level: c.level, DiskRatio: c.used, Disk: c.disk}
		isSafe, hasSpace := rules.isSafeSuccessor(s), rules.hasSpace(s)
		if isSafe != c.isSafe || hasSpace != c.hasSpace {
			t.Errorf("%s: safe is %t and space is %t, want %t and %t", name, isSafe, hasSpace, c.isSafe, c.hasSpace)
		}
	}
}
