package metadata

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"raftmq/fsm/command"
)

// A rollback is the loss of the end of the log: by a restore, by a recovery, or because all data folders were put back
// to an earlier copy. The offsets of the lost messages are then used again, while clients may still hold them.
//
// A backup of any feature level can be restored, so these keys cannot have a namespace of their own. They are in
// RemovedNamespace, which every release replicates and reads only by node id. No node id has a space.
const (
	rollbackKey  = "rollback position"
	earlierKey   = "rollback earlier position"
	latestKey    = "rollback latest position"
	returnPrefix = "rollback return "
	uncheckedKey = "rollback unchecked start"
	proofKey     = "rollback proof"
	doubtedKey   = "rollback doubted from"
)

// RollbackPending is the position of a rollback until the first leader has recorded where the log ends.
const RollbackPending = math.MaxInt64

// Rollback returns the physical offset from which on the log may differ from what clients have seen before.
func (t *catalog) Rollback() (position int64, ok bool) { return t.position(rollbackKey) }

func (t *catalog) position(key string) (position int64, ok bool) {
	text, ok := t.own.get(RemovedNamespace, key)
	if !ok {
		return 0, false
	}
	position, err := strconv.ParseInt(text, 10, 64)
	return position, err == nil
}

func putPosition(key string, position int64) command.KVPut {
	return command.KVPut{Namespace: RemovedNamespace, Key: key, Value: strconv.FormatInt(position, 10)}
}

// RollbackAt returns the change that records a rollback.
func RollbackAt(position int64) command.KVPut { return putPosition(rollbackKey, position) }

// KeepRollback returns the changes that copy the present position, or its absence, for AddRollback. A recovery
// writes RollbackPending without reading the tables, so the copy is made in advance.
func (t *catalog) KeepRollback() []command.Change {
	text, _ := t.own.get(RemovedNamespace, rollbackKey)
	return t.own.change(RemovedNamespace, earlierKey, text)
}

// LatestRollback returns the position of the last rollback that the mark covers. Rollback is that of the first.
func (t *catalog) LatestRollback() (position int64, ok bool) {
	first, ok := t.Rollback()
	latest, _ := t.position(latestKey)
	return max(first, latest), ok
}

// AddRollback returns the changes that mark a rollback. An earlier mark keeps its position, because consumers from
// before that rollback may still return.
func (t *catalog) AddRollback(position int64) []command.Change {
	earlier, marked := t.Rollback()
	if earlier == RollbackPending {
		earlier, marked = t.position(earlierKey)
	}
	first, latest := position, ""
	if marked && earlier < position {
		first, latest = earlier, strconv.FormatInt(position, 10)
	}
	return append(t.own.change(RemovedNamespace, latestKey, latest), putPosition(earlierKey, first), RollbackAt(first))
}

// markRestored records a pending rollback in tables that no running cluster uses.
func (t *catalog) markRestored() {
	marks := []command.KVPut{RollbackAt(RollbackPending)}
	if position, marked := t.Rollback(); marked && position != RollbackPending { // Release 0.5 has made no copy.
		marks = append(marks, putPosition(earlierKey, position))
	}
	for _, mark := range marks {
		t.own.put(mark.Namespace, mark.Key, mark.Value)
	}
}

// ForgetRollback returns the changes that remove the mark.
func (t *catalog) ForgetRollback() (changes []command.Change) {
	for _, key := range []string{rollbackKey, earlierKey, latestKey} {
		changes = append(changes, t.own.change(RemovedNamespace, key, "")...)
	}
	return changes
}

// UncheckedStart returns where the log ended at the earliest start since a leader last compared the broker group's
// history with its backup.
func (t *catalog) UncheckedStart() (position int64, ok bool) { return t.position(uncheckedKey) }

// UncheckedStartAt returns the change that sets UncheckedStart.
func UncheckedStartAt(position int64) command.KVPut { return putPosition(uncheckedKey, position) }

// ForgetUncheckedStart returns the changes that undo UncheckedStartAt.
func (t *catalog) ForgetUncheckedStart() []command.Change {
	return t.own.change(RemovedNamespace, uncheckedKey, "")
}

// RollbackProof returns the name of the last restore point that has proved a rollback, or "". It outlasts the mark.
func (t *catalog) RollbackProof() string {
	point, _ := t.own.get(RemovedNamespace, proofKey)
	return point
}

// RollbackProvedBy returns the change that sets RollbackProof.
func RollbackProvedBy(point string) command.KVPut {
	return command.KVPut{Namespace: RemovedNamespace, Key: proofKey, Value: point}
}

// DoubtedOffsets returns the physical offset behind which even stored consumer offsets may be stale, because they were
// committed before the rollback was known.
func (t *catalog) DoubtedOffsets() (position int64, ok bool) { return t.position(doubtedKey) }

// DoubtOffsetsFrom returns the change that sets DoubtedOffsets.
func DoubtOffsetsFrom(position int64) command.KVPut { return putPosition(doubtedKey, position) }

// TrustOffsets returns the changes that undo DoubtOffsetsFrom.
func (t *catalog) TrustOffsets() []command.Change {
	return t.own.change(RemovedNamespace, doubtedKey, "")
}

// QueueReader is whoever has one offset in a queue: a consumer group, or one host of a broadcasting consumer group.
type QueueReader struct {
	Group, Host, Topic string
	QueueID            int32
}

func (r QueueReader) key() string {
	return fmt.Sprintf("%s%s %s %d %s", returnPrefix, r.Group, r.Topic, r.QueueID, r.Host)
}

// Caches returns the reader that stands for the members which were moved back and have kept their fetched messages. No
// host has that name.
func (r QueueReader) Caches() QueueReader {
	r.Host = cachesHost
	return r
}

const cachesHost = "caches"

// Return describes how a QueueReader came back after the rollback.
type Return struct {
	// Millis is the time of its first pull at a valid offset.
	Millis int64
	// StaleOffset is the highest offset from before the rollback that it has named, or 0.
	StaleOffset int64
}

// ReturnOf returns false for a reader that has not pulled since the rollback.
func (t *catalog) ReturnOf(reader QueueReader) (r Return, ok bool) {
	text, ok := t.own.get(RemovedNamespace, reader.key())
	if !ok {
		return r, false
	}
	_, err := fmt.Sscan(text, &r.Millis, &r.StaleOffset)
	return r, err == nil
}

// ReturnChanges returns what records a return. Of several returns, the first time and the highest offset count.
func (t *catalog) ReturnChanges(reader QueueReader, r Return) []command.Change {
	if first, ok := t.ReturnOf(reader); ok {
		r = Return{Millis: first.Millis, StaleOffset: max(first.StaleOffset, r.StaleOffset)}
	}
	return t.own.change(RemovedNamespace, reader.key(), fmt.Sprint(r.Millis, r.StaleOffset))
}

// resetKey has the prefix of the returns, so that every release deletes it with the mark. No host has that name.
func resetKey(q GroupQueue) string {
	return QueueReader{Group: q.Group, Host: "reset", Topic: q.Topic, QueueID: q.QueueID}.key()
}

// ResetSinceRollback returns the time of a queue's last reset under the mark.
func (t *catalog) ResetSinceRollback(q GroupQueue) (millis int64, ok bool) {
	return t.position(resetKey(q))
}

// ResetSinceRollbackAt returns the change that sets ResetSinceRollback.
func ResetSinceRollbackAt(q GroupQueue, millis int64) command.KVPut {
	return putPosition(resetKey(q), millis)
}

// ForgetReturns returns the changes that delete all returns, and the times of the resets. The records of Caches stay,
// because a member keeps its lost messages through a further rollback.
func (t *catalog) ForgetReturns() []command.Change { return t.forgetReturns(false) }

// ForgetCaches returns the changes that delete what ForgetReturns leaves.
func (t *catalog) ForgetCaches() []command.Change { return t.forgetReturns(true) }

func (t *catalog) forgetReturns(ofCaches bool) (changes []command.Change) {
	for _, key := range slices.Sorted(maps.Keys(t.own.all(RemovedNamespace))) {
		if strings.HasPrefix(key, returnPrefix) && strings.HasSuffix(key, " "+cachesHost) == ofCaches {
			changes = append(changes, command.KVDelete{Namespace: RemovedNamespace, Key: key})
		}
	}
	return changes
}
