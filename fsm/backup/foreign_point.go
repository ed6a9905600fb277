package backup

import (
	"context"
	"errors"
)

// foreignPoint is the conflict about a restore point that was read, and is not in the cluster's history.
type foreignPoint struct {
	error
	name string
}

func (f foreignPoint) Unwrap() error { return f.error }

// withForeignPoint adds the name of the restore point to a conflict that checkPast has found.
func withForeignPoint(err error, name string) error {
	if !isConflict(err) {
		return err
	}
	return foreignPoint{err, name}
}

// reportHistory calls Config.Compared, unless the error of addPoint leaves the result open.
func (l *leadership) reportHistory(ctx context.Context, err error) {
	var foreign foreignPoint
	if l.cfg.Compared == nil || err != nil && !errors.As(err, &foreign) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, retryAfter)
	defer cancel()
	if err := l.cfg.Compared(ctx, foreign.name); err != nil {
		l.cfg.Logger.Debug("the comparison with the backup was not recorded, retrying", "error", err)
	}
}
