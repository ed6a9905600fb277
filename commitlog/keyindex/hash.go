package keyindex

import (
	"math"

	"raftmq/commitlog/record"
)

// keyHash is the hash of "topic#key" as entries hold it, never negative; topicHash is
// record.JavaHash(topic). (RocketMQ's IndexFile.indexKeyHashMethod: the one value without an
// absolute value becomes 0.)
func keyHash[T string | []byte](topicHash int32, key T) int32 {
	h := record.ContinueJavaHash(31*topicHash+'#', key)
	if h == math.MinInt32 {
		return 0
	}
	return max(h, -h)
}

// nextKey splits the first token off a KEYS property. Tokens are separated by single spaces;
// key is empty when there is none left.
func nextKey(keys []byte) (key, rest []byte) {
	start := 0
	for start < len(keys) && keys[start] == ' ' {
		start++
	}
	end := start
	for end < len(keys) && keys[end] != ' ' {
		end++
	}
	return keys[start:end], keys[end:]
}
