package backup

import (
	"errors"
	"slices"
	"testing"
	"time"
)

// withUnknownPiece returns a command that has not run yet, in a target whose only restore point is not listed.
func withUnknownPiece(t *testing.T, keep time.Duration) (c *cluster, to *memory, run *Transfer, bringBack func()) {
	c, to = newCluster(), newMemory()
	daily(t, 1, c, to, true, &keep)
	return c, to, &Transfer{From: c, To: to, Manual: true, Keep: &keep}, to.hide(pointDir)
}

func wantHolds(t *testing.T, m *Manifest, want ...hold) {
	t.Helper()
	if !slices.Equal(m.Ledger.Holds, want) {
		t.Fatalf("the holds are %+v, want %+v", m.Ledger.Holds, want)
	}
}

func TestAHoldLastsLongerByTheErrorOfTheClockAndEndsWithItsPiece(t *testing.T) {
	c, to, run, _ := withUnknownPiece(t, 0)
	run.ClockError = day
	unknown := to.names(pieceDir)[0]
	for age := 0 * day; age <= 8*day; age += day {
		c.turnOver(day)
		m, _ := add(t, run, 0)
		wantHolds(t, m, hold{span{0, 4096}, age.Milliseconds(), true})
		if kept := len(to.names(unknown)) > 0; kept != (age < 8*day) {
			t.Fatalf("after %v, the piece is kept: %t", age, kept)
		}
	}
	c.turnOver(day)
	wantHolds(t, write(t, run))
}

func TestAHoldLastsWhenARestorePointExplainsIt(t *testing.T) {
	c, _, run, bringBack := withUnknownPiece(t, 90*day)
	c.turnOver(day)
	wantHolds(t, write(t, run), hold{span{0, 4096}, 0, true})
	bringBack()
	must(t, run.survey(t.Context()))
	c.turnOver(day)
	wantHolds(t, write(t, run), hold{span{0, 4096}, day.Milliseconds(), false})
}

func TestNothingIsWrittenWithoutTheLedgerOfThePredecessor(t *testing.T) {
	c, to := newCluster(), newMemory()
	daily(t, 1, c, to, true, nil)
	daily(t, 1, c, to, false, nil)
	to.refuse("get", to.names(pointDir)[0])
	if _, err := (&Transfer{From: c, To: to, Manual: true}).Run(t.Context()); !errors.Is(err, errFault) {
		t.Errorf("the command gives %v", err)
	}
}

// Facts-Only: pieces of the present log have arrived from the continuous backup, and none of its restore points.
func TestACommandSparesThePiecesThatItHasFoundInACopy(t *testing.T) {
	c, to := withBackupIn("elsewhere"), newMemory()
	daily(t, 1, c, to, false, nil)
	bringBack := to.hide(pointDir)
	add(t, &Transfer{From: c, To: moved{to}, Manual: true}, 0)
	daily(t, 2, c, moved{to}, true, new(0*day))
	bringBack()
	if points := allWhole(t, to, c); len(points) != 2 {
		t.Errorf("the restore points are %+v", points)
	}
}
