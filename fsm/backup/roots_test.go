package backup

import (
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestTheRootsNeedAnAutomaticRestorePointOfThisLeader(t *testing.T) {
	c, to := newCluster(), newMemory()
	b, own := NewContinuous(Config{To: to, Applied: c.applied}), Authority{Generation: c.id}
	write := func(manual bool) {
		c.grow(time.Minute, 100)
		_, err := (&Transfer{From: c, To: to, Manual: manual}).Run(t.Context())
		must(t, err)
	}
	refused := func(a Authority, why string) {
		t.Helper()
		if roots, err := b.Roots(t.Context(), a); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("the roots are %v, %v, want the error %q", roots, err, why)
		}
	}
	write(true)
	refused(own, "lacks the restore points of this leader")
	for _, manual := range []bool{false, false, true} {
		write(manual)
	}
	points, err := Points(t.Context(), to)
	must(t, err)
	want := []Point{points[1], points[0], points[3]}
	if roots, err := b.Roots(t.Context(), own); err != nil || !reflect.DeepEqual(roots, want) {
		t.Errorf("the roots are %v, %v, want %v", roots, err, want)
	}
	refused(Authority{Generation: "c1-2-x"}, "is not of this cluster")
	c.index--
	refused(own, "is not of this cluster")
}
