package operator

import (
	"context"
	"slices"

	"raftmq/fsm/tier"
	"raftmq/transport/api"
)

// verifyTier serves api.VerifyTier.
func (o *Service) verifyTier(ctx context.Context, from api.TierCursor) (api.TierVerified, error) {
	step, err := o.cfg.TierVerifier.Step(ctx, tier.Cursor(from))
	tiered := o.cfg.Tables.Tier()
	verified := api.TierVerified{
		Next:         api.TierCursor(step.Next),
		Segments:     len(tiered.Segments),
		SegmentsLeft: len(tiered.SegmentsFrom(step.Next.Segment)),
		Objects:      step.Objects,
		Bytes:        step.Bytes,
	}
	for _, fault := range step.Faults {
		verified.Faults = append(verified.Faults, api.TierFault(fault))
	}
	return verified, err
}

// acceptTierLoss serves api.AcceptTierLoss.
func (o *Service) acceptTierLoss(ctx context.Context, loss api.TierLoss) (api.TierLossAccepted, error) {
	messages, err := o.cfg.TierVerifier.AcceptLoss(ctx, loss.Objects, loss.DryRun)
	return api.TierLossAccepted{Messages: messages}, err
}

// resumeSweep serves api.ResumeSweep.
func (o *Service) resumeSweep(ctx context.Context, _ api.Empty) (api.Empty, error) {
	return api.Empty{}, o.cfg.TierSweeper.Resume(ctx)
}

// bucketStatus is the status of the backup, with the findings about the tier's objects. It is nil without a bucket.
func (o *Service) bucketStatus() *api.BackupStatus {
	s := backupStatus(o.cfg.Backup())
	if s == nil {
		return nil
	}
	s.Notes = slices.Concat(s.Notes, o.cfg.TierSweeper.Notes())
	if found := o.cfg.TierVerifier.Findings(); found.Count > 0 {
		s.TierFaults, s.FirstTierFault = found.Count, found.First.String()
	}
	return s
}
