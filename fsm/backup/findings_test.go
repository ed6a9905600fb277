package backup

import (
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"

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
