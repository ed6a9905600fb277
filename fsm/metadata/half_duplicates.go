package metadata

import (
	"strconv"

	"raftmq/fsm/command"
)

// HalfDuplicates returns how many duplicates are recorded for the half message at a queue offset.
func (t *catalog) HalfDuplicates(half int64) int {
	text, ok := t.own.get(HalfDuplicatesNamespace, strconv.FormatInt(half, 10))
	if !ok {
		return 0
	}
	count, _ := strconv.Atoi(text) // Only PutHalfDuplicates writes it.
	return count
}

// HalvesWithDuplicates returns the queue offsets of the half messages that have recorded duplicates, in any order.
func (t *catalog) HalvesWithDuplicates() (halves []int64) {
	for key := range t.own.all(HalfDuplicatesNamespace) {
		if half, err := strconv.ParseInt(key, 10, 64); err == nil {
			halves = append(halves, half)
		}
	}
	return halves
}

// PutHalfDuplicates returns the change that records the number of a half message's duplicates.
func PutHalfDuplicates(half int64, count int) command.KVPut {
	key := strconv.FormatInt(half, 10)
	return command.KVPut{Namespace: HalfDuplicatesNamespace, Key: key, Value: strconv.Itoa(count)}
}

// DeleteHalfDuplicates returns the change that undoes PutHalfDuplicates.
func DeleteHalfDuplicates(half int64) command.KVDelete {
	return command.KVDelete{Namespace: HalfDuplicatesNamespace, Key: strconv.FormatInt(half, 10)}
}
