package backup

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/command"
)

const goldenFork = `{"raftIndex":20,"raftTerm":3,"lastOwnPoint":"p"}`

func TestTheForkMarkerKeepsItsFormat(t *testing.T) {
	if got := (fork{RaftIndex: 20, RaftTerm: 3, LastOwn: "p"}).encode(); string(got) != goldenFork {
		t.Errorf("the marker is %s", got)
	}
}

func TestWhichRestorePointsAForkPutsInDoubt(t *testing.T) {
	for name, c := range map[string]struct {
		marker      string
		index, term uint64
		want        bool
	}{
		"before the fork":                  {goldenFork, 19, 3, false},
		"of the other cluster":             {goldenFork, 20, 3, true},
		"of a clone that wrote the marker": {goldenFork, 19, 4, true},
		"with a damaged marker":            {goldenFork[:30], 1, 1, true},
	} {
		m := &Moment{Manifest: &Manifest{RaftIndex: c.index}}
		m.Saved.Term = c.term
		if got := decodeFork([]byte(c.marker)).mayBeOfClone(m); got != c.want {
			t.Errorf("a restore point %s is in doubt: %v", name, got)
		}
	}
}

func FuzzForkMarker(f *testing.F) {
	f.Add([]byte(goldenFork))
	f.Fuzz(func(t *testing.T, object []byte) {
		decoded := decodeFork(object)
		if again := decodeFork(decoded.encode()); again != decoded {
			t.Errorf("%v has become %v", decoded, again)
		}
	})
}

// forked is a leader whose clone has started before the leader's next restore point, and has written two.
type forked struct {
	original, clone *cluster
	to              *memory
	leader          *Continuous
	lastOwn         string
	ofClone         []*Manifest
}

// newFork returns when the leader has found the clone's restore points. adjust may change the leader's settings.
func newFork(t *testing.T, manual bool, adjust func(*Config)) *forked {
	f := &forked{original: newCluster(), to: newMemory()}
	f.original.level = command.LevelTier
	f.original.grow(0, 100)
	cfg := configOf(f.original, f.to, 0, day)
	adjust(&cfg)
	f.leader, _ = leadWith(t, cfg)
	pass(f.original, 25, false)
	f.clone, f.lastOwn = f.original.snapshot(), f.leader.Status().Point
	f.clone.clock = time.Now
	for range 2 {
		f.clone.grow(0, 100)
		f.ofClone = append(f.ofClone, write(t, &Transfer{From: f.clone, To: f.to, Manual: manual}))
	}
	pass(f.original, 60, false)
	alarmed(t, f.leader, "a clone")
	return f
}

func TestALeaderMarksAForkOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFork(t, false, func(*Config) {})
		marker, err := f.to.Get(t.Context(), forkMarker("c1"), 0, maxForkMarker)
		must(t, err)
		if want := (fork{f.ofClone[0].RaftIndex, 1, f.lastOwn}); decodeFork(marker) != want {
			t.Errorf("the marker is %s, want %+v", marker, want)
		}
		written := f.to.watch("put", "")
		pass(f.original, 20, false)
		_, err = (&Transfer{From: f.clone, To: f.to}).Run(t.Context())
		if !isConflict(err) || !strings.Contains(err.Error(), "two copies of this cluster") {
			t.Errorf("the clone gets the error %v", err)
		}
		if names := written(); len(names) > 0 {
			t.Errorf("%q were written after the marker", names)
		}
	})
}

func TestARestorePointAfterAForkIsChosenOnlyByItsName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFork(t, false, func(*Config) {})
		_, err := Open(t.Context(), f.to, Choice{})
		if !errors.Is(err, errForked) || !strings.HasSuffix(err.Error(), f.lastOwn) {
			t.Errorf("the newest restore point gives the error %v", err)
		}
		restores(t, f.to, Choice{At: f.ofClone[0].Time.Add(-time.Second)}, f.original)
		newest := f.ofClone[1]
		restores(t, f.to, Choice{Point: newest.Point}, f.clone)

		f.to.hide(newest.Segments[len(newest.Segments)-1].Name)
		_, _, err = read(t.Context(), f.to, Choice{Point: newest.Point})
		if offer := fmt.Sprint(WithOffer(t.Context(), err)); !strings.HasSuffix(offer, "--point "+f.lastOwn) {
			t.Errorf("the offer is not the last restore point before the fork: %s", offer)
		}
	})
}

func TestNoForkIsMarkedWithoutProof(t *testing.T) {
	for name, c := range map[string]struct {
		manual bool
		adjust func(*Config)
	}{
		"the restore points are a command's": {true, func(*Config) {}},
		"the leader is deposed": {false, func(cfg *Config) {
			cfg.Commit = func(context.Context, ...command.Change) error { return errFault }
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			if markers := newFork(t, c.manual, c.adjust).to.names(forkMarker("c1")); len(markers) > 0 {
				t.Errorf("%s, and there is the marker %q", name, markers)
			}
		})
	}
}

// Copy-Harms-Nothing
func TestACopyThatIsRefusedAtItsStartMarksNoFork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		original, to := newCluster(), newMemory()
		original.level = command.LevelTier
		old := original.snapshot()
		original.grow(0, 100)
		write(t, &Transfer{From: original, To: to})
		b, _ := lead(t, old, readOnly{to, t}, 0)
		alarmed(t, b, "rolled back")
	})
}
