package fsm

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"raftmq/commitlog/pace"
	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
)

const (
	// askLeaderTime is how long an installation waits for the leader to report the end of its log.
	askLeaderTime = time.Second
	// roundTripsPerQuestion is the time between two such questions, so that a distant leader costs little.
	roundTripsPerQuestion = 10
)

// install extends the log to the snapshot's end with the bytes that CatchUp has staged, if any.
func (f *FSM) install(h *head) (err error) {
	if f.cfg.CatchUp == nil {
		return nil
	}
	leader := f.cfg.CatchUp.Status().Leader
	end := f.cfg.CatchUp.beginInstall()
	defer end()
	st := f.cfg.CatchUp.cfg.Staging
	seal, ok := st.Sealed()
	if !ok || seal.RaftIndex != h.Applied || seal.To != h.Position.LogEnd {
		return nil // the store returns an error if bytes are missing
	}
	if err := st.Resume(); err != nil {
		return err
	}
	pacing := f.cfg.CatchUp.paceInstall(leader, seal)
	defer pacing.end()
	if err := f.installStaged(st, seal, h, pacing); err != nil {
		if errors.Is(err, store.ErrStaging) || errors.Is(err, errOtherBytes) {
			// the staged bytes are useless; the snapshot is skipped from now on
			return errors.Join(err, st.Clear())
		}
		return err
	}
	return st.ClearSlowly(pacing.rest)
}

func (f *FSM) installStaged(st *store.Staging, seal store.Seal, h *head, pacing *installPace) error {
	if _, ok := st.Sealed(); !ok {
		return fmt.Errorf("%w: they end before %d", store.ErrStaging, seal.To)
	}
	from := seal.From
	if !seal.Replaces {
		_, end := f.cfg.Store.LogRange() // entries may have been applied since the bytes were planned
		if end >= h.Position.LogEnd {
			// Flush-Before-Truncate: the staged bytes and these entries both go now.
			return f.cfg.Store.FlushLog()
		}
		var staged summer
		if err := st.CopyTo(from, end, &staged); err != nil {
			return err
		}
		if own, err := f.cfg.Store.LogSum(from, end); err != nil {
			return err
		} else if own != uint32(staged) {
			return fmt.Errorf("%w: [%d, %d)", errOtherBytes, from, end)
		}
		from = end
	}
	in, err := f.cfg.Store.Install(from, h.Position.LogEnd)
	if err != nil {
		return err
	}
	if err := st.CopyTo(from, h.Position.LogEnd, pacedWriter{in, pacing}); err != nil {
		return errors.Join(err, in.Abort())
	}
	return in.Commit(h.Position)
}

// installPace lets an installation yield to the commits of other nodes on the same machine or disk, as pace.Copy
// decides. It stops resting when the leader stores nothing or does not respond, because the cluster may then be waiting
// for this node.
type installPace struct {
	ctx     context.Context // ends when the node stops
	leader  LogSource       // nil if the installation does not rest
	logEnd  int64           // of the snapshot
	copying pace.Copy
	unnoted int       // bytes since the last question
	nextAsk time.Time // of the leader
}

// paceInstall takes the leader from which the bytes came. That is "" for an installation at the start of a node.
func (c *CatchUp) paceInstall(leader string, seal store.Seal) *installPace {
	p := &installPace{ctx: c.ctx, logEnd: seal.To}
	before := c.installed
	c.installed = seal
	if leader == "" || c.cfg.Rate != 0 || gainsTooLittle(before, seal) {
		return p
	}
	ctx, cancel := context.WithTimeout(c.ctx, askLeaderTime)
	defer cancel()
	if source, err := c.cfg.Dial(ctx, leader); err == nil {
		p.leader = source
	}
	return p
}

// gainsTooLittle reports whether the leader has stored so much during one round of fetching and installing that the
// next round has over two thirds of its size. With further rests, the rounds might never end.
func gainsTooLittle(round, next store.Seal) bool {
	return round.To > 0 && next.From == round.To && 3*(next.To-next.From) > 2*(round.To-round.From)
}

// rest follows the work on so many bytes.
func (p *installPace) rest(bytes int) {
	p.unnoted += bytes
	if p.leader != nil && !time.Now().Before(p.nextAsk) {
		p.askLeader()
	}
	if p.leader != nil {
		p.copying.Job().Rest(p.ctx.Done(), bytes)
	}
}

func (p *installPace) askLeader() {
	ctx, cancel := context.WithTimeout(p.ctx, askLeaderTime)
	defer cancel()
	began := time.Now()
	_, leaderEnd, err := p.leader.Range(ctx, p.logEnd, 0)
	if err != nil {
		p.end()
		return
	}
	p.copying.Note(p.unnoted, leaderEnd)
	p.unnoted = 0
	p.nextAsk = time.Now().Add(roundTripsPerQuestion * time.Since(began))
}

func (p *installPace) end() {
	if p.leader != nil {
		_ = p.leader.Close() // The installation does not depend on the leader.
		p.leader = nil
	}
}

// pacedWriter rests after each write. It ends an installation, which may take minutes, when the node stops.
type pacedWriter struct {
	io.Writer
	pacing *installPace
}

// Write implements io.Writer.
func (w pacedWriter) Write(p []byte) (int, error) {
	if w.pacing.ctx.Err() != nil {
		return 0, ErrCatchUpClosed
	}
	n, err := w.Writer.Write(p)
	w.pacing.rest(record.CopyCost(p[:n]))
	return n, err
}
