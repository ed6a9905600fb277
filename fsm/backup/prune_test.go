package backup

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/objects"
)

// hide takes the objects away whose names contain a text, as if a copy had not reached them yet.
func (m *memory) hide(text string) (bringBack func()) {
	hidden := map[string][]byte{}
	m.change(func() {
		for name, data := range m.objects {
			if strings.Contains(name, text) {
				hidden[name] = data
				delete(m.objects, name)
			}
		}
	})
	return func() {
		m.change(func() {
			for name, data := range hidden {
				m.objects[name] = data
			}
		})
	}
}

// turnOver replaces the cluster's log with one new segment after some time.
func (c *cluster) turnOver(after time.Duration) {
	c.grow(after, int(c.segment))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.min = (int64(len(c.log))/c.segment - 1) * c.segment
}

// daily lets a new process add a restore point and prune on each of some days. The cluster keeps one day's messages.
func daily(t *testing.T, days int, c *cluster, to objects.Target, manual bool, keep *time.Duration) {
	t.Helper()
	for range days {
		c.turnOver(day)
		run := &Transfer{From: c, To: to, Manual: manual, Keep: keep}
		m, err := run.Run(t.Context())
		must(t, err)
		_, err = run.Prune(t.Context(), m.Keep())
		must(t, err)
	}
}

// Facts-Only: the pieces of a backup arrive in a new place before its restore points.
func TestAHalfCopiedBackupLosesNothing(t *testing.T) {
	for _, manual := range []bool{false, true} {
		for _, keep := range []*time.Duration{new(90 * day), nil} {
			c, to := newCluster(), newMemory()
			daily(t, 12, c, to, manual, new(90*day))
			bringBack := to.hide(pointDir)
			daily(t, 2, c, to, manual, keep)
			bringBack()
			daily(t, 2, c, to, manual, keep)
			if points := allWhole(t, to, c); len(points) != 16 {
				t.Errorf("manual %t, keep %v: %d of 16 restore points are left", manual, keep, len(points))
			}
		}
	}
}

// A writer expires its own restore point while the list lacks the other kind's restore point with the same pieces.
func TestUnlistedPointsOfTheOtherKindStayWhole(t *testing.T) {
	for otherKind, manual := range map[string]bool{"_manual_": false, "_auto_": true} {
		c, to := newCluster(), newMemory()
		daily(t, 1, c, to, !manual, new(90*day))
		add(t, &Transfer{From: c, To: to, Manual: manual}, 0)
		bringBack := to.hide(otherKind)
		daily(t, 3, c, to, manual, new(0*day))
		bringBack()
		daily(t, 10, c, to, manual, new(0*day))
		pieces := 2
		if manual {
			pieces += 8 // Beside a leader, a hold of 7 days begins on the day after the command has expired a piece.
		}
		if points := allWhole(t, to, c); len(points) != 2 || len(to.names(pieceDir)) != pieces {
			t.Errorf("without %s: %q are left", otherKind, to.names(""))
		}
	}
}

func TestAPieceOfUnknownPurposeStaysForTheTimeToKeep(t *testing.T) {
	for keep, days := range map[time.Duration]int{0: 7, 10 * day: 10} {
		c, to := newCluster(), newMemory()
		daily(t, 1, c, to, true, &keep)
		unknown := to.names(pieceDir)[0]
		to.hide(pointDir)
		daily(t, days, c, to, true, &keep)
		if !slices.Contains(to.names(pieceDir), unknown) {
			t.Errorf("keep %v: the piece is deleted early", keep)
		}
		daily(t, 1, c, to, true, &keep)
		if slices.Contains(to.names(pieceDir), unknown) {
			t.Errorf("keep %v: the piece stays", keep)
		}
	}
}

// The files of an earlier release's backup arrive before its manifest, while a command writes there.
func TestAHalfCopiedReleasedFolderLosesNothing(t *testing.T) {
	old, c, to := newCluster(), newCluster(), objects.Folder(t.TempDir())
	old.grow(0, 5000)
	writeReleased(t, old, to)
	manifest, err := to.Get(t.Context(), ManifestFile, 0, maxPoint)
	must(t, err)
	must(t, to.Delete(t.Context(), ManifestFile))
	c.id, c.index = "c1-2-ab", 10
	c.grow(day, 5000)
	add(t, &Transfer{From: c, To: to, Manual: true}, day)
	must(t, to.Put(t.Context(), ManifestFile, manifest))
	restores(t, to, Choice{Point: ManifestFile}, old)
}

// withBackupIn returns a cluster whose tables name the place of a continuous backup.
func withBackupIn(place string) *cluster {
	c := newCluster()
	c.level = command.LevelBackupClaims
	c.claim = []command.Change{metadata.BackupClaim{BrokerGroupID: c.id, Place: place}.Put()}
	return c
}

// moved is a target under another name.
type moved struct{ *memory }

func (moved) Where(name string) string { return "moved:" + name }

// The on-demand restore point knows nothing of the leader's restore points, and arrives before them.
func TestACommandSparesAHalfCopiedContinuousBackup(t *testing.T) {
	for _, leaderDays := range []int{0, 1} {
		c, to := withBackupIn("elsewhere"), newMemory()
		daily(t, 1, c, to, true, nil)
		add(t, &Transfer{From: c, To: to}, 90*day)
		bringBack := to.hide("_auto_")
		daily(t, leaderDays, c, moved{to}, false, new(90*day))
		daily(t, 3+10*leaderDays, c, moved{to}, true, new(0*day))
		bringBack()
		allWhole(t, to, c)
	}
}

func TestACommandPrunesWhereNoLeaderWrites(t *testing.T) {
	c, to := withBackupIn("elsewhere"), newMemory()
	daily(t, 3, c, to, true, new(0*day))
	if pieces := to.names(pieceDir); len(pieces) != 1 {
		t.Errorf("a place of the command's own has %q", pieces)
	}
	daily(t, 1, c, to, false, nil)
	daily(t, 12, c, to, true, new(0*day))
	before := len(to.names(pieceDir))
	daily(t, 3, c, to, true, new(0*day))
	if after := len(to.names(pieceDir)); after != before {
		t.Errorf("a place that the leader has left grows from %d to %d pieces", before, after)
	}
}

func TestAWriterNeverPrunesItsPresentRestorePoint(t *testing.T) {
	c, to := newCluster(), newMemory()
	run := &Transfer{From: c, To: to, Manual: true}
	write(t, run)
	c.grow(0, 100)
	write(t, &Transfer{From: c, To: to, Manual: true})
	must(t, run.survey(t.Context()))
	if pruned, err := run.Prune(t.Context(), 0); pruned != (Pruned{}) || err != nil {
		t.Errorf("%+v was pruned, %v", pruned, err)
	}
}

func TestTheLogOfTheKeptRestorePointsBeginsWithTheLowest(t *testing.T) {
	points := []Point{{LogMin: 10}, {LogMin: 20}, {LogMin: 30}, {LogMin: 40}}
	if got := lowestKept(points, []Point{points[0], points[2]}); got != 20 {
		t.Errorf("it begins at %d, want 20", got)
	}
}

func TestExpiredPiecesAreDeletedOnceAndInOrder(t *testing.T) {
	c, to := newCluster(), newMemory()
	run := &Transfer{From: c, To: to, Manual: true}
	c.grow(0, 20*int(c.segment))
	write(t, run)
	pieces, first := to.names(pieceDir), c.log[:c.segment]
	deleted := to.watch("delete", pieceDir)
	wantPruned := func(want Pruned, wantPieces ...string) {
		t.Helper()
		c.turnOver(day)
		m, pruned := add(t, run, 0)
		wantHolds(t, m)
		if got := deleted(); pruned != want || !slices.Equal(got, wantPieces) {
			t.Errorf("%+v was pruned with %q, want %+v with %q", pruned, got, want, wantPieces)
		}
	}
	wantPruned(Pruned{1, 20 * c.segment}, pieces...)
	wantPruned(Pruned{1, c.segment}, to.names(pieceDir)...)

	// Facts-Only: an operator is copying an old backup back.
	must(t, to.Put(t.Context(), pieces[0], first))
	must(t, run.survey(t.Context()))
	c.grow(day, 0)
	add(t, run, 0)
	if got := deleted(); len(got) > 0 {
		t.Errorf("%q were deleted again", got)
	}
}

func TestPruningListsNothingUnlessAPieceHasExpired(t *testing.T) {
	c, to := newCluster(), newMemory()
	run := &Transfer{From: c, To: to}
	write(t, run)
	lists := to.watch("list", "")
	c.grow(day, 100)
	_, pruned := add(t, run, 0)
	if got := lists(); pruned != (Pruned{Points: 1}) || len(got) > 0 {
		t.Errorf("%+v was pruned, and %q were listed", pruned, got)
	}
}

func TestAClonesRestorePointThatPruningHasListedStopsTheWriter(t *testing.T) {
	c, to := newCluster(), newMemory()
	run := &Transfer{From: c, To: to}
	for range 2 {
		c.turnOver(day)
		write(t, run)
	}
	clone := c.snapshot()
	clone.grow(0, 100)
	write(t, &Transfer{From: clone, To: to})
	_, err := run.Prune(t.Context(), 0)
	must(t, err)
	c.grow(0, 100)
	if _, err := run.Run(t.Context()); !isConflict(err) {
		t.Errorf("the next restore point gives %v", err)
	}
}

func TestTheFirstSmallPieceOfALaterSegmentIsReplaced(t *testing.T) {
	c, to := newCluster(), newMemory()
	run := &Transfer{From: c, To: to}
	for _, size := range []int{4096 + 100, 4096 - 100} {
		c.grow(time.Second, size)
		add(t, run, day)
	}
	if pieces := to.names(pieceDir); len(pieces) != 2 || len(allWhole(t, to, c)) != 2 {
		t.Errorf("the pieces of two segments are %q", pieces)
	}
}

func TestAnUnfinishedFileStaysLongerByTheErrorOfTheClock(t *testing.T) {
	for age, kept := range map[time.Duration]bool{day + time.Hour: true, day + time.Hour + time.Second: false} {
		c, to := newCluster(), objects.Folder(t.TempDir())
		file := to.Where(write(t, &Transfer{From: c, To: to}).Snapshot.Name + objects.Unfinished)
		must(t, os.WriteFile(file, nil, 0o600))
		must(t, os.Chtimes(file, time.Time{}, c.now.Add(-age)))
		add(t, &Transfer{From: c, To: to, ClockError: time.Hour}, day)
		if _, err := os.Stat(file); (err == nil) != kept {
			t.Errorf("a file of the age %v gives the error %v", age, err)
		}
	}
}
