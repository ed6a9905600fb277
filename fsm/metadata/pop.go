package metadata

import (
	"slices"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

const popSection = 2

// CommitOffsets stores consumer offsets. A group that pops continues there too.
func (t *Tables) CommitOffsets(c command.OffsetsCommit) error {
	err := t.offsetTable.CommitOffsets(c)
	for _, o := range c.Offsets {
		if o.Offset >= 0 {
			t.Pop.Committed(o)
		}
	}
	return err
}

// dropProgress deletes the consumer offsets and the popped messages of the topics and groups that match.
func (t *Tables) dropProgress(match func(topic, group string) bool) {
	t.Pop.Drop(match)
	t.dropOffsets(match)
}

// deleteRetryTopics deletes what the subscriptions that match have in their retry topics of POP, so that a topic or
// group with the same name begins without old retries. A retry topic that another group uses too remains for that one.
func (t *Tables) deleteRetryTopics(match func(topic, group string) bool, millis int64, log command.Log) {
	if t.Level() < command.LevelPop {
		return
	}
	matches := func(name, group string) bool {
		topic, retry := record.PopOrigin(group, name)
		return retry && match(topic, group)
	}
	var unused []string
	shared := map[string]bool{}
	for _, o := range t.AppendOffsets(nil) {
		if matches(o.Topic, o.Group) {
			unused = append(unused, o.Topic)
		} else {
			shared[o.Topic] = true
		}
	}
	t.dropProgress(matches)
	slices.Sort(unused)
	for _, name := range slices.Compact(unused) {
		if _, ofGroup := t.Group(strings.TrimPrefix(name, record.RetryPrefix)); !ofGroup && !shared[name] {
			_ = t.deleteTopic(command.TopicDelete{Topic: name, Millis: millis}, log.NextOffsets(name))
		}
	}
}
