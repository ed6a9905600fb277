package operator

import (
	"cmp"
	"math"
	"slices"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/retention"
	"raftmq/transport/api"
	"raftmq/transport/consumergroups"
	"raftmq/transport/metrics"
)

// maxLosses is how many losses a status names.
const maxLosses = 20

var diskStates = map[retention.Pressure]string{
	retention.Fine:     api.DiskFine,
	retention.Filling:  api.DiskFilling,
	retention.Deleting: api.DiskDeleting,
	retention.Refusing: api.DiskRefusing,
}

// DiskOutlook returns an outlook as a status shows it.
func DiskOutlook(o *retention.Outlook) *api.DiskOutlook {
	out := &api.DiskOutlook{
		State:          diskStates[o.Pressure],
		UsedPercent:    o.Percent,
		LimitPercent:   o.LimitPercent,
		Deletes:        o.Deletes,
		Tiered:         o.Tiered,
		SecondsLeft:    -1,
		BytesPerSecond: o.BytesPerSecond,
		AtRisk:         Unread(o.AtRisk),

		DeletionWaitsFor: o.DeletionWaitsFor,
	}
	if !math.IsInf(o.Seconds, 1) {
		out.SecondsLeft = int64(math.Ceil(o.Seconds))
	}
	return out
}

// Unread returns the largest counts of unread messages, or nil if there are none.
func Unread(counts []command.Loss) *api.LossList {
	var losses []api.Loss
	for _, l := range counts {
		losses = append(losses, api.Loss{Group: l.Group, Topic: l.Topic, Messages: l.Messages()})
	}
	return largestLosses(losses)
}

// diskStatus adds how full the disks are, and what was lost.
func (o *Service) diskStatus(s *api.NodeStatus) {
	space := o.cfg.Store.Space()
	s.DiskRatio, s.DiskFree, s.DiskTotal = space.CommitLog.Ratio(), space.CommitLog.Usable, space.CommitLog.Total
	s.DiskReserve = o.cfg.Store.HeldReserve()
	s.RaftDiskFree, s.RaftDiskTotal = space.RaftLog.Usable, space.RaftLog.Total
	s.Disk, s.Lost = DiskOutlook(o.cfg.Disk.Outlook()), o.recentLosses()
	s.Disk.RaftDiskFull = o.cfg.Store.RaftDiskFull(space)
}

// quotaStatus adds who fills the disk, and the quotas that need attention.
func (o *Service) quotaStatus(s *api.NodeStatus) {
	if s.Disk.State != api.DiskFine && !s.Disk.RaftDiskFull {
		s.LargestTopics = o.cfg.Resources.LargestTopics()
	}
	if s.Ready {
		s.Quotas = o.cfg.Resources.QuotaTroubles()
	}
}

// recentLosses returns the recent losses that belong to no group, or nil.
func (o *Service) recentLosses() *api.LossList {
	since := o.cfg.Now().Add(-api.LossIsRecent).UnixMilli()
	return largestLosses(slices.DeleteFunc(consumergroups.Losses(o.cfg.Tables.Losses().Of("")),
		func(l api.Loss) bool { return l.LastMillis < since }))
}

func largestLosses(all []api.Loss) *api.LossList {
	if len(all) == 0 {
		return nil
	}
	slices.SortStableFunc(all, func(a, b api.Loss) int { return cmp.Compare(b.Messages, a.Messages) })
	n := min(len(all), maxLosses)
	return &api.LossList{Losses: all[:n], More: len(all) - n}
}

// LossMetrics count what the cluster has deleted, by reason.
func (o *Service) LossMetrics() (list []metrics.Metric) {
	for reason, of := range map[string]func(metadata.ByReason) int64{
		"age":  func(n metadata.ByReason) int64 { return n.Age },
		"disk": func(n metadata.ByReason) int64 { return n.Disk },
	} {
		labels := map[string]string{"reason": reason}
		list = append(list, metrics.Metric{
			Name:   "lost_messages_total",
			Help:   "messages that the cluster deleted unread, counted once per consumer group",
			Kind:   metrics.Counter,
			Labels: labels,
			Value:  func() float64 { return float64(of(o.cfg.Tables.Losses().Messages)) },
		}, metrics.Metric{
			Name:   "retention_deleted_bytes_total",
			Help:   "bytes of the commit log that the cluster deleted",
			Kind:   metrics.Counter,
			Labels: labels,
			Value:  func() float64 { return float64(of(o.cfg.Tables.Losses().Bytes)) },
		})
	}
	return list
}
