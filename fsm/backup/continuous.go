package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"raftmq/commitlog/pace"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/objects"

	"github.com/hashicorp/go-hclog"
)

const (
	// headShare stretches the interval, so that heads take at most one part in so many of the time.
	headShare = 20
	// throttleShare says for which part of the interval an upload may rest. A loss of all nodes can cost so much more.
	throttleShare = 5
	// The backup is verified and its claim is renewed after reviewEvery, or after reviewIntervals if that is shorter.
	reviewEvery     = time.Minute
	reviewIntervals = 60
	// conflictShare stretches the pause after a conflict, so that lists take at most one part in so many of the time.
	conflictShare = 10
	// retryAfter is the longest pause after a failure, and leastPruning the time that pruning may always take.
	retryAfter   = 5 * time.Second
	leastPruning = 2 * time.Second
)

// ReviewPause returns the time between two bounded checks of a target that gets restore points at an interval.
func ReviewPause(interval time.Duration) time.Duration {
	return min(reviewEvery, reviewIntervals*interval)
}

// Config describes the continuous backup of a node.
type Config struct {
	From     Source
	Applied  func() uint64 // the Raft index that a moment would have now
	To       objects.Target
	Interval time.Duration
	Keep     time.Duration // 0 for the time that the target remembers
	Uploads  int           // see Transfer
	Remedy   string        // see Transfer
	// Compared is called after each round that has compared the target with the cluster's history. It gets the name of
	// a restore point that is not in that history, or "". It may be nil.
	Compared func(ctx context.Context, foreignPoint string) error
	// Commit changes the replicated tables.
	Commit func(context.Context, ...command.Change) error
	// ClockError is how far the clock of another leader may have differed. Its points are kept so much longer.
	ClockError func() time.Duration
	Now        func() time.Time
	Logger     hclog.Logger
}

// Continuous adds a point at every interval while this node leads. Nothing waits for it (Bucket-Never-Stalls).
type Continuous struct {
	cfg Config

	mu    sync.Mutex
	state state // guarded by mu
}

type state struct {
	leads    bool
	point    Point     // the newest that is known
	own      bool      // this leader has written it
	current  time.Time // when the cluster was last seen to have nothing else; zero if that is not known
	replaced bool      // A restore would take the points of another cluster.
	doubted  bool      // The last verification has failed.
	notes    []string
	interval time.Duration
	err      error
	logged   time.Time // when an error was

	// prunesAfter is the time to keep. It is 0 unless the last call of prune was allowed to delete.
	prunesAfter time.Duration
}

// NewContinuous returns a backup that does nothing until Run.
func NewContinuous(cfg Config) *Continuous { return &Continuous{cfg: cfg} }

func (c *Continuous) change(f func(*state)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(&c.state)
}

// forgetPoint makes the age unknown until the next restore point is written.
func (s *state) forgetPoint() { s.own, s.point, s.current = false, Point{}, time.Time{} }

// leadership is what the backup keeps while this node leads. Only the goroutine of Run uses it.
type leadership struct {
	*Continuous
	transfer      *Transfer
	verifier      verifier
	older         olderVerifier
	findings      Findings
	examinedHolds int       // the number of holds when the findings were made
	renewed       time.Time // when the claim was
}

func (c *Continuous) lead() *leadership {
	t := &Transfer{From: c.cfg.From, To: c.cfg.To, Uploads: c.cfg.Uploads, Remedy: c.cfg.Remedy}
	if c.cfg.Keep > 0 {
		t.Keep = &c.cfg.Keep
	}
	l := &leadership{Continuous: c, transfer: t}
	l.verifier.every = ReviewPause(c.cfg.Interval)
	t.ages.interval = c.cfg.Interval
	t.started = sync.OnceFunc(l.takeOver)
	return l
}

// takeOver takes the age of the former leader's restore point, which counts until this leader has written its own.
func (l *leadership) takeOver() {
	t := l.transfer
	if p, ok := t.has.newest(t.generation); ok && t.checkNewest() == nil {
		l.change(func(s *state) { s.point, s.current = p, p.Time })
	}
}

// Run ends with ctx, which ends with the leadership.
func (c *Continuous) Run(ctx context.Context) {
	c.change(func(s *state) { s.leads = true })
	defer c.change(func(s *state) { *s = state{} })
	l := c.lead()
	t := l.transfer
	var formerHead time.Duration
	for {
		began := time.Now()
		l.renewClaim(ctx)
		err := l.addPoint(ctx)
		l.reportHistory(ctx, err)
		l.markFork(ctx, err)
		// One slow head may be a busy machine, two are large tables.
		interval := max(c.cfg.Interval, headShare*min(formerHead, t.headTime))
		formerHead = t.headTime
		next, retry := began.Add(interval), min(interval, max(retryAfter, headShare*t.headTime))
		if isConflict(err) {
			c.change((*state).forgetPoint)
			retry = max(retry, conflictShare*t.has.listTime)
			t.has = nil // Only a new list shows that an operator has resolved the conflict.
		}
		if err == nil {
			err = l.verify(ctx)
		}
		if err == nil {
			err = cmp.Or(l.prune(ctx, next), l.checkArchived(), l.verifyOlder(ctx))
		} else {
			next = time.Now().Add(retry)
		}
		if ctx.Err() != nil {
			return
		}
		c.report(interval, err)
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Until(next)):
		}
	}
}

// renewClaim records in the tables that this broker group uses the target, when that is due. A leader does so only
// after it has written a restore point, so a clone that is refused never catches up with the original's renewals.
func (l *leadership) renewClaim(ctx context.Context) {
	var own bool
	l.change(func(s *state) { own = s.own })
	m := l.transfer.m
	if !own || m.Saved.Level < command.LevelBackupClaims || time.Since(l.renewed) < l.verifier.every {
		return
	}
	l.renewed = time.Now()
	claim := metadata.BackupClaim{
		BrokerGroupID: m.BrokerGroupID,
		Place:         l.cfg.To.Where(""),
		Renewals:      m.Saved.Tables.BackupClaim().Renewals + 1,
		RaftIndex:     l.transfer.written.RaftIndex,
		Generation:    l.transfer.written.BrokerGroupID,
	}
	ctx, cancel := context.WithTimeout(ctx, retryAfter)
	defer cancel()
	// A cluster that cannot commit, for example with full disks, still needs its backup.
	if err := l.cfg.Commit(ctx, claim.Put()); err != nil {
		l.cfg.Logger.Debug("the claim on the backup's place was not renewed", "error", err)
	}
}

// addPoint writes a point, unless the target is known to have the present state as its newest restore point.
func (l *leadership) addPoint(ctx context.Context) error {
	t := l.transfer
	now, applied, upToDate := l.cfg.Now(), l.cfg.Applied(), false
	l.change(func(s *state) {
		upToDate = s.own && s.point.RaftIndex == applied && !t.hasUnseen()
		if upToDate {
			s.current = now
		}
	})
	if upToDate {
		return nil
	}
	t.ages.lookAgain()
	job := pace.Job{Rate: pace.CopyRate, Due: time.Now().Add(l.cfg.Interval / throttleShare)}
	m, err := t.Run(objects.Throttle(ctx, job))
	if err != nil {
		return err
	}
	if t.Missed > 0 {
		l.cfg.Logger.Error("messages were deleted before the backup had them", "log-bytes", t.Missed,
			"below-phy-offset", m.LogMin)
	}
	l.change(func(s *state) {
		if !s.own {
			l.cfg.Logger.Info("the backup is up to date", "place", l.cfg.To.Where(""), "point", m.Point,
				"backup-keep", m.Keep())
		}
		s.point, s.own, s.current = m.point(m.Point, false), true, m.Time
		s.replaced = t.checkNewest() != nil
	})
	return nil
}

// verify checks the newest restore point when that is due. The age does not count until a check has passed again.
func (l *leadership) verify(ctx context.Context) error {
	err := l.verifier.check(ctx, l.transfer)
	l.change(func(s *state) {
		s.doubted, s.replaced = err != nil, l.transfer.checkNewest() != nil
		if errors.Is(err, errLost) {
			s.forgetPoint()
		}
	})
	if errors.Is(err, errLost) {
		l.cfg.Logger.Error("the backup has lost an object", "error", err)
	}
	return err
}

// verifyOlder checks the other restore points when that is due. Their damage does not change the age of the backup.
func (l *leadership) verifyOlder(ctx context.Context) error {
	t := l.transfer
	if l.older.check(ctx, t, l.verifier.every) || t.Missed > 0 || len(t.ledger.Holds) != l.examinedHolds {
		l.findings = t.examine(ctx, t.m.Manifest)
		l.examinedHolds = len(t.ledger.Holds)
		l.change(func(s *state) { s.notes = l.findings.Notes })
	}
	if l.findings.Damage != "" {
		return errors.New(l.findings.Damage)
	}
	return l.older.err
}

// checkArchived reports archived objects that are left after those of the newest restore point were uploaded again.
func (l *leadership) checkArchived() error {
	count := len(l.transfer.has.archived)
	if count == 0 {
		return nil
	}
	return fmt.Errorf("the store has archived %d of the objects in %s, so older restore points cannot be read: remove "+
		"the bucket's lifecycle rule, and copy those objects back to a standard storage class", count,
		l.cfg.To.Where(""))
}

// prune uses the time until the next point, and leaves the rest for later.
func (l *leadership) prune(ctx context.Context, until time.Time) error {
	t := l.transfer
	// The next restore point finds out first whether a clone has written the unseen restore points.
	if err := t.checkNewest(); err != nil || t.hasUnseen() {
		l.change(func(s *state) { s.prunesAfter = 0 })
		return err
	}
	l.change(func(s *state) { s.prunesAfter = t.m.Keep() })
	ctx, cancel := context.WithTimeout(ctx, max(time.Until(until), leastPruning))
	defer cancel()
	t.ages.look(t.prunable())
	t.ClockError = l.cfg.ClockError()
	pruned, err := t.Prune(ctx, t.m.Keep())
	if pruned.Forgotten > 0 {
		l.cfg.Logger.Info("deleted messages from the backup that only points older than --backup-keep had",
			"log-bytes", pruned.Forgotten, "backup-keep", t.m.Keep())
	}
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("old points are not deleted: %w", err)
	}
	return nil
}

func (c *Continuous) report(interval time.Duration, err error) {
	c.change(func(s *state) {
		if err != nil && time.Since(s.logged) >= time.Minute {
			s.logged = time.Now()
			c.cfg.Logger.Warn("the backup has failed, and is tried again", "error", err)
		}
		s.interval, s.err = interval, err
	})
}

// Status is how far the backup is.
type Status struct {
	Place    string
	Leads    bool          // the rest is only known to the leader, but for Interval
	Interval time.Duration // as large tables have stretched it
	// Age is how much time a loss of all nodes would cost now, or negative if that is not known.
	Age   time.Duration
	Point string
	Err   error    // of the last attempt
	Notes []string // see Findings
}

// Status never waits for the target. It returns the zero Status if c is nil.
func (c *Continuous) Status() Status {
	if c == nil {
		return Status{}
	}
	c.mu.Lock()
	s := c.state
	c.mu.Unlock()
	age := time.Duration(-1)
	switch {
	case s.replaced || s.doubted: // Healthy-Means-Restorable
	case s.own && s.point.RaftIndex == c.cfg.Applied():
		age = 0
	case !s.current.IsZero():
		age = max(0, c.cfg.Now().Sub(s.current))
	}
	return Status{c.cfg.To.Where(""), s.leads, max(s.interval, c.cfg.Interval), age, s.point.Name, s.err, s.notes}
}

// Metrics reports nothing on a node without a continuous backup.
func (s Status) Metrics(gauge, _ func(name, help string, value float64)) {
	if s.Place == "" {
		return
	}
	gauge("backup_interval_seconds", "time between two restore points of the backup, on a node with --bucket",
		s.Interval.Seconds())
	age := s.Age.Seconds()
	if s.Age < 0 {
		age = math.Inf(1)
	}
	if s.Leads {
		gauge("backup_age_seconds", "how much time a loss of all nodes would cost now, on the leader; +Inf while it "+
			"knows no restore point that a restore would take and could read", age)
	}
}
