package backup

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
)

// withoutSums is a cluster that cannot compute the checksums of its log.
type withoutSums struct{ *cluster }

func (withoutSums) Sum(context.Context, int64, int64) (uint32, error) { return 0, errFault }

func TestALeaderReportsWhatTheComparisonWithItsBackupHasShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, to := newCluster(), newMemory()
		old := c.snapshot()
		c.grow(0, 100)
		m := write(t, &Transfer{From: c, To: to})
		wantReports := func(when string, cfg Config, want ...string) {
			t.Helper()
			var reports []string
			cfg.Compared = func(_ context.Context, foreignPoint string) error {
				reports = append(reports, foreignPoint)
				return nil
			}
			_, stop := leadWith(t, cfg)
			stop()
			if !slices.Equal(reports, want) {
				t.Errorf("%s, the reports are %q, want %q", when, reports, want)
			}
		}
		wantReports("after a rollback", configOf(old, to, 0, day), m.Point)
		failed := configOf(c, to, 0, day)
		failed.From = withoutSums{c}
		wantReports("after a failed comparison", failed)
		wantReports("with the same history", configOf(c, to, 0, day), "")
	})
}
