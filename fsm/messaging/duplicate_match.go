package messaging

import (
	"bytes"
	"cmp"
	"errors"
	"hash/maphash"
	"maps"
	"time"

	"raftmq/commitlog/record"
)

// repeatWindow is how old the first copy of a node's own repeat may be. No node holds a request for that long.
const repeatWindow = 2 * time.Minute

// resent is a prepared send that may be a duplicate.
type resent struct {
	*Send
	window  time.Duration
	records []byte // as they would be stored; made when there is a candidate
	unread  bool   // a candidate could not be read
	recall  bool   // a recall with the send's key was seen, so older timer messages may never be delivered

	history
	waited   bool // for an equal send that was proposed
	late     bool // it is a first try that was forwarded in an earlier term, and is checked as a repeat
	repeated bool // the record that was compared last is from the same request, which a node has repeated
	doubt    bool // an equal message was found, but the send may be a new one

	sharesHalf bool // its earlier copy is a half message, perhaps of another transaction

	keyReused bool  // the sender has used the key after all candidates that are still to come
	keyUsedAt int64 // keyUse.newest when the check began

	candidates int
	found      bool
	try        func(phyOffset int64) bool // tryCandidate as a method value, made once
}

// key returns the unique key of the last record. Of a batch whose records share one key, the index names that first.
func (r *resent) key() []byte {
	if !r.Options.Batch {
		return r.UniqueKey
	}
	key, _ := record.Property(r.merged, record.PropertyUniqKey)
	return key
}

// differsByTry reports whether the leader sets a property of a hidden message anew for each try.
func differsByTry(topic, name []byte) bool {
	return (string(name) == record.PropertyRealQueueID || string(name) == record.PropertyTimerOut) && isHidden(topic)
}

func isHidden(topic []byte) bool {
	return bytes.Equal(topic, scheduleTopic) || bytes.Equal(topic, halfTopic) || bytes.Equal(topic, timerTopic)
}

// hash covers all that equal compares, and is never 0. Go's client orders the properties differently in each try.
func (r *resent) hash(seed maphash.Seed) uint64 {
	msg := &r.Message
	parts := struct {
		topic, body, properties uint64
		from                    [16]byte
		flag, sysFlag, retries  int32
		born                    int64
		queueID, port           int32
	}{
		topic:   maphash.Bytes(seed, msg.Topic),
		body:    maphash.Bytes(seed, msg.Body),
		from:    msg.BornHost.Addr().As16(),
		flag:    msg.Flag,
		sysFlag: msg.SysFlag &^ hostFlags,
		retries: msg.ReconsumeTimes,
	}
	if r.window == 0 {
		parts.born, parts.port = msg.BornTimestamp, int32(msg.BornHost.Port())
		if cmp.Or(r.Options.Repeat, r.Options.MayRepeat) == RepeatToQueue {
			parts.queueID = r.QueueID
		}
	}
	record.RangeProperties(r.props, func(name, value []byte) bool {
		if !differsByTry(msg.Topic, name) {
			parts.properties += (maphash.Bytes(seed, name) | 1) * maphash.Bytes(seed, value)
		}
		return true
	})
	return maphash.Comparable(seed, parts) | 1
}

const hostFlags = record.SysFlagBornHostIPv6 | record.SysFlagStoreHostIPv6

func (r *resent) encoded() []byte {
	if r.records == nil {
		r.records = r.appendRecords(make([]byte, 0, r.size()))
	}
	return r.records
}

// search compares the send with the records that the index has under its key. complete is false if more may be there.
func (r *resent) search(key []byte) (found, complete bool) {
	longest := r.window
	if r.Options.Repeat != FirstTry {
		longest = max(longest, repeatWindow)
	}
	if r.try == nil {
		r.try = r.tryCandidate
	}
	err := r.s.store.Candidates(string(r.Message.Topic), string(key), r.s.Now().Add(-longest).UnixMilli(), r.try)
	return r.found, err == nil && r.candidates <= maxCandidates
}

// tryCandidate takes the record at phyOffset for the last one of an earlier copy, and reports whether to look further.
func (r *resent) tryCandidate(phyOffset int64) bool {
	if r.candidates++; r.candidates > maxCandidates {
		return false
	}
	r.found = r.matches(phyOffset + int64(r.sizes[len(r.sizes)-1]) - r.size())
	if !r.found && r.window > 0 {
		r.passOver(phyOffset)
	}
	return !r.found
}

// matches reports whether the records from phyOffset on are an earlier copy of the send. It then sets the results.
func (r *resent) matches(phyOffset int64) bool {
	var first record.Message
	at, wanted := phyOffset, r.encoded()
	for i, size := range r.sizes {
		var want record.Message
		_, err := record.Decode(wanted[:size], &want)
		equal := false
		if err == nil {
			err = r.s.readLocal(at, func(v record.View, have *record.Message) error {
				equal = r.equal(have, &want) && (v.Size() == int(size) || len(r.sizes) == 1) // the ids need the sizes
				if i == 0 {
					first = *have
					first.Topic, first.Properties, first.Body = want.Topic, bytes.Clone(have.Properties), nil
				}
				equal = equal && have.QueueID == first.QueueID && have.QueueOffset == first.QueueOffset+int64(i)
				return nil
			})
		}
		if r.unread = r.unread || err != nil && !errors.Is(err, ErrNoMessage); !equal {
			return false
		}
		at, wanted = at+int64(size), wanted[size:]
	}
	return r.adopt(&first)
}

// equal is the rule Equal-Or-Stored. Queue, born time and born port change when a client tries again, so they count
// only for a node's own repeat, which is recognized outside a topic's window too.
func (r *resent) equal(have, want *record.Message) bool {
	if !bytes.Equal(have.Topic, want.Topic) {
		return false
	}
	if _, ok := record.Property(have.Properties, record.PropertyTimerRecall); ok {
		r.recall = true
	}
	age := time.Duration(r.s.Now().UnixMilli()-have.StoreTimestamp) * time.Millisecond
	if age < 0 { // A leader's clock is or was wrong. That must not lengthen the window, so the sender's clock decides.
		age = time.UnixMilli(want.BornTimestamp).Sub(time.UnixMilli(have.BornTimestamp))
	}
	r.repeated = r.Options.Repeat != FirstTry && age <= repeatWindow &&
		have.BornTimestamp == want.BornTimestamp && have.BornHost == want.BornHost &&
		(r.Options.Repeat == RepeatToAnyQueue || namedQueue(have) == r.QueueID)
	same := (r.repeated || r.window > 0 && age <= r.window && !r.recall) &&
		have.BornHost.Addr().Unmap() == want.BornHost.Addr().Unmap() &&
		have.Flag == want.Flag && have.SysFlag&^hostFlags == want.SysFlag&^hostFlags &&
		have.ReconsumeTimes == want.ReconsumeTimes &&
		bytes.Equal(have.Body, want.Body) && maps.Equal(lastingProperties(have), lastingProperties(want))
	if same && !r.repeated && r.mayBeNew(have) {
		r.doubt = true
		return false
	}
	return same
}

func lastingProperties(m *record.Message) map[string]string {
	all := map[string]string{}
	record.RangeProperties(m.Properties, func(name, value []byte) bool {
		if !differsByTry(m.Topic, name) && string(name) != record.PropertyLiteLink {
			all[string(name)] = string(value)
		}
		return true
	})
	return all
}

// namedQueue returns the queue that a message was sent to.
func namedQueue(m *record.Message) int32 {
	if _, queueID, ok := record.RealQueue(m.Properties); ok && isHidden(m.Topic) {
		return queueID
	}
	return m.QueueID
}

// adopt makes an equal record the result of the send, unless that record will never be consumed: it has expired, its
// topic was deleted since, or its transaction has ended.
func (r *resent) adopt(first *record.Message) bool {
	if first.QueueOffset < r.s.tables.QueueFirst(first.Topic, first.QueueID) ||
		bytes.Equal(first.Topic, timerTopic) && r.s.tables.Timers().TopicDeleted([]byte(r.topic), first.QueueOffset) ||
		bytes.Equal(first.Topic, halfTopic) && !r.s.duplicates.share(first.QueueOffset, r.repeated) {
		return false
	}
	r.sharesHalf = bytes.Equal(first.Topic, halfTopic) && !r.repeated
	r.QueueID = namedQueue(first)
	r.place(first.StoreHost, first.PhyOffset, first.QueueOffset)
	if r.RecallHandle != "" {
		r.RecallHandle = r.s.RecallHandle([]byte(r.topic), r.UniqueKey, record.TimerOf(first.Properties).Millis)
	}
	return true
}
