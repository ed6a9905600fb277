package retention

import (
	"context"
	"strings"
	"testing"
	"time"

	"raftmq/fsm/command"

	"github.com/hashicorp/go-hclog"
)

func TestAnOrdinaryDeletionLogsNoWarning(t *testing.T) {
	var warnings strings.Builder
	now, deleted := time.Now(), false
	l := newLoop(Config{
		Store:              &fakeStore{ages: hours(100, 90, 80, 1, 0), space: used(10), now: time.Now},
		Now:                func() time.Time { return now },
		Current:            usual([]int{now.Hour()}, true),
		Logger:             hclog.New(&hclog.LoggerOptions{Output: &warnings, Level: hclog.Warn}),
		GiveUpTransactions: func(_ context.Context, _, to int64) (int64, error) { return to, nil },
		Commit: func(context.Context, ...command.Change) error {
			deleted = true
			return nil
		},
	})
	l.round(t.Context())
	if !deleted || warnings.Len() > 0 {
		t.Errorf("segments were deleted: %v, with the warnings %q", deleted, warnings.String())
	}
}
