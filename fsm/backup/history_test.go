package backup

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/objects"
)

// snapshot returns a cluster that starts from a copy of c's data folders, and gets other messages from then on.
func (c *cluster) snapshot() *cluster {
	c.mu.Lock()
	defer c.mu.Unlock()
	return &cluster{id: c.id, segment: c.segment, log: slices.Clone(c.log), min: c.min, index: c.index, now: c.now,
		level: c.level, claim: c.claim, salt: c.salt + 1}
}

// readOnly fails the test if a cluster that must not change the target tries to.
type readOnly struct {
	objects.Target
	t *testing.T
}

func (r readOnly) Put(ctx context.Context, name string, _ []byte) error { return r.Delete(ctx, name) }

func (r readOnly) Delete(_ context.Context, name string) error {
	r.t.Errorf("%s is changed", name)
	return nil
}

func healthy(t *testing.T, b *Continuous) {
	t.Helper()
	if s := b.Status(); s.Age < 0 || s.Err != nil {
		t.Fatalf("the backup is not healthy: %+v", s)
	}
}

func alarmed(t *testing.T, b *Continuous, want string) {
	t.Helper()
	if s := b.Status(); s.Age >= 0 || !strings.Contains(fmt.Sprint(s.Err), want) {
		t.Fatalf("%+v, want an unknown age and %q", s, want)
	}
}

// restores checks that a choice gives a cluster's whole log.
func restores(t *testing.T, from objects.Target, choice Choice, c *cluster) {
	t.Helper()
	if _, log, err := read(t.Context(), from, choice); err != nil || !bytes.Equal(log, c.log[c.min:]) {
		t.Fatalf("a restore of %+v gives %d bytes that are not the cluster's %d: %v", choice, len(log), len(c.log), err)
	}
}

func beginGeneration(t *testing.T, c *cluster, to objects.Target) uint64 {
	t.Helper()
	run := &Transfer{From: c, To: to, Manual: true, NewGeneration: true}
	_, err := run.Run(t.Context())
	must(t, err)
	return run.Began
}

// Copy-Harms-Nothing: however far a cluster has come since its rollback, it changes nothing until an operator says so.
func TestRollback(t *testing.T) {
	for name, since := range map[string]struct{ entries, size int }{
		"still behind": {0, 0}, "more entries": {100, 0}, "more entries and messages": {100, 200},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				original, to := newCluster(), newMemory()
				b, stop := lead(t, original, to, 0)
				pass(original, 10, true)
				back := original.snapshot()
				pass(original, 20, true)
				abandoned, before := b.Status().Point, maps.Clone(to.objects)
				stop()
				for range since.entries {
					back.grow(0, since.size)
				}
				b, _ = lead(t, back, to, 0)
				pass(back, 200, true)
				alarmed(t, b, "rolled back")
				if _, err := (&Transfer{From: back, To: to, Manual: true}).Run(t.Context()); !isConflict(err) {
					t.Errorf("the command: %v", err)
				}
				if !maps.EqualFunc(before, to.objects, bytes.Equal) {
					t.Fatalf("the backup was changed: %q", to.names(""))
				}

				first, again := beginGeneration(t, back, to), beginGeneration(t, back, to)
				if first != 2 || again != 0 {
					t.Errorf("generation %d, and %d when the command is repeated", first, again)
				}
				pass(back, 30, true)
				pass(back, 10, false)
				healthy(t, b)
				restores(t, to, Choice{}, back)
				restores(t, to, Choice{Point: abandoned}, original)
			})
		})
	}
}

// A clone of an idle cluster has all of its messages. The renewals of the claim still tell them apart, for ever.
func TestCloneOfAnIdleCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		original, to := newCluster(), newMemory()
		original.level = command.LevelBackupClaims
		b, _ := lead(t, original, to, 0)
		pass(original, 10, true)
		clone := original.snapshot()
		pass(original, 70, false)
		for range 100 {
			clone.grow(0, 200)
		}
		clone.min = 4 * clone.segment // Nothing is left to compare with the original's messages.
		cloned, _ := lead(t, clone, readOnly{to, t}, 0)
		pass(clone, 200, true)
		alarmed(t, cloned, "a clone uses the same place")
		healthy(t, b)
		restores(t, to, Choice{}, original)
	})
}

// A clone that starts while it equals the original cannot be told from it. Both stop, and neither deletes the other's
// messages.
func TestTwoEqualClustersNoticeEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		original, to := newCluster(), newMemory()
		b, _ := lead(t, original, to, 0)
		pass(original, 10, true)
		clone := original.snapshot()
		cloned, _ := lead(t, clone, to, 0)
		for range 100 {
			clone.grow(0, 300)
			pass(original, 1, true)
		}
		alarmed(t, b, "a clone")
		alarmed(t, cloned, "a clone")
		for _, name := range to.names(pointDir) {
			_, _, err := read(t.Context(), to, Choice{Point: filepath.Base(name)})
			must(t, err)
		}
		beginGeneration(t, original, to)
		pass(original, 20, false)
		healthy(t, b)
		alarmed(t, cloned, "a clone")
		restores(t, to, Choice{}, original)
	})
}

func TestARehearsalIsUndone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		original, to := newCluster(), newMemory()
		b, stop := lead(t, original, to, time.Hour)
		pass(original, 10, true)
		rehearsal := original.snapshot()
		rehearsal.id = "c1-2-ab"
		rehearsed, stopRehearsal := lead(t, rehearsal, to, time.Hour)
		pass(original, 70, true)
		alarmed(t, b, "has replaced this one")
		meanwhile, then := original.snapshot(), time.Now()
		pass(original, 5, true)
		beginGeneration(t, original, to)
		pass(original, 80, false)
		healthy(t, b)
		alarmed(t, rehearsed, "has replaced this one")
		restores(t, to, Choice{}, original)
		restores(t, to, Choice{At: then}, meanwhile)
		stopRehearsal()
		stop()

		// "cluster recover" gives an id of generation 2, although the backup is at generation 3.
		recovered := original.snapshot()
		recovered.id = "c1-2-cd"
		b, _ = lead(t, recovered, to, 0)
		pass(recovered, 100, true)
		healthy(t, b)
		restores(t, to, Choice{}, recovered)
	})
}

func TestMissingMount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dir := newCluster(), filepath.Join(t.TempDir(), "share")
		c.level = command.LevelBackupClaims
		b, stop := lead(t, c, objects.Folder(dir), 0)
		pass(c, 25, true)
		must(t, os.Rename(dir, dir+".away"))
		pass(c, 10, true)
		alarmed(t, b, "is empty now")
		stop()
		b, _ = lead(t, c, objects.Folder(dir), 0)
		alarmed(t, b, "is empty now")
		withSlash := &Transfer{From: c, To: objects.Folder(dir + "/"), Manual: true}
		if _, err := withSlash.Run(t.Context()); !isConflict(err) {
			t.Errorf("the command: %v", err)
		}
		must(t, os.Rename(dir+".away", dir)) // It fails if anything was written to the local disk.
		pass(c, 7, false)
		healthy(t, b)
		restores(t, objects.Folder(dir), Choice{}, c)

		must(t, os.RemoveAll(dir))
		pass(c, 10, true)
		alarmed(t, b, "is empty now")
		beginGeneration(t, c, objects.Folder(dir))
		pass(c, 7, false)
		healthy(t, b)
		restores(t, objects.Folder(dir), Choice{}, c)
	})
}

func TestFormatsOfGenerationsAndClaims(t *testing.T) {
	id := continueAbove("123456789-2-ab", "123456789", "123456789")
	if c, _ := parseContinuation(id); id != "123456789-3-after1by1xe3069283" || c != (continuation{1, 1, "e3069283"}) {
		t.Errorf("%s is read as %+v", id, c)
	}
	want := command.KVPut{Namespace: "RAFTMQ_BACKUP", Key: "claim", Value: `{"clusterId":"c1","place":"/b","renewals":2}`}
	if got := (metadata.BackupClaim{BrokerGroupID: "c1", Place: "/b", Renewals: 2}).Put(); got != want {
		t.Errorf("%+v", got)
	}
}

func FuzzContinuation(f *testing.F) {
	f.Add("c1-3-after1by1xe3069283", "c1-2-ab")
	f.Fuzz(func(t *testing.T, newest, other string) {
		points := []Point{{BrokerGroupID: other}, {BrokerGroupID: newest}}
		if kept := withoutUndone(points); kept[len(kept)-1] != points[1] {
			t.Errorf("the newest restore point is left out: %+v", kept)
		}
		if got := generationOf(newest, points, false); got != newest {
			t.Errorf("%q continues in %q", newest, got)
		}
	})
}
