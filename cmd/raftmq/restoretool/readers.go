package restoretool

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/commitlog/suggest"
	"raftmq/transport/adminclient"
)

// readers returns the consumer groups that read a topic, or did so until its deletion. An earlier release has not
// recorded them. Then every consumer group counts, unless an older restore point shows that it did not read the topic.
func (s *source) readers(ctx context.Context, topic string) []string {
	tables := s.point.Saved.Tables
	former, recorded := tables.FormerReaders(topic)
	wasReader := func(group string) bool { return slices.Contains(former, group) }
	if _, deleted := queuesOf(s.point, topic); deleted > 0 && !recorded {
		before := s.beforeDeletion(ctx, topic, deleted)
		wasReader = func(group string) bool {
			return before == nil || before.HasOffsets(group, topic) || len(before.GroupOffsets(group)) == 0
		}
	}
	names := slices.Collect(maps.Keys(tables.TopicOffsets(topic)))
	groups, _ := tables.Groups()
	for _, g := range groups {
		if wasReader(g.GroupName) {
			names = append(names, g.GroupName)
		}
	}
	return slices.DeleteFunc(names, func(group string) bool {
		isBound := tables.GroupExtensions(group).LiteParent != "" // It begins at the first message without offsets.
		return record.IsSystemGroup(group) || isBound
	})
}

// placeReaders gives the topic's consumer groups the offsets that they lack, before the first copy is sent. A consumer
// group without offsets counts as new, and may begin at the end of the queues (Accounted-For).
func (r *restore) placeReaders(ctx context.Context) error {
	if r.into != r.topic {
		fmt.Fprintf(r.out, "a consumer group that is new to %s may begin at its end; to prevent that, run %s, after "+
			"raftmq group set GROUP if it does not exist yet\n", r.into,
			suggest.Command("group reset", "GROUP", "--topic "+r.into+" --to first"))
		return nil
	}
	var groups []string
	for _, p := range r.parts {
		groups = append(groups, p.readers(ctx, r.topic)...)
	}
	slices.Sort(groups)
	for _, group := range slices.Compact(groups) {
		err := r.placeReader(ctx, group)
		if errors.Is(err, adminclient.ErrNotPermitted) {
			r.target.session.Warn(fmt.Sprintf("this user may not set the offsets of consumer group %s, which may "+
				"therefore miss the copies: have an administrator run this command again", group))
			continue
		}
		if err != nil {
			return fmt.Errorf("set the offsets of consumer group %s: %w", group, err)
		}
		r.outcome.ConsumerGroups = append(r.outcome.ConsumerGroups, group)
	}
	if len(r.outcome.ConsumerGroups) > 0 {
		fmt.Fprintf(r.out, "consumer groups that get the copies: %s\n", strings.Join(r.outcome.ConsumerGroups, ", "))
	}
	return nil
}

func (r *restore) placeReader(ctx context.Context, group string) error {
	if r.dryRun {
		return nil
	}
	return r.target.step(ctx, func(ctx context.Context) error {
		return r.target.admin.Offsets().Fill(ctx, group,
			r.into)
	})
}
