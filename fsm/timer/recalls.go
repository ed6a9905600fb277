package timer

import (
	"bytes"
	"hash/maphash"
	"maps"

	"raftmq/commitlog/record"
	"raftmq/fsm/metadata"
)

// recalls has the recalls of the seconds that are being delivered, by record.Timer.Second. A recall sorts before all
// messages of its second, so it is here when they are taken.
type recalls map[int64]map[name]struct{}

// name is a hash of a topic and a unique key. It has 128 bits, so two messages do not have the same.
type name [2]uint64

var seeds = [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}

func nameOf(topic, uniqueKey []byte) (n name) {
	for i, seed := range seeds {
		var h maphash.Hash
		h.SetSeed(seed)
		_, _ = h.Write(topic)
		_ = h.WriteByte('+')
		_, _ = h.Write(uniqueKey)
		n[i] = h.Sum64()
	}
	return n
}

// RecalledKey returns the unique key that the properties of a recall name. RocketMQ 5.3.2 and 5.3.3 write the topic
// and a plus sign before it.
func RecalledKey(props, topic []byte) []byte {
	value, _ := record.Property(props, record.PropertyTimerRecall)
	if before, after, ok := bytes.Cut(value, []byte("+")); ok && bytes.Equal(before, topic) {
		return after
	}
	return value
}

// add notes a recall. It applies to messages of its own topic only, since its sender has the right to send there.
func (r recalls) add(t record.Timer, v record.View) {
	topic, _ := record.Property(v.Properties(), record.PropertyRealTopic)
	if r[t.Second()] == nil {
		r[t.Second()] = map[name]struct{}{}
	}
	r[t.Second()][nameOf(topic, RecalledKey(v.Properties(), topic))] = struct{}{}
}

// has reports whether a message was recalled.
func (r recalls) has(t record.Timer, v record.View) bool {
	names := r[t.Second()]
	if names == nil {
		return false
	}
	topic, _ := record.Property(v.Properties(), record.PropertyRealTopic)
	uniqueKey, ok := record.Property(v.Properties(), record.PropertyUniqKey)
	_, found := names[nameOf(topic, uniqueKey)]
	return ok && found
}

// dropFinished forgets the seconds whose records below the offset end are all finished.
func (r recalls) dropFinished(progress *metadata.TimerProgress, end int64) {
	maps.DeleteFunc(r, func(second int64, _ map[name]struct{}) bool {
		return progress.Finished(end-1, record.Timer{Millis: second, Recall: true}.Expiry())
	})
}
