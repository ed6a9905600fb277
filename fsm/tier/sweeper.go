package tier

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/fsm/backup"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/objects"

	"github.com/hashicorp/go-hclog"
)

const (
	sweepsPerKeep = 7
	// The sweep's clock is recorded at least every longestTick. A leader change loses the time since then.
	shortestTick = time.Second
	longestTick  = 10 * time.Minute
	// failureShare stretches the pause after a failure, so that failing sweeps take one part in so many of the time.
	failureShare = 20
	// authorityTime is how long deletions rely on one confirmation of the backup.
	authorityTime = 5 * time.Second
)

// Backup is what the sweep needs of backup.Continuous.
type Backup interface {
	Authority(context.Context) (backup.Authority, error)
	Roots(context.Context, backup.Authority) ([]backup.Point, error)
	TablesOf(context.Context, backup.Point) (*metadata.Tables, error)
}

// Sweeper deletes the objects that neither the cluster nor any restore point can need (Sweep-By-Roots). It runs on the
// leader, and is the only code that deletes in the tier. DESIGN.md has its five conditions. It reads no wall clock.
type Sweeper struct {
	Tables *metadata.Tables
	Bucket objects.Target
	Backup Backup
	Commit command.Commit
	Raft   Terms
	Logger hclog.Logger
	// Endpoint is the URL by which this node reaches the bucket, or "" for a folder.
	Endpoint string

	permitMu sync.Mutex // orders the changes of the permit and of paused
	paused   atomic.Bool
}

// sweeping is what a Sweeper keeps during one leadership.
type sweeping struct {
	*Sweeper
	beganEmpty bool // The tier had no segment when the leadership began.
	authority  backup.Authority
	// record is the last record that this leader has committed, and recorded is when that commit had ended.
	record   command.TierSweep
	recorded time.Time
}

// Run sweeps until ctx, which ends with the leadership.
func (s *Sweeper) Run(ctx context.Context) {
	w := &sweeping{Sweeper: s, beganEmpty: len(s.Tables.Tier().Segments) == 0}
	defer s.paused.Store(false)
	for pause := time.Duration(0); ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		began := time.Now()
		err := w.round(ctx)
		pause = min(w.period(), longestTick)
		if err != nil && ctx.Err() == nil {
			s.Logger.Warn("could not delete the unneeded objects of tiered storage, retrying", "error", err)
			pause = max(pause, min(failureShare*time.Since(began), w.period()))
		}
	}
}

func (w *sweeping) period() time.Duration {
	return max(min(w.authority.Keep/sweepsPerKeep, day), shortestTick)
}

// round advances the sweep's clock, and sweeps if that is due.
func (w *sweeping) round(ctx context.Context) error {
	if !w.hasTier() {
		return nil
	}
	if err := w.takePermit(ctx); err != nil {
		return err
	}
	authority, err := w.Backup.Authority(ctx)
	if err != nil { // The backup reports its own problems. The time without the authority does not count.
		w.recorded = time.Time{}
		return nil
	}
	w.authority = authority
	permitted := w.checkPermit()
	if !permitted {
		w.recorded = time.Time{}
		return nil
	}
	stored := w.Tables.Tier().Sweep
	next := stored
	permit := w.permitFor(authority.Generation)
	if stored.Generation != permit.Generation || stored.Place != permit.Place || stored.Endpoints != permit.Endpoints {
		next = command.TierSweep{
			Version:    stored.Version,
			Generation: permit.Generation,
			Place:      permit.Place,
			Endpoints:  permit.Endpoints,
		}
	} else if stored == w.record && !w.recorded.IsZero() {
		// The clock stops when a sweep is due, until that sweep has succeeded.
		due := stored.SweptMillis + w.period().Milliseconds()
		next.ClockMillis = max(stored.ClockMillis, min(w.clock(), due))
	}
	if err := w.commit(ctx, next); err != nil {
		return err
	}
	if next.ClockMillis-next.SweptMillis < w.period().Milliseconds() {
		return nil
	}
	return w.sweep(ctx)
}

func (w *sweeping) clock() int64 { return w.record.ClockMillis + time.Since(w.recorded).Milliseconds() }

func (w *sweeping) commit(ctx context.Context, next command.TierSweep) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	next.Version++
	if err := w.Commit(ctx, next); err != nil {
		return err
	}
	w.record, w.recorded = next, time.Now()
	return nil
}

// sweep deletes only after it has committed its findings, which a deposed leader cannot do.
func (w *sweeping) sweep(ctx context.Context) error {
	if err := CheckNewest(ctx, w.Bucket, w.Tables.Tier()); err != nil {
		return err
	}
	list, err := listObjects(ctx, w.Bucket) // A later upload must not meet an earlier list of restore points.
	if err != nil {
		return err
	}
	unneeded, err := w.unneeded(ctx, list)
	if err != nil {
		return err
	}
	earlier, err := w.readLedger(ctx)
	if err != nil {
		return err
	}
	next := w.record
	next.SweptMillis = next.ClockMillis // The clock stands during a sweep, which may hang for any time.
	condemned := earlier.continued(unneeded, next.ClockMillis)
	if err := w.confirmAuthority(ctx); err != nil {
		return err
	}
	next.Ledger, err = w.writeLedger(ctx, condemned)
	if err != nil {
		return err
	}
	if err := w.commit(ctx, next); err != nil {
		return err
	}
	due := condemned.foundBy(next.SweptMillis - w.authority.Keep.Milliseconds()) // This is condition 4.
	if err := w.delete(ctx, append(w.formerLedgers(list), due...)); err != nil {
		return err
	}
	if len(due) > 0 {
		w.Logger.Info("deleted objects of tiered storage that nothing has needed for --backup-keep",
			"objects", len(due), "waiting-objects", len(condemned)-len(due), "backup-keep", w.authority.Keep)
	}
	return nil
}

func (w *sweeping) confirmAuthority(ctx context.Context) error {
	authority, err := w.Backup.Authority(ctx)
	if err == nil && authority != w.authority {
		return errors.New("the backup's generation or --backup-keep has changed during the sweep")
	}
	return err
}

// delete ends at the first error.
func (w *sweeping) delete(ctx context.Context, names []string) error {
	deleteInTier := objects.DeleterOf(w.Bucket, objects.TierDir)
	var confirmed time.Time
	for _, name := range names {
		if time.Since(confirmed) >= authorityTime {
			if err := w.confirmAuthority(ctx); err != nil {
				return err
			}
			confirmed = time.Now()
		}
		bounded, cancel := context.WithTimeout(ctx, inspectTime)
		err := deleteInTier(bounded, name)
		cancel()
		if err != nil {
			return fmt.Errorf("delete %s: %w", name, err)
		}
	}
	return nil
}
