package auth

import (
	"bytes"
	"fmt"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/phrase"
	"raftmq/transport/api"
	"raftmq/transport/auth/action"
)

// The name of a retry topic may fit several groups, of different users. Each of them may find the topic and read its
// own messages in it. Whatever concerns all messages needs the right for all of these groups.

// ruleRetry decides about a retry topic for any one of its groups.
func (q *Question) ruleRetry(name []byte, do Action) ruling {
	of, tables := name[len(retryPrefix):], q.access.cfg.Tables
	r := q.rule(group, of, ofRetry(do))
	if r.verdict == allowed || do&Read == 0 {
		return r
	}
	_, taken := tables.GroupBytes(of)
	stored := string(name)
	for g, t := range record.RetryGroups(stored) {
		_, isGroup := tables.Group(g)
		if _, isTopic := tables.Topic(t); !isGroup || !isTopic {
			continue
		}
		if tables.HasOffsets(g, stored) || !taken && q.rule(topic, []byte(t), Describe).verdict == allowed {
			if ofPop := q.rule(group, []byte(g), ofRetry(do)); ofPop.verdict == allowed {
				return ofPop
			}
		}
	}
	return r
}

// sharers asks for all groups that have retries in a topic, or will have with their next failure.
func (q *Question) sharers(name []byte, do Action) {
	if q.Decided() || !bytes.HasPrefix(name, retryPrefix) {
		return
	}
	stored, tables := string(name), q.access.cfg.Tables
	for g, t := range record.RetryGroups(stored) {
		_, exists := tables.Group(g)
		uses := exists && t == "" || tables.HasOffsets(g, stored) || tables.HasOffsets(g, t)
		if uses && q.rule(group, []byte(g), ofRetry(do)).verdict != allowed {
			q.Refusal = fmt.Sprintf(phrase.AccessDenied+"user %s may not %s topic %s from %s: it is also the "+
				"retry topic of a group for which the user has no such permission",
				q.user.name, do, api.Shown(name), q.from)
			return
		}
	}
}

// WholeTopic is Topic for a request that does not tell the messages of one group from those of others.
func (q *Question) WholeTopic(name []byte, do Action) {
	q.Topic(name, do)
	q.sharers(name, do)
}

// DeletesOwnPart asks for a deletion of a topic that spares the retries of other groups, as it does from
// command.LevelAccounted on.
func (q *Question) DeletesOwnPart(name []byte) {
	if q.access.cfg.Tables.Level() < command.LevelAccounted {
		q.Topic(name, Delete)
	} else if !q.Decided() {
		q.settle(q.ruleTopic(name, Delete))
	}
}

// Offsets asks for the topic in which a request reads or moves the offsets of a group. In a retry topic of its own
// these concern no other group.
func (q *Question) Offsets(group, name string, do Action) {
	_, ofPop := record.PopOrigin(group, name)
	if name == record.RetryPrefix+group || ofPop && q.access.cfg.Tables.HasOffsets(group, name) {
		q.Group([]byte(group), do)
	} else {
		q.Topic([]byte(name), do)
	}
}

// Claims asks for the topic that a message names as its first one when it is sent to a retry or dead letter topic. The
// group's consumers get it as a message of that topic, so its sender must be able to have consumed or sent one.
func (q *Question) Claims(name, props []byte) {
	group, ok := bytes.CutPrefix(name, retryPrefix)
	if !ok {
		group = bytes.TrimPrefix(name, dlqPrefix)
	}
	if first := record.TopicOfCopy(string(group), props); first != "" {
		q.Topic([]byte(first), Pub|Sub|action.Separately)
	}
	if m := Place(name, props); record.OfGroup(m.First) && len(m.Origin) > 0 {
		q.Topic(m.Origin, Pub|Sub|action.Separately)
	}
}
