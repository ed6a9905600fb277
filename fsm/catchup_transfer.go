package fsm

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"

	"golang.org/x/time/rate"
)

// leastPiece is what is asked for at once on the slowest links.
const leastPiece = 32 << 10

// transfer brings the log bytes of one snapshot from one leader into Staging.
type transfer struct {
	owner  *CatchUp
	leader string
	head   *head
	began  time.Time
	cancel context.CancelFunc
	done   chan struct{}
	err    error // after done

	asked    time.Time     // guarded by owner.mu
	progress CatchUpStatus // likewise

	piece    int64         // what is asked for at once
	limit    *rate.Limiter // of bytes; its burst is one piece
	logged   time.Time     // when progress was last logged
	loggedTo int64
	zeros    int64 // of the fetched bytes

	omitsZeros bool // Staging does not write zeros.
}

func (t *transfer) ended() bool {
	select {
	case <-t.done:
		return true
	default:
		return false
	}
}

// failed reports that another transfer may be tried.
func (t *transfer) failed() bool { return t.ended() && t.err != nil }

func (t *transfer) update(f func(p *CatchUpStatus)) {
	t.owner.mu.Lock()
	defer t.owner.mu.Unlock()
	f(&t.progress)
}

// run retries until the bytes are fetched, it is cancelled, or the leader no longer requests them.
func (t *transfer) run(ctx context.Context) error {
	c := t.owner
	c.staging.Lock()
	defer c.staging.Unlock()
	t.omitsZeros = t.head.hasLevel(command.LevelStagedZeros)
	c.cfg.Staging.OmitZeros(t.omitsZeros)
	var warned time.Time
	for {
		err := t.attempt(ctx)
		if err == nil || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
		c.mu.Lock()
		idle := time.Since(t.asked)
		c.mu.Unlock()
		if idle > c.cfg.Interest {
			c.cfg.Logger.Info("stopped catching up, the leader no longer requests it", "leader", t.leader,
				"error", err)
			return err
		}
		if time.Since(warned) > c.cfg.ProgressEvery {
			c.cfg.Logger.Warn("catching up failed, retrying from where it stopped", "leader", t.leader, "error", err)
			warned = time.Now()
		}
		t.update(func(p *CatchUpStatus) { p.State, p.Problem, p.BytesPerSecond = "waiting", err.Error(), 0 })
		select {
		case <-time.After(c.cfg.Retry):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// hasLevel reports whether the cluster had reached a feature level at the snapshot. The tables of a node that is behind
// cannot tell.
func (h *head) hasLevel(level command.Level) bool {
	tables := metadata.New()
	return tables.Import(h.Tables) == nil && tables.Level() >= level
}

func (t *transfer) attempt(ctx context.Context) (err error) {
	src, err := t.owner.cfg.Dial(ctx, t.leader)
	if err != nil {
		return fmt.Errorf("reach the log of %s: %w", t.leader, err)
	}
	defer func() { err = errors.Join(err, src.Close()) }()
	t.update(func(p *CatchUpStatus) {
		*p = CatchUpStatus{State: "comparing", To: t.head.Position.LogEnd, Fetched: p.Fetched}
	})
	plan, err := t.plan(ctx, src)
	if err != nil || plan.nothing {
		return err
	}
	if err := t.prepare(ctx, src, plan); err != nil {
		return err
	}
	if err := t.fetch(ctx, src); err != nil {
		return err
	}
	return t.finish(ctx, src)
}

// plan is what is to be fetched: from..head.Position.LogEnd.
type plan struct {
	nothing  bool // this node has it all
	from     int64
	replaces bool
	low      int64 // the leader's first byte
}

// plan compares what this node has with the leader's log.
func (t *transfer) plan(ctx context.Context, src LogSource) (p plan, err error) {
	c, end := t.owner, t.head.Position.LogEnd
	if _, p.low, err = src.Sum(ctx, end, end); err != nil && !errors.Is(err, ErrSourceOutside) {
		return p, err
	}
	ownLow, ownEnd := c.cfg.Store.LogRange()
	from, to := max(ownLow, p.low), min(ownEnd, end)
	start := min(max(p.low, t.head.LogMin), end)
	switch {
	case ownLow == ownEnd && ownEnd >= start && ownEnd <= end: // an empty log that the bytes continue from
		p.from = ownEnd
	case from >= to: // nothing in common
		p.from, p.replaces = start, true
	default:
		same, err := t.same(ctx, src, from, to)
		if err != nil {
			return p, err
		}
		p.from = ownEnd
		if !same {
			differs, err := t.firstDifference(ctx, src, from, to)
			if err != nil {
				return p, err
			}
			if c.cfg.MayReplace != nil {
				if err := c.cfg.MayReplace(ctx, t.leader, from, to); err != nil {
					return p, fmt.Errorf("its log differs from that of %s near offset %d: %w", t.leader, differs, err)
				}
			}
			c.cfg.Logger.Error("this node's log differs from the leader's, replacing all of it", "leader", t.leader,
				"phy-offset", differs, "log-min", ownLow, "log-max", ownEnd)
			p.from, p.replaces = start, true
		}
	}
	p.nothing = !p.replaces && ownEnd >= end
	return p, nil
}

// same reports whether this node was fed the same bytes as the leader.
func (t *transfer) same(ctx context.Context, src LogSource, from, to int64) (bool, error) {
	mine, err := t.owner.cfg.Store.LogSum(from, to)
	if err != nil {
		return false, fmt.Errorf("sum of this node's log: %w", err)
	}
	theirs, _, err := src.Sum(ctx, from, to)
	return mine == theirs, err
}

// firstDifference is where two logs begin to differ, exact to some KiB.
func (t *transfer) firstDifference(ctx context.Context, src LogSource, from, to int64) (int64, error) {
	for to-from > 4096 {
		middle := from + (to-from)/2
		same, err := t.same(ctx, src, from, middle)
		if err != nil {
			return 0, err
		}
		if same {
			from = middle
		} else {
			to = middle
		}
	}
	return from, nil
}

// prepare continues with the staged bytes if they fit the plan and equal the leader's; otherwise it
// starts over.
func (t *transfer) prepare(ctx context.Context, src LogSource, p plan) error {
	c, end := t.owner, t.head.Position.LogEnd
	st := c.cfg.Staging
	if err := st.Resume(); err != nil {
		return err
	}
	if err := st.Unseal(); err != nil {
		return err
	}
	from, to, replaces := st.Range()
	resumed := to > from && replaces == p.replaces && from <= p.from && to > p.from
	if resumed {
		var err error
		if resumed, _, err = t.stagedSame(ctx, src, max(from, p.low), min(to, end)); err != nil {
			return err
		}
	}
	staged := int64(0)
	if resumed {
		staged = min(to, end) - from
	} else if err := st.Begin(p.from, p.replaces); err != nil {
		return err
	}
	from, to, _ = st.Range()
	c.cfg.Logger.Info("catching up: fetching log bytes of the leader", "leader", t.leader, "log-from", from,
		"log-to", end, "bytes", end-min(to, end), "staged-before", staged,
		"replace", p.replaces, "raft-index", t.head.Applied, "bytes-per-second-limit", c.cfg.Rate)
	t.update(func(s *CatchUpStatus) {
		s.State, s.From, s.At, s.Replaces, s.Problem = "fetching", from, min(to, end), p.replaces, ""
	})
	t.logged, t.loggedTo = time.Now(), to
	return nil
}

// stagedSame reports whether staged bytes are what the leader has, and returns the leader's first offset. It asks the
// leader first, because retention continues while the staged bytes are read.
func (t *transfer) stagedSame(ctx context.Context, src LogSource, from, to int64) (same bool, first int64, _ error) {
	if from >= to {
		return false, 0, nil
	}
	theirs, first, err := src.Sum(ctx, from, to)
	if err != nil {
		return false, first, err
	}
	st := t.owner.cfg.Staging
	low, high, _ := st.Range()
	mine := st.Sum()
	if from != low || to != high {
		var sum summer
		if err := st.CopyTo(from, to, &sum); errors.Is(err, store.ErrStaging) {
			return false, first, nil
		} else if err != nil {
			return false, first, err
		}
		mine = uint32(sum)
	}
	return mine == theirs, first, nil
}

// summer is a CRC-32C of what is written to it.
type summer uint32

// Write implements io.Writer.
func (s *summer) Write(p []byte) (int, error) {
	*s = summer(crc32.Update(uint32(*s), castagnoli, p))
	return len(p), nil
}

// fetch brings the rest of the bytes.
func (t *transfer) fetch(ctx context.Context, src LogSource) error {
	c, end := t.owner, t.head.Position.LogEnd
	st := c.cfg.Staging
	cost := t.piece // of the former piece, which the next piece probably has too
	for {
		_, at, _ := st.Range()
		if at >= end {
			return nil
		}
		if err := t.limit.WaitN(ctx, int(min(end-at, cost))); err != nil {
			return err
		}
		b, err := src.Range(ctx, at, min(end-at, t.piece))
		if err != nil {
			if errors.Is(err, context.DeadlineExceeded) { // a slow link
				t.piece = max(t.piece/2, leastPiece)
				t.limit.SetBurst(int(t.piece))
			}
			return err
		}
		if len(b) == 0 {
			return fmt.Errorf("%w: from %d on, the snapshot ends at %d", ErrSourceOutside, at, end)
		}
		if err := st.Append(b); err != nil {
			return err
		}
		cost = int64(len(b))
		if t.omitsZeros {
			cost = int64(record.CopyCost(b))
		}
		if record.OnlyZeros(b) {
			t.zeros += int64(len(b))
		}
		t.tell(at+int64(len(b)), int64(len(b)))
	}
}

// tell counts n fetched bytes and logs the progress every ProgressEvery.
func (t *transfer) tell(at, n int64) {
	c, end := t.owner, t.head.Position.LogEnd
	c.mu.Lock()
	c.total += n
	t.progress.At, t.progress.Fetched = at, t.progress.Fetched+n
	since := time.Since(t.logged)
	if since > time.Second || t.progress.BytesPerSecond == 0 {
		t.progress.BytesPerSecond = float64(at-t.loggedTo) / max(since.Seconds(), 1e-3)
	}
	speed, from := t.progress.BytesPerSecond, t.progress.From
	c.mu.Unlock()
	if since < c.cfg.ProgressEvery {
		return
	}
	t.logged, t.loggedTo = time.Now(), at
	c.cfg.Logger.Info("catching up", "leader", t.leader, "log-at", at, "log-to", end,
		"percent", fmt.Sprintf("%.1f", 100*float64(at-from)/float64(max(end-from, 1))),
		"bytes-per-second", int64(speed),
		"left", time.Duration(float64(end-at)/max(speed, 1)*float64(time.Second)).Round(time.Second))
}

// verify compares the staged bytes from an offset on, as far as the leader still has them, and drops them all if they
// differ. A deletion on the leader is no failure, because another attempt might fetch all bytes again.
func (t *transfer) verify(ctx context.Context, src LogSource, from int64) error {
	for end := t.head.Position.LogEnd; from < end; {
		switch same, first, err := t.stagedSame(ctx, src, from, end); {
		case errors.Is(err, ErrSourceOutside) && first > from:
			from = first
		case err != nil || same:
			return err
		default:
			differ := fmt.Errorf("%w: [%d, %d) of %s", errOtherBytes, from, end, t.leader)
			return errors.Join(differ, t.owner.cfg.Staging.Clear())
		}
	}
	return nil
}

// finish compares all that is staged with what the leader has applied, and seals it.
func (t *transfer) finish(ctx context.Context, src LogSource) error {
	c, end := t.owner, t.head.Position.LogEnd
	st := c.cfg.Staging
	from, _, replaces := st.Range()
	_, low, err := src.Sum(ctx, end, end)
	if err != nil && !errors.Is(err, ErrSourceOutside) {
		return err
	}
	if err := t.verify(ctx, src, max(from, low)); err != nil {
		return err
	}
	if err := st.Seal(t.head.Applied, end); err != nil {
		return err
	}
	var fetched int64
	t.update(func(p *CatchUpStatus) { p.State, fetched = "fetched", p.Fetched })
	took := time.Since(t.began)
	c.cfg.Logger.Info("catching up: fetched all log bytes, they match the leader's", "leader", t.leader, "log-to", end,
		"fetched", fetched, "of-which-zeros", t.zeros, "took", took.Round(time.Millisecond),
		"bytes-per-second", int64(float64(fetched)/max(took.Seconds(), 1e-3)), "replace", replaces)
	return nil
}
