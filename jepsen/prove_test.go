package jepsen

import (
	"slices"
	"strings"
	"testing"

	"raftmq/jepsen/bugs"
	"raftmq/jepsen/checker"
	"raftmq/jepsen/storm"
)

// Each planted bug has a run that is to find it, by a check that the run makes. Only the check of Accounted-For has
// several bugs in one workload, for its states.
func TestProofs(t *testing.T) {
	var names []string
	by := map[string]string{}
	for _, p := range Proofs() {
		names = append(names, p.Bug)
		if other := by[p.Workload+p.By]; other != "" && p.Rule == "" {
			t.Errorf("%s and %s both prove %q", p.Bug, other, p.By)
		}
		by[p.Workload+p.By] = p.Bug
		checks := checker.Checks(p.Workload)
		if p.Workload == checker.Storm {
			checks = storm.Checks()
		}
		if !slices.Contains(checks, p.By) {
			t.Errorf("%s: %s has no check %q", p.Bug, p.Workload, p.By)
		}
		if !strings.HasSuffix(bugs.About(p.Bug), `; found by "`+p.Finding()+`".`) {
			t.Errorf("%s is found by %q, and its patch says: %s", p.Bug, p.Finding(), bugs.About(p.Bug))
		}
	}
	if slices.Sort(names); !slices.Equal(names, bugs.Names()) {
		t.Errorf("proofs of %q, patches of %q", names, bugs.Names())
	}
}
