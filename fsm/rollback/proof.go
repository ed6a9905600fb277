package rollback

import (
	"context"
	"slices"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

// HistoryChecked takes the result of the leader's comparison with the backup: the name of a restore point that is not
// in the broker group's history, or "". Only the first result after a start counts, because data folders cannot be put
// back while the nodes run. A restore point that appears later is a clone's (Copy-Harms-Nothing).
func (g *Guard) HistoryChecked(ctx context.Context, foreignPoint string) error {
	return g.inTurn(ctx, func(ctx context.Context) error {
		tables := g.cfg.Tables
		start, unchecked := tables.UncheckedStart()
		if !unchecked || foreignPoint == "" || foreignPoint == tables.RollbackProof() {
			return commitAll(ctx, tables.ForgetUncheckedStart(), g.cfg.Commit)
		}
		return g.markProved(ctx, start, foreignPoint)
	})
}

// markProved marks the broker group as rolled back at a start.
func (g *Guard) markProved(ctx context.Context, start int64, point string) error {
	tables := g.cfg.Tables
	doubted := start
	if earlier, ok := tables.DoubtedOffsets(); ok {
		doubted = min(doubted, earlier)
	}
	// Nodes judge consumers while they apply these changes, so the doubt must precede the mark.
	mark := append([]command.Change{metadata.DoubtOffsetsFrom(doubted)}, tables.AddRollback(start)...)
	mark = append(mark, metadata.RollbackProvedBy(point))
	changes := slices.Concat(tables.ForgetReturns(), mark, tables.ForgetUncheckedStart())
	if err := commitAll(ctx, changes, g.cfg.Commit); err != nil {
		return err
	}
	g.forgetSuspicions()
	g.cfg.Logger.Warn("the backup shows that the data folders are an earlier copy, so consumers are moved back to the "+
		"messages that were stored since the start", "restore-point", point, "phy-offset", start)
	return nil
}

// followProofLocked makes the node judge all connections again once a new rollback is proved.
func (g *Guard) followProofLocked() {
	proof := g.cfg.Tables.RollbackProof()
	if proof == g.proof {
		return
	}
	g.proof = proof
	clear(g.returns)
	for _, conn := range g.conns {
		for _, p := range conn.queues {
			p.valid = false
		}
	}
}

// lowerDoubtedOffsets undoes what consumers have committed between a start and the proof that the start was a rollback.
func (g *Guard) lowerDoubtedOffsets(ctx context.Context) error {
	position, doubted := g.cfg.Tables.DoubtedOffsets()
	if !doubted {
		return nil
	}
	if err := g.cfg.AwaitCommits(ctx); err != nil {
		return err
	}
	var lowered []command.ConsumerOffset
	allKnown := true
	for _, o := range g.cfg.Tables.AppendOffsets(nil) {
		reused, known := g.firstReused(o.Topic, o.QueueID, position)
		allKnown = allKnown && known
		if o.Offset > reused && !record.IsSystemGroup(o.Group) {
			o.Offset = reused
			lowered = append(lowered, o)
		}
	}
	if !allKnown {
		return nil // The next round has what is being fetched.
	}
	for some := range slices.Chunk(lowered, maxChanges) {
		if err := g.cfg.Commit(ctx, command.OffsetsCommit{Offsets: some}); err != nil {
			return err
		}
	}
	return g.cfg.Commit(ctx, g.cfg.Tables.TrustOffsets()...)
}
