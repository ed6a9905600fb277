package e2e

import (
	"testing"
	"time"

	"raftmq/jepsen"
)

// A few planted bugs are found, and the same runs without them are clean: the harness would notice.
// `chaos prove` plants all of them.
func TestPlantedBugsAreFound(t *testing.T) {
	nightly(t)
	t.Parallel()
	// true: run without it as well
	quick := map[string]bool{"store-twice": false, "half-batch": false, "skip-raft-sync": true}
	for _, proof := range jepsen.Proofs() {
		control, ok := quick[proof.Bug]
		if !ok {
			continue
		}
		delete(quick, proof.Bug)
		t.Run(proof.Bug, func(t *testing.T) {
			t.Parallel()
			proof.Time = min(proof.Time, 8*time.Second)
			p := &jepsen.Prover{
				Binary:  serverBin(t),
				Dir:     t.TempDir(),
				Tries:   2,
				Seed:    1,
				Control: control,
				Logf:    t.Logf,
			}
			// Each phase of a run has its own time limit. The build has none, because it competes with all other tests.
			got, err := p.Prove(t.Context(), proof)
			if err != nil {
				t.Fatal(err)
			}
			if !got.Found {
				t.Errorf("not found in %d runs; what was found instead: %q", got.Tries, got.Got)
			}
			if len(got.Clean) > 0 {
				t.Errorf("without the bug: %q", got.Clean)
			}
		})
	}
	if len(quick) > 0 {
		t.Errorf("no proofs for %v", quick)
	}
}
