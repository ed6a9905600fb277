// Package tiering tells operators about tiered storage: in a node's status, in its metrics, and for single topics. It
// changes nothing.
package tiering

import (
	"fmt"
	"math"
	"strings"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/queues"
	"raftmq/fsm/retention"
	"raftmq/fsm/tier"
	"raftmq/transport/api"
	"raftmq/transport/metrics"
)

// normalStall is how long a segment may wait for its checksum and for the backup. The alert has the same limit.
const normalStall = 30 * time.Second

const manualPage = "docs/operations/tiered-storage.md"

// Reporter is safe for concurrent use.
type Reporter struct {
	Tables *metadata.Tables
	Bounds queues.Bounds
	// HasBucket says that this node runs with --bucket.
	HasBucket bool
	// Leads reports whether this node leads and has applied everything.
	Leads   func() bool
	Limits  func() retention.Limits
	Outlook func() *retention.Outlook
	Stalled func() *retention.Stall
	Reads   func() tier.ReadStats
	// Size is tier.Sizes.Of.
	Size func(topic string) (tier.Size, error)
}

// AddStatus adds the figures and the warnings of tiered storage. It never waits for the bucket.
func (r *Reporter) AddStatus(s *api.NodeStatus) {
	s.Warnings = append(s.Warnings, r.settingWarnings()...)
	s.Warnings = append(s.Warnings, r.bucketWarnings()...)
	if !r.Tables.NeedsOffload() {
		return
	}
	s.Tiered = &api.TierStatus{
		On:                   r.Tables.TieredStorage(),
		Segments:             len(r.Tables.Tier().Segments),
		ObjectBytes:          r.objectBytes(),
		SecondsWithoutBucket: -1,
	}
	if seconds := r.Outlook().WithoutBucket; !math.IsInf(seconds, 1) {
		s.Tiered.SecondsWithoutBucket = int64(seconds)
	}
	if r.Leads() {
		s.Tiered.Holder = r.largestHolder()
	}
}

func (r *Reporter) objectBytes() (bytes int64) {
	for _, segment := range r.Tables.Tier().Segments {
		bytes += segment.ObjectBytes
	}
	return bytes
}

// settingWarnings names the settings that are not honoured.
func (r *Reporter) settingWarnings() (list []string) {
	limits := r.Limits()
	_, formed := r.Tables.Settings()
	if formed && limits.Tiered && r.Tables.Level() < command.LevelTier {
		list = append(list, fmt.Sprintf("--tiered-storage waits for feature level %d, so nothing moves to the bucket, "+
			"and a full disk refuses messages: run raftmq cluster upgrade", command.LevelTier))
	}
	if !r.HasBucket && r.Tables.NeedsOffload() {
		list = append(list, "it has no --bucket, so it can neither read tiered messages nor offload segments: restart "+
			"it with the bucket that has the tiered messages")
	}
	if !r.Leads() || r.Tables.TieredStorage() {
		return list
	}
	_, turnedOff := r.Tables.ChangedSettings()[metadata.TieredStorageSetting]
	if !turnedOff && !r.Tables.NeedsOffload() && !r.Tables.KeepsUnread() {
		return list
	}
	if topics := r.Outliving(limits.FileReservedTime); len(topics) > 0 {
		list = append(list, "tiered storage is off, so the log is deleted despite the retention or keep-unread of "+
			api.SomeNames(topics)+": run raftmq config set tiered-storage=true, or change these topics")
	}
	return list
}

func (r *Reporter) bucketWarnings() (list []string) {
	if stall := r.Stalled(); stall != nil && time.Since(stall.Since) > normalStall {
		list = append(list, fmt.Sprintf("offloading has stalled for %v, so the disk fills (%s): %s",
			time.Since(stall.Since).Round(time.Second), manualPage, oneLine(stall.Err)))
	}
	if reads := r.Reads(); reads.Failing > 0 {
		list = append(list, fmt.Sprintf("tiered messages cannot be read, so their consumers wait (%s): %s",
			manualPage, oneLine(reads.Err)))
	}
	return list
}

// oneLine keeps joined errors in one warning.
func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }

// Metrics reports the figures that every node has.
func (r *Reporter) Metrics(gauge, counter metrics.Report) {
	var stalled time.Duration
	if stall := r.Stalled(); stall != nil {
		stalled = time.Since(stall.Since)
	}
	gauge("tier_enabled", "1 if old segments move to the bucket", metrics.Flag(r.Tables.TieredStorage()))
	gauge("tier_segments", "segments of the log that are only in the bucket", float64(len(r.Tables.Tier().Segments)))
	gauge("tier_object_bytes", "size of the tiered segments' objects when they were written", float64(r.objectBytes()))
	gauge("tier_offload_stalled_seconds", "time for which this leader has failed to offload a segment that is due",
		stalled.Seconds())
	gauge("tier_disk_without_bucket_seconds", "time for which the disk would take messages without offloading; +Inf "+
		"without writes or without tiered storage", r.Outlook().WithoutBucket)
	reads := r.Reads()
	gauge("tier_failing_reads", "reads of tiered messages that have failed and are being repeated",
		float64(reads.Failing))
	gauge("tier_cache_bytes", "memory of the indexes and blocks from the bucket", float64(reads.CacheBytes))
	counter("tier_read_requests_total", "requests for tiered indexes and blocks", float64(reads.Requests))
	counter("tier_read_failures_total", "failed requests for tiered indexes and blocks", float64(reads.FailedRequests))
	counter("tier_read_bytes_total", "downloaded bytes of tiered indexes and blocks", float64(reads.Bytes))
}
