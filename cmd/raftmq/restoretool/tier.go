package restoretool

import (
	"context"
	"errors"
	"fmt"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/tier"
)

// tieredRows returns the tiered segments that may have messages of the topic in the range of times. It leaves out the
// segments that an older restore point has in its log.
func (s *source) tieredRows(o *options) (rows []command.TieredSegment) {
	tables := s.point.Saved.Tables
	if tables.CountTiered(o.topic) == 0 {
		return nil
	}
	for _, row := range tables.Tier().SegmentsFrom(tables.Tier().Topics[o.topic].Since) {
		if row.NewestMillis >= o.from && !(s.inLog(row.From) && s.inLog(s.nextSegment(row.From)-1)) {
			rows = append(rows, row)
		}
		if row.NewestMillis >= o.to {
			break
		}
	}
	return rows
}

func (s *source) inLog(at int64) bool {
	for _, part := range s.spans {
		if part.from <= at && at < part.to {
			return true
		}
	}
	return false
}

// scanWithTier is scan, with the topic's tiered messages where the log is missing.
func (p *part) scanWithTier(ctx context.Context, topic string, each func(at int64, v record.View) error) error {
	inspector, rows := tier.NewInspector(p.place, p.point.Saved.Tables), p.rows
	topics := []string{topic, record.ScheduleTopic, record.HalfTopic}
	eachTiered := func(v record.View) error {
		if p.inLog(v.PhyOffset()) {
			return nil
		}
		return each(v.PhyOffset(), v)
	}
	for _, part := range p.spans {
		for ; len(rows) > 0 && rows[0].From < part.from; rows = rows[1:] {
			if err := inspector.Scan(ctx, rows[0], topics, eachTiered); err != nil {
				return unlessEnough(fmt.Errorf("%w\nonly the cluster's own bucket has tiered messages; to go on "+
					"behind this segment, give --from %s", err, timeText(rows[0].NewestMillis+1)))
			}
		}
		if err := part.scan(ctx, p.from, each); err != nil {
			return unlessEnough(err)
		}
	}
	return nil
}

func unlessEnough(err error) error {
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

// tieredBytes estimates how many bytes of a topic the scan reads from the tier.
func (p *part) tieredBytes(topic string) (bytes int64) {
	tiered := p.point.Saved.Tables.Tier()
	for _, q := range tiered.Topics[topic].Queues {
		bytes += q.Bytes
	}
	return bytes / int64(max(len(tiered.Segments), 1)) * int64(len(p.rows))
}

// warnOfDroppedTier says that a restore point lacks the tiered messages of a topic that was purged or deleted.
func (r *restore) warnOfDroppedTier(s *source) {
	tables := s.point.Saved.Tables
	_, deleted := queuesOf(s.point, r.topic)
	cut := tables.Cuts()[r.topic]
	if tables.NeedsOffload() && (deleted > 0 || cut != nil && cut.PurgedTo > 0) {
		fmt.Fprintf(r.out, "%s was purged or deleted before this restore point: the messages that were tiered then "+
			"are copied only with --at and an earlier time\n", r.topic)
	}
}
