package tier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/fsm/backup"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/objects"

	"github.com/hashicorp/go-hclog"
)

var (
	rivalKinds     = []string{"clone", "rehearsal", "drill"}
	originalStates = []string{"idle", "stopped", "cut off"}
)

// link is a connection to the bucket that fails while its site is cut off.
type link struct {
	objects.Target
	site *site
}

var errCutOff = errors.New("the bucket cannot be reached")

func (l link) Put(ctx context.Context, name string, data []byte) error {
	if l.site.cutOff.Load() {
		return errCutOff
	}
	return l.Target.Put(ctx, name, data)
}

func (l link) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	if l.site.cutOff.Load() {
		return nil, errCutOff
	}
	return l.Target.Get(ctx, name, offset, length)
}

func (l link) List(ctx context.Context, dir string) ([]objects.Object, error) {
	if l.site.cutOff.Load() {
		return nil, errCutOff
	}
	return l.Target.List(ctx, dir)
}

func (l link) Delete(ctx context.Context, name string) error {
	if l.site.cutOff.Load() {
		return errCutOff
	}
	return l.Target.Delete(ctx, name)
}

// resume is "bucket resume-sweep". It is refused while the backup has a conflict.
func (w *world) resume() {
	if err := w.production.sweeper.Resume(w.Context()); err != nil {
		w.Log(err)
	}
}

// runRival runs a copy that may write, has a short time to keep and a wrong clock, and needs no tiered message. The
// original then takes the bucket back.
func (w *world) runRival(kind, state string) {
	original, rival := w.production, w.snapshot()
	if kind != "clone" {
		rival = w.restore(kind == "rehearsal")
	}
	original.cutOff.Store(state == "cut off")
	if state == "stopped" {
		original.stop()
		original.firstTerm.Store(0)
	}
	rival.keep = modelInterval
	rival.skew.Store((w.Int64N(3) - 1) * 400 * int64(day))
	w.lead(rival, w.bucket)
	w.cut(rival, "A", 0)
	w.must(rival.commit(w.Context(), command.TopicDelete{Topic: "B"}))
	for range 2 {
		w.pass(2 * modelKeep)
		w.wantObjects("the original", w.needed(original.tables, original.low))
		w.lead(rival, w.bucket)
	}
	rival.stop()
	original.cutOff.Store(false)
	w.lead(original, w.bucket)
	w.backUp(true)
	w.pass(modelKeep)
}

func (w *world) runAnyRival() {
	w.runRival(rivalKinds[w.IntN(len(rivalKinds))], originalStates[w.IntN(len(originalStates))])
}

// Copy-Harms-Nothing.
func TestACopyDeletesNothingThatTheOriginalNeeds(t *testing.T) {
	for _, kind := range rivalKinds {
		for seed, state := range originalStates {
			t.Run(kind+" while "+state, func(t *testing.T) {
				withWorld(t, uint64(seed), func(w *world) {
					w.offload(w.production)
					w.offload(w.production)
					w.runRival(kind, state)
					w.wantWhole()
				})
			})
		}
	}
}

func TestARehearsalFromBeforeTieredStorageDeletesNothing(t *testing.T) {
	withWorld(t, 0, func(w *world) {
		rehearsal := w.newSite("c-2-rehearsal")
		w.offload(w.production)
		w.production.stop()
		w.lead(rehearsal, w.bucket)
		w.pass(5 * modelKeep)
		w.wantWhole()
	})
}

func TestTheSweepPausesUntilAnOperatorResumesIt(t *testing.T) {
	for name, event := range map[string]func(*world){
		"after a restart of all nodes": func(w *world) { w.production.firstTerm.Store(0) },
		"in another place":             func(w *world) { w.bucket.name = "moved" },
		"at another endpoint":          func(w *world) { w.production.endpoint = "https://other" },
		"after a new beginning in an emptied place": func(w *world) {
			w.keepOnlyTier()
			w.backUp(true)
		},
		"after a new beginning in a stale place": func(w *world) {
			w.deleteFolders(objects.PointDir)
			w.backUp(true)
		},
		"after a return to an emptied place": func(w *world) {
			w.bucket.name = "moved"
			w.lead(w.production, w.bucket)
			w.pass(2 * modelInterval)
			w.production.stop()
			w.bucket.name = "bucket"
			w.keepOnlyTier()
		},
		"in a new generation": func(w *world) {
			w.lead(w.restore(true), w.bucket).stop()
			w.backUp(true)
		},
		"with tiered segments and no permit": func(w *world) {
			put := w.production.tables.SweepPermit().Put()
			put.Value = "{}"
			w.must(w.production.commit(w.Context(), put))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withWorld(t, 0, func(w *world) {
				_, data := w.condemnFirstObject()
				w.production.stop()
				event(w)
				s := w.lead(w.production, w.bucket)
				w.pass(3 * modelKeep)
				w.wantObjects("the bucket", []string{data})
				paused := s.sweeper.Notes()
				w.wantPausedGauge(1)
				w.resume()
				w.wantPausedGauge(0)
				if resumed := s.sweeper.Notes(); len(paused) != 1 || len(resumed) != 0 {
					w.Errorf("the status said %q, and says %q", paused, resumed)
				}
				w.wantSweptSoon(data)
			})
		})
	}
}

func TestTheSweepContinuesThroughARollingRestart(t *testing.T) {
	withWorld(t, 0, func(w *world) {
		_, data := w.condemnFirstObject()
		for range 3 {
			w.production.firstTerm.Store(w.production.term.Load()) // The next leader has started under this leader.
			w.lead(w.production, w.bucket)
		}
		w.wantSweptSoon(data)
	})
}

func TestFailedSweepsDoNotCountAsWaiting(t *testing.T) {
	withWorld(t, 0, func(w *world) {
		var point string
		_, data := w.expireFirstObject(func() { point = w.backUp(false) })
		w.pass(2 * modelKeep)
		w.bucket.hidden.Store(point, true)
		w.pass(modelInterval)
		newest := IndexName(w.production.tables.Tier().Segments[1])
		intact, _ := w.bucket.objects.Swap(newest, []byte("damaged"))
		w.pass(2 * modelKeep)
		w.bucket.objects.Store(newest, intact)
		w.pass(2 * modelInterval)
		w.wantObjects(point, []string{data})
	})
}

func TestACloneOfAnIdleOriginalDoesNotTakeTheBackupOver(t *testing.T) {
	withWorld(t, 0, func(w *world) {
		w.offload(w.production)
		clone := w.lead(w.snapshot(), w.bucket)
		for range 100 {
			w.must(clone.commit(w.Context()))
		}
		w.pass(3 * modelKeep)
		points := w.bucket.names(objects.PointDir)
		w.lead(clone, w.bucket)
		w.pass(2 * modelKeep)
		if err := clone.backup.Status().Err; !strings.Contains(fmt.Sprint(err), "two copies of this cluster") {
			w.Errorf("the clone's backup says: %v", err)
		}
		if !slices.Equal(points, w.bucket.names(objects.PointDir)) || !w.bucket.has("points/c.forked") {
			w.Errorf("%v has become %v", points, w.bucket.names(objects.PointDir))
		}
		if err := clone.sweeper.Resume(w.Context()); err == nil {
			w.Error("the clone has resumed the sweep")
		}
		clone.stop()
		w.backUp(true)
		w.pass(modelKeep)
		w.must(w.production.backup.Status().Err)
	})
}

func TestADeposedLeaderMarksNoFork(t *testing.T) {
	withWorld(t, 0, func(w *world) {
		old := w.snapshot()
		cfg := old.backupConfig(w.bucket, hclog.NewNullLogger())
		cfg.Commit = func(context.Context, ...command.Change) error { return errors.New("not the leader") }
		w.run(backup.NewContinuous(cfg).Run)
		w.lead(w.production, w.bucket)
		w.pass(3 * modelKeep)
		w.must(w.production.backup.Status().Err)
	})
}

// foreignRoots has the restore points of a clone that has purged everything, and that nobody has noticed.
type foreignRoots struct{ Backup }

func (foreignRoots) TablesOf(context.Context, backup.Point) (*metadata.Tables, error) {
	return metadata.New(), nil
}

func TestTheSweepSparesWhatOnlyItsOwnTablesNeed(t *testing.T) {
	withWorld(t, 0, func(w *world) {
		_, data := w.expireFirstObject(func() {})
		s := w.production
		s.stop()
		s.stop = w.run(s.backup.Run, s.newSweeper(w.bucket, foreignRoots{s.backup}, s.commit).Run)
		w.wantSweptSoon(data)
		w.wantWhole()
	})
}

func (w *world) deleteFolders(dirs ...string) {
	for _, name := range w.bucket.names(dirs...) {
		w.bucket.objects.Delete(name)
	}
}

func (w *world) keepOnlyTier() { w.deleteFolders(".", "log", objects.PointDir) }

func (w *world) wantPausedGauge(want float64) {
	w.Helper()
	got := -1.0
	w.production.sweeper.Metrics(func(_, _ string, value float64) { got = value }, nil)
	if got != want {
		w.Errorf("the gauge of the pause is %v", got)
	}
}

func TestTheWaitContinuesAcrossPermittedEndpoints(t *testing.T) {
	withWorld(t, 0, func(w *world) {
		_, data := w.condemnFirstObject()
		for leader := range 8 {
			w.production.endpoint = fmt.Sprint("https://proxy", leader%2)
			w.lead(w.production, w.bucket)
			if leader < 2 {
				w.resume()
			}
			w.pass(modelKeep / 2)
			if has := w.bucket.has(data); leader < 2 && !has || leader == 7 && has {
				w.Errorf("after leader %d, the object exists: %v", leader, has)
			}
		}
	})
}

func TestAMoveOfOnlyTheTierInheritsALaterGeneration(t *testing.T) {
	withWorld(t, 0, func(w *world) {
		w.lead(w.restore(true), w.bucket).stop()
		w.backUp(true)
		w.pass(modelKeep)
		_, data := w.expireFirstObject(func() {})
		w.production.stop()
		w.bucket.name = "moved"
		w.keepOnlyTier()
		w.lead(w.production, w.bucket)
		w.resume()
		w.wantSweptSoon(data)
		w.wantWhole()
	})
}

// hangingRoots makes each sweep last for the whole time to keep.
type hangingRoots struct{ Backup }

func (b hangingRoots) Roots(ctx context.Context, a backup.Authority) ([]backup.Point, error) {
	time.Sleep(modelKeep + time.Millisecond)
	return b.Backup.Roots(ctx, a)
}

func TestAHangingSweepDoesNotCountAsWaiting(t *testing.T) {
	withWorld(t, 0, func(w *world) {
		_, data := w.expireFirstObject(func() {})
		s := w.production
		s.stop()
		s.stop = w.run(s.backup.Run, s.newSweeper(w.bucket, hangingRoots{s.backup}, s.commit).Run)
		w.pass(sweepsPerKeep * modelKeep)
		w.wantObjects("the bucket", []string{data})
		w.pass(2 * modelKeep)
		w.wantSweptSoon(data)
	})
}

func TestOnlyItsNameSelectsARestorePointThatMayBeOfAClone(t *testing.T) {
	withWorld(t, 0, func(w *world) {
		open := func(c backup.Choice) error {
			_, err := backup.Open(w.Context(), w.bucket, c)
			return err
		}
		w.production.keep = day
		w.offload(w.lead(w.production, w.bucket))
		before := time.Now()
		w.pass(time.Second)
		clone := w.snapshot()
		clone.keep = day
		for range 100 {
			w.must(clone.commit(w.Context()))
		}
		w.lead(clone, w.bucket)
		var own string
		for range 3 * sweepsPerKeep {
			own = cmp.Or(w.production.backup.Status().Point, own)
			w.pass(modelInterval)
		}
		clone.stop()
		wantRefused := func(c backup.Choice) {
			text := fmt.Sprint(open(c))
			if !strings.Contains(text, "--point") || !strings.HasSuffix(text, own) {
				w.Errorf("the original has ended at %s, and the choice %v gives: %s", own, c, text)
			}
		}
		after := time.Now()
		wantRefused(backup.Choice{})
		w.pass(time.Second)
		w.backUp(true)
		wantRefused(backup.Choice{At: after})
		for _, c := range []backup.Choice{{}, {At: before}, {At: time.Now()}, {Point: own}} {
			w.must(open(c))
		}
	})
}
