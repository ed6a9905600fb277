package simulation

import (
	"bytes"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
)

const briefPrefix = "brief-"

// briefTopic is a proposal of one message to a topic that is deleted at once.
type briefTopic string

func (b briefTopic) AppendCommand(dst []byte, storeMillis int64) []byte {
	dst, start := command.BeginAppend(dst)
	dst = record.Append(dst, &record.Message{Topic: []byte(b), StoreTimestamp: storeMillis, BornHost: host,
		StoreHost: host})
	return command.EndAppend(dst, start, 1)
}

func (briefTopic) Done(any, int, error) {}

// useBriefTopic creates, writes and deletes one of a few topics. Trims free some of them before their next use.
func (p *process) useBriefTopic(luck dice) {
	name := briefPrefix + oneOf(luck, "a", "b", "c", "d", "e", "f")
	_ = p.node.Propose(tableCommand{command.KindSettings, settings})
	_ = p.node.Propose(tableCommand{command.KindLevel, command.Raise{Level: command.Newest}})
	_ = p.node.Propose(tableCommand{command.KindTopicPut, command.TopicPut{Topic: messaging.NewTopic(name, 1)}})
	for range 1 + luck.IntN(3) {
		_ = p.node.Propose(briefTopic(name))
	}
	_ = p.node.Propose(tableCommand{command.KindTopicDelete, command.TopicDelete{Topic: name}})
}

// checkBriefTopics makes sure that a node has each record of these topics that is not trimmed at its queue offset.
func (p *process) checkBriefTopics() {
	low, _ := p.store.LogRange()
	var kept []record.View
	p.w.locked(func() {
		used := map[string]bool{}
		for r := range p.w.recordsLocked() {
			name := string(r.Topic())
			if !strings.HasPrefix(name, briefPrefix) {
				continue
			}
			if r.PhyOffset() >= low {
				kept = append(kept, r)
				if used[name] && r.QueueOffset() == 0 {
					p.w.tally.events["queue that was checked after it was freed and used again"]++
				}
			}
			used[name] = true
		}
	})
	var result store.GetResult
	for _, r := range kept {
		p.store.Get(&store.GetRequest{Topic: r.Topic(), Offset: r.QueueOffset()}, &result)
		if result.Count != 1 || !bytes.Equal(result.Buffers[0], r) {
			p.w.fail(checkAcknowledged, "%s does not have offset %d of %s: %v", p.id, r.QueueOffset(), r.Topic(),
				result.Status)
		}
		result.Release()
	}
}
