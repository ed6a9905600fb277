package metadata

import (
	"strconv"
	"strings"

	"raftmq/fsm/command"
)

// GroupQueue names the place of a consumer group in a queue.
type GroupQueue struct {
	Group, Topic string
	QueueID      int32
}

// PendingReset records that an operator has set a consumer offset, and that no consumer has continued there yet.
//
// It is a key of SkipsNamespace that no consumer group can have as its name. Nodes of every release store such a key,
// so a pending reset needs no feature level. The format is:
//
//	key:   GROUP@TOPIC@QUEUE
//	value: ID OFFSET CONSUMERS
type PendingReset struct {
	// ID is above 0, and differs from the IDs of the queue's earlier resets.
	ID        int64
	Offset    int64
	Consumers Consumers
}

// Consumers describes a consumer group at the time of a reset.
type Consumers string

// These texts are part of the format. The reset of Broadcasting consumers stores no consumer offset.
const (
	Stopped      Consumers = "stopped"
	Running      Consumers = "running"
	Members      Consumers = "members" // Running, and known from heartbeats
	Broadcasting Consumers = "broadcasting"
)

// resetKeySize holds a key with the longest legal names.
const resetKeySize = 528

func appendResetKey(key, group, topic []byte, queueID int32) []byte {
	key = append(append(key, group...), '@')
	key = append(append(key, topic...), '@')
	return strconv.AppendInt(key, int64(queueID), 10)
}

func (q GroupQueue) resetKey() string {
	return string(appendResetKey(nil, []byte(q.Group), []byte(q.Topic), q.QueueID))
}

func parseResetKey(key string) (GroupQueue, bool) {
	group, rest, found := strings.Cut(key, "@")
	if !found {
		return GroupQueue{}, false
	}
	topic, queue, _ := strings.Cut(rest, "@")
	id, err := strconv.ParseInt(queue, 10, 32)
	return GroupQueue{group, topic, int32(id)}, err == nil
}

func parsePendingReset(text string) (PendingReset, bool) {
	idText, rest, _ := strings.Cut(text, " ")
	offsetText, consumers, _ := strings.Cut(rest, " ")
	id, idErr := strconv.ParseInt(idText, 10, 64)
	offset, offsetErr := strconv.ParseInt(offsetText, 10, 64)
	return PendingReset{id, offset, Consumers(consumers)}, idErr == nil && offsetErr == nil && id > 0 && offset >= 0
}

// PendingReset returns the pending reset of a queue. It allocates nothing.
func (t *catalog) PendingReset(group, topic []byte, queueID int32) (PendingReset, bool) {
	t.own.mu.RLock()
	defer t.own.mu.RUnlock()
	keys := t.own.kv[SkipsNamespace]
	if len(keys) == 0 {
		return PendingReset{}, false
	}
	var buffer [resetKeySize]byte
	text, found := keys[string(appendResetKey(buffer[:0], group, topic, queueID))]
	if !found {
		return PendingReset{}, false
	}
	return parsePendingReset(text)
}

// PendingResets returns all pending resets.
func (t *catalog) PendingResets() (all map[GroupQueue]PendingReset) {
	t.own.mu.RLock()
	defer t.own.mu.RUnlock()
	for key, text := range t.own.kv[SkipsNamespace] {
		q, isReset := parseResetKey(key)
		if !isReset {
			continue
		}
		if all == nil {
			all = map[GroupQueue]PendingReset{}
		}
		if reset, ok := parsePendingReset(text); ok {
			all[q] = reset
		}
	}
	return all
}

// BeginReset returns the change that records a pending reset.
func BeginReset(q GroupQueue, r PendingReset) command.KVPut {
	value := strconv.FormatInt(r.ID, 10) + " " + strconv.FormatInt(r.Offset, 10) + " " + string(r.Consumers)
	return command.KVPut{Namespace: SkipsNamespace, Key: q.resetKey(), Value: value}
}

// EndReset returns the change that undoes BeginReset.
func EndReset(q GroupQueue) command.KVDelete {
	return command.KVDelete{Namespace: SkipsNamespace, Key: q.resetKey()}
}
