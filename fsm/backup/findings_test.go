package backup

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/objects"
)

func examine(t *testing.T, from objects.Target) Findings {
	t.Helper()
	b, err := Open(t.Context(), from, Choice{})
	must(t, err)
	findings, err := b.Examine(t.Context())
	must(t, err)
	return findings
}

// closeAndExpire closes the last segment early, and deletes it.
func (c *cluster) closeAndExpire() {
	filler := c.segment - int64(len(c.log))%c.segment
	c.grow(day, int(filler))
	c.min = int64(len(c.log))
	host := netip.MustParseAddrPort("0.0.0.0:0")
	c.log = record.Append(c.log, &record.Message{Topic: []byte("RMQ_SYS_SEGMENT"), Flag: int32(filler),
		SysFlag: record.SysFlagRollback, BornHost: host, StoreHost: host})
}

func TestTheFillerOfAClosedSegmentIsNoGap(t *testing.T) {
	for _, missed := range []int{0, 200} {
		c, to := newCluster(), newMemory()
		run := &Transfer{From: c, To: to}
		c.grow(0, 1000)
		add(t, run, DefaultKeep)
		c.grow(0, missed)
		c.closeAndExpire()
		add(t, run, DefaultKeep)
		if notes := examine(t, to).Notes; run.Missed != int64(missed) || (len(notes) > 0) != (missed > 0) {
			t.Errorf("%d bytes are missed, want %d; the notes are %q", run.Missed, missed, notes)
		}
	}
}

func TestACheckNamesTheDamageThatTheLeaderHasFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, to, _, stop := leadWithHistory(t)
		object := to.names(pieceDir)[1]
		flip := func() { to.objects[object][0] ^= 1 }
		to.change(flip)
		pass(c, 80, true)
		stop()
		c.grow(0, 1)
		add(t, &Transfer{From: c, To: to, Manual: true}, day)
		if damage := examine(t, to).Damage; !strings.Contains(damage, object) {
			t.Errorf("the damage is %q", damage)
		}
		to.change(flip)
		if damage := examine(t, to).Damage; damage != "" {
			t.Errorf("after the repair: %s", damage)
		}
	})
}

func TestDamageNamesAllLostRanges(t *testing.T) {
	c, to := newCluster(), newMemory()
	daily(t, 5, c, to, false, nil)
	pieces := to.names(pieceDir)
	for _, i := range []int{0, 1, 3} {
		to.hide(pieces[i])
	}
	if damage := examine(t, to).Damage; !strings.Contains(damage, "[0, 8192), [12288, 16384)") {
		t.Errorf("the damage is %q", damage)
	}
}

func TestDamageSumsUpMoreThanFiveLostRanges(t *testing.T) {
	var lost spans
	for i := range int64(6) {
		lost = append(lost, span{From: 10 * i, To: 10*i + 3})
	}
	const named = "[0, 3), [10, 13), [20, 23), [30, 33), [40, 43)"
	const more = " and more (6 ranges with 18 bytes, up to offset 53)"
	for count, want := range map[int]string{5: named, 6: named + more} {
		if got := describeRanges(lost[:count]); got != want {
			t.Errorf("%d ranges are described as %q, want %q", count, got, want)
		}
	}
}

func TestTheOpeningOfAPieceIsReadOnce(t *testing.T) {
	to, known := newMemory(), fillers{}
	f := newPiece("c1", 4096, 8192, Sum(nil)).File
	to.objects[f.Name] = make([]byte, f.Length)
	var lengths []int64
	counting := measured{to, &lengths}
	for range 2 {
		if size := known.before(t.Context(), counting, f); size != 0 {
			t.Errorf("a piece without an opening record proves a filler of %d bytes", size)
		}
	}
	if !slices.Equal(lengths, []int64{openingBytes}) {
		t.Errorf("the reads have asked for %v bytes", lengths)
	}
}

// measured is a target that notes the length of each read.
type measured struct {
	*memory
	lengths *[]int64
}

func (m measured) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	*m.lengths = append(*m.lengths, length)
	return m.memory.Get(ctx, name, offset, length)
}

func TestNoPieceIsReadForRestorePointsWithoutAGap(t *testing.T) {
	c, to := newCluster(), newMemory()
	reads := to.watch("get", pieceDir)
	daily(t, 3, c, to, false, nil)
	if findings, names := examine(t, to), reads(); len(findings.Notes) > 0 || len(names) > 0 {
		t.Errorf("the findings are %+v, and %q were read", findings, names)
	}
}

func TestAGapBeforeAnEmptyLog(t *testing.T) {
	c, to := newCluster(), newMemory()
	run := &Transfer{From: c, To: to}
	c.grow(0, 1000)
	write(t, run)
	c.grow(time.Hour, 3096)
	c.min = 4096
	write(t, run)
	want := []string{"there is a gap between 2026-05-07T00:00:00Z and 2026-05-07T01:00:00Z: no restore point has the " +
		"log bytes [1000, 4096), and the cluster has deleted them"}
	if notes := examine(t, to).Notes; run.Missed != 3096 || !slices.Equal(notes, want) {
		t.Errorf("%d bytes are missed, and the notes are %q", run.Missed, notes)
	}
}

func TestDamageNamesTheFirstDamagedObjectAndCountsAll(t *testing.T) {
	c, to := newCluster(), newMemory()
	daily(t, 3, c, to, false, nil)
	has, err := list(t.Context(), to)
	must(t, err)
	points := to.names(pointDir)
	const remedy = ". Copy the objects back, or delete those restore points from memory:points"
	first := "memory:" + points[0] + " is damaged or incomplete"
	for count, want := range map[int]string{
		1: "2026-05-08T00:00:00.000Z cannot be restored (1 of 3): " + first,
		2: "2026-05-09T00:00:00.000Z cannot be restored (2 of 3): " + first + ", and 2 objects are damaged in all",
	} {
		want = "restore points from 2026-05-08T00:00:00.000Z to " + want + remedy
		if got := has.describeDamage(to, points[:count]); got != want {
			t.Errorf("the damage is %q, want %q", got, want)
		}
	}
}

func TestACheckFailsIfTheLeadersFindingsCannotBeRead(t *testing.T) {
	c, to := newCluster(), newMemory()
	daily(t, 1, c, to, false, nil)
	b, err := Open(t.Context(), to, Choice{})
	must(t, err)
	failing(to, "get")
	if findings, err := b.Examine(t.Context()); !errors.Is(err, errFault) {
		t.Errorf("the findings are %+v, %v", findings, err)
	}
}

// The comparison of all restore points with the list is too expensive for each round.
func TestTheLeaderRenewsItsFindingsOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, to, b, _ := leadWithHistory(t)
		to.hide(to.names(pointDir)[0])
		to.hide(to.names(pieceDir)[1])
		pass(c, 50, true)
		found := fmt.Sprint(b.Status().Err)
		pass(c, 30, true)
		if now := fmt.Sprint(b.Status().Err); now != found || !strings.Contains(now, "(1 of 7)") {
			t.Errorf("the findings have changed from %q to %q", found, now)
		}
		pass(c, 10, true)
		if now := fmt.Sprint(b.Status().Err); !strings.Contains(now, "(1 of 12)") {
			t.Errorf("the next findings are %q", now)
		}
	})
}
